"""Send calls to the Portal, or to any other server that speaks its protocol.

The Portal's messages may quote personal data, so only its error codes are recorded.
"""

from __future__ import annotations

import asyncio
import json
import math
import re
import time
import unicodedata
from codecs import BOM_UTF8
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

import httpx
import msgspec

from adapters.portal.packages import UnwrappedCall
from adapters.portal.requests import MAX_REQUEST_BYTES, replace_fields
from adapters.portal.responses import (
    DUPLICATE_WORDS,
    EARLY_SUCCESS_CODE,
    SUCCESS_CODE,
    SUCCESS_WORDS,
)
from axis.delivery.dossiers import DossierStep
from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.http_transport import (
    ProxyFailedError,
    build_connection_options,
    describe_connection_error,
    guard_pool,
)
from axis.proxy import choose_proxy
from axis.settings import Settings
from axis.structs import prepare_struct_type
from axis.trust.tls import create_client_context

#: The callers limit their requests, and ``_post`` limits the time of each.
_POOL: Final = httpx.Limits(max_connections=None, max_keepalive_connections=16)
_READ_FIELDS: Final = frozenset({"error_code", "message", "session"})
_ERROR_CODE_PATTERN: Final = re.compile(r"-?[0-9]{1,6}")
#: A write cannot be repeated with a new session, so it never uses one that is older than this (s).
_WRITE_SESSION_S: Final = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class PortalAnswer:
    """The Portal's answer to a call."""

    error_code: str
    is_success: bool
    is_duplicate: bool


class RawAnswer(NamedTuple):
    """The Portal's response to a call that is passed through."""

    body: bytes
    is_success: bool


class EndpointUnavailableError(AxisError):
    """The Portal gave no usable answer, so it may or may not have processed the call."""

    code = "portal.endpoint-unavailable"


class PortalEndpoint:
    """A client of the configured Portal, which logs in when necessary."""

    def __init__(self, settings: Settings) -> None:
        """Prepare the client without connecting.

        Raises:
            AxisError: ``portal.forwarding-settings``: a setting is missing or unusable.
        """
        self._settings = portal = settings.portal
        for name in ("forward_url", "forward_system", "forward_user", "forward_password_file"):
            if not getattr(portal, name):
                raise AxisError("portal.forwarding-settings", setting=name)
        self._url = _parse_url(portal.forward_url)
        self._password_file = settings.path(portal.forward_password_file)
        self._read_password()
        ca = settings.path(portal.forward_ca) if portal.forward_ca else None
        try:
            context = create_client_context(ca, with_system=True)
        except AxisError as error:
            raise AxisError("portal.forwarding-settings", setting="forward_ca") from error
        setting = portal.forward_proxy or settings.proxy.select(portal.forward_url)
        proxy = choose_proxy(portal.forward_url, setting)
        options = build_connection_options(proxy, context, limits=_POOL)
        self._http = guard_pool(httpx.AsyncClient(timeout=None, **options))  # noqa: S113
        self._sessions: dict[str, tuple[str, float]] = {}  #: by dstcode, with the time of login
        self._logins: dict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def close(self) -> None:
        """Close the connections."""
        await self._http.aclose()

    async def log_in(self, dstcode: str, *, since: float | None = None) -> str:
        """Return a session that was opened after a monotonic time, by default now.

        Raises:
            EndpointUnavailableError: the Portal cannot be reached, or it refuses the login.
        """
        since = time.monotonic() if since is None else since
        async with self._logins[dstcode]:
            session, opened_at = self._sessions.get(dstcode, ("", 0.0))
            if session and opened_at >= since:
                return session
            self._sessions.pop(dstcode, None)
            login = {"username": self._settings.forward_user, "password": self._read_password()}
            _, fields = await self._post("mapi/login", dstcode, json.dumps(login).encode())
            if not (session := fields.get("session", "")) or not isinstance(session, str):
                code = _read_answer(fields).error_code
                raise EndpointUnavailableError(cause=f"the login was refused with the code {code}")
            self._sessions[dstcode] = session, time.monotonic()
            return session

    async def send(self, call: UnwrappedCall, *, may_be_new: bool = False) -> PortalAnswer:
        """Send a call with the axis's own session, and return the final answer.

        A dossier that the Portal already has is sent again as an update. This happens if it was
        synchronized before the axis was used, or if the answer to an earlier attempt was lost. With
        ``may_be_new``, a refused update is sent again as a new dossier.

        Raises:
            EndpointUnavailableError: there is no answer.
        """
        answer = await self._send(call, {})
        if answer.is_duplicate and call.step is DossierStep.INSERT:
            return await self._send(call, {"isUpdating": "True"})
        if answer.is_duplicate and call.step is DossierStep.PROGRESS:
            return replace(answer, is_success=True)
        if not answer.is_success and may_be_new and call.step is DossierStep.UPDATE:
            inserted = await self._send(call, {"isUpdating": "False"})
            return inserted if inserted.is_success else answer
        return answer

    async def _send(self, call: UnwrappedCall, changes: Mapping[str, str]) -> PortalAnswer:
        # The error code for an expired session is unknown, so any refusal may mean that.
        for since in (-math.inf, time.monotonic()):
            session = await self.log_in(call.destination, since=since)
            body = replace_fields(call.body, {**changes, "session": session})
            answer = _read_answer((await self._post("mapi/g", call.destination, body))[1])
            if answer.is_success or answer.is_duplicate:
                break
        return answer

    async def pass_on(
        self,
        path: str,
        dstcode: str,
        body: bytes,
        limit: int,
        *,
        is_write: bool,
        until: float | None,
    ) -> RawAnswer:
        """Send a call of another service, and return the response. A write is sent at most once.

        Nothing is sent after ``until``, a time of the event loop, because the caller has given up.

        Raises:
            EndpointUnavailableError: the call has had no effect.
            AxisError: ``portal.outcome-unknown``: a write got no usable answer.
        """
        began = time.monotonic()
        for since in [began - _WRITE_SESSION_S] if is_write else [-math.inf, began]:
            session = await self.log_in(dstcode, since=since)
            if until is not None and asyncio.get_running_loop().time() > until:
                raise EndpointUnavailableError(cause="timeout")
            try:
                request = replace_fields(body, {"session": session})
                received, fields = await self._post(path, dstcode, request, limit)
            except EndpointUnavailableError as error:
                may_have_effect = is_write and "proxy" not in error.facts
                raise (AxisError("portal.outcome-unknown") if may_have_effect else error) from None
            is_success = (
                _read_answer(fields).is_success if "error_code" in fields else "result" in fields
            )
            if is_success:
                break
        if is_write and not is_success:
            self._sessions.pop(dstcode, None)  # it may have expired
        return RawAnswer(received.replace(json.dumps(session).encode(), b'""'), is_success)

    async def _post(
        self, path: str, dstcode: str, body: bytes, limit: int = MAX_REQUEST_BYTES
    ) -> tuple[bytes, Mapping[str, Any]]:
        base = self._url.path.rstrip("/")  # it stands for "mapi"
        first, slash, rest = path.partition("/")
        full = f"{base}{slash}{rest}" if first == "mapi" else f"{base.rpartition('/')[0]}/{path}"
        headers = {
            b"content-type": b"application/json",
            b"charset": b"utf-8",
            b"dstcode": dstcode.encode(),
        }
        url, received = self._url.copy_with(path=full), bytearray()
        try:
            async with (
                asyncio.timeout(self._settings.forward_timeout_s),
                self._http.stream("POST", url, content=body, headers=headers) as response,
            ):
                if response.status_code != httpx.codes.OK:
                    self._sessions.pop(dstcode, None)  # the status may mean that it has expired
                    raise EndpointUnavailableError(cause=f"HTTP {response.status_code}")
                async for chunk in response.aiter_bytes():
                    received += chunk
                    if len(received) > limit:
                        raise EndpointUnavailableError(cause=f"> {limit} B")
            # Only the top level is decoded, because a catalogue can be large.
            raw = msgspec.json.decode(
                received.removeprefix(BOM_UTF8), type=prepare_struct_type(dict[str, msgspec.Raw])
            )
            fields = {
                k: msgspec.json.decode(v) if k in _READ_FIELDS else None for k, v in raw.items()
            }
        except ProxyFailedError as error:
            facts = describe_connection_error(error)
            raise EndpointUnavailableError(cause=str(error), url=url.host, **facts) from None
        except (
            httpx.HTTPError,
            TimeoutError,
            ValueError,
            RecursionError,
            msgspec.DecodeError,
        ) as error:
            raise EndpointUnavailableError(cause=type(error).__name__) from None
        return bytes(received), fields

    def _read_password(self) -> str:
        """Read the password for each login, so that it can be changed without a restart."""
        try:
            return read_text(self._password_file).strip()
        except (OSError, ValueError) as error:
            setting = "forward_password_file"
            raise AxisError("portal.forwarding-settings", setting=setting) from error


def _parse_url(text: str) -> httpx.URL:
    try:
        url = httpx.URL(text)
    except httpx.InvalidURL:
        url = httpx.URL()
    if url.scheme not in ("http", "https") or not url.host:
        raise AxisError("portal.forwarding-settings", setting="forward_url")
    return url


def _read_answer(fields: Mapping[str, Any]) -> PortalAnswer:
    if "error_code" not in fields:
        raise EndpointUnavailableError(cause="the response has no error code")
    code = str(fields["error_code"])
    message = unicodedata.normalize("NFC", str(fields.get("message", ""))).lower()
    is_duplicate = DUPLICATE_WORDS in message
    is_denied = is_duplicate or f"không {SUCCESS_WORDS}" in message
    return PortalAnswer(
        error_code=code if _ERROR_CODE_PATTERN.fullmatch(code) else "?",
        is_success=code in (SUCCESS_CODE, EARLY_SUCCESS_CODE) and not is_denied,
        is_duplicate=is_duplicate,
    )

"""Send calls to the Portal, or to any other server that speaks its protocol.

The Portal's messages may quote personal data, so only its error codes leave this module.
"""

from __future__ import annotations

import asyncio
import json
import re
import ssl
import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

import httpx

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
from axis.settings import Settings

_ERROR_CODE_PATTERN: Final = re.compile(r"-?[0-9]{1,6}")


@dataclass(frozen=True, slots=True, kw_only=True)
class PortalAnswer:
    """The Portal's answer to a call."""

    error_code: str
    is_success: bool
    is_duplicate: bool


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
        context = ssl.create_default_context()
        try:
            if portal.forward_ca:
                context.load_verify_locations(settings.path(portal.forward_ca))
        except OSError as error:
            raise AxisError("portal.forwarding-settings", setting="forward_ca") from error
        self._http = httpx.AsyncClient(verify=context, timeout=None, trust_env=False)  # noqa: S113  see _post
        self._sessions: dict[str, str] = {}  #: by dstcode

    async def close(self) -> None:
        """Close the connections."""
        await self._http.aclose()

    async def log_in(self, dstcode: str) -> str:
        """Open a new session and return it.

        Raises:
            EndpointUnavailableError: the Portal cannot be reached, or it refuses the login.
        """
        self._sessions.pop(dstcode, None)
        credentials = {"username": self._settings.forward_user, "password": self._read_password()}
        fields = await self._post("login", dstcode, json.dumps(credentials).encode())
        session = fields.get("session")
        if not session or not isinstance(session, str):
            code = _read_answer(fields).error_code
            raise EndpointUnavailableError(cause=f"the login was refused with the code {code}")
        self._sessions[dstcode] = session
        return session

    async def send(self, call: UnwrappedCall) -> PortalAnswer:
        """Send a call with the axis's own session, and return the final answer.

        A dossier that the Portal already has is sent again as an update. This happens if it was
        synchronized before the axis was used, or if the answer to an earlier attempt was lost.

        Raises:
            EndpointUnavailableError: there is no answer.
        """
        answer = await self._send(call, {})
        if answer.is_duplicate and call.step is DossierStep.INSERT:
            return await self._send(call, {"isUpdating": "True"})
        if answer.is_duplicate and call.step is DossierStep.PROGRESS:
            return replace(answer, is_success=True)
        return answer

    async def _send(self, call: UnwrappedCall, changes: Mapping[str, str]) -> PortalAnswer:
        async def send_with(session: str) -> PortalAnswer:
            body = replace_fields(call.body, {**changes, "session": session})
            return _read_answer(await self._post("g", call.destination, body))

        if session := self._sessions.get(call.destination):
            answer = await send_with(session)
            if answer.is_success or answer.is_duplicate:
                return answer
            # The error code for an expired session is unknown, so any refusal may mean that.
        return await send_with(await self.log_in(call.destination))

    async def _post(self, name: str, dstcode: str, body: bytes) -> Mapping[str, Any]:
        url = self._url.copy_with(path=f"{self._url.path.rstrip('/')}/{name}")
        headers = {
            b"content-type": b"application/json",
            b"charset": b"utf-8",
            b"dstcode": dstcode.encode(),
        }
        received = bytearray()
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
                    if len(received) > MAX_REQUEST_BYTES:
                        raise EndpointUnavailableError(cause=f"> {MAX_REQUEST_BYTES} B")
            fields = json.loads(received)
        except (httpx.HTTPError, TimeoutError, ValueError, RecursionError) as error:
            raise EndpointUnavailableError(cause=type(error).__name__) from None
        if not isinstance(fields, dict) or "error_code" not in fields:
            raise EndpointUnavailableError(cause="the response has no error code")
        return fields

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
    code = str(fields["error_code"])
    message = unicodedata.normalize("NFC", str(fields.get("message", ""))).lower()
    is_duplicate = DUPLICATE_WORDS in message
    is_denied = is_duplicate or f"không {SUCCESS_WORDS}" in message
    return PortalAnswer(
        error_code=code if _ERROR_CODE_PATTERN.fullmatch(code) else "?",
        is_success=code in (SUCCESS_CODE, EARLY_SUCCESS_CODE) and not is_denied,
        is_duplicate=is_duplicate,
    )

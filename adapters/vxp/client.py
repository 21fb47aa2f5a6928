"""Call another axis through the VXP API, with the parameters and signature of its Java client."""

from __future__ import annotations

import asyncio
import base64
import binascii
import hashlib
import json
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import cached_property
from typing import IO, Any, Final, Self

import httpx
import msgspec

from adapters.vxp.codes import ERROR_AUTHENTICATION
from adapters.vxp.hashfile import format_short_hex
from adapters.vxp.signature import HEADER_PREFIX, compute_header_hmac
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError, describe_io_error
from axis.http_transport import (
    ProxyFailedError,
    build_connection_options,
    describe_connection_error,
    guard_pool,
)
from axis.proxy import choose_proxy
from axis.structs import prepare_struct_type
from axis.trust.tls import create_client_context

#: No list has pages. That of 123,000 offices has about 25 MB.
MAX_LIST_BYTES: Final = 128 * 1024 * 1024
_CHUNK_BYTES: Final = 256 * 1024
_TIMEOUT: Final = httpx.Timeout(60, connect=10)
#: A response that keeps trickling in is abandoned after this time (s).
_MAX_REQUEST_S: Final = 900
#: HTTP statuses with which a server turns a request away. Any other may follow its execution.
REFUSING_STATUSES: Final = frozenset({*range(400, 499), 301, 302, 307, 308, 501, 505}) - {408, 409}
#: Refusals that concern the link and not one request.
_LINK_STATUSES: Final = frozenset({401, 407, 429})
_MAX_ERROR_BYTES: Final = 64 * 1024
_TIME_FORMATS: Final = ("%d/%m/%Y %H:%M:%S", "%Y/%m/%d %H:%M:%S")


class VxpRefusedError(AxisError):
    """The other axis has answered with a VXP error number, or with a definite HTTP refusal.

    The fact ``status`` is the HTTP status. Without a VXP error number, ``number`` is ``HTTP 413``
    or similar.
    """

    code = "peer.refused"


class VxpUnreachableError(AxisError):
    """No connection could be made, so the request was certainly not sent."""

    code = "peer.unreachable"


class _Response(msgspec.Struct):
    status: str
    ErrorCode: str | int | None = None
    ErrorDesc: str | None = None
    DocId: str | int | None = None
    data: Any = None


class VxpClient:
    """A client of one system.

    Its methods raise :class:`VxpRefusedError`, :class:`VxpUnreachableError`, or
    ``peer.no-answer`` if the outcome of the request is unknown.
    """

    def __init__(
        self, url: str, system_id: str, secret: bytes, *, ca: str | None = None, proxy: str = ""
    ) -> None:
        self._url, self._system_id, self._secret = url, system_id, secret
        self._ca, self._proxy = ca, choose_proxy(url, proxy)

    @cached_property
    def _http(self) -> httpx.AsyncClient:
        """The connections. Loading the CA certificates is too slow to do for an idle round."""
        is_tls = self._url.lower().startswith("https:")
        verify = create_client_context(self._ca) if is_tls else False
        options = build_connection_options(self._proxy, verify)
        return guard_pool(httpx.AsyncClient(timeout=_TIMEOUT, **options))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if "_http" in vars(self):
            await self._http.aclose()

    async def check_link(self) -> None:
        """Make a request that changes nothing, to find out whether the link works."""
        # Every server has this operation, and statuses are the shorter list when a backlog drains.
        parameters = {"servicetype": "eDoc", "messagetype": "status"}
        await self._call("getReceivedEdocList", parameters, b"")

    async def check_count(self) -> None:
        """Call ``countReceiveEdoc``, which older servers lack."""
        await self._call("countReceiveEdoc", {}, b"{}")

    async def send(self, file: IO[bytes], *, sender: str, kind: str, to: list[str]) -> str:
        """Send a package and return its DocId. ``to`` may name the recipients that need it."""
        file.seek(0)
        digest = (await asyncio.to_thread(hashlib.file_digest, file, "sha256")).digest()  # type: ignore[arg-type]
        length = file.seek(0, 2) + len(b"\r\n")
        file.seek(0)

        async def read_chunks() -> AsyncIterator[bytes]:
            while chunk := file.read(_CHUNK_BYTES):
                yield chunk
            yield b"\r\n"  # the Java client appends this, and a server may rely on it

        parameters = {"servicetype": "eDoc", "messagetype": kind}
        parameters |= {"hash-file": format_short_hex(digest), "from": sender}
        parameters |= {"to": json.dumps(to)} if to else {}
        response = await self._call("sendEdoc", parameters, read_chunks(), length=length)
        if not response.DocId:
            raise self._build_error("sendEdoc", "the response has no DocId")
        return str(response.DocId)

    async def list_received(self, kind: str) -> list[dict[str, str]]:
        """List the packages of a message type that have not been confirmed."""
        return await self._list("getReceivedEdocList", {"servicetype": "eDoc", "messagetype": kind})

    async def list_sent(self, kind: str, doc_id: str | None = None) -> list[dict[str, str]]:
        """List one sent package or all of them, with a row for each recipient."""
        parameters = {"servicetype": "eDoc", "messagetype": kind}
        return await self._list(
            "getSentEdocList", parameters | ({"docId": doc_id} if doc_id else {})
        )

    async def list_offices(self) -> list[dict[str, str]]:
        """List all offices."""
        return await self._list("getAgenciesList", {})

    async def download(self, doc_id: str, file: IO[bytes], *, limit: int) -> None:
        """Stream a package into a file. Nothing distinguishes it from an error page."""
        async with self._open("downloadEdoc", {"docId": doc_id, "filePath": "xml"}, b"") as chunks:
            async for chunk in chunks:
                _check_size(file.tell() + len(chunk), limit)
                file.write(chunk)

    async def fetch(self, doc_id: str, *, limit: int) -> bytes:
        """Return a package from a JSON response, which needs more memory but is unambiguous."""
        parameters = {"docId": doc_id, "filePath": "xml"}
        response = await self._call("getEdoc", parameters, b"{}", limit=limit * 3 // 2 + 4096)
        with suppress(binascii.Error, TypeError, ValueError):
            if body := base64.b64decode(response.data):
                _check_size(len(body), limit)
                return body
        raise self._build_error("getEdoc", "the response has no package")

    async def report(self, doc_id: str, status: str) -> None:
        """Remove a package from the received list, with the status ``done`` or ``fail``."""
        await self._call("updateStatus", {"docId": doc_id, "status": status}, b"{}")

    async def _list(self, operation: str, parameters: Mapping[str, str]) -> list[dict[str, str]]:
        rows = (await self._call(operation, parameters, b"")).data or []
        if not isinstance(rows, list):
            raise self._build_error(operation, "the response has no list")
        return await asyncio.to_thread(_convert_rows, rows)

    async def _call(
        self,
        operation: str,
        parameters: Mapping[str, str],
        body: bytes | AsyncIterator[bytes],
        *,
        length: int | None = None,
        limit: int = MAX_LIST_BYTES,
    ) -> _Response:
        text = bytearray()
        async with self._open(operation, parameters, body, length) as chunks:
            async for chunk in chunks:
                text += chunk
                _check_size(len(text), limit)
        response = _decode_response(text)
        if response is None:
            raise self._build_error(operation, "the response is not the expected JSON")
        if error := self._find_refusal(operation, response, httpx.codes.OK):
            raise error
        return response

    def _find_refusal(self, operation: str, response: _Response, status: int) -> AxisError | None:
        number = str(response.ErrorCode or "0")
        if response.status.upper() == "OK" and not number.strip("0"):
            return None
        reason = _to_text(response.ErrorDesc)[-500:]
        if number == ERROR_AUTHENTICATION or status in _LINK_STATUSES:
            return VxpUnreachableError(url=self._url, reason=f"{number[:16]}: {reason}")
        return VxpRefusedError(
            operation=operation, number=number[:16], reason=reason, status=int(status)
        )

    async def _read_http_error(self, operation: str, response: httpx.Response) -> AxisError:
        """Interpret a response that has an error status. Its JSON says more than the status."""
        text, status = bytearray(), response.status_code
        with suppress(httpx.HTTPError):  # a proxy may close the connection after its headers
            async for chunk in response.aiter_bytes():
                text += chunk
                if len(text) > _MAX_ERROR_BYTES:
                    break
        decoded = _decode_response(text)
        if (
            decoded
            and decoded.ErrorCode
            and (error := self._find_refusal(operation, decoded, status))
        ):
            return error
        phrase = httpx.codes.get_reason_phrase(status)
        if status in _LINK_STATUSES:
            return VxpUnreachableError(url=self._url, reason=f"HTTP {status} {phrase}")
        if status in REFUSING_STATUSES:
            return VxpRefusedError(
                operation=operation, number=f"HTTP {status}", reason=phrase, status=status
            )
        return self._build_error(operation, f"HTTP status {status}")

    @asynccontextmanager
    async def _open(
        self,
        operation: str,
        parameters: Mapping[str, str],
        body: bytes | AsyncIterator[bytes],
        length: int | None = None,
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        media_type = "application/json" if length is None else "application/octet-stream"
        headers = self._sign(parameters, media_type)
        headers |= {} if length is None else {"Content-Length": str(length).encode()}
        method, url = "GET" if operation == "downloadEdoc" else "POST", f"{self._url}/{operation}"
        try:
            async with (
                asyncio.timeout(_MAX_REQUEST_S),
                self._http.stream(method, url, headers=headers, content=body) as response,  # type: ignore[arg-type]
            ):
                if response.status_code != httpx.codes.OK:
                    raise await self._read_http_error(operation, response)
                yield response.aiter_bytes()
        except (httpx.ConnectError, httpx.ConnectTimeout, ProxyFailedError) as error:
            raise VxpUnreachableError(url=self._url, **describe_connection_error(error)) from error
        except (httpx.HTTPError, TimeoutError) as error:
            raise self._build_error(operation, describe_io_error(error)) from error

    def _sign(self, parameters: Mapping[str, str], media_type: str) -> dict[str, bytes]:
        now = datetime.now(VIETNAM_TIMEZONE)
        timestamp = f"{now:%d%m%YT%H%M%S}+{now.microsecond // 1000:04}"  # milliseconds, not a zone
        values = {"systemid": self._system_id, **parameters}
        values |= {"timestamp": timestamp, "Content-Type": media_type}
        signed = {HEADER_PREFIX + name: value for name, value in values.items()}
        text = json.dumps(signed, separators=(",", ":"))
        headers = signed | {
            f"{HEADER_PREFIX}sign-header-key": ";".join(values),
            f"{HEADER_PREFIX}sign-header": text,
            f"{HEADER_PREFIX}hash-header": compute_header_hmac(self._secret, text.encode()),
            f"{HEADER_PREFIX}version": "3.0.201608",
            "Content-Type": media_type,
            "Accept-Encoding": "identity",
        }
        return {name: value.encode() for name, value in headers.items()}

    def _build_error(self, operation: str, reason: str) -> AxisError:
        return AxisError("peer.no-answer", url=self._url, operation=operation, reason=reason[:200])


def parse_vxp_time(text: str) -> datetime | None:
    """Parse a time in one of the formats that servers use. Without a zone, it is Vietnamese."""
    with suppress(ValueError, OverflowError, OSError):
        if text.isdecimal() and len(text) == len("1700000000000"):
            return datetime.fromtimestamp(int(text) / 1000, VIETNAM_TIMEZONE)
        at = datetime.fromisoformat(text)
        return at if at.tzinfo else at.replace(tzinfo=VIETNAM_TIMEZONE)
    for form in _TIME_FORMATS:
        with suppress(ValueError):
            return datetime.strptime(text, form).replace(tzinfo=VIETNAM_TIMEZONE)
    return None


def _decode_response(text: bytearray) -> _Response | None:
    try:
        return msgspec.json.decode(
            text.decode("utf-8-sig", "replace"), type=prepare_struct_type(_Response)
        )
    except (msgspec.DecodeError, RecursionError):
        return None


def _check_size(size: int, limit: int) -> None:
    if size > limit:
        raise AxisError("peer.response-too-large", limit=limit)


def _convert_rows(rows: list[Any]) -> list[dict[str, str]]:
    return [
        {name: _to_text(value) for name, value in row.items() if value is not None}
        for row in rows
        if isinstance(row, dict)
    ]


def _to_text(value: object) -> str:
    text = str(value or "").strip()
    return text if text.isprintable() else "".join(c if c.isprintable() else " " for c in text)

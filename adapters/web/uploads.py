"""Read forms with files, and carry a file in a hidden field from a preview to its confirmation.

Carrying the file keeps the gateways stateless, so any of them can receive the confirmation.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass
from pathlib import PureWindowsPath
from typing import Final
from urllib.parse import parse_qsl

from starlette.datastructures import Headers, UploadFile
from starlette.formparsers import MultiPartException, MultiPartParser
from starlette.types import Receive, Scope

from adapters.gateway.request_body import read_body_chunks, read_whole_body
from axis.errors import AxisError
from axis.formats.sanitizing import strip_control_chars

#: Maximum size of a form, enough for several hundred selected deliveries.
MAX_FORM_BYTES: Final = 128 * 1024
_MAX_FORM_FIELDS: Final = 2000
MAX_UPLOAD_BYTES: Final = 16 * 1024 * 1024
#: A request may hold a carried file in Base64 and the file that replaces it.
_MAX_REQUEST_BYTES: Final = MAX_UPLOAD_BYTES * 7 // 3 + MAX_FORM_BYTES


@dataclass(frozen=True, slots=True)
class UploadedFile:
    """A small file in memory. Its name has no folder."""

    name: str
    content: bytes


async def read_form_with_files(
    scope: Scope, receive: Receive, *, patience_s: float
) -> tuple[dict[str, list[str]], dict[str, UploadedFile]]:
    """Read a submitted form and return its text fields and its files.

    Raises:
        AxisError: the form is malformed, or its text or a file is too large.
    """
    headers = Headers(scope=scope)
    if not headers.get("content-type", "").startswith("multipart/form-data"):
        return await read_form(scope, receive, patience_s=patience_s), {}
    chunks = read_body_chunks(scope, receive, limit=_MAX_REQUEST_BYTES, patience_s=patience_s)
    parser = MultiPartParser(
        headers,
        (chunk async for chunk in chunks),
        max_files=4,
        max_fields=100,
        max_part_size=_MAX_REQUEST_BYTES,
    )
    fields: dict[str, list[str]] = {}
    files: dict[str, UploadedFile] = {}
    try:
        form = await parser.parse()
    except (MultiPartException, ValueError) as error:
        raise _build_malformed_error() from error
    except AxisError as error:
        if error.code == "http.body-too-large":
            raise _build_too_large_error() from error
        raise
    try:
        for name, value in form.multi_items():
            if not isinstance(value, UploadFile):
                fields.setdefault(name, []).append(value)
            elif value.filename:
                files[name] = _build_file(value.filename, await value.read(MAX_UPLOAD_BYTES + 1))
    finally:
        await form.close()
    typed = (text for name in fields if not name.endswith(".carried") for text in fields[name])
    if sum(map(len, typed)) > MAX_FORM_BYTES:
        raise AxisError("http.body-too-large", limit=MAX_FORM_BYTES)
    return fields, files


def encode_carried_file(file: UploadedFile) -> str:
    """Encode a file as the value of a hidden field."""
    return f"{base64.b64encode(file.content).decode()} {file.name}"


def decode_carried_file(value: str) -> UploadedFile:
    """Decode the value of a hidden field that carries a file.

    Raises:
        AxisError: the value is malformed, or the file is too large.
    """
    content, _, name = value.partition(" ")
    try:
        return _build_file(name, base64.b64decode(content, validate=True))
    except ValueError as error:
        raise _build_malformed_error() from error


def _build_file(name: str, content: bytes) -> UploadedFile:
    if len(content) > MAX_UPLOAD_BYTES:
        raise _build_too_large_error()
    base_name = PureWindowsPath(strip_control_chars(name[-200:])).name.strip(". ")
    return UploadedFile(base_name or "file", content)


def _build_too_large_error() -> AxisError:
    return AxisError("console.file-too-large", megabytes=MAX_UPLOAD_BYTES // 2**20)


def _build_malformed_error() -> AxisError:
    return AxisError("http.parameter", name="form", reason="the form data cannot be parsed")


def parse_form_fields(raw: bytes) -> dict[str, list[str]]:
    """Parse the fields of a query string or URL-encoded form.

    Raises:
        AxisError: ``http.parameter``: it is malformed, or has too many fields.
    """
    fields: dict[str, list[str]] = {}
    try:
        pairs = parse_qsl(
            raw.decode("ascii"),
            keep_blank_values=True,
            max_num_fields=_MAX_FORM_FIELDS,
            errors="strict",
        )
    except (ValueError, UnicodeDecodeError) as error:
        raise AxisError(
            "http.parameter", name="form", reason="the form data cannot be parsed"
        ) from error
    for name, value in pairs:
        fields.setdefault(name, []).append(value)
    return fields


async def read_form(scope: Scope, receive: Receive, *, patience_s: float) -> dict[str, list[str]]:
    """Read and parse the fields of a submitted form.

    Raises:
        AxisError: it is invalid.
    """
    kind = next((v for n, v in scope["headers"] if n == b"content-type"), b"")
    media = kind.decode("latin-1").partition(";")[0].strip().lower()
    if media != "application/x-www-form-urlencoded":
        raise AxisError(
            "http.media-type", expected="application/x-www-form-urlencoded", got=media[:60]
        )
    body = await read_whole_body(scope, receive, limit=MAX_FORM_BYTES, patience_s=patience_s)
    return parse_form_fields(body)

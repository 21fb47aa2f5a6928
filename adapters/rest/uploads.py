"""Resumable uploads of attachments (tus 1.0)."""

from __future__ import annotations

import base64
import binascii
import re
from typing import Final
from uuid import UUID

from adapters.rest.operation import Content, Operation, Parameter
from adapters.rest.request import Call, digest_of
from adapters.rest.response import Answer, as_json, digest_field
from adapters.rest.schemas import Shape
from axis.errors import AxisError
from axis.services.attachments import (
    StoredPart,
    Upload,
    append_upload,
    cancel_upload,
    complete_upload,
    create_upload,
    show_upload,
)
from axis.trust.access.values import Scope

TUS: Final = "1.0.0"
OFFSETS: Final = "application/offset+octet-stream"
_TUS_HEADERS: Final = {"tus-resumable": TUS}
_NUMBER: Final = re.compile(r"[0-9]{1,15}", re.ASCII)
_ALSO: Final = ("sha384", "sha512")


class Part(Shape, frozen=True):
    """A part that is durable: packages of the system that brought it may name it."""

    sha256: str
    size_bytes: int


async def options(call: Call) -> Answer:
    """Return the supported tus protocol version and extensions."""
    return Answer(
        status=204,
        headers=_TUS_HEADERS
        | {
            "tus-version": TUS,
            "tus-extension": "creation,creation-defer-length,termination",
            "tus-max-size": str(call.installation.settings.parts.part_bytes),
        },
    )


async def create(call: Call) -> Answer:
    """Create a resumable upload."""
    _demand_tus(call)
    length = _announced_length(call)
    if length is None and call.header("upload-defer-length") != "1":
        raise AxisError("http.header", name="Upload-Length", reason="a number of bytes")
    upload = await call.installation.in_thread(
        create_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        settings=call.installation.settings.parts,
        now=call.now,
        size_bytes=length,
        expected=_announced_digest(call),
        metadata=call.header("upload-metadata"),
    )
    where = call.url(f"/v1/uploads/{upload.id}")
    return Answer(status=201, headers=await _state(call, upload) | {"location": where})


async def show(call: Call) -> Answer:
    """Return the state of an upload."""
    _demand_tus(call)
    upload_id = call.identifier("upload_id")
    await call.installation.appends.wait(upload_id)
    upload = await call.installation.in_thread(
        show_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        upload_id=upload_id,
    )
    headers = await _state(call, upload)
    if upload.metadata is not None:
        headers["upload-metadata"] = upload.metadata
    return Answer(headers=headers)


async def append(call: Call) -> Answer:
    """Append bytes to an upload, and complete it when the last byte has arrived."""
    _demand_tus(call)
    call.demand_media(OFFSETS)
    installation, upload_id = call.installation, call.identifier("upload_id")
    offset = _number("Upload-Offset", call.header("upload-offset") or "")
    max_bytes = installation.settings.parts.part_bytes
    if call.length is not None and offset + call.length > max_bytes:
        raise AxisError("http.body-too-large", limit=max_bytes)
    with installation.appends.running(upload_id):
        upload = await append_upload(
            call.submitted(limit=max_bytes, must_end=False),
            engine=installation.engine,
            bodies=installation.bodies,
            system_id=call.caller.system_id,
            upload_id=upload_id,
            offset=offset,
            settings=installation.settings.parts,
            now=call.now,
            size_bytes=_announced_length(call),
        )
    return Answer(status=204, headers=await _state(call, upload))


async def complete(call: Call) -> Answer:
    """Complete an upload and store it as an attachment, idempotently."""
    expected = call.text("sha256")
    digest = digest_of("sha256", expected) if expected is not None else None
    return stored_part(await _complete(call, call.identifier("upload_id"), digest), 200)


async def cancel(call: Call) -> Answer:
    """Cancel and delete a resumable upload."""
    _demand_tus(call)
    await call.installation.in_thread(
        cancel_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        upload_id=call.identifier("upload_id"),
    )
    return Answer(status=204, headers=dict(_TUS_HEADERS))


async def _complete(call: Call, upload_id: UUID, expected: bytes | None) -> StoredPart:
    return await call.installation.in_thread(
        complete_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        upload_id=upload_id,
        now=call.now,
        expected=expected,
        also=also_of(call),
    )


def stored_part(stored: StoredPart, status: int) -> Answer:
    """Build the response for an attachment that has been stored durably."""
    part = Part(sha256=stored.digest.hex(), size_bytes=stored.size_bytes)
    return as_json(part, status, {"repr-digest": digest_field(stored.digest)})


def _demand_tus(call: Call) -> None:
    version = call.header("tus-resumable")
    if version != TUS:
        raise AxisError("http.tus-version", got=(version or "nothing")[:20])


async def _state(call: Call, upload: Upload) -> dict[str, str]:
    """Return the tus headers for an upload, completing it first if it has all its bytes.

    A tus client stops at this point and sends nothing more, even if the last response was lost.
    """
    headers = _TUS_HEADERS | {"upload-offset": str(upload.offset)}
    if upload.size_bytes is None:
        return headers | {"upload-defer-length": "1"}
    if upload.offset == upload.size_bytes and not upload.is_complete:
        stored = await _complete(call, upload.id, None)
        headers["repr-digest"] = digest_field(stored.digest)
    return headers | {"upload-length": str(upload.size_bytes)}


def _announced_length(call: Call) -> int | None:
    text = call.header("upload-length")
    return None if text is None else _number("Upload-Length", text)


def _number(name: str, text: str) -> int:
    if not _NUMBER.fullmatch(text):
        raise AxisError("http.header", name=name, reason="a number of bytes")
    return int(text)


def also_of(call: Call) -> list[str]:
    """Return the extra digest algorithms by which an envelope may refer to an attachment."""
    return [name for name in (call.text("also") or "").split(",") if name in _ALSO]


def _announced_digest(call: Call) -> bytes | None:
    """Parse the Base64-encoded hex ``sha256`` value in the Upload-Metadata header."""
    for item in (call.header("upload-metadata") or "").split(","):
        name, _, value = item.strip().partition(" ")
        if name == "sha256":
            try:
                return digest_of("sha256", base64.b64decode(value, validate=True).decode("ascii"))
            except (binascii.Error, UnicodeError) as error:
                raise AxisError(
                    "http.header", name="Upload-Metadata", reason="sha256 is Base64 of hex digits"
                ) from error
    return None


_UPLOAD: Final = {"upload_id": "0b9f5f6e-7a44-4b63-9a39-55b1f1d3b7c1"}
_VERSION: Final = Parameter(
    name="Tus-Resumable",
    meaning="Version of the protocol",
    required=True,
    schema={"type": "string", "const": TUS},
    example=TUS,
)
ALSO: Final = Parameter(
    name="also", meaning="`sha384` or `sha512`, where the envelope names the part by that digest"
)

OPERATIONS: Final = (
    Operation(
        method="OPTIONS",
        path="/uploads",
        name="showUploadProtocol",
        group="Large attachments",
        summary="Ask which parts of tus are spoken",
        handler=options,
        scope=Scope.SEND,
        answers={204: Content(meaning="In the headers", media=())},
    ),
    Operation(
        method="POST",
        path="/uploads",
        name="beginUpload",
        group="Large attachments",
        summary="Begin an upload that can be resumed (tus 1.0)",
        handler=create,
        scope=Scope.SEND,
        headers=(
            _VERSION,
            Parameter(name="Upload-Length", meaning="Bytes that will come", example="52428800"),
            Parameter(name="Upload-Defer-Length", meaning="`1`: not known yet"),
            Parameter(name="Upload-Metadata", meaning="`sha256` and Base64 of the hex digits"),
        ),
        answers={201: Content(meaning="Begun", media=(), headers={"Location": "where"})},
    ),
    Operation(
        method="GET",
        path="/uploads/{upload_id}",
        name="showUpload",
        group="Large attachments",
        summary="Ask how far an upload is",
        handler=show,
        scope=Scope.SEND,
        path_examples=_UPLOAD,
        headers=(_VERSION,),
        answers={200: Content(meaning="So far", media=(), headers={"Upload-Offset": "bytes kept"})},
    ),
    Operation(
        method="PATCH",
        path="/uploads/{upload_id}",
        name="appendUpload",
        group="Large attachments",
        summary="Send more bytes; what came before a break is kept",
        handler=append,
        scope=Scope.SEND,
        path_examples=_UPLOAD,
        query=(ALSO,),
        headers=(
            _VERSION,
            Parameter(
                name="Upload-Offset", meaning="Where these begin", required=True, example="0"
            ),
            Parameter(name="Upload-Length", meaning="Bytes of the whole, where not known before"),
        ),
        body=Content(meaning="The bytes from there on", media=(OFFSETS,)),
        answers={204: Content(meaning="Kept", media=(), headers={"Upload-Offset": "bytes kept"})},
    ),
    Operation(
        method="DELETE",
        path="/uploads/{upload_id}",
        name="cancelUpload",
        group="Large attachments",
        summary="Throw an upload away",
        handler=cancel,
        scope=Scope.SEND,
        path_examples=_UPLOAD,
        headers=(_VERSION,),
        answers={204: Content(meaning="Gone", media=())},
    ),
    Operation(
        method="POST",
        path="/uploads/{upload_id}/complete",
        name="completeUpload",
        group="Large attachments",
        summary="Make an upload a part, where its length was not announced",
        handler=complete,
        scope=Scope.SEND,
        path_examples=_UPLOAD,
        query=(
            Parameter(name="sha256", meaning="SHA-256 that the bytes must have"),
            ALSO,
        ),
        answers={200: Content(meaning="The part", shape=Part)},
    ),
)

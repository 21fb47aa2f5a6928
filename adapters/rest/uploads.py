"""Resumable uploads of attachments (tus 1.0)."""

from __future__ import annotations

import base64
import binascii
import re
from typing import Final
from uuid import UUID

from adapters.gateway.request import RestRequest, parse_sha256_parameter
from adapters.gateway.response import ApiResponse, format_digest_header, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation, ApiParameter
from adapters.rest.schemas import ApiSchema
from axis.errors import AxisError
from axis.services.attachments.storage import StoredAttachment
from axis.services.attachments.uploads import (
    UploadState,
    append_upload,
    cancel_upload,
    complete_upload,
    create_upload,
    get_upload_state,
)
from axis.trust.access.values import AccessScope

TUS_VERSION: Final = "1.0.0"
TUS_CHUNK_MEDIA_TYPE: Final = "application/offset+octet-stream"
_TUS_HEADERS: Final = {"tus-resumable": TUS_VERSION}
_NUMBER_PATTERN: Final = re.compile(r"[0-9]{1,15}", re.ASCII)
_EXTRA_DIGEST_NAMES: Final = ("sha384", "sha512")


class Part(ApiSchema, frozen=True):
    """A durably stored attachment.

    The system that uploaded it may refer to it in its packages.
    """

    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int  #: The size of the content in bytes.


async def get_tus_options(call: RestRequest) -> ApiResponse:
    """Return the supported version and extensions of the tus upload protocol."""
    return ApiResponse(
        status=204,
        headers=_TUS_HEADERS
        | {
            "tus-version": TUS_VERSION,
            "tus-extension": "creation,creation-defer-length,termination",
            "tus-max-size": str(call.installation.settings.parts.part_bytes),
        },
    )


async def start_upload(call: RestRequest) -> ApiResponse:
    """Create a resumable upload."""
    _require_tus_version(call)
    length = _parse_upload_length(call)
    if length is None and call.get_header("upload-defer-length") != "1":
        raise AxisError("http.header", name="Upload-Length", reason="expected a number of bytes")
    upload = await call.installation.in_thread(
        create_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        settings=call.installation.settings.parts,
        now=call.now,
        size_bytes=length,
        expected=_parse_metadata_digest(call),
        metadata=call.get_header("upload-metadata"),
    )
    where = call.build_url(f"/v1/uploads/{upload.id}")
    return ApiResponse(
        status=201, headers=await _build_status_headers(call, upload) | {"location": where}
    )


async def get_upload_status(call: RestRequest) -> ApiResponse:
    """Return the state of an upload."""
    _require_tus_version(call)
    upload_id = call.get_path_uuid("upload_id")
    await call.installation.appends.wait(upload_id)
    upload = await call.installation.in_thread(
        get_upload_state,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        upload_id=upload_id,
    )
    headers = await _build_status_headers(call, upload)
    if upload.metadata is not None:
        headers["upload-metadata"] = upload.metadata
    return ApiResponse(headers=headers)


async def append_upload_chunk(call: RestRequest) -> ApiResponse:
    """Append a chunk to a resumable upload.

    The upload is completed when its last byte arrives.
    """
    _require_tus_version(call)
    call.require_media_type(TUS_CHUNK_MEDIA_TYPE)
    installation, upload_id = call.installation, call.get_path_uuid("upload_id")
    offset = _parse_byte_count("Upload-Offset", call.get_header("upload-offset") or "")
    max_bytes = installation.settings.parts.part_bytes
    if call.length is not None and offset + call.length > max_bytes:
        raise AxisError("http.body-too-large", limit=max_bytes)
    with installation.appends.track_append(upload_id):
        upload = await append_upload(
            call.iter_metered_body(limit=max_bytes, must_end=False),
            engine=installation.engine,
            bodies=installation.bodies,
            system_id=call.caller.system_id,
            upload_id=upload_id,
            offset=offset,
            settings=installation.settings.parts,
            now=call.now,
            size_bytes=_parse_upload_length(call),
        )
    return ApiResponse(status=204, headers=await _build_status_headers(call, upload))


async def finish_upload(call: RestRequest) -> ApiResponse:
    """Complete an upload and store it as an attachment.

    This operation is idempotent.
    """
    expected = call.get_query_text("sha256")
    digest = parse_sha256_parameter("sha256", expected) if expected is not None else None
    return make_attachment_response(
        await _complete_upload(call, call.get_path_uuid("upload_id"), digest), 200
    )


async def delete_upload(call: RestRequest) -> ApiResponse:
    """Cancel and delete a resumable upload."""
    _require_tus_version(call)
    await call.installation.in_thread(
        cancel_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        upload_id=call.get_path_uuid("upload_id"),
    )
    return ApiResponse(status=204, headers=dict(_TUS_HEADERS))


async def _complete_upload(
    call: RestRequest, upload_id: UUID, expected: bytes | None
) -> StoredAttachment:
    return await call.installation.in_thread(
        complete_upload,
        call.installation.engine,
        call.installation.bodies,
        system_id=call.caller.system_id,
        upload_id=upload_id,
        now=call.now,
        expected=expected,
        also=get_extra_digest_names(call),
    )


def make_attachment_response(stored: StoredAttachment, status: int) -> ApiResponse:
    """Build the response for an attachment that has been stored durably."""
    part = Part(sha256=stored.digest.hex(), size_bytes=stored.size_bytes)
    return make_json_response(part, status, {"repr-digest": format_digest_header(stored.digest)})


def _require_tus_version(call: RestRequest) -> None:
    version = call.get_header("tus-resumable")
    if version != TUS_VERSION:
        raise AxisError("http.tus-version", got=(version or "nothing")[:20])


async def _build_status_headers(call: RestRequest, upload: UploadState) -> dict[str, str]:
    """Return an upload's tus headers, first completing it if all bytes have arrived.

    A tus client stops at this point and sends nothing more, even if the last response was lost.
    """
    headers = _TUS_HEADERS | {"upload-offset": str(upload.offset)}
    if upload.size_bytes is None:
        return headers | {"upload-defer-length": "1"}
    if upload.offset == upload.size_bytes and not upload.is_complete:
        stored = await _complete_upload(call, upload.id, None)
        headers["repr-digest"] = format_digest_header(stored.digest)
    return headers | {"upload-length": str(upload.size_bytes)}


def _parse_upload_length(call: RestRequest) -> int | None:
    text = call.get_header("upload-length")
    return None if text is None else _parse_byte_count("Upload-Length", text)


def _parse_byte_count(name: str, text: str) -> int:
    if not _NUMBER_PATTERN.fullmatch(text):
        raise AxisError("http.header", name=name, reason="expected a number of bytes")
    return int(text)


def get_extra_digest_names(call: RestRequest) -> list[str]:
    """Return the additional digest algorithms that the request specifies.

    An envelope may use these digests to refer to the attachment.
    """
    return [
        name
        for name in (call.get_query_text("also") or "").split(",")
        if name in _EXTRA_DIGEST_NAMES
    ]


def _parse_metadata_digest(call: RestRequest) -> bytes | None:
    """Parse the SHA-256 digest from the Upload-Metadata header.

    The ``sha256`` value is a hex string that is encoded in Base64.
    """
    for item in (call.get_header("upload-metadata") or "").split(","):
        name, _, value = item.strip().partition(" ")
        if name == "sha256":
            try:
                return parse_sha256_parameter(
                    "sha256", base64.b64decode(value, validate=True).decode("ascii")
                )
            except (binascii.Error, UnicodeError) as error:
                raise AxisError(
                    "http.header",
                    name="Upload-Metadata",
                    reason="sha256 must be a hexadecimal digest encoded in Base64",
                ) from error
    return None


_UPLOAD_EXAMPLE: Final = {"upload_id": "0b9f5f6e-7a44-4b63-9a39-55b1f1d3b7c1"}
_TUS_VERSION_HEADER: Final = ApiParameter(
    name="Tus-Resumable",
    meaning="Version of the tus protocol",
    required=True,
    schema={"type": "string", "const": TUS_VERSION},
    example=TUS_VERSION,
)
EXTRA_DIGESTS_PARAMETER: Final = ApiParameter(
    name="also",
    meaning="Additional digest to compute (`sha384` or `sha512`), if the package refers to the "
    "attachment by that digest",
)

OPERATIONS: Final = (
    ApiOperation(
        method="OPTIONS",
        path="/uploads",
        name="showUploadProtocol",
        group="Large attachments",
        summary="Get the supported tus version and extensions",
        handler=get_tus_options,
        scope=AccessScope.SEND,
        answers={
            204: ApiContent(
                meaning="The headers list the supported tus version and extensions", media=()
            )
        },
    ),
    ApiOperation(
        method="POST",
        path="/uploads",
        name="beginUpload",
        group="Large attachments",
        summary="Start a resumable upload (tus 1.0)",
        handler=start_upload,
        scope=AccessScope.SEND,
        headers=(
            _TUS_VERSION_HEADER,
            ApiParameter(
                name="Upload-Length",
                meaning="Total size of the upload in bytes",
                example="52428800",
            ),
            ApiParameter(
                name="Upload-Defer-Length", meaning="Set to `1` if the total size is not known yet"
            ),
            ApiParameter(
                name="Upload-Metadata",
                meaning="The key `sha256` followed by the hexadecimal digest encoded in Base64",
            ),
        ),
        answers={
            201: ApiContent(
                meaning="The upload was created",
                media=(),
                headers={"Location": "URL of the upload"},
            )
        },
    ),
    ApiOperation(
        method="GET",
        path="/uploads/{upload_id}",
        name="showUpload",
        group="Large attachments",
        summary="Get the progress of an upload",
        handler=get_upload_status,
        scope=AccessScope.SEND,
        path_examples=_UPLOAD_EXAMPLE,
        headers=(_TUS_VERSION_HEADER,),
        answers={
            200: ApiContent(
                meaning="The Upload-Offset header gives the progress of the upload",
                media=(),
                headers={"Upload-Offset": "Number of bytes stored so far"},
            )
        },
    ),
    ApiOperation(
        method="PATCH",
        path="/uploads/{upload_id}",
        name="appendUpload",
        group="Large attachments",
        summary="Append data to an upload. Data received before an interruption is kept.",
        handler=append_upload_chunk,
        scope=AccessScope.SEND,
        path_examples=_UPLOAD_EXAMPLE,
        query=(EXTRA_DIGESTS_PARAMETER,),
        headers=(
            _TUS_VERSION_HEADER,
            ApiParameter(
                name="Upload-Offset",
                meaning="Byte offset at which this chunk starts",
                required=True,
                example="0",
            ),
            ApiParameter(
                name="Upload-Length",
                meaning="Total size of the upload in bytes, if it was not given earlier",
            ),
        ),
        body=ApiContent(
            meaning="The content starting at Upload-Offset", media=(TUS_CHUNK_MEDIA_TYPE,)
        ),
        answers={
            204: ApiContent(
                meaning="The data was stored",
                media=(),
                headers={"Upload-Offset": "Number of bytes stored so far"},
            )
        },
    ),
    ApiOperation(
        method="DELETE",
        path="/uploads/{upload_id}",
        name="cancelUpload",
        group="Large attachments",
        summary="Cancel an upload and delete its data",
        handler=delete_upload,
        scope=AccessScope.SEND,
        path_examples=_UPLOAD_EXAMPLE,
        headers=(_TUS_VERSION_HEADER,),
        answers={204: ApiContent(meaning="The upload was cancelled", media=())},
    ),
    ApiOperation(
        method="POST",
        path="/uploads/{upload_id}/complete",
        name="completeUpload",
        group="Large attachments",
        summary="Complete an upload whose size was not given in advance",
        handler=finish_upload,
        scope=AccessScope.SEND,
        path_examples=_UPLOAD_EXAMPLE,
        query=(
            ApiParameter(name="sha256", meaning="Expected SHA-256 digest of the uploaded content"),
            EXTRA_DIGESTS_PARAMETER,
        ),
        answers={200: ApiContent(meaning="The stored attachment", shape=Part)},
    ),
)

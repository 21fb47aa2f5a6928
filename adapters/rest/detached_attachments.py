"""REST operations to upload a detached attachment in one request and to download it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from adapters.gateway.downloads import has_matching_etag, make_body_response
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, format_etag, make_json_response
from adapters.rest.operation import BINARY_MEDIA_TYPE, ApiContent, ApiOperation
from adapters.rest.schemas import ApiSchema
from adapters.rest.sending_table import BODY_RESPONSES
from adapters.rest.uploads import (
    EXTRA_DIGESTS_PARAMETER,
    Part,
    get_extra_digest_names,
    make_attachment_response,
)
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.services.attachments.storage import find_attachment, store_attachment
from axis.services.deliveries.detached_attachments import (
    choose_file_name,
    list_delivery_attachments,
)
from axis.trust.access.values import AccessScope

if TYPE_CHECKING:
    from axis.store.detached_attachments import PackageAttachmentRecord


class DeliveredPart(ApiSchema, frozen=True):
    """An attachment that is delivered separately from its envelope."""

    content_id: str  #: The attachment's `ContentId` in the package.
    name: str | None  #: The name as the sender wrote it. Never use it as a path.
    content_type: str | None  #: The media type that the sender has declared. Do not rely on it.
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int  #: The size of the content in bytes.
    href: str  #: The path from which to download the file.


class DeliveredParts(ApiSchema, frozen=True):
    """A delivery's detached attachments in manifest order."""

    items: list[DeliveredPart]  #: The attachments.


async def put_attachment(call: RestRequest) -> ApiResponse:
    """Store an attachment that is uploaded in a single request."""
    installation = call.installation
    digest = call.get_path_digest("sha256")
    call.require_media_type(BINARY_MEDIA_TYPE)
    stored = await store_attachment(
        call.iter_metered_body(limit=installation.settings.parts.part_bytes),
        system_id=call.caller.system_id,
        engine=installation.engine,
        bodies=installation.bodies,
        settings=installation.settings.parts,
        now=call.now,
        size_bytes=call.length,
        expected=digest,
        also=get_extra_digest_names(call),
    )
    return make_attachment_response(stored, 201)


async def get_uploaded_attachment(call: RestRequest) -> ApiResponse:
    """Report whether the caller has already uploaded the attachment with a given digest."""
    digest = call.get_path_digest("sha256")
    installation = call.installation
    part = await installation.in_thread(
        find_attachment, installation.engine, call.caller.system_id, digest
    )
    # After a restore, the record may have outlived the content, which must then be uploaded again.
    if part is None or not await installation.in_thread(installation.bodies.has, digest):
        raise AxisError("part.not-brought", sha256=digest.hex())
    return make_json_response(Part(sha256=digest.hex(), size_bytes=part.size_bytes))


async def list_detached_attachments(call: RestRequest) -> ApiResponse:
    """List the detached attachments of a delivery."""
    delivery_id = call.get_path_uuid("delivery_id")
    listed = await _load_attachments(call)
    here = call.build_url(f"/v1/deliveries/{delivery_id}/parts")
    return make_json_response(
        DeliveredParts(
            items=[
                DeliveredPart(
                    content_id=part.content_id,
                    name=part.name,
                    content_type=part.content_type,
                    sha256=part.digest.hex(),
                    size_bytes=part.size_bytes,
                    href=f"{here}/{part.content_id}",
                )
                for part in listed
            ]
        )
    )


async def download_attachment(call: RestRequest) -> ApiResponse:
    """Return the content of a detached attachment.

    The delivery's state does not change.
    """
    delivery_id, content_id = call.get_path_uuid("delivery_id"), call.get_path_text("content_id")
    # As with the body: not available after a recall, refusal or purge.
    await call.installation.find_body(call.caller.system_id, delivery_id)
    for number, part in enumerate(await _load_attachments(call), 1):
        if part.content_id == content_id:
            if has_matching_etag(call, format_etag(part.digest)):
                return ApiResponse(status=304, headers={"etag": format_etag(part.digest)})
            bodies = call.installation.bodies
            name = await call.installation.in_thread(choose_file_name, bodies, part, number)
            headers = {"content-disposition": format_content_disposition(name)}
            return await make_body_response(
                call, part.digest, part.size_bytes, media_type=BINARY_MEDIA_TYPE, headers=headers
            )
    raise AxisError("part.unknown", delivery_id=str(delivery_id), content_id=content_id)


async def _load_attachments(call: RestRequest) -> list[PackageAttachmentRecord]:
    return await call.installation.in_thread(
        list_delivery_attachments,
        call.installation.engine,
        delivery_id=call.get_path_uuid("delivery_id"),
        system_id=call.caller.system_id,
    )


_SHA256_EXAMPLE: Final = {"sha256": "9f" * 32}
_ATTACHMENT_EXAMPLE: Final = {
    "delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10",
    "content_id": "1",
}

OPERATIONS: Final = (
    ApiOperation(
        method="PUT",
        path="/parts/{sha256}",
        name="bringPart",
        group="Large attachments",
        summary="Upload an attachment in one request so that this system's packages can "
        "refer to it",
        handler=put_attachment,
        scope=AccessScope.SEND,
        path_examples=_SHA256_EXAMPLE,
        query=(EXTRA_DIGESTS_PARAMETER,),
        body=ApiContent(meaning="The content of the attachment", media=(BINARY_MEDIA_TYPE,)),
        answers={201: ApiContent(meaning="The attachment was stored", shape=Part)},
    ),
    ApiOperation(
        method="GET",
        path="/parts/{sha256}",
        name="showPart",
        group="Large attachments",
        summary="Check whether this system has uploaded an attachment",
        handler=get_uploaded_attachment,
        scope=AccessScope.SEND,
        path_examples=_SHA256_EXAMPLE,
        answers={200: ApiContent(meaning="The attachment has been uploaded", shape=Part)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/parts",
        name="listParts",
        group="Receiving",
        summary="List the detached attachments of a delivery",
        handler=list_detached_attachments,
        scope=AccessScope.RECEIVE,
        path_examples=_ATTACHMENT_EXAMPLE,
        answers={200: ApiContent(meaning="The detached attachments", shape=DeliveredParts)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/parts/{content_id:path}",
        name="fetchPart",
        group="Receiving",
        summary="Download a detached attachment of a delivery",
        handler=download_attachment,
        scope=AccessScope.RECEIVE,
        path_examples=_ATTACHMENT_EXAMPLE,
        answers=BODY_RESPONSES,
    ),
)

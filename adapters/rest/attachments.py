"""Operations that return the reports about the attachments of a package or a delivery."""

from __future__ import annotations

from typing import Final
from uuid import UUID

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation
from adapters.rest.receiving import load_own_delivery
from adapters.rest.schemas import ApiSchema
from adapters.rest.sending import load_own_package
from axis.trust.access.values import AccessScope
from axis.trust.attachments import AttachmentReport


class AttachmentReports(ApiSchema, frozen=True):
    """The check reports for a package's attachments.

    Inline attachments are listed before detached ones.
    """

    items: list[AttachmentReport]  #: One report for each attachment.


async def list_sent_attachments(call: RestRequest) -> ApiResponse:
    """Return the attachment check reports for a package that the caller sent."""
    return await _list_reports(call, (await load_own_package(call)).package.id)


async def list_received_attachments(call: RestRequest) -> ApiResponse:
    """Return the attachment check reports for a delivery that the caller received."""
    return await _list_reports(call, (await load_own_delivery(call)).delivery.package_id)


async def _list_reports(call: RestRequest, package_id: UUID) -> ApiResponse:
    found = await call.installation.attachment_reports.submit(package_id)
    return make_json_response(AttachmentReports(items=list(found)))


_DESCRIPTION: Final = (
    "The signatures of PDF files are checked in the background, so `status` is `pending` for the "
    "first seconds. `finding` is set if the content may be harmful."
)
_RESPONSES: Final = {
    200: ApiContent(meaning="The attachments and their signature reports", shape=AttachmentReports)
}

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/packages/{package_id}/attachments",
        name="listSentAttachments",
        group="Sending",
        summary="List the attachments of a package with their signature reports",
        description=_DESCRIPTION,
        handler=list_sent_attachments,
        scope=AccessScope.SEND,
        path_examples={"package_id": "5d0c4f5e-0f0a-5d0e-9a44-1c7d0b5e2f10"},
        answers=_RESPONSES,
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/attachments",
        name="listReceivedAttachments",
        group="Receiving",
        summary="List the attachments of a delivery with their signature reports",
        description=_DESCRIPTION,
        handler=list_received_attachments,
        scope=AccessScope.RECEIVE,
        path_examples={"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"},
        answers=_RESPONSES,
    ),
)

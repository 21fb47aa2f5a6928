"""The VXP operations that submit a package and list the sent packages."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from uuid import UUID

from adapters.gateway.admission import get_ticket
from adapters.gateway.response import ApiResponse
from adapters.vxp.backend import RecipientState, VxpSentPackage
from adapters.vxp.codes import to_vxp_error
from adapters.vxp.hashfile import UploadBodyDecoder
from adapters.vxp.kinds import get_type_or_default, to_vxp_message_type
from adapters.vxp.listing import filter_and_paginate
from adapters.vxp.request import VxpRequest
from adapters.vxp.responses import (
    RowPages,
    format_vxp_time,
    make_failure_response,
    make_list_response,
    make_success_response,
)
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import OUTCOME_CAUSES, LinkCause
from axis.delivery.transport.states import DeliveryState
from axis.errors import AxisError

VALIDATION_PENDING_TEXT: Final = "Da tiep nhan, dang kiem tra; ket qua xem tai getSentEdocList"
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

DUPLICATE_ID_TEXT: Final = "Thanh cong; da co van ban cung DocumentId gui truoc do"
UNCONFIRMED_EXPIRY_TEXT: Final = (
    "Quá hạn chuyển phát: hệ thống của nơi nhận đã tải về nhưng không xác nhận đã nhận"
)

#: A recipient's state: one of the three words that clients know, and a Vietnamese text.
RECEIVE_STATUS_BY_STATE: Final[Mapping[DeliveryState, tuple[str, str]]] = {
    DeliveryState.HELD: (
        "initial",
        "Tạm giữ: hệ thống của nơi nhận chưa kết nối hoặc đang tạm dừng",
    ),
    DeliveryState.ROUTED: ("initial", "Đang chờ nơi nhận tải về"),
    DeliveryState.OFFERED: ("initial", "Đang chờ nơi nhận tải về"),
    DeliveryState.FETCHED: ("processing", "Nơi nhận đã tải về, chưa xác nhận đã nhận"),
    DeliveryState.CONFIRMED: ("done", "Nơi nhận đã xác nhận nhận được văn bản"),
    DeliveryState.REFUSED: ("fail", "Hệ thống của nơi nhận không tiếp nhận được văn bản"),
    DeliveryState.EXPIRED: ("fail", "Quá hạn chuyển phát: nơi nhận không tải văn bản về"),
    DeliveryState.RECALLED: ("fail", "Đã thu hồi trước khi chuyển đến nơi nhận"),
    DeliveryState.UNDELIVERABLE: ("fail", "Không chuyển được đến nơi nhận"),
    DeliveryState.REDIRECTED: ("fail", "Đã chuyển hướng tới cơ quan khác"),
    DeliveryState.PARKED: ("initial", "Tạm dừng, chờ đơn vị vận hành Trục xử lý"),
}
_NOT_HANDED_OVER_CAUSES: Final = {LinkCause.WAITING, LinkCause.SENDING, LinkCause.UNKNOWN}
_STATUS_CODE_TEXTS: Final[Mapping[str, str]] = {
    "01": "Đã đến",
    "02": "Từ chối tiếp nhận",
    "03": "Đã tiếp nhận",
    "04": "Đã phân công",
    "05": "Đang xử lý",
    "06": "Hoàn thành",
    "13": "Yêu cầu lấy lại",
    "15": "Đồng ý cập nhật, lấy lại",
    "16": "Từ chối cập nhật, lấy lại",
}


class VxpSubmissionHandler:
    """The handler for packages that are submitted through the VXP API."""

    async def send(self, request: VxpRequest) -> ApiResponse:
        """Submit a package and respond with the validation result.

        A refusal also has the key ``DocId``. Without it the client fails with an internal error and
        loses the reason.
        """
        try:
            return await self._send(request)
        except AxisError as error:
            if error.code == "http.too-many":
                raise  # the application adds Retry-After
            return make_failure_response(to_vxp_error(error.refusal), DocId="")

    async def _send(self, request: VxpRequest) -> ApiResponse:
        backend = request.backend
        request.get_message_type()
        # 1. Check capacity first, so that a sender who must retry does not upload the body in vain.
        get_ticket(request.scope).start_transfer()
        await backend.check_capacity(request.system_id, request.length or 0)
        file = UploadBodyDecoder(request.signed.get_optional("hash-file"))
        limit = backend.bounds.package_bytes

        async def pieces() -> AsyncIterator[bytes]:
            async for piece in request.iter_body(limit=limit + len("\r\n")):
                if sure := file.feed(piece):
                    yield sure
            if rest := file.finish():
                yield rest
            get_ticket(request.scope).leave()  # the relay has the rest of the work

        # 2. Store the bytes, and return the verdict if it is ready in time; otherwise the sender
        #    finds it in getSentEdocList.
        result = await backend.submit(request.system_id, pieces(), request.scope)
        if result.refused is not None:
            return make_failure_response(result.refused, DocId="")
        doc_id = request.format_id(result.package_id)
        if result.waits:
            return make_success_response(VALIDATION_PENDING_TEXT, DocId=doc_id)
        return (
            make_success_response(DUPLICATE_ID_TEXT, DocId=doc_id)
            if result.again
            else make_success_response(DocId=doc_id)
        )


async def list_sent_documents(request: VxpRequest) -> ApiResponse:
    """List the sent packages, newest first.

    The list has one row for each recipient of a package.
    """
    kind = request.get_message_type()
    if request.signed.values.get("docid"):
        package_id = await request.resolve_doc_id(request.backend.find_package_ids)
        return await make_list_response(_iter_package_rows(request, package_id))
    since, until = request.get_time_range()
    offset, limit = request.get_offset_and_limit()
    if since is None:
        now, period = request.backend.now(), timedelta(days=request.backend.bounds.sent_days)
        since = max(min(until or now, now), _EPOCH) - period
    return await make_list_response(_iter_sent_rows(request, kind, since, until, offset, limit))


async def _iter_package_rows(request: VxpRequest, package_id: UUID) -> RowPages:
    yield _build_rows(
        request, await request.backend.get_sent_packages(request.system_id, [package_id])
    )


async def _iter_sent_rows(
    request: VxpRequest,
    kind: str,
    since: datetime,
    until: datetime | None,
    offset: int,
    limit: int | None,
) -> RowPages:
    def fits(package: VxpSentPackage) -> bool:
        return get_type_or_default(package.kind) == kind and (until is None or package.at < until)

    pages = request.backend.iter_sent_packages(request.system_id, since)
    async for page in filter_and_paginate(pages, fits, offset, limit):
        yield _build_rows(request, page)


def _build_rows(request: VxpRequest, packages: Sequence[VxpSentPackage]) -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = []
    for package in packages:
        word, desc = "done", "Đã tiếp nhận"
        if package.refused is not None:
            word, desc = "fail", package.refused.desc
        elif package.waits is not None:
            word, desc = "processing", package.waits
        row = {
            "serviceType": "eDoc",
            "messageType": to_vxp_message_type(package.kind),
            "senderDocId": request.format_id(package.package_id),
            "receiverDocId": "",
            "fromCode": package.sender,
            "toCode": "",
            "title": package.subject,
            "notation": package.sign,
            "sentTime": format_vxp_time(package.received_at),
            "sendStatus": word,
            "sendStatusDesc": desc,
            "receivedTime": "",
            "receiveStatus": "",
            "receiveStatusDesc": "",
        }
        reached = package.recipients
        rows += (
            [row | _build_recipient_fields(request, recipient) for recipient in reached]
            if reached
            else [row]
        )
    return rows


def _build_recipient_fields(request: VxpRequest, recipient: RecipientState) -> dict[str, str]:
    word, text = RECEIVE_STATUS_BY_STATE[recipient.state]
    if recipient.reason == "unconfirmed":
        text = UNCONFIRMED_EXPIRY_TEXT
    if outcome := OUTCOME_CAUSES.get(recipient.reason or ""):
        text = outcome.text.vi[0].upper() + outcome.text.vi[1:]
        word = "initial" if recipient.reason in _NOT_HANDED_OVER_CAUSES else word
    if recipient.why:
        text += f": {recipient.why}"
    if recipient.status_code:
        text += (
            f"; {recipient.status_code} {_STATUS_CODE_TEXTS.get(recipient.status_code, '')}"
        ).rstrip()
    if doubt := DELIVERY_DOUBTS.get(recipient.doubt or ""):
        text += f"; {doubt.vi}"
    return {
        "receiverDocId": request.format_id(recipient.delivery_id),
        "toCode": recipient.address,
        "receivedTime": format_vxp_time(recipient.confirmed_at),
        "receiveStatus": word,
        "receiveStatusDesc": text,
    }

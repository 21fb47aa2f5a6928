"""The VXP operations that submit a package and list the sent packages."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from uuid import UUID

from adapters.rest.response import Answer
from adapters.vxp.backend import RecipientState, SentPackage
from adapters.vxp.codes import client_error
from adapters.vxp.hashfile import FileOfBody
from adapters.vxp.kinds import type_of, word_of
from adapters.vxp.listing import chosen
from adapters.vxp.request import Request
from adapters.vxp.responses import Rows, accepted, listed, refused, time_text
from axis.delivery.states import State
from axis.errors import AxisError

WAITS: Final = "Da tiep nhan, dang kiem tra; ket qua xem tai getSentEdocList"
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

AGAIN: Final = "Thanh cong; da co van ban cung DocumentId gui truoc do"
TAKEN_ONLY: Final = "Quá hạn: hệ thống nơi nhận đã lấy về nhưng không xác nhận"

#: A recipient's state: one of the three words that clients know, and a Vietnamese text.
RECEIVED: Final[Mapping[State, tuple[str, str]]] = {
    State.HELD: ("initial", "Chờ: hệ thống của đơn vị nhận chưa kết nối hoặc tạm dừng"),
    State.ROUTED: ("initial", "Chờ đơn vị nhận lấy về"),
    State.OFFERED: ("initial", "Chờ đơn vị nhận lấy về"),
    State.FETCHED: ("processing", "Đơn vị nhận đã lấy về, chưa xác nhận"),
    State.CONFIRMED: ("done", "Đơn vị nhận đã xác nhận"),
    State.REFUSED: ("fail", "Hệ thống của đơn vị nhận không tiếp nhận được"),
    State.EXPIRED: ("fail", "Quá hạn, không có hệ thống nào lấy về"),
    State.RECALLED: ("fail", "Đã thu hồi trước khi giao"),
    State.UNDELIVERABLE: ("fail", "Không giao được"),
    State.REDIRECTED: ("fail", "Đã chuyển tới đơn vị khác"),
    State.PARKED: ("initial", "Tạm gác, chờ đơn vị vận hành trục xử lý"),
}
_STATUS: Final[Mapping[str, str]] = {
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


class Sending:
    """The VXP handler for submissions, which limits concurrent uploads in one process."""

    def __init__(self, most: int) -> None:
        self._turns = asyncio.Semaphore(most)

    async def send(self, request: Request) -> Answer:
        """Submit a package and respond with its verdict.

        A refusal also has the key ``DocId``. Without it the client fails with an internal error and
        loses the reason.
        """
        try:
            return await self._send(request)
        except AxisError as error:
            return refused(client_error(error.refusal), DocId="")

    async def _send(self, request: Request) -> Answer:
        backend = request.backend
        request.kind()
        # 1. Check capacity first, so that a sender who must retry does not upload the body in vain.
        if self._turns.locked():
            raise AxisError("http.too-many", retry_after_s=1)
        await backend.check_capacity(request.system_id, request.length or 0)
        file = FileOfBody(request.signed.text("hash-file"))
        limit = backend.bounds.package_bytes

        async def pieces() -> AsyncIterator[bytes]:
            async for piece in request.pieces(limit=limit + len("\r\n")):
                if sure := file.feed(piece):
                    yield sure
            if rest := file.end():
                yield rest

        # 2. Store the bytes, and return the verdict if it is ready in time; otherwise the sender
        #    finds it in getSentEdocList.
        async with self._turns:
            result = await backend.submit(request.system_id, pieces())
        if result.refused is not None:
            return refused(result.refused, DocId="")
        doc_id = request.write_id(result.package_id)
        if result.waits:
            return accepted(WAITS, DocId=doc_id)
        return accepted(AGAIN, DocId=doc_id) if result.again else accepted(DocId=doc_id)


async def sent(request: Request) -> Answer:
    """Return the sent packages, one row for each recipient, newest first."""
    kind = request.kind()
    if request.signed.values.get("docid"):
        package_id = await request.find(request.backend.packages_between)
        return await listed(_one(request, package_id))
    since, until = request.span()
    offset, limit = request.page()
    if since is None:
        now, period = request.backend.now(), timedelta(days=request.backend.bounds.sent_days)
        since = max(min(until or now, now), _EPOCH) - period
    return await listed(_sent(request, kind, since, until, offset, limit))


async def _one(request: Request, package_id: UUID) -> Rows:
    yield _rows_of(request, await request.backend.sent(request.system_id, [package_id]))


async def _sent(
    request: Request,
    kind: str,
    since: datetime,
    until: datetime | None,
    offset: int,
    limit: int | None,
) -> Rows:
    def fits(package: SentPackage) -> bool:
        return type_of(package.kind) == kind and (until is None or package.at < until)

    pages = request.backend.sent_since(request.system_id, since)
    async for page in chosen(pages, fits, offset, limit):
        yield _rows_of(request, page)


def _rows_of(request: Request, packages: Sequence[SentPackage]) -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = []
    for package in packages:
        word, desc = "done", "Đã tiếp nhận"
        if package.refused is not None:
            word, desc = "fail", package.refused.desc
        elif package.waits is not None:
            word, desc = "processing", package.waits
        row = {
            "serviceType": "eDoc",
            "messageType": word_of(package.kind),
            "senderDocId": request.write_id(package.package_id),
            "receiverDocId": "",
            "fromCode": package.sender,
            "toCode": "",
            "title": package.subject,
            "notation": package.sign,
            "sentTime": time_text(package.received_at),
            "sendStatus": word,
            "sendStatusDesc": desc,
            "receivedTime": "",
            "receiveStatus": "",
            "receiveStatusDesc": "",
        }
        reached = package.recipients
        rows += (
            [row | _recipient(request, recipient) for recipient in reached] if reached else [row]
        )
    return rows


def _recipient(request: Request, recipient: RecipientState) -> dict[str, str]:
    word, text = RECEIVED[recipient.state]
    if recipient.reason == "unconfirmed":
        text = TAKEN_ONLY
    if recipient.why:
        text += f": {recipient.why}"
    if recipient.status_code:
        text += f"; {recipient.status_code} {_STATUS.get(recipient.status_code, '')}".rstrip()
    return {
        "receiverDocId": request.write_id(recipient.delivery_id),
        "toCode": recipient.address,
        "receivedTime": time_text(recipient.confirmed_at),
        "receiveStatus": word,
        "receiveStatusDesc": text,
    }

"""Fill the commune's mailbox with documents that pass through the running axis."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Final, NamedTuple

import msgspec

from adapters.agent.context import AgentContext
from adapters.agent.register import DocumentRegister
from adapters.agent.reporting import create_status_job, queue_status_job
from adapters.agent.spool import AgentSpool, SpooledDelivery
from adapters.client import Client
from adapters.tools.demo.showcase.country import (
    HOME_PROVINCE,
    MAILBOX_OFFICE,
    NEVER_CONNECTED_OFFICE,
    OFFICES,
)
from adapters.tools.demo.showcase.documents import DocumentWriter, OutgoingPackage
from adapters.tools.demo.showcase.subjects import DocumentTopic
from axis.envelope.values import StatusCode

_POLL_S: Final = 0.2
_FIRST_INCOMING_NUMBER: Final = 1284
_RECALL_REASON: Final = "Phụ lục ghi sai số kinh phí của một số xã; Sở sẽ ban hành văn bản khác"


class IncomingDocument(NamedTuple):
    """A document for the commune."""

    sender: str
    topic: DocumentTopic
    handler: str = ""  #: the unit to which the clerk has passed it; empty: it is not registered
    is_recalled: bool = False


#: The incoming document with a due date.
DUE_TOPIC: Final = DocumentTopic(
    "Công văn",
    "V/v báo cáo kết quả số hóa hồ sơ thủ tục hành chính năm {year}",
    due_days=7,
    text="Để có số liệu báo cáo UBND tỉnh, Sở Nội vụ đề nghị UBND các xã, phường báo cáo số hồ sơ "
    "đã tiếp nhận, tỷ lệ hồ sơ và kết quả giải quyết đã được số hóa, cùng những khó khăn, vướng "
    "mắc trong quá trình thực hiện.",
)
#: The outgoing document whose recipients are in different states.
REPORT_TOPIC: Final = DocumentTopic(
    "Báo cáo", "Báo cáo kết quả khắc phục hậu quả mưa lũ trên địa bàn xã"
)
_URGENT_TOPIC: Final = DocumentTopic(
    "Công điện",
    "V/v chủ động ứng phó với mưa lớn, ngập lụt ven sông Lam",
    3,
    text="Chủ tịch UBND tỉnh yêu cầu các xã, phường ven sông tổ chức trực ban 24/24 giờ, rà soát "
    "các khu dân cư có nguy cơ ngập lụt và sẵn sàng phương án sơ tán nhân dân.",
)
INCOMING_DOCUMENTS: Final = (
    IncomingDocument(
        "H41.12",
        DocumentTopic("Thông báo", "Thông báo bổ sung kinh phí sửa chữa trường học năm {year}"),
        "Phòng Kinh tế",
        is_recalled=True,
    ),
    IncomingDocument(
        HOME_PROVINCE,
        DocumentTopic("Quyết định", "Quyết định công bố danh mục thủ tục hành chính cấp xã"),
        "Trung tâm Phục vụ hành chính công",
    ),
    IncomingDocument(
        "H41.13",
        DocumentTopic("Kế hoạch", "Kế hoạch tiêm chủng mở rộng tháng {month}"),
        "Phòng Văn hóa - Xã hội",
    ),
    IncomingDocument(
        "H41.106", DocumentTopic("Công văn", "V/v phối hợp nạo vét kênh tiêu giáp ranh hai xã")
    ),
    IncomingDocument("H41.11", DUE_TOPIC),
    IncomingDocument(HOME_PROVINCE, _URGENT_TOPIC),
)
#: The topic and the recipients of each outgoing document.
OUTGOING_DOCUMENTS: Final = (
    (DocumentTopic("Công văn", "V/v đăng ký nhu cầu tuyển dụng công chức"), ("H41.11",)),
    (DocumentTopic("Tờ trình", "Tờ trình đề nghị hỗ trợ kinh phí nâng cấp trạm y tế"), ("H41.12",)),
    (REPORT_TOPIC, (HOME_PROVINCE, "H41.12", "H41.13", NEVER_CONNECTED_OFFICE)),
)


class CommuneCorrespondence:
    """The offices that write to the commune, and the clerk who worked before the visitor came."""

    def __init__(
        self, agent: AgentContext, writer: DocumentWriter, tokens: Mapping[str, str]
    ) -> None:
        self._agent, self._writer, self._tokens = agent, writer, tokens

    def exchange(self, stop: threading.Event) -> None:
        """Send, register and recall the documents, unless ``stop`` is set first."""
        sent = []
        for each in INCOMING_DOCUMENTS:
            if stop.is_set():
                return
            now = datetime.now(UTC)
            package = self._writer.write(
                each.sender, [MAILBOX_OFFICE], each.topic, now, as_pdf=True
            )
            self._submit(package)
            sent.append((each, package))
        for topic, recipients in OUTGOING_DOCUMENTS:
            if not stop.is_set():
                self._put_in_outbox(topic, recipients)
        with self._agent.open_spool() as spool:
            for number, (each, package) in enumerate(sent, start=_FIRST_INCOMING_NUMBER):
                if each.handler and (delivery := _wait_for_delivery(spool, package, stop)):
                    self._register(spool, delivery, number, each.handler)
                    if each.is_recalled:
                        self._submit(self._writer.write_recall(package, _RECALL_REASON))

    def _submit(self, package: OutgoingPackage) -> None:
        with Client(self._agent.settings.url, token=self._tokens[package.system_id]) as client:
            client.submit(package.content, wait_s=0)

    def _put_in_outbox(self, topic: DocumentTopic, recipients: tuple[str, ...]) -> None:
        envelope, letter = self._writer.write_letter(
            MAILBOX_OFFICE, recipients, topic, datetime.now(UTC)
        )
        form = {
            "recipients": [{"organ_id": c, "organ_name": OFFICES[c].name} for c in recipients],
            "number": envelope.sign,
            "type_name": topic.type_name,
            "subject": envelope.subject,
            "place": envelope.promulgation_info.place,
            "signer": envelope.signer_info.full_name,
            "position": envelope.signer_info.position,
        }
        # The agent ignores the folder while its name starts with a dot.
        folder = self._agent.places.outbox / f".{envelope.code.number}"
        folder.mkdir()
        (folder / "van-ban.pdf").write_bytes(letter)
        (folder / "van-ban.toml").write_bytes(msgspec.toml.encode(form))
        folder.rename(folder.with_name(envelope.code.number))

    def _register(
        self, spool: AgentSpool, delivery: SpooledDelivery, number: int, handler: str
    ) -> None:
        job = create_status_job(
            delivery,
            StatusCode.REGISTERED,
            self._agent.places,
            self._agent.signer,
            now=datetime.now(UTC),
            office_name=OFFICES[MAILBOX_OFFICE].name,
        )
        DocumentRegister(spool).assign_number(delivery.id, number=number, handler=handler)
        queue_status_job(spool, job, None)


def _wait_for_delivery(
    spool: AgentSpool, package: OutgoingPackage, stop: threading.Event
) -> SpooledDelivery | None:
    """Return a document's delivery once the agent has confirmed it, or None after ``stop``."""
    assert package.document is not None  # noqa: S101
    document_id = package.document.document_id
    while not stop.is_set():
        for delivery in spool.list_by_field(SpooledDelivery, "about.document_id", document_id):
            if delivery.state in ("confirmed", "done"):
                return delivery
        stop.wait(_POLL_S)
    return None

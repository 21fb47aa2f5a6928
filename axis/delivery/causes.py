"""Describe the reasons why a delivery is held, parked or ended, and the next steps.

A cause is a code that is stored with the delivery and recorded as ``reason`` in the ledger.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from axis.errors import FaultCategory, Lang, Refusal, load_error_catalogue


class ResponsibleParty(StrEnum):
    """The party that is responsible for the next step of a delivery."""

    AXIS = "axis"  #: the axis, automatically
    OPERATOR = "operator"
    RECEIVER = "receiver"
    SENDER = "sender"
    NOBODY = "nobody"  #: nobody: the delivery has ended


#: Names of the responsible parties, in English and Vietnamese.
RESPONSIBLE_PARTY_NAMES: Final[Mapping[ResponsibleParty, tuple[str, str]]] = {
    ResponsibleParty.AXIS: ("the axis", "trục"),
    ResponsibleParty.OPERATOR: ("the operator", "đơn vị vận hành trục"),
    ResponsibleParty.RECEIVER: ("the receiver", "nơi nhận"),
    ResponsibleParty.SENDER: ("the sender", "nơi gửi"),
    ResponsibleParty.NOBODY: ("nobody", "không ai"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryCause:
    """The reason why a delivery stopped, with the responsible party and the next step."""

    owner: ResponsibleParty
    en: str
    vi: str
    next_en: str  #: what happens next automatically, or what the owner can do
    next_vi: str

    def get_text(self, lang: Lang) -> str:
        """Return the reason why the delivery stopped, in the given language."""
        return self.vi if lang == "vi" else self.en


DELIVERY_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    "no-system": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="its system is not connected yet",
        vi="hệ thống của đơn vị chưa kết nối",
        next_en="released by itself when the office's system connects",
        next_vi="tự động chuyển khi hệ thống của đơn vị kết nối",
    ),
    "sent-again": DeliveryCause(
        owner=ResponsibleParty.AXIS,
        en="it was sent again",
        vi="được gửi lại",
        next_en="goes on by itself within seconds",
        next_vi="tự động chuyển tiếp trong vài giây",
    ),
    "divided": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the office was divided",
        vi="đơn vị đã bị chia tách",
        next_en="set a rule for the divided office, or redirect it",
        next_vi="đặt quy tắc cho đơn vị chia tách, hoặc chuyển hướng",
    ),
    "rule": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="a person decides by rule",
        vi="chờ người có thẩm quyền quyết định",
        next_en="redirect it to the office that is to have it",
        next_vi="chuyển hướng tới đơn vị được chỉ định",
    ),
    "no-successor": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the office was closed",
        vi="đơn vị đã giải thể",
        next_en="redirect it, or give it up with a reason for the sender",
        next_vi="chuyển hướng, hoặc kết thúc và nêu lý do cho nơi gửi",
    ),
    "suspended": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="the office is suspended",
        vi="đơn vị đang tạm ngừng",
        next_en="released by itself when the office works again",
        next_vi="tự động chuyển khi đơn vị hoạt động trở lại",
    ),
    "not-taken": DeliveryCause(
        owner=ResponsibleParty.AXIS,
        en="the receiver's queue took no notice after many tries",
        vi="hàng đợi của nơi nhận không nhận thông báo sau nhiều lần thử",
        next_en="released by itself when the receiver's queue takes notices again",
        next_vi="tự động chuyển lại khi hàng đợi của nơi nhận hoạt động",
    ),
    "not-confirmed": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the receiver's system was told many times and never confirmed it",
        vi="hệ thống nơi nhận đã được báo nhiều lần nhưng không xác nhận",
        next_en="released by itself; talk to the receiver",
        next_vi="tự động chuyển lại; liên hệ nơi nhận",
    ),
    "by-operator": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="set aside by the operator",
        vi="đơn vị vận hành tạm dừng",
        next_en="stays until somebody releases it or it expires",
        next_vi="giữ cho đến khi được chuyển lại hoặc hết hạn",
    ),
    "quarantined": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="quarantined because an attachment may be harmful",
        vi="bị cách ly vì tệp đính kèm có thể gây hại",
        next_en="check the attachment, then release the delivery or give it up",
        next_vi="kiểm tra tệp đính kèm, sau đó cho chuyển tiếp hoặc hủy lượt giao",
    ),
    "expired": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="nobody took it within its time to live",
        vi="hết thời hạn mà không có ai nhận",
        next_en="the sender sends it again, or by other means",
        next_vi="nơi gửi gửi lại hoặc gửi bằng cách khác",
    ),
    "unconfirmed": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="its system took it and never confirmed it",
        vi="hệ thống nơi nhận đã tải về nhưng không xác nhận",
        next_en="the sender asks the office whether it has it, and sends it again only if not",
        next_vi="nơi gửi hỏi nơi nhận đã có văn bản chưa, chỉ gửi lại nếu chưa có",
    ),
    "given-up": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="given up by the operator",
        vi="đơn vị vận hành kết thúc, không giao được",
        next_en="the sender sends it by other means",
        next_vi="nơi gửi gửi bằng cách khác",
    ),
    "refused-by-system": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the receiver's system refused it",
        vi="hệ thống nơi nhận từ chối",
        next_en="the sender asks the receiver why, and sends it again",
        next_vi="nơi gửi liên hệ nơi nhận rồi gửi lại",
    ),
    "recalled": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="the sender asked for it back before it was taken",
        vi="nơi gửi thu hồi trước khi văn bản được tải về",
        next_en="nothing: it is never given out",
        next_vi="không cần làm gì: văn bản không bao giờ được giao",
    ),
    "redirected": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="another office has it in its place",
        vi="đã chuyển hướng tới đơn vị khác",
        next_en="nothing: follow the other delivery",
        next_vi="không cần làm gì: theo dõi lượt giao thay thế",
    ),
}

#: The cause of deliveries whose system's queue rejects notices.
QUEUE_REJECTS_CAUSE: Final = "queue-takes-nothing"

#: Causes for waiting deliveries. They are not stored, but derived from the delivery's state.
WAITING_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    "waits-routed": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="its system has not fetched it",
        vi="hệ thống nơi nhận chưa tải về",
        next_en="ask the receiver whether its system runs, or tell the system again",
        next_vi="hỏi nơi nhận xem hệ thống có chạy không, hoặc báo lại hệ thống",
    ),
    "waits-fetched": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="its system has fetched it and not confirmed it",
        vi="hệ thống nơi nhận đã tải về nhưng chưa xác nhận",
        next_en="ask the receiver whether it has the document, or tell the system again",
        next_vi="hỏi nơi nhận đã có văn bản chưa, hoặc báo lại hệ thống",
    ),
    QUEUE_REJECTS_CAUSE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the queue of its system takes no notice",
        vi="hàng đợi của hệ thống nhận không nhận thông báo",
        next_en="look at RabbitMQ and the system's account; the axis tries again by itself",
        next_vi="kiểm tra RabbitMQ và tài khoản của hệ thống; trục tự thử lại",
    ),
    "waits-held": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="it is held",
        vi="đang bị giữ lại",
        next_en="release it, or redirect it",
        next_vi="cho chuyển tiếp hoặc chuyển hướng",
    ),
    "waits-parked": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="it was set aside",
        vi="đang tạm dừng",
        next_en="release it when it may go on",
        next_vi="cho chuyển tiếp khi đã xử lý xong",
    ),
}


def describe_reason(reason: str, lang: Lang) -> str:
    """Return a readable description of the reason code in a ledger entry.

    The code is either a delivery cause or an error code.
    """
    if reason in DELIVERY_CAUSES:
        return DELIVERY_CAUSES[reason].get_text(lang)
    if reason in load_error_catalogue():
        return Refusal(code=reason, fault=FaultCategory.INPUT).title(lang)
    return reason

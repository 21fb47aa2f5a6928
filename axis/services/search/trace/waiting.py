"""Explain why a receiver does not have a document yet, and which party must act.

The cause is stored for a delivery that is held, parked or ended. For a delivery in progress, it is
derived from the delivery's state and from the health of the receiving system.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.delivery.backoff import NotificationHealth
from axis.delivery.causes import DELIVERY_CAUSES, ResponsibleParty
from axis.delivery.reach import LastSystemActivity
from axis.delivery.states import DeliveryState
from axis.delivery.values import Delivery
from axis.directory.values import QUEUED_RECEIVE_METHODS, System
from axis.errors import Lang
from axis.store.peers import PeerRefusalRecord


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryExplanation:
    """The explanation of a delivery's state."""

    text: str
    owner: ResponsibleParty  #: the party that must act
    next: str  #: what happens automatically, or what the owner can do


def explain_delivery(
    delivery: Delivery,
    *,
    system: System | None,
    health: NotificationHealth | None,
    called: LastSystemActivity | None,
    refused: PeerRefusalRecord | None = None,
    now: datetime,
    lang: Lang,
) -> DeliveryExplanation | None:
    """Explain why a delivery is unconfirmed, or return None if it has been confirmed.

    Args:
        delivery: the delivery.
        system: the system of the receiving office, if it has one.
        health: the health of that system's queue, if notifications have failed.
        called: the time of that system's last API call, if any.
        refused: why the receiving office's own axis refused the package.
        now: the current time.
        lang: the language of the texts.
    """
    if delivery.state is DeliveryState.CONFIRMED:
        return None
    cause = DELIVERY_CAUSES.get(delivery.held_reason or "")
    if cause is not None:
        text, hint = ("vi", "next_vi") if lang == "vi" else ("en", "next_en")
        return DeliveryExplanation(
            text=getattr(cause, text), owner=cause.owner, next=getattr(cause, hint)
        )
    name = (system.name or system.system_id) if system else (delivery.system_id or "–")
    if refused is not None:
        return _explain_peer_refusal(refused, name, lang)
    known = _select_template(delivery, system, health)
    language = 1 if lang == "vi" else 0
    text = known.text[language].format(name=name, times=health.failures if health else 0)
    if known.owner is ResponsibleParty.RECEIVER:
        text += _describe_last_request(called, now, lang)
    return DeliveryExplanation(text=text, owner=known.owner, next=known.next[language])


@dataclass(frozen=True, slots=True)
class _ExplanationTemplate:
    """The explanation for a delivery in progress, in English and Vietnamese."""

    owner: ResponsibleParty
    text: tuple[str, str]
    next: tuple[str, str]


_FETCHED_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.RECEIVER,
    (
        "the system {name} has taken it and not confirmed that it keeps it",
        "hệ thống {name} đã tải về nhưng chưa xác nhận đã lưu",
    ),
    (
        "the receiver looks at its system; the axis tells it again after some hours",
        "nơi nhận kiểm tra hệ thống của mình; trục tự báo lại sau vài giờ",
    ),
)
_QUEUE_FAILING_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.AXIS,
    (
        "the queue of the system {name} takes no notice ({times} times in a row)",
        "hàng đợi của hệ thống {name} không nhận thông báo ({times} lần liên tiếp)",
    ),
    (
        "the axis tries again by itself; look at RabbitMQ and the system's account",
        "trục tự thử lại; kiểm tra RabbitMQ và tài khoản của hệ thống đó",
    ),
)
_NOTIFIED_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.RECEIVER,
    (
        "the system {name} was told, and has not taken it",
        "đã báo cho hệ thống {name}, hệ thống chưa tải về",
    ),
    (
        "the receiver looks at its system; telling it again sends one more notice",
        "nơi nhận kiểm tra hệ thống của mình; “báo lại” gửi thêm một thông báo",
    ),
)
_IN_MAILBOX_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.RECEIVER,
    (
        "it is in the mailbox until the system {name} fetches it",
        "nằm trong hộp thư, chờ hệ thống {name} đến lấy",
    ),
    (
        "it is safe, do not send it again; ask the receiver whether its system runs",
        "văn bản an toàn, không cần gửi lại; hỏi nơi nhận xem hệ thống có chạy và kết nối không",
    ),
)
_NOTIFYING_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.AXIS,
    (
        "routed; the axis is telling the system {name}",
        "đã chuyển, trục đang báo cho hệ thống {name}",
    ),
    (
        "by itself; after some minutes, tell the operator of the axis",
        "tự động; nếu quá vài phút, báo đơn vị vận hành trục",
    ),
)


def _select_template(
    delivery: Delivery, system: System | None, health: NotificationHealth | None
) -> _ExplanationTemplate:
    if delivery.state is DeliveryState.FETCHED:
        return _FETCHED_TEMPLATE
    if health is not None:
        return _QUEUE_FAILING_TEMPLATE
    if delivery.state is DeliveryState.OFFERED:
        return _NOTIFIED_TEMPLATE
    polls = system is not None and system.receives_by not in QUEUED_RECEIVE_METHODS
    return _IN_MAILBOX_TEMPLATE if polls else _NOTIFYING_TEMPLATE


def _explain_peer_refusal(refused: PeerRefusalRecord, name: str, lang: Lang) -> DeliveryExplanation:
    """Explain that a peer has refused a package but may accept it after a correction."""
    reason = f"{refused.title} ({refused.code})"
    if lang == "vi":
        return DeliveryExplanation(
            text=f"trục {name} chưa nhận: {reason}",
            owner=ResponsibleParty.OPERATOR,
            next=f"{refused.hint}; trục tự gửi lại cùng gói tin",
        )
    return DeliveryExplanation(
        text=f"the axis {name} has not taken it: {reason}",
        owner=ResponsibleParty.OPERATOR,
        next=f"{refused.hint}; the same package is sent again by itself",
    )


def _describe_last_request(called: LastSystemActivity | None, now: datetime, lang: Lang) -> str:
    """Return a clause about a system's last API call, to append to an explanation."""
    vi = lang == "vi"
    if called is None:
        return "; hệ thống này chưa gọi trục lần nào" if vi else "; it has never called the axis"
    at = called.at.astimezone(VIETNAM_TIMEZONE)
    clock = (
        f"{at:%H:%M}"
        if at.date() == now.astimezone(VIETNAM_TIMEZONE).date()
        else f"{at:%H:%M %d/%m/%Y}"
    )
    return f"; gọi trục lần cuối lúc {clock}" if vi else f"; it called the axis last at {clock}"

"""Explain why a receiver does not have a document yet, and which party must act.

The cause is stored for a delivery that is held, parked or ended. For a delivery in progress, it is
derived from the delivery's state and from the health of the receiving system.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText
from axis.delivery.backoff import NotificationHealth
from axis.delivery.causes import (
    DELIVERY_CAUSES,
    QUEUE_REJECTS_CAUSE,
    UNREPORTED_FAILURE_CAUSE,
    WAITING_CAUSES,
    LinkCause,
    ResponsibleParty,
)
from axis.delivery.reach import LastSystemActivity
from axis.delivery.states import DeliveryState
from axis.delivery.values import Delivery
from axis.directory.values import QUEUED_RECEIVE_METHODS, System
from axis.errors import Lang, load_error_catalogue
from axis.store.peers import PeerRecord, PeerRefusalRecord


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
    link: PeerRecord | None = None,
    is_unreported: bool = False,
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
        link: the VXP link that carries the delivery, if one does.
        is_unreported: the delivery has failed, and its national sender does not know.
        now: the current time.
        lang: the language of the texts.
    """
    if delivery.state is DeliveryState.CONFIRMED:
        return None
    cause = DELIVERY_CAUSES.get(delivery.held_reason or "")
    if cause is not None:
        duty = WAITING_CAUSES[UNREPORTED_FAILURE_CAUSE] if is_unreported else cause
        step = duty.next_vi if lang == "vi" else duty.next_en
        stored = DeliveryExplanation(text=cause.get_text(lang), owner=duty.owner, next=step)
        return _add_link_details(stored, delivery, link, refused, lang) if link else stored
    name = (system.name or system.system_id) if system else (delivery.system_id or "–")
    if refused is not None:
        return _explain_peer_refusal(refused, name, lang)
    known = _select_template(delivery, system, health)
    text = known.text.in_language(lang).format(name=name, times=health.failures if health else 0)
    if known.owner is ResponsibleParty.RECEIVER:
        text += _describe_last_request(called, now, lang)
    return DeliveryExplanation(text=text, owner=known.owner, next=known.next.in_language(lang))


@dataclass(frozen=True, slots=True)
class _ExplanationTemplate:
    """The explanation for a delivery in progress, in English and Vietnamese."""

    owner: ResponsibleParty
    text: BilingualText
    next: BilingualText


_FETCHED_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.RECEIVER,
    BilingualText(
        en="the system {name} has fetched the document but has not confirmed receipt",
        vi="hệ thống {name} đã tải văn bản về nhưng chưa xác nhận đã nhận",
    ),
    BilingualText(
        en="the recipient should check its system; the axis will send another notification in "
        "a few hours",
        vi="nơi nhận cần kiểm tra hệ thống của mình; Trục sẽ tự động gửi lại thông báo sau vài giờ",
    ),
)
_QUEUE_FAILING_TEMPLATE: Final = _ExplanationTemplate(
    WAITING_CAUSES[QUEUE_REJECTS_CAUSE].owner,
    BilingualText(
        en="the queue of system {name} is not accepting notifications (consecutive failures: "
        "{times})",
        vi="không gửi được thông báo đến hàng đợi của hệ thống {name} ({times} lần liên tiếp)",
    ),
    BilingualText(
        en="check RabbitMQ and the account of the recipient's system; the axis retries "
        "automatically",
        vi="kiểm tra RabbitMQ và tài khoản của hệ thống nhận; Trục sẽ tự động thử lại",
    ),
)
_NOTIFIED_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.RECEIVER,
    BilingualText(
        en="the system {name} has been notified but has not fetched the document",
        vi="hệ thống {name} đã được thông báo nhưng chưa tải văn bản về",
    ),
    BilingualText(
        en="the recipient should check its system; retrying the delivery sends another "
        "notification",
        vi="nơi nhận cần kiểm tra hệ thống của mình; có thể thử lại để gửi thêm một thông báo",
    ),
)
_IN_MAILBOX_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.RECEIVER,
    BilingualText(
        en="the document is waiting in the mailbox for the system {name} to fetch it",
        vi="văn bản đang ở trong hộp thư, chờ hệ thống {name} tải về",
    ),
    BilingualText(
        en="ask the recipient whether its system is running; resending does not speed up the fetch",
        vi="đề nghị nơi nhận kiểm tra hoạt động và kết nối của hệ thống; gửi lại không giúp nơi "
        "nhận tải về sớm hơn",
    ),
)
_NOTIFYING_TEMPLATE: Final = _ExplanationTemplate(
    ResponsibleParty.AXIS,
    BilingualText(
        en="the document has been routed, and the axis is notifying the system {name}",
        vi="văn bản đã được định tuyến, Trục đang gửi thông báo đến hệ thống {name}",
    ),
    BilingualText(
        en="no action is needed; contact the axis operator if this takes more than a few minutes",
        vi="không cần xử lý; nếu sau vài phút vẫn chưa xong, liên hệ đơn vị vận hành Trục",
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


_LINK_DOWN_TEXT: Final = BilingualText(
    en="{}; the link has been down since {:%H:%M %d/%m/%Y}",
    vi="{}; mất kết nối với Trục quốc gia từ {:%H:%M %d/%m/%Y}",
)
_UNSENT_CAUSES: Final = frozenset(
    {LinkCause.WAITING, LinkCause.SENDING, LinkCause.REFUSED, LinkCause.UNKNOWN}
)


def _add_link_details(
    stored: DeliveryExplanation,
    delivery: Delivery,
    link: PeerRecord,
    refused: PeerRefusalRecord | None,
    lang: Lang,
) -> DeliveryExplanation:
    """Add why a VXP link has not handed a package over."""
    if delivery.held_reason not in _UNSENT_CAUSES:
        return stored
    if link.failed_at is not None and delivery.held_reason != LinkCause.REFUSED:
        since = link.failed_at.astimezone(VIETNAM_TIMEZONE)
        text = _LINK_DOWN_TEXT.in_language(lang).format(stored.text, since)
        return replace(stored, text=text, owner=ResponsibleParty.OPERATOR)
    if refused is not None:
        hint = load_error_catalogue()["peer.refused"] if refused.code == "peer.refused" else None
        text = f"{stored.text} ({refused.title})"
        step = (
            f"{hint.hint_vi if lang == 'vi' else hint.hint_en}; {stored.next}"
            if hint
            else stored.next
        )
        return DeliveryExplanation(text=text, owner=ResponsibleParty.OPERATOR, next=step)
    is_normal = delivery.held_reason == LinkCause.WAITING
    return replace(stored, owner=ResponsibleParty.AXIS) if is_normal else stored


def _explain_peer_refusal(refused: PeerRefusalRecord, name: str, lang: Lang) -> DeliveryExplanation:
    """Explain that a peer has refused a package but may accept it after a correction."""
    reason = f"{refused.title} ({refused.code})"
    if lang == "vi":
        return DeliveryExplanation(
            text=f"trục liên kết {name} chưa tiếp nhận gói tin: {reason}",
            owner=ResponsibleParty.OPERATOR,
            next=f"{refused.hint}; Trục sẽ tự động gửi lại gói tin này",
        )
    return DeliveryExplanation(
        text=f"the peer {name} has not accepted the package: {reason}",
        owner=ResponsibleParty.OPERATOR,
        next=f"{refused.hint}; the axis will resend the same package automatically",
    )


def _describe_last_request(called: LastSystemActivity | None, now: datetime, lang: Lang) -> str:
    """Return a clause about a system's last API call, to append to an explanation."""
    vi = lang == "vi"
    if called is None:
        return (
            "; hệ thống này chưa từng kết nối đến Trục"
            if vi
            else "; this system has never contacted the axis"
        )
    at = called.at.astimezone(VIETNAM_TIMEZONE)
    clock = (
        f"{at:%H:%M}"
        if at.date() == now.astimezone(VIETNAM_TIMEZONE).date()
        else f"{at:%H:%M %d/%m/%Y}"
    )
    return (
        f"; hệ thống kết nối đến Trục lần cuối lúc {clock}"
        if vi
        else f"; this system last contacted the axis at {clock}"
    )

"""Explain why a receiver does not have a document yet, and which party must act.

The cause is stored for a delivery that is held, parked or ended. For a delivery in progress, it is
derived from the delivery's state and from the health of the receiving system.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.values import Delivery
from axis.delivery.transport.backoff import NotificationHealth
from axis.delivery.transport.causes import (
    DELIVERY_CAUSES,
    LINK_CAUSES,
    PEER_REFUSED_CAUSE,
    QUEUE_REJECTS_CAUSE,
    RECIPIENT_CAUSES,
    RETURNED_CAUSE,
    UNREPORTED_FAILURE_CAUSE,
    WAITING_CAUSES,
    DeliveryExplanation,
    LinkCause,
    ResponsibleParty,
)
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.directory.reach import LastSystemActivity
from axis.directory.values import QUEUED_RECEIVE_METHODS, System
from axis.errors import Lang
from axis.store.peers import PeerRecord, PeerRefusalRecord


def explain_cause(code: str, lang: Lang) -> DeliveryExplanation:
    """Return the explanation that every command and page gives for a cause."""
    cause = DELIVERY_CAUSES.get(code) or WAITING_CAUSES.get(code) or RECIPIENT_CAUSES[code]
    step = cause.get_next_step(lang)
    return DeliveryExplanation(text=cause.get_text(lang), owner=cause.owner, next=step, cause=code)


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
    if delivery.status_code == REFUSED_STATUS and delivery.state in OPEN_STATES:
        return explain_cause(RETURNED_CAUSE, lang)  # whether or not its system confirms it
    if delivery.held_reason is not None and delivery.held_reason in DELIVERY_CAUSES:
        stored = explain_cause(delivery.held_reason, lang)
        if is_unreported:
            duty = explain_cause(UNREPORTED_FAILURE_CAUSE, lang)
            stored = replace(stored, owner=duty.owner, next=duty.next)
        return _add_link_details(stored, delivery, link, refused, lang) if link else stored
    name = (system.name or system.system_id) if system else (delivery.system_id or "–")
    if refused is not None:
        return _explain_peer_refusal(refused, name, lang)
    code, template = _select_template(delivery, system, health)
    text = template.in_language(lang).format(name=name, times=health.failures if health else 0)
    if code is None:
        step = LINK_CAUSES[LinkCause.SENDING].get_next_step(lang)
        return DeliveryExplanation(
            text=text,
            owner=ResponsibleParty.AXIS,
            next=step,
            cause="waits-routed",
            summary=_ROUTED_SUMMARY.in_language(lang),
        )
    known = explain_cause(code, lang)
    if known.owner is ResponsibleParty.RECEIVER:
        text += _describe_last_request(called, now, lang)
    return replace(known, text=text, summary=known.text)


_FETCHED_TEXT: Final = localize(
    "the system {name} has fetched the document but has not confirmed receipt"
)
_QUEUE_FAILING_TEXT: Final = localize(
    "the queue of system {name} is not accepting notifications (consecutive failures: {times})"
)
_NOTIFIED_TEXT: Final = localize(
    "the system {name} has been notified but has not fetched the document"
)
_IN_MAILBOX_TEXT: Final = localize(
    "the document is waiting in the mailbox for the system {name} to fetch it"
)
_ROUTED_SUMMARY: Final = localize("the axis is still notifying the recipient's system")
_NOTIFYING_TEXT: Final = localize(
    "the document has been routed, and the axis is notifying the system {name}"
)


def _select_template(
    delivery: Delivery, system: System | None, health: NotificationHealth | None
) -> tuple[str | None, BilingualText]:
    """Return the cause and the text of a delivery in progress. It has no cause while it moves."""
    if delivery.state is DeliveryState.FETCHED:
        return "waits-fetched", _FETCHED_TEXT
    if health is not None:
        return QUEUE_REJECTS_CAUSE, _QUEUE_FAILING_TEXT
    if delivery.state is DeliveryState.OFFERED:
        return "waits-routed", _NOTIFIED_TEXT
    polls = system is not None and system.receives_by not in QUEUED_RECEIVE_METHODS
    return ("waits-routed", _IN_MAILBOX_TEXT) if polls else (None, _NOTIFYING_TEXT)


#: What to do about the national axis's errors, by the number that a refusal's title starts with.
_NATIONAL_REMEDIES: Final = {
    "18": localize(
        "the national axis does not know a recipient; have it registered there, or cancel the "
        "delivery and ask the sender for a package without it"
    ),
    "19": localize(
        "ask the national axis's operator to register the sender for this link, and the link sends "
        "it again; if the sender has moved back, cancel the delivery"
    ),
    "23": localize(
        "ask the national axis's operator to unlock the recipient, and the link sends it again"
    ),
    "HTTP 413": localize(
        "ask the national axis's operator for a higher size limit, or have the sender split the "
        "attachments"
    ),
}
_LINK_DOWN_TEXT: Final = localize("{}; the link has been down since {:%H:%M %d/%m/%Y}")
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
        remedy = _NATIONAL_REMEDIES.get(refused.title.partition(":")[0])
        step = remedy.in_language(lang) if remedy else stored.next
        text = f"{stored.text} ({refused.title})"
        return replace(stored, text=text, owner=ResponsibleParty.OPERATOR, next=step)
    is_normal = delivery.held_reason == LinkCause.WAITING
    return replace(stored, owner=ResponsibleParty.AXIS) if is_normal else stored


def _explain_peer_refusal(refused: PeerRefusalRecord, name: str, lang: Lang) -> DeliveryExplanation:
    """Explain that a peer has refused a package but may accept it after a correction."""
    reason = f"{refused.title} ({refused.code})"
    text = localize(
        "the peer {name} has not accepted the package: {reason}", name=name, reason=reason
    )
    step = localize(
        "{hint}; the axis will resend the same package automatically", hint=refused.hint
    )
    return DeliveryExplanation(
        text=text.in_language(lang),
        owner=ResponsibleParty.OPERATOR,
        cause=PEER_REFUSED_CAUSE,
        next=step.in_language(lang),
    )


def _describe_last_request(called: LastSystemActivity | None, now: datetime, lang: Lang) -> str:
    """Return a clause about a system's last API call, to append to an explanation."""
    if called is None:
        return localize("; this system has never contacted the axis").in_language(lang)
    at = called.at.astimezone(VIETNAM_TIMEZONE)
    clock = (
        f"{at:%H:%M}"
        if at.date() == now.astimezone(VIETNAM_TIMEZONE).date()
        else f"{at:%H:%M %d/%m/%Y}"
    )
    text = localize("; this system last contacted the axis at {clock}", clock=clock)
    return text.in_language(lang)

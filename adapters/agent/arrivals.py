"""Decide what a delivery means to the office when it arrives, or when the axis reopens it."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec
from msgspec.structs import replace

from adapters.agent.register import DocumentRegister, RegisterEntry, ReportedStatus
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.agent.summary import list_removed_offices, summarize_envelope
from adapters.client import Client, Delivery, Received
from adapters.client.flows import find_ledger_entry
from axis.delivery.model.status_rules import ANSWER_STATUSES, REGISTERED_STATUSES
from axis.envelope.values import StatusCode
from axis.ledger.events import LedgerEvent


def list_sent_statuses(spool: AgentSpool, entry: RegisterEntry) -> list[ReportedStatus]:
    """Return this office's statuses about an incoming document, except those that were refused."""
    statuses = DocumentRegister(spool).list_statuses(entry.id)
    jobs = (spool.find(SendJob, status.id) for status in statuses)
    return [each for each, job in zip(statuses, jobs, strict=True) if job and not job.is_refused]


def list_sent_codes(spool: AgentSpool, entry: RegisterEntry) -> list[StatusCode]:
    """Return the codes of :func:`list_sent_statuses`, oldest first."""
    return [status.code for status in list_sent_statuses(spool, entry)]


def list_incoming_changes(spool: AgentSpool, entry: RegisterEntry) -> list[RegisterEntry]:
    """Return the recalls, updates and replacements of an incoming document, oldest first."""
    followers = DocumentRegister(spool).list_followers(entry.id)
    return [each for each in followers if each.direction == "in" and each.summary.is_change]


def find_answer(spool: AgentSpool, change: RegisterEntry) -> ReportedStatus | None:
    """Return this office's answer to a change. One answer settles a document's open recalls."""
    targets = DocumentRegister(spool).list_targets(change.id) if change.is_withdrawal else []
    recalls = [c for each in targets for c in list_incoming_changes(spool, each) if c.is_withdrawal]
    others = (s for each in recalls for s in list_sent_statuses(spool, each) if s.at > change.at)
    statuses = (*list_sent_statuses(spool, change), *others)
    return next((each for each in statuses if each.code in ANSWER_STATUSES), None)


def list_agreed_changes(spool: AgentSpool, entry: RegisterEntry) -> list[RegisterEntry]:
    """Return the changes of an incoming document that this office has agreed to."""
    changes = list_incoming_changes(spool, entry)
    return [each for each in changes if StatusCode.CHANGE_AGREED in list_sent_codes(spool, each)]


def is_given_back(spool: AgentSpool, entry: RegisterEntry) -> bool:
    """Return whether this office has returned a document, or has agreed to its withdrawal."""
    return StatusCode.REFUSED in list_sent_codes(spool, entry) or any(
        change.is_withdrawal for change in list_agreed_changes(spool, entry)
    )


def is_repeated_offer(client: Client, known: SpooledDelivery, item: Delivery) -> bool:
    """Return whether the axis offers a delivery again without having reopened it.

    A restored axis routes a resubmitted package again, but has no record of the first handover.
    """
    return not _is_routed_later(item, known.facts) or not any(
        client.run(find_ledger_entry(item.delivery_id, event, of="deliveries"))
        for event in (LedgerEvent.CONTENT_FETCH, LedgerEvent.CONTENT_HANDOVER_FAILURE)
    )


def follow_mailbox_item(
    spool: AgentSpool, known: SpooledDelivery, item: Delivery
) -> SpooledDelivery:
    """Return a known delivery with its current data, ready to be received again if it was reopened.

    Call this in the transaction that saves the result. A reopened delivery gets a new folder. It
    also gets a new register entry, unless the axis only repeats it to restore the order.
    """
    register, facts = DocumentRegister(spool), msgspec.to_builtins(item)
    was_shown = known.target is not None and known.state not in ("kept", "suspect")
    if not (was_shown and _is_routed_later(item, known.facts)):
        return replace(known, facts=facts)
    entry = register.find(known.entry_id)
    was_given_back = entry is not None and is_given_back(spool, entry)
    # The time also changes when a parked delivery is released, but then it still counts as fetched.
    if item.fetched_at is not None and not was_given_back:
        return replace(known, facts=facts)
    reopened = SpooledDelivery(
        id=known.id, facts=facts, about=known.about, arrival=known.arrival, is_reopened=True
    )
    # An original always comes first, so the axis never repeats it because of the order.
    is_later_version = entry is not None and (entry.summary.is_change or item.earlier_package_id)
    if entry and is_later_version and not entry.is_withdrawal and not was_given_back:
        return reopened
    reopened = replace(reopened, arrival=known.arrival + 1)
    register.close_arrival(known.entry_id, next_arrival=reopened.entry_id, folder=known.target)
    return reopened


def record_arrival(
    spool: AgentSpool,
    delivery: SpooledDelivery,
    received: Received,
    *,
    note: str,
    overtaking: Sequence[RegisterEntry] = (),
) -> None:
    """Add a received package to the incoming register, or move a repeated version up in it.

    ``overtaking`` are the later packages about its document that have arrived before it.
    """
    register, now = DocumentRegister(spool), datetime.now(UTC)
    is_restored = received.delivery.state == "confirmed"
    with spool.transaction():
        entry = register.find(delivery.entry_id)
        if entry is None:
            entry = RegisterEntry(
                id=delivery.entry_id,
                direction="in",
                at=(is_restored and received.delivery.fetched_at) or now,
                summary=summarize_envelope(received.envelope),
                note=note,
                weak=received.signature.weak or "",
                is_removal=received.delivery.address in list_removed_offices(received.envelope),
            )
            entry = replace(entry, stands_alone=_brings_document(spool, entry))
            if overtaking and not entry.summary.is_document:  # changes apply in the order of ``at``
                first_at = min(each.at for each in overtaking)
                entry = replace(entry, at=_find_time_before(register, entry, first_at))
            register.save_and_link(entry, as_routed=bool(overtaking))
            for later in filter(None, (register.find(each.id) for each in overtaking)):
                register.save_and_link(later, as_routed=True)
            # A recall that was open when a returned document came again applies to it as well.
            name, sender = entry.summary.document_id, entry.summary.sender.code
            named = register.find_documents("in", name) if delivery.is_reopened else []
            recalls = [e for e in named if e.is_withdrawal and e.summary.sender.code == sender]
            if all(StatusCode.CHANGE_AGREED not in list_sent_codes(spool, e) for e in recalls):
                for recall in recalls:
                    register.save_and_link(recall)
        elif delivery.is_reopened:
            is_registered = not REGISTERED_STATUSES.isdisjoint(list_sent_codes(spool, entry))
            if entry.number is None:  # otherwise the printed register has its date of arrival
                entry = replace(entry, at=now, is_read=is_registered)
            register.save_and_link(entry)


def _find_time_before(register: DocumentRegister, change: RegisterEntry, end: datetime) -> datetime:
    """Return a time just before ``end``, but after the document's changes that precede it."""
    targets = register.resolve_references(change)
    times = (each.at for target in targets for each in register.list_followers(target.id))
    start = max([end - timedelta(seconds=1), *(at for at in times if at < end)])
    return start + timedelta(microseconds=1)


def _brings_document(spool: AgentSpool, entry: RegisterEntry) -> bool:
    """Return whether a package is an update that contains a document that the office lacks."""
    summary = entry.summary
    if summary.action != "update" or entry.is_removal or not summary.attachments:
        return False
    targets = DocumentRegister(spool).resolve_references(entry)
    return all(is_given_back(spool, target) for target in targets)


def _is_routed_later(item: Delivery, facts: dict[str, Any]) -> bool:
    before = facts.get("routed_at")
    return bool(before and item.routed_at and item.routed_at > datetime.fromisoformat(before))

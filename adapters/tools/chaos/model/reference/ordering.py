"""The reference's rules for quarantine and for the order of versions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from adapters.tools.chaos.model.packages import MESSAGES
from adapters.tools.chaos.model.reference.changes import is_recipient
from adapters.tools.chaos.model.reference.documents import (
    get_document,
    group_by_recipient,
    is_update,
    list_parts,
)
from adapters.tools.chaos.model.reference.transport import (
    IN_MAILBOX,
    UNFINISHED,
    OfficeCopy,
    ReferenceAxis,
)
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import BusinessType, DocumentEnvelope

QUARANTINED: Final = "quarantined"
EARLIER_VERSION: Final = "earlier-version"

Chain = Sequence[OfficeCopy]


def list_chains(axis: ReferenceAxis, copy: OfficeCopy) -> list[Chain]:
    """Return the sequences of versions and replacements, one for each recipient, with a copy."""
    message = MESSAGES[copy.package]
    if not isinstance(message, DocumentEnvelope):
        return []
    package = copy.package
    if message.business.doc_type is BusinessType.REPLACE:
        package = next((r.copy.package for r in axis.requests if r.change == package), package)
    chains: list[Chain] = []
    for copies in group_by_recipient(axis, list_parts(axis, package)).values():
        changes = {r.change for r in axis.requests if r.copy in copies and not r.is_withdrawal}
        addresses = {code for other in copies for code in other.addresses}
        copies += [
            other
            for other in axis.list_copies(*changes)
            if not (is_update(other.package) or other in copies)
            and not addresses.isdisjoint(other.addresses)
            and any(other.office == own.office for own in copies)
        ]
        chains += [copies] if copy in copies else []
    return chains


def list_later(axis: ReferenceAxis, chain: Chain, copy: OfficeCopy) -> list[OfficeCopy]:
    """Return the copies of later packages that the sender has not withdrawn."""
    return [
        other
        for other in chain[chain.index(copy) + 1 :]
        if other.package != copy.package and not axis.list_withdrawals(other)
    ]


def _has_content(copy: OfficeCopy) -> bool:
    return bool(get_document(copy.package).manifest)


def _is_kept(axis: ReferenceAxis, chain: Chain, copy: OfficeCopy) -> bool:
    """Return whether the office has fetched a copy, and has not returned the document since."""
    is_refused = any(other.refused_at and other.refused_at > copy.since for other in chain)
    is_fetched = copy.state in {State.FETCHED, State.CONFIRMED}
    return is_fetched and not (is_refused or axis.is_returned(copy))


def is_covered(axis: ReferenceAxis, copy: OfficeCopy, *, or_will_be: bool = False) -> bool:
    """Return whether a copy is a version, and its office has a later one or a replacement."""
    return any(
        _is_kept(axis, chain, other) or (or_will_be and other.state in {State.HELD, State.ROUTED})
        for chain in list_chains(axis, copy)
        for other in list_later(axis, chain, copy)
        if _has_content(copy) and _has_content(other)
    )


def must_wait(axis: ReferenceAxis, copy: OfficeCopy) -> bool:
    """Return whether a copy is an update that must wait for a held or parked package."""
    if not is_update(copy.package):
        return False
    for chain in list_chains(axis, copy):
        earlier = chain[: chain.index(copy)]
        available = [
            index
            for index, other in enumerate(earlier)
            if _has_content(other) and (other.state in IN_MAILBOX or _is_kept(axis, chain, other))
        ]
        if not (available and _has_content(copy)) and any(
            other.state in {State.HELD, State.PARKED}
            and not other.is_fetched
            and other.cause != EARLIER_VERSION
            for other in earlier[max(available, default=0) :]
        ):
            return True
    return False


def finish_event(axis: ReferenceAxis) -> None:
    """Quarantine the copies that an event has opened, and restore the order of versions."""
    _screen(axis)
    for copy in axis.copies:
        is_open = copy.state is State.ROUTED and must_wait(axis, copy)
        if is_open and any(is_recipient(axis, chain) for chain in list_chains(axis, copy)):
            copy.park(EARLIER_VERSION)
        is_behind = copy.state is State.PARKED and copy.cause == EARLIER_VERSION
        if is_behind and copy.package in axis.batch and not must_wait(axis, copy):
            chains = list_chains(axis, copy)
            if any(other in axis.entered for chain in chains for other in chain):
                copy.state, copy.cause = State.ROUTED, None  # its batch brought the earlier one
    entered, axis.entered = axis.entered, []
    for copy in sorted(
        entered, key=lambda copy: (is_update(copy.package), axis.received_at[copy.package])
    ):
        if copy.state is State.ROUTED and not copy.is_received:
            for chain in list_chains(axis, copy):
                if is_recipient(axis, chain):
                    _repair_overtaking(axis, chain, copy)
    _screen(axis)
    for copy in axis.copies:
        for chain in list_chains(axis, copy) if copy.state is State.ROUTED else ():
            if is_recipient(axis, chain):
                _sort_mailbox(axis, chain, copy)
    axis.entered.clear()


def _screen(axis: ReferenceAxis) -> None:
    for copy in axis.opened:
        if copy.package in axis.blocked and copy.state in UNFINISHED:
            copy.park(QUARANTINED)
    axis.opened.clear()


def _repair_overtaking(axis: ReferenceAxis, chain: Chain, copy: OfficeCopy) -> None:
    """End a copy that a later version has overtaken, or else deliver the later packages again."""
    later = list_later(axis, chain, copy)
    if _has_content(copy) and any(
        _has_content(other)
        and _is_kept(axis, chain, other)
        and (other.office, other.system) == (copy.office, copy.system)
        and axis.received_at[other.package] > axis.received_at[copy.package]
        for other in later
    ):
        copy.end(State.UNDELIVERABLE, axis.now, "superseded")
        return
    for other in later:
        is_gone = other.state in {State.FETCHED, State.CONFIRMED, State.EXPIRED, State.REFUSED}
        is_foreign = other.office != copy.office and set(other.addresses).isdisjoint(copy.addresses)
        if not is_gone or other.package in axis.purged:
            continue
        if is_foreign:
            axis.deliver(other.package, copy.addresses[0])
        else:
            status = other.status if other.status != "02" and other.office == copy.office else None
            other.is_fetched &= other.state is State.EXPIRED
            axis.reopen(other)
            other.status = status


def _sort_mailbox(axis: ReferenceAxis, chain: Chain, copy: OfficeCopy) -> None:
    """Restart the time limits of a copy that must change its lane or its place."""
    waiting = [
        other
        for other in chain
        if other.state is State.ROUTED
        and all(request.outcome is Outcome.REFUSED for request in axis.list_withdrawals(other))
    ]
    if copy not in waiting:
        return
    place = waiting.index(copy)
    if not copy.is_urgent and any(other.is_urgent for other in waiting[place:]):
        copy.is_urgent, copy.since = True, axis.now
    for other in waiting[place + 1 :]:
        if other.since < copy.since and other.package != copy.package:
            other.since = axis.now

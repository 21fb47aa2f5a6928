"""The reference's rules for the actions of operators and for the scheduler."""

from __future__ import annotations

from datetime import timedelta

from adapters.tools.chaos.model.reference.ordering import (
    EARLIER_VERSION,
    QUARANTINED,
    finish_event,
    list_chains,
    list_later,
    must_wait,
)
from adapters.tools.chaos.model.reference.transport import (
    FAILED,
    IN_MAILBOX,
    UNFINISHED,
    OfficeCopy,
    ReferenceAxis,
)
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome

# --- the operator ---


def apply_operator_action(axis: ReferenceAxis, act: str, system: str, to: str | None) -> None:
    """Apply an operator's action to all of a system's copies that it is valid for."""
    copies = axis.list_system_copies(system, IN_MAILBOX | {State.PARKED})
    for copy in sorted(copies, key=lambda copy: copy.since):
        if act == "park" and copy.state is not State.PARKED:
            copy.park("by-operator")
        elif act == "give-up":
            copy.end(State.UNDELIVERABLE, axis.now)
        elif act == "release" and copy.state is State.PARKED:
            is_waiting = copy.cause == EARLIER_VERSION and must_wait(axis, copy)
            if copy.cause != QUARANTINED and not is_waiting:
                _release(axis, copy)
        elif act == "redirect" and to is not None:
            is_movable = not copy.is_fetched or copy.state is State.PARKED
            if is_movable and _can_redirect(axis, copy, to):
                _redirect_document(axis, copy, to)
    finish_event(axis)


def _release(axis: ReferenceAxis, copy: OfficeCopy) -> None:
    copy.state = State.ROUTED if copy.is_fetched else State.HELD
    copy.since, copy.cause = axis.now, None
    if not copy.is_fetched:
        axis.route(copy)


def _can_redirect(axis: ReferenceAxis, copy: OfficeCopy, to: str) -> bool:
    offices = {other.office for other in axis.list_copies(copy.package)}
    return copy.state in UNFINISHED and to not in offices


def _redirect_document(axis: ReferenceAxis, copy: OfficeCopy, to: str) -> None:
    """Redirect a copy together with the office's other packages of the document."""
    chain = next(iter(list_chains(axis, copy)), [copy])
    later = list_later(axis, chain, copy)
    asked = [(request, request.copy) for request in axis.requests if request.copy in chain]
    new = axis.redirect(copy, to)
    for other in chain:
        if not other.is_fetched and _can_redirect(axis, other, to):
            axis.redirect(other, to)
        elif other in later and other.is_fetched and other.package not in axis.purged:
            axis.deliver(other.package, to)
            for request in axis.requests:
                is_asked = request.change == other.package and request.copy is new
                if is_asked and request.outcome is Outcome.PENDING:
                    request.office = to
    for request, target in asked:
        if request.office != to and not request.is_withdrawal:
            request.copy = target  # its change has stayed with the office


def block_attachment(axis: ReferenceAxis, package: str) -> None:
    """Quarantine the present and future copies of a package that no peer has accepted."""
    axis.blocked.add(package)
    for copy in axis.list_copies(package):
        if copy.state in UNFINISHED and not copy.is_forwarded:
            copy.park(QUARANTINED)
    finish_event(axis)


def end_quarantine(axis: ReferenceAxis, act: str) -> None:
    """Release or cancel all quarantined copies."""
    for copy in [copy for copy in axis.copies if copy.cause == QUARANTINED]:
        if act == "release":
            _release(axis, copy)
        else:
            copy.end(State.UNDELIVERABLE, axis.now)
    finish_event(axis)


# --- the scheduler ---


def run_scheduler(axis: ReferenceAxis) -> None:
    """Follow the changes of the directory, release updates, and end the overdue copies."""
    for copy in list(axis.copies):
        moved = [code for code in copy.addresses if axis.lead(copy, code) != copy.office]
        has_failed = copy.state in FAILED - {State.RECALLED} and copy.package not in axis.purged
        if moved and moved != copy.addresses and (axis.is_alive(copy) or has_failed):
            _undo_merger(axis, copy, set(moved) - copy.withdrawn)
        elif copy.state is State.HELD or (copy.state is State.ROUTED and not copy.is_fetched):
            axis.route(copy)
        elif moved and _is_misdelivered(axis, copy):
            _undo_merger(axis, copy, set(moved))
    finish_event(axis)
    for copy in [copy for copy in axis.copies if copy.cause == EARLIER_VERSION]:
        if not must_wait(axis, copy):
            _release(axis, copy)
    finish_event(axis)
    for copy in axis.copies:
        lifetime = timedelta(days=15 if copy.is_urgent else 60)
        if copy.state in UNFINISHED and axis.now - copy.since > lifetime:
            _expire(axis, copy)


def _is_misdelivered(axis: ReferenceAxis, copy: OfficeCopy) -> bool:
    """Return whether a false successor has fetched a copy that the right office still needs."""
    is_revoked = copy.office not in copy.addresses and all(
        code not in axis.directory.successors for code in copy.addresses
    )
    # A request about a copy that stays with the false successor stays there as well.
    asked = [r.copy for r in axis.requests if r.change == copy.package and r.is_withdrawal]
    return (
        is_revoked
        and copy.state in {State.FETCHED, State.CONFIRMED}
        and copy.package not in axis.purged
        and not axis.list_withdrawals(copy)
        and not any(other.office == copy.office and axis.list_withdrawals(other) for other in asked)
    )


def _undo_merger(axis: ReferenceAxis, copy: OfficeCopy, addresses: set[str]) -> None:
    since = copy.shared_at if copy.shared_at and copy.office in copy.addresses else copy.since
    if addresses and axis.now - since <= timedelta(days=60):
        part = axis.split(copy, addresses)
        pending = axis.list_pending(copy)
        part.is_fetched, former = False, part.office
        part.office = axis.lead(part, part.addresses[0])
        for request in pending:
            if part is copy or request.copy.office == part.office:
                request.office = part.office
        for request in axis.requests:
            sent = {code for other in axis.list_copies(request.change) for code in other.addresses}
            is_open = request.office == former and request.outcome is Outcome.PENDING
            if request.copy is part and is_open and not sent.isdisjoint(addresses):
                request.office = part.office
        axis.reopen(part)


def _expire(axis: ReferenceAxis, copy: OfficeCopy) -> None:
    if not copy.is_fetched:
        cause = "expired-parked" if copy.state is State.PARKED else None
        copy.end(State.EXPIRED, axis.now, cause)
    elif (copy.status or "") >= "03":
        copy.end(State.CONFIRMED, axis.now)
    else:
        copy.end(State.EXPIRED, axis.now, "unconfirmed")

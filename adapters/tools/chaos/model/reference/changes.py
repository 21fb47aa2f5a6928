"""The reference's rules for recalls, updates and replacements."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from adapters.tools.chaos.model.packages import MESSAGES
from adapters.tools.chaos.model.reference.documents import (
    find_due_date,
    get_document,
    get_reference,
    group_by_recipient,
    is_recall_of_update,
    is_update,
    list_full_versions,
    list_in_force,
    list_orphans,
    list_parts,
    list_updates,
    list_versions,
)
from adapters.tools.chaos.model.reference.transport import (
    OfficeCopy,
    ReferenceAxis,
    ReferenceRequest,
)
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import (
    BusinessType,
    DocumentEnvelope,
    ReceiverType,
    ResponseFor,
    StatusEnvelope,
)


class ExpectedRefusalError(Exception):
    """The axis must refuse the package with the error code in the first argument."""


def find_packages(axis: ReferenceAxis, reference: ResponseFor, sender: str) -> list[str]:
    """Return the packages with the referenced DocumentId, or else the sender's with its number."""
    known = {
        name: message
        for name in axis.list_accepted()
        if isinstance(message := MESSAGES[name], DocumentEnvelope)
    }
    by_id = [
        name for name, known_as in known.items() if known_as.document_id == reference.document_id
    ]
    return by_id or [
        name
        for name, document in known.items()
        if document.code.sign == reference.code
        and reference.promulgation_date in (None, document.promulgation_info.promulgation_date)
        and axis.directory.answers_for(sender, document.sender.organ_id)
    ]


def find_target(axis: ReferenceAxis, change: str) -> list[str]:
    """Return the packages of the document that a change is about, or none if it is unknown."""
    message = MESSAGES[change]
    assert isinstance(message, DocumentEnvelope | StatusEnvelope)  # noqa: S101
    sender, reference = message.sender.organ_id, get_reference(message)
    earlier = [n for n in axis.list_accepted() if axis.received_at[n] < axis.received_at[change]]
    found = [name for name in find_packages(axis, reference, sender) if name in earlier]
    own = [n for n in found if axis.directory.answers_for(sender, get_document(n).sender.organ_id)]
    prefix = "status" if isinstance(message, StatusEnvelope) else "change"
    if found and not own:
        raise ExpectedRefusalError(f"{prefix}.not-sender")
    is_recall = (
        isinstance(message, StatusEnvelope) or message.business.doc_type is BusinessType.RECALL
    )
    codes = message.addresses if is_recall else [c for copy in axis.copies for c in copy.addresses]
    asked = [
        r.copy
        for r in (axis.requests if isinstance(message, DocumentEnvelope) else ())
        if r.is_withdrawal and r.is_current and r.outcome is not Outcome.REFUSED
    ]
    outstanding = [name for name in own if _is_outstanding(axis, name, codes, asked)]
    own = outstanding or own[-1:]
    if isinstance(message, DocumentEnvelope):
        own = [name for name in own if get_document(name).subject == message.subject] or own
    if len(own) > 1:
        raise ExpectedRefusalError(f"{prefix}.ambiguous")
    if own and is_update(own[0]):  # a recall of an update applies to the later ones too
        updates = list_updates(axis, own[0])
        return [name for name in updates[updates.index(own[0]) :] if name in earlier]
    if own:
        return [name for name in list_versions(axis, own[0]) if name in earlier]
    # Without their original, the updates stand for the document.
    return [name for name in list_orphans(axis, reference.document_id, sender) if name in earlier]


def _is_outstanding(
    axis: ReferenceAxis, original: str, codes: Collection[str], asked: Sequence[OfficeCopy]
) -> bool:
    """Return whether one of the offices has a document or will get it, and may keep it."""
    return any(
        (copy.is_waiting or copy.is_received) and copy not in asked
        for copy in select_copies(axis, list_versions(axis, original), codes)
    )


def list_receivers(update: str, kind: ReceiverType) -> list[str]:
    """Return the codes that an update adds or removes. A code in both lists counts as added."""
    listed = get_document(update).business.receivers
    added: list[str] = [r.organ_id for r in listed if r.receiver_type is ReceiverType.ADDED]
    if kind is ReceiverType.ADDED:
        return added
    return [r.organ_id for r in listed if r.organ_id not in added]


def select_copies(
    axis: ReferenceAxis, packages: Sequence[str], codes: Collection[str]
) -> list[OfficeCopy]:
    """Return the copies for the offices that the codes name."""
    named = {*codes, *axis.directory.expand(codes)}

    def is_named(copy: OfficeCopy) -> bool:
        offices = {copy.office, *copy.aliases}
        successors = {axis.directory.resolve(office, is_document=False) for office in offices}
        return bool(named & {*copy.addresses, *offices, *successors})

    return list(filter(is_named, axis.list_copies(*packages)))


def withdraw(
    axis: ReferenceAxis, change: str, copies: Sequence[OfficeCopy], codes: Collection[str]
) -> None:
    """Stop the unfetched copies, and ask the offices that have fetched theirs to return them."""
    for copy in copies:
        is_partial = copy.office not in codes and not set(codes).isdisjoint(copy.addresses)
        # An office that got an update by a redirection may be a recipient in its own right.
        parts = list_parts(axis, copy.package)
        first = next(c for p in parts for c in axis.list_copies(p) if c.office == copy.office)
        is_kept = set(codes).isdisjoint({copy.office, *copy.addresses, *first.aliases})
        is_kept &= not copy.aliases.isdisjoint(codes)
        if not (is_update(change) or is_recall_of_update(change) or is_kept):
            # An address that is not named stays wanted while it leads to a version elsewhere.
            others = axis.list_copies(*list_full_versions(parts[parts.index(copy.package) :]))
            others = [other for other in others if other.office != copy.office]
            left = {c for o in others if o not in copies and axis.is_alive(o) for c in o.addresses}
            copy.recalled |= {
                code for code in copy.addresses if code in codes or not (is_partial or code in left)
            }
        if copy.is_waiting or copy.state is State.RECALLED:
            stopped = axis.split(copy, codes) if is_partial else copy
            axis.recall(stopped)
            record_request(axis, change, stopped, Outcome.STOPPED, is_withdrawal=True)
        else:
            copy.withdrawn |= set(codes)
            outcome = Outcome.PENDING if copy.is_received else Outcome.MOOT
            record_request(axis, change, copy, outcome, is_withdrawal=True)


def ask(axis: ReferenceAxis, change: str, copies: Iterable[OfficeCopy]) -> None:
    """Ask the offices to accept an update or replacement."""
    for copy in copies:
        is_asked = (copy.is_waiting or copy.is_received) and not is_given_back(axis, copy)
        outcome = Outcome.PENDING if is_asked else Outcome.MOOT
        record_request(axis, change, copy, outcome, is_withdrawal=False)


def is_given_back(axis: ReferenceAxis, copy: OfficeCopy) -> bool:
    """Return whether an office has agreed to the withdrawal of a copy or of its whole document."""
    if any(request.outcome is Outcome.AGREED for request in axis.list_withdrawals(copy)):
        return True
    parts = list_parts(axis, copy.package)
    return isinstance(MESSAGES[copy.package], DocumentEnvelope) and any(
        request.outcome is Outcome.AGREED and not is_recall_of_update(request.change)
        for copies in group_by_recipient(axis, parts).values()
        if copy in copies and not is_recipient(axis, copies)
        for other in copies
        for request in axis.list_withdrawals(other)
    )


def record_request(
    axis: ReferenceAxis, change: str, copy: OfficeCopy, outcome: Outcome, *, is_withdrawal: bool
) -> None:
    office, message = copy.office, MESSAGES[change]
    # The successor that receives the change answers it.
    if office in message.addresses:
        office = axis.directory.resolve(office, is_document=isinstance(message, DocumentEnvelope))
    elif (successor := axis.directory.resolve(office, is_document=False)) in message.addresses:
        office = successor
    axis.requests = [r for r in axis.requests if r.change != change or r.copy is not copy]
    axis.requests.append(
        ReferenceRequest(
            change=change,
            copy=copy,
            office=office,
            outcome=outcome,
            is_withdrawal=is_withdrawal,
            addresses=frozenset(copy.addresses),
            asked_at=axis.now,
        )
    )


def deliver_to_asked(axis: ReferenceAxis, change: str) -> None:
    """Send a change to the offices that must answer it, even if it does not address them."""
    for request in sorted(axis.requests, key=lambda r: get_document(r.copy.package).is_change):
        if request.change != change or request.outcome is not Outcome.PENDING:
            continue
        copies, address = axis.list_copies(change), request.copy.addresses[0]
        is_used = any(address in copy.addresses for copy in copies)
        stays = axis.directory.is_divided(request.office) and not is_used
        office = request.office if stays else axis.directory.resolve(request.office)
        if any(copy.office == office for copy in copies):
            continue
        is_added = is_update(change) and address in list_receivers(change, ReceiverType.ADDED)
        if is_used or office != request.office or (is_added and request.copy.system is None):
            axis.deliver(change, office if is_used else address)
        else:  # it follows the document until the next scheduler round
            axis.deliver(change, address, is_routed=False)
            copy = axis.copies[-1]
            copy.office, copy.system = office, request.copy.system
            copy.state = State.ROUTED if copy.system else State.HELD
            axis.entered.append(copy)


def apply_update(
    axis: ReferenceAxis, update: str, versions: Sequence[str], *, is_relayed: bool
) -> None:
    """Add and remove offices, and ask the other addressees to accept the update."""
    envelope, directory = get_document(update), axis.directory
    added, removed = (
        [
            code
            for code in directory.expand(list_receivers(update, kind))
            if not (is_relayed and (directory.is_remote(code) or code not in directory.systems))
        ]
        for kind in (ReceiverType.ADDED, ReceiverType.REMOVED)
    )
    kept = [code for code in added if versions and not is_removed(axis, versions[0], [code])]
    lacking = [code for code in added if not _is_supplied(axis, versions, code)]
    current = list_current(axis, versions, sets_due_date=envelope.due_date is not None)
    latest = next(reversed(list_full_versions(current)), None)
    moves_due_date = find_due_date([*current, update]) != find_due_date(current)
    if lacking and latest in axis.purged and not envelope.manifest:
        raise ExpectedRefusalError("change.content-purged")
    axis.added[update] = lacking
    if lacking or select_copies(axis, versions, removed):
        axis.recipient_changes.add(update)
    withdraw(axis, update, select_copies(axis, versions, removed), removed)
    leaving = select_copies(axis, versions, removed)  # shared copies may have been split
    addressed = select_copies(axis, versions, [*envelope.addresses, *(() if is_relayed else kept)])
    first = {(copy.office, *copy.addresses): copy for copy in reversed(addressed)}
    staying = [
        copy
        for copy in addressed
        if copy not in leaving
        and _has_address(axis, first[copy.office, *copy.addresses], copy.addresses)
    ]
    ask(axis, update, staying)
    cancel_recalls(axis, versions, lacking)
    for code in lacking:
        # An office that is asked gets the update where its earlier packages are.
        is_asked = any(
            code in copy.addresses and copy.is_waiting
            for copy in staying
            if copy.addresses == [code] or copy.office != directory.resolve(code)
        )
        former = axis.list_copies(*list_full_versions(versions))
        was_recipient = any(code in copy.addresses for copy in former)
        if latest and latest not in axis.purged and not (was_recipient and envelope.manifest):
            for package in current:
                is_outdated = (
                    is_update(package) and get_document(package).manifest and envelope.manifest
                )
                if package not in axis.purged and not (is_outdated and directory.is_remote(code)):
                    _deliver_again(axis, package, code)
        is_needed = envelope.manifest or moves_due_date or latest is None
        if (is_needed or was_recipient or directory.is_remote(code)) and not is_asked:
            axis.deliver(update, code)


def cancel_recalls(axis: ReferenceAxis, packages: Sequence[str], codes: Iterable[str]) -> None:
    """Record that the sender wants a document at some addresses again."""
    for copy in axis.list_copies(*packages):
        copy.recalled = copy.recalled.difference(codes)


def is_recipient(axis: ReferenceAxis, copies: Sequence[OfficeCopy]) -> bool:
    """Return whether the sender wants a document at any address of one recipient's copies."""
    first = [copy for copy in copies if copy.package == copies[0].package]
    parts = axis.list_copies(*list_parts(axis, copies[0].package))
    redirected = [copy for copy in parts if copy.state is State.REDIRECTED]
    return any(
        not any(
            code in other.recalled
            for other in (*copies, *redirected)
            if code in other.addresses and (other.office == copy.office or not copy.is_waiting)
        )
        and _has_address(axis, copy, [code])
        and not _is_recalled_early(axis, copy.package, code)
        for copy in first
        for code in copy.addresses
    )


def _is_recalled_early(axis: ReferenceAxis, update: str, code: str) -> bool:
    """Return whether a recall preceded the updates of a document that has not arrived."""
    if not is_update(update) or update in axis.originals:
        return False
    if any(code in list_receivers(name, ReceiverType.ADDED) for name in list_updates(axis, update)):
        return False
    return any(
        isinstance(message := MESSAGES[name], DocumentEnvelope)
        and message.business.doc_type is BusinessType.RECALL
        and message.sender == get_document(update).sender
        and message.business.document_id == get_document(update).business.document_id
        and code in message.addresses
        for name in axis.list_accepted()
        if axis.received_at[name] < axis.received_at[update]
    )


def list_current(axis: ReferenceAxis, packages: Sequence[str], *, sets_due_date: bool) -> list[str]:
    """Return the packages that give an added office a document as it stands."""
    in_force = list_in_force(axis, packages)
    needed = []
    for name in reversed(list_full_versions(in_force)):
        needed.append(name)
        if name not in axis.blocked:
            break
    if not needed:
        return []
    due_date = None if sets_due_date else find_due_date(in_force)
    needed += [name for name in in_force if due_date and find_due_date([name]) == due_date][-1:]
    needed += [
        name
        for name in in_force[in_force.index(needed[0]) + 1 :]
        if name not in axis.recipient_changes and find_due_date([name]) in {None, due_date}
    ]
    return [name for name in in_force if name in needed]


def _is_supplied(axis: ReferenceAxis, versions: Sequence[str], code: str) -> bool:
    """Return whether an earlier address still has its copy, or a new one leads to a copy."""
    copies, resolve = axis.list_copies(*list_full_versions(versions)), axis.directory.resolve
    own = [copy for copy in copies if code in copy.addresses]
    if own and is_removed(axis, versions[0], [code]):
        return False
    return any(
        (copy.is_waiting or copy.is_received)
        and (copy.state in {State.HELD, State.PARKED} or not axis.is_returned(copy))
        for copy in own or (copy for copy in copies if resolve(copy.office) == resolve(code))
    )


def _has_address(axis: ReferenceAxis, copy: OfficeCopy, codes: Iterable[str]) -> bool:
    """Return whether one of a copy's addresses has not been removed by an update."""
    # An address that is added again does not bring back the office to which it was redirected.
    is_lost, removals = False, {request.change for request in axis.list_withdrawals(copy)}
    for update in list_updates(axis, copy.package) if copy.state is State.RECALLED else ():
        removed = list_receivers(update, ReceiverType.REMOVED) if update in removals else ()
        is_lost |= not copy.aliases.isdisjoint(removed)
        is_lost &= copy.office not in list_receivers(update, ReceiverType.ADDED)
    if is_lost:
        return False
    return not all(is_removed(axis, copy.package, [code, *copy.aliases]) for code in codes)


def _deliver_again(axis: ReferenceAxis, package: str, code: str) -> None:
    for copy in axis.list_copies(package):
        if code in copy.addresses:
            if not axis.is_alive(copy):
                axis.reopen(axis.split(copy, [code]))
            return
    axis.deliver(package, code)


def is_removed(axis: ReferenceAxis, package: str, codes: Iterable[str]) -> bool:
    """Return whether the last update that lists one of the codes has removed it."""
    original, updates = axis.originals.get(package, package), list_updates(axis, package)
    removed, codes = False, set(codes)
    is_addressee = original not in updates and not codes.isdisjoint(MESSAGES[original].addresses)
    recalls = [name for name, (undone, _) in axis.undone.items() if undone[0] in updates]
    for update in sorted(
        [*updates, *recalls], key=(axis.received_at | axis.repeated_at).__getitem__
    ):
        if update in recalls:
            removed |= not codes.isdisjoint(axis.undone[update][1])
        elif not is_addressee or axis.received_at[update] > axis.received_at[original]:
            removed |= not codes.isdisjoint(list_receivers(update, ReceiverType.REMOVED))
            removed &= codes.isdisjoint(list_receivers(update, ReceiverType.ADDED))
    return removed

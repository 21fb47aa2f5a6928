"""The reference's rules for accepting, refusing and resubmitting packages."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime

from adapters.tools.chaos.model.packages import (
    DETACHED_PACKAGE,
    GROUP_ADDRESS,
    MESSAGES,
    DossierRevision,
    get_sender,
)
from adapters.tools.chaos.model.reference import changes, statuses
from adapters.tools.chaos.model.reference.changes import ExpectedRefusalError
from adapters.tools.chaos.model.reference.documents import (
    get_document,
    is_recall_of_update,
    is_update,
    list_orphans,
    list_parts,
)
from adapters.tools.chaos.model.reference.ordering import finish_event, is_covered
from adapters.tools.chaos.model.reference.transport import (
    FAILED,
    IN_MAILBOX,
    OfficeCopy,
    ReferenceAxis,
)
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import BusinessType, DocumentEnvelope, ReceiverType, StatusEnvelope


def submit(
    axis: ReferenceAxis,
    package: str,
    system: str,
    at: datetime,
    forwarded_to: Sequence[str] | None = None,
) -> None:
    """Validate a package that arrived at the given time, and apply its effects.

    ``forwarded_to`` lists the addresses for which the peer has submitted it.
    """
    is_report = isinstance(MESSAGES[package], StatusEnvelope) and not _is_recall(package)
    error = axis.directory.check_sender(get_sender(package), system, axis.now, is_report=is_report)
    if package == DETACHED_PACKAGE and not axis.has_upload:
        error = error or "attachment.missing"
    if package in axis.list_accepted():
        _resubmit(axis, package, forwarded_to, is_valid=error is None)
        finish_event(axis)
        return
    axis.received_at[package] = at
    try:
        if error is None:
            _apply(axis, package, forwarded_to)
    except ExpectedRefusalError as refusal:
        error = refusal.args[0]
    axis.verdicts[package] = error
    message = MESSAGES[package]
    if error is None and isinstance(message, DocumentEnvelope) and not message.is_change:
        _adopt_early_updates(axis, package, is_relayed=forwarded_to is not None)
    finish_event(axis)


def _apply(axis: ReferenceAxis, package: str, forwarded_to: Sequence[str] | None) -> None:
    message = MESSAGES[package]
    if isinstance(message, DossierRevision):
        _check_revision(axis, message)
    elif _is_recall(package):
        _apply_recall(axis, package, forwarded_to)
    elif isinstance(message, StatusEnvelope):
        is_answer = message.status_code.value in {"15", "16"}
        (statuses.apply_answer if is_answer else statuses.apply_progress)(axis, message)
    elif message.business.doc_type is BusinessType.UPDATE:
        versions = changes.find_target(axis, package)
        changes.apply_update(axis, package, versions, is_relayed=forwarded_to is not None)
        if versions and not get_document(versions[0]).is_change:
            axis.originals[package] = versions[0]
    elif message.business.doc_type is BusinessType.REPLACE:
        versions = changes.find_target(axis, package)
        named = [code for code in forwarded_to or () if code in message.addresses]
        if forwarded_to and not (named or versions):
            raise ExpectedRefusalError("recipient.not-here")
        changes.ask(axis, package, axis.list_copies(*versions))
    elif forwarded_to and not _is_proven(axis, message, forwarded_to):
        raise ExpectedRefusalError("recipient.not-here")
    _deliver_to_addressees(axis, package, forwarded_to)
    changes.deliver_to_asked(axis, package)
    if forwarded_to is not None:
        _withhold_change(axis, package)


def _is_proven(axis: ReferenceAxis, document: DocumentEnvelope, codes: Sequence[str]) -> bool:
    """Return whether a forwarded original names one of the offices, or an update has arrived."""
    is_named = not set(codes).isdisjoint(axis.directory.expand(document.addresses))
    return is_named or bool(list_orphans(axis, document.document_id, document.sender.organ_id))


def _withhold_change(axis: ReferenceAxis, change: str) -> None:
    """Stop a peer's recall or removal for the unaddressed offices that never got the document."""
    withdrawals = [r for r in axis.requests if r.change == change and r.is_withdrawal]
    unreached = {r.office for r in withdrawals} - {
        r.office for r in withdrawals if r.copy.is_received
    }
    for copy in axis.list_copies(change):
        if copy.office in unreached and copy.addresses[0] not in MESSAGES[change].addresses:
            axis.recall(copy)


def _deliver_to_addressees(
    axis: ReferenceAxis, package: str, forwarded_to: Sequence[str] | None
) -> None:
    written = MESSAGES[package].addresses
    for code in axis.directory.expand(written) if forwarded_to is None else forwarded_to:
        is_member = GROUP_ADDRESS in written and code not in written
        if forwarded_to is None or not axis.directory.is_remote(code):
            axis.deliver(package, code, [GROUP_ADDRESS] if is_member else [])


def _is_recall(package: str) -> bool:
    message = MESSAGES[package]
    if isinstance(message, StatusEnvelope):
        return message.status_code.value == "13"
    return (
        isinstance(message, DocumentEnvelope) and message.business.doc_type is BusinessType.RECALL
    )


def _apply_recall(axis: ReferenceAxis, recall: str, forwarded_to: Sequence[str] | None) -> None:
    codes = [*MESSAGES[recall].addresses, *(forwarded_to or ())]
    versions = changes.find_target(axis, recall)
    copies = changes.select_copies(axis, versions, codes)
    is_status = isinstance(MESSAGES[recall], StatusEnvelope)
    if is_status and not versions:
        raise ExpectedRefusalError("status.unknown-document")
    if versions and not copies:
        raise ExpectedRefusalError("status.not-addressed" if is_status else "change.not-addressed")
    if is_recall_of_update(recall) and versions:
        added = [code for update in versions for code in axis.added[update]]
        axis.undone[recall] = versions, added
        parts = list_parts(axis, versions[0])
        copies += [copy for copy in changes.select_copies(axis, parts, added) if copy not in copies]
        codes += added
    changes.withdraw(axis, recall, copies, codes)


def _check_revision(axis: ReferenceAxis, dossier: DossierRevision) -> None:
    """Accept only the next revision of the series of the sender and its predecessors."""
    accepted = [
        other.revision
        for name in axis.list_accepted()
        if isinstance(other := MESSAGES[name], DossierRevision)
        and (
            axis.directory.inherits_from(dossier.sender, other.sender)
            or axis.directory.inherits_from(other.sender, dossier.sender)
        )
    ]
    if dossier.revision in accepted:
        raise ExpectedRefusalError("order.revision-taken")
    if dossier.revision > max(accepted, default=0) + 1:
        raise ExpectedRefusalError("order.revision-early")


def _adopt_early_updates(axis: ReferenceAxis, original: str, *, is_relayed: bool) -> None:
    """Send a document to the offices that were added before it arrived."""
    document = get_document(original)
    updates = list_orphans(axis, document.document_id, document.sender.organ_id)
    for other in (MESSAGES[name] for name in axis.batch - {original}):
        if isinstance(other, DocumentEnvelope) and other.document_id == document.document_id:
            # An update of an earlier batch fits several documents that are validated together.
            updates = [update for update in updates if update in axis.batch]
    axis.originals |= dict.fromkeys(updates, original)
    changes.cancel_recalls(axis, updates, document.addresses)
    for request in axis.requests:  # the original overrides a declined recall of its document
        is_declined = request.outcome is Outcome.REFUSED and not is_recall_of_update(request.change)
        request.is_current &= not (is_declined and request.copy.package in updates)
    for update in updates:
        for code in changes.list_receivers(update, ReceiverType.ADDED):
            is_elsewhere = is_relayed and axis.directory.is_remote(code)
            if not is_elsewhere and not changes.is_removed(axis, update, [code]):
                for copy in changes.select_copies(axis, updates, [code]):  # after redirections
                    address = code if code in copy.addresses else copy.addresses[0]
                    axis.deliver(original, address, is_routed=update in axis.batch)
                    for own in axis.list_copies(original):  # it is held for the update's office
                        if own.addresses == [address] and own.state is State.HELD:
                            own.office = copy.office


def _repeat_recall(axis: ReferenceAxis, recall: str) -> None:
    """Apply an accepted recall again to the copies that were sent again since."""
    try:
        versions = changes.find_target(axis, recall)
    except ExpectedRefusalError:
        return
    targets = [r.copy.package for r in axis.requests if r.change == recall != r.copy.package]
    if targets and set(targets).isdisjoint(versions):  # it keeps the document that it chose first
        versions = list(dict.fromkeys(targets))
    codes = MESSAGES[recall].addresses
    done = [
        r.copy
        for r in axis.requests
        if r.change == recall and r.is_current and r.copy.since <= r.asked_at
    ]
    asked = {(r.copy.package, c) for r in axis.requests if r.change == recall for c in r.addresses}
    copies = [
        copy
        for copy in changes.select_copies(axis, versions, codes)
        if copy not in done
        and any((copy.package, code) in asked for code in (*copy.addresses, *copy.aliases))
    ]
    _withdraw_again(axis, recall, copies, codes)


def _repeat_removal(axis: ReferenceAxis, update: str) -> None:
    """Remove the offices again that have been sent the document since the update removed them."""
    copies = [
        r.copy
        for r in axis.requests
        if r.change == update and r.is_withdrawal and r.copy.since > r.asked_at
        if r.copy.state is not State.RECALLED
    ]
    if copies:
        axis.repeated_at[update] = axis.now
        _withdraw_again(axis, update, copies, changes.list_receivers(update, ReceiverType.REMOVED))


def _withdraw_again(
    axis: ReferenceAxis, recall: str, copies: Sequence[OfficeCopy], codes: Sequence[str]
) -> None:
    changes.withdraw(axis, recall, copies, codes)
    for request in axis.requests:
        if request.change == recall and request.copy in copies and request.copy.is_received:
            for copy in changes.select_copies(axis, [recall], request.copy.addresses):
                if not copy.is_waiting:
                    axis.reopen(copy)
    changes.deliver_to_asked(axis, recall)


def _is_wanted(axis: ReferenceAxis, copy: OfficeCopy) -> bool:
    """Return whether an office is a recipient, or needs the package to learn of its removal."""
    codes = [*copy.addresses, *copy.aliases]
    if not changes.is_removed(axis, copy.package, codes):
        return True
    removed = changes.list_receivers(copy.package, ReceiverType.REMOVED)
    return copy.state is not State.RECALLED and not set(removed).isdisjoint(codes)


def _resubmit(
    axis: ReferenceAxis,
    package: str,
    forwarded_to: Sequence[str] | None,
    *,
    is_valid: bool,
) -> None:
    """Deliver an accepted package to the offices that have missed or returned it."""
    addressed = set(axis.directory.expand(MESSAGES[package].addresses))
    listed = changes.list_receivers(package, ReceiverType.ADDED) if is_update(package) else ()
    addressed |= set(forwarded_to or ()).difference(listed)
    for copy in axis.list_copies(package):
        is_returned = copy.state in IN_MAILBOX | {State.CONFIRMED} and axis.is_returned(copy)
        is_due = (copy.state in FAILED or is_returned) and (
            forwarded_to is None or not set(forwarded_to).isdisjoint(copy.addresses)
        )
        is_due = is_due and not changes.is_given_back(axis, copy)
        if is_due and _is_wanted(axis, copy) and not is_covered(axis, copy):
            if is_valid:
                changes.cancel_recalls(axis, list_parts(axis, package), copy.addresses)
                # The scheduler routes the addresses that the package itself does not have.
                added = [code for code in copy.addresses if code not in addressed]
                if added and added != copy.addresses and copy.state is State.RECALLED:
                    axis.reopen(axis.split(copy, added), is_routed=False)
                axis.reopen(copy, is_routed=added != copy.addresses)
            elif copy.state in FAILED:
                copy.cause = "resubmission-refused"
    if is_valid:
        _deliver_to_addressees(axis, package, forwarded_to)
        if _is_recall(package):
            _repeat_recall(axis, package)
        elif is_update(package):
            _repeat_removal(axis, package)

"""The reference's rules for the parts of a document: its packages and its recipients."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import date

from adapters.tools.chaos.model.packages import MESSAGES
from adapters.tools.chaos.model.reference.transport import (
    OfficeCopy,
    ReferenceAxis,
    ReferenceRequest,
)
from axis.delivery.states import DeliveryState as State
from axis.envelope.values import BusinessType, DocumentEnvelope, ResponseFor, StatusEnvelope


def get_document(package: str) -> DocumentEnvelope:
    """Return the envelope of a package that is known to be a document."""
    message = MESSAGES[package]
    assert isinstance(message, DocumentEnvelope)  # noqa: S101
    return message


def get_reference(change: DocumentEnvelope | StatusEnvelope) -> ResponseFor:
    """Return the fields by which a change or status identifies its target."""
    if isinstance(change, StatusEnvelope):
        return change.response_for
    named = [change.business.document_id, *(r.document_id for r in change.business.replacements)]
    if not any(named) and change.response_for:
        return change.response_for[0]
    return ResponseFor(document_id=next(filter(None, named), change.document_id))


def list_versions(axis: ReferenceAxis, original: str) -> list[str]:
    """Return a document's original package and its updates."""
    return [original, *(name for name, of in axis.originals.items() if of == original)]


def list_orphans(axis: ReferenceAxis, document_id: str | None, sender: str) -> list[str]:
    """Return a sender's updates of a document that has not arrived."""
    return [
        name
        for name in axis.list_accepted()
        if isinstance(message := MESSAGES[name], DocumentEnvelope)
        and message.business.doc_type is BusinessType.UPDATE
        and name not in axis.originals
        and message.sender.organ_id == sender
        and get_reference(message).document_id == document_id
    ]


def list_updates(axis: ReferenceAxis, package: str) -> list[str]:
    """Return the updates of a package's document, whether or not its original has arrived."""
    if isinstance(message := MESSAGES[package], DocumentEnvelope):
        orphans = list_orphans(axis, get_reference(message).document_id, message.sender.organ_id)
        if package in orphans:
            return orphans
    return list_versions(axis, axis.originals.get(package, package))[1:]


def list_full_versions(packages: Sequence[str]) -> list[str]:
    """Return the original and the updates with attachments."""
    return [name for name in packages if get_document(name).manifest]


def is_update(package: str) -> bool:
    """Return whether a package is an update."""
    message = MESSAGES[package]
    return (
        isinstance(message, DocumentEnvelope) and message.business.doc_type is BusinessType.UPDATE
    )


def list_parts(axis: ReferenceAxis, package: str) -> list[str]:
    """Return the original, if it has arrived, and the updates of a package's document."""
    updates, first = list_updates(axis, package), axis.originals.get(package, package)
    return updates if first in updates else [first, *updates]


def find_due_date(packages: Iterable[str]) -> date | None:
    """Return the due date of the last package that has one."""
    dates = [due.date for name in packages if (due := get_document(name).due_date)]
    return dates[-1] if dates else None


def group_by_recipient(axis: ReferenceAxis, packages: Sequence[str]) -> dict[str, list[OfficeCopy]]:
    """Return each recipient's copies of a document's packages, in order.

    An address stays with the office that it led to first, even if a successor gets the updates.
    """
    recipients: dict[str, list[OfficeCopy]] = defaultdict(list)
    first: dict[str, str] = {}
    redirected: set[str] = set()
    for package in packages:
        for copy in axis.list_copies(package):
            if copy.state is State.REDIRECTED:
                redirected.update(copy.addresses)
                continue
            asked = [
                request
                for request in axis.requests
                if request.change == package
                and _find_answering(axis, request) == copy.office
                and request.copy.state is not State.REDIRECTED
            ]
            offices = [
                office
                for office, earlier in recipients.items()
                if any(r.copy in earlier and not r.is_withdrawal for r in asked)
            ]
            if not any(r.copy.package != package for r in asked):
                # An update without attachments does not make a former addressee a recipient again.
                codes = [
                    c
                    for c in copy.addresses
                    if get_document(package).manifest or c not in redirected
                ]
                offices = [first.setdefault(code, copy.office) for code in codes]
            for office in dict.fromkeys(offices):
                recipients[office].append(copy)
    return recipients


def _find_answering(axis: ReferenceAxis, request: ReferenceRequest) -> str:
    """Return the office whose copy of a change stands for a request: its own, or a successor's."""
    has_own = any(copy.office == request.office for copy in axis.list_copies(request.change))
    return request.office if has_own else axis.directory.resolve(request.office)


def list_in_force(axis: ReferenceAxis, packages: Sequence[str]) -> list[str]:
    """Return the packages of a document that were not cancelled or recalled on their own."""

    def is_dropped(package: str) -> bool:
        verdicts = []
        for copies in group_by_recipient(axis, packages).values():
            whole = {request.change for request in axis.list_withdrawals(copies[0])}
            for copy in (copy for copy in copies if copy.package == package):
                changes = {request.change for request in axis.list_withdrawals(copy)}
                is_alone = any(
                    is_recall_of_update(change) or change not in whole for change in changes
                )
                if copy.is_cancelled or is_alone or not changes:
                    verdicts.append(copy.is_cancelled or is_alone)
        return bool(verdicts) and all(verdicts)

    first = next(iter(list_full_versions(packages) or packages), None)
    return [name for name in packages if name == first or not is_dropped(name)]


def is_recall_of_update(change: str) -> bool:
    """Return whether a change names an update by the update's own DocumentId."""
    message = MESSAGES[change]
    return isinstance(message, DocumentEnvelope) and any(
        is_update(name) and get_document(name).document_id == message.business.document_id
        for name in MESSAGES
    )

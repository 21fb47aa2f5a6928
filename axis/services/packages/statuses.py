"""Record a batch of statuses, and apply them to the deliveries that they refer to."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from axis.delivery.admission.admit import EDXML_TYPES
from axis.delivery.admission.types import require_status_used
from axis.delivery.document_set import DocumentSet
from axis.delivery.status_rules import (
    BEFORE_REGISTRATION_ERROR,
    SENDER_STATUSES,
    list_receiver_statuses,
)
from axis.delivery.statuses import (
    apply_status,
    find_status_documents,
    list_status_references,
    match_status,
    route_status,
)
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentId, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents
from axis.services.packages.records import build_accepted_records, build_refused_records
from axis.services.packages.validation import ValidatedPackage
from axis.store.document_references import find_known_documents, find_named_packages
from axis.store.documents import LoadDepth, LoadScope
from axis.store.recording import PackageRecords


def prepare_statuses(
    connection: sa.Connection,
    batch: Sequence[ValidatedPackage],
    sealer: EntrySealer,
    *,
    types: TypeRegistry | None,
    now: datetime,
) -> tuple[list[PackageRecords], DocumentSet]:
    """Return the records of statuses, and the documents whose changes must be saved afterwards."""
    documents = _load_reported_documents(
        connection, batch, sealer, (types or EDXML_TYPES).roles.papers
    )
    records: list[PackageRecords] = []
    early: list[ValidatedPackage] = []

    def add(validated: ValidatedPackage, *, may_wait: bool) -> None:
        at = now + TIMESTAMP_STEP * len(records)
        try:
            records.append(_apply_status(documents, validated, types, at))
        except AxisError as error:
            if may_wait and error.code == BEFORE_REGISTRATION_ERROR:
                early.append(validated)
            else:
                records.append(build_refused_records(validated, error.refusal, sealer, now=at))

    for validated in batch:
        add(validated, may_wait=True)
    # Some systems report 03, 04 and 05 simultaneously on separate connections.
    for validated in sorted(early, key=lambda package: _get_status(package).status_code):
        add(validated, may_wait=False)
    return records, documents


def _apply_status(
    documents: DocumentSet, validated: ValidatedPackage, types: TypeRegistry | None, now: datetime
) -> PackageRecords:
    status, submission = _get_status(validated), validated.to_submission()
    for found in find_status_documents(documents, status)[:1] if types is not None else ():
        for package in found.packages[:1]:
            require_status_used(types or EDXML_TYPES, package.kind or "", status.status_code.value)
    match = match_status(documents, submission, status)
    if match is None:
        return build_accepted_records(validated, submission.admission, documents.sealer, now=now)
    admission = route_status(documents, submission, match).admission
    if status.response_for.document_id != match.document_id:
        # With the sender's own DocumentId, a search finds both the document and the status.
        named = structs.replace(status.response_for, document_id=DocumentId(match.document_id))
        admission = replace(admission, envelope=structs.replace(status, response_for=named))
    records = build_accepted_records(
        validated, admission, documents.sealer, about=match.delivery, now=now
    )
    documents.load_package(records.package)
    entry_id = records.entries[-1].entry_id
    apply_status(documents, match, submission, records.package, entry_id=entry_id, now=now)
    # The next status links to these entries, so they are saved in order with the packages.
    return replace(records, entries=(*records.entries, *documents.changes.take_entries()))


def _load_reported_documents(
    connection: sa.Connection,
    batch: Sequence[ValidatedPackage],
    sealer: EntrySealer,
    types: Collection[str],
) -> DocumentSet:
    """Load the documents that statuses refer to, but only for the offices that they concern."""
    offices, addresses, depth = set[str](), set[str](), LoadDepth.DELIVERIES
    wanted: list[tuple[list[str], Collection[str]]] = []
    for validated in batch:
        status, submission = _get_status(validated), validated.to_submission()
        target = submission.offices.get(status.addresses[0], ())
        is_from_sender = status.status_code.value in SENDER_STATUSES
        offices.update(target if is_from_sender else submission.senders)
        addresses.update(status.addresses if is_from_sender else ())
        addresses.update([submission.reports_for] if submission.reports_for else ())
        is_relayed = (
            submission.reports_for or submission.admission.is_national or submission.moved_at
        )
        if is_relayed or status.status_code.value not in list_receiver_statuses():
            depth = LoadDepth.RECIPIENTS
        names = [reference.name for reference in list_status_references(status)]
        wanted.append((names, submission.senders if is_from_sender else target))
    named: dict[str, list[UUID]] = {}
    for attempt in (0, 1):  # the number is looked up only if the DocumentId is unknown
        senders: dict[str, set[str]] = defaultdict(set)
        for names, possible in wanted:
            if attempt < len(names) and names[0] not in named:
                senders[names[attempt]].update(possible)
        named |= find_named_packages(connection, senders, types=types)
    unknown = {name for names, _ in wanted if names[0] not in named for name in names}
    stubs = find_known_documents(connection, (), unknown) if unknown else ()
    ids = {stub.id for stub in stubs}.union(*named.values())
    scope = LoadScope(depth=depth, offices=frozenset(offices), addresses=frozenset(addresses))
    documents = load_documents(connection, sealer, ids, scope)
    documents.references = named
    return documents


def _get_status(validated: ValidatedPackage) -> StatusEnvelope:
    assert validated.admission is not None  # noqa: S101  only admitted packages are passed in
    assert isinstance(validated.admission.envelope, StatusEnvelope)  # noqa: S101
    return validated.admission.envelope

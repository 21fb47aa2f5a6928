"""Record a batch of statuses, and apply them to the deliveries that they refer to."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.admission.admit import EDXML_TYPES
from axis.delivery.events import process_events
from axis.delivery.matching.statuses import (
    find_status_documents,
    list_status_references,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import (
    REGISTERED_STATUSES,
    SENDER_STATUSES,
    is_early_status,
)
from axis.delivery.planning.delays import list_sender_packages
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import StatusEnvelope
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents
from axis.services.packages.delays import place_download
from axis.services.packages.records import build_arrival, build_arrival_records
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.document_references import find_known_documents, find_named_packages
from axis.store.documents import LoadDepth, LoadScope, load_former_fetches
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
    waiting = [_place_take_back(connection, documents, validated) for validated in batch]
    # Some systems report 03, 04 and 05 simultaneously on separate connections.
    for round_number in (0, 1):
        began, early = now + TIMESTAMP_STEP * len(batch) * round_number, []
        events = [build_arrival(validated, sealer, types) for validated in waiting]
        results = process_events(documents, events, began) if events else []
        for index, (validated, result) in enumerate(zip(waiting, results, strict=True)):
            if is_early_status(result) and round_number == 0:
                early.append(validated)
            else:
                at = began + TIMESTAMP_STEP * index
                records.append(build_arrival_records(validated, result, sealer, at))
        waiting = sorted(early, key=lambda package: _get_status(package).status_code)
    return records, documents


def _place_take_back(
    connection: sa.Connection, documents: DocumentSet, validated: ValidatedPackage
) -> ValidatedPackage:
    status = _get_status(validated)
    if not (validated.notice.sent_at and status.status_code.value in SENDER_STATUSES):
        return validated
    matches = find_status_documents(documents, status)
    others = (p for match in matches for p in list_sender_packages(documents, match.document))
    return place_download(connection, validated, others)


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
        if is_from_sender:
            addresses.update(status.addresses)
            offices.update(route.office_id for route in submission.admission.routes)
        addresses.update([submission.reports_for] if submission.reports_for else ())
        is_relayed = (
            submission.reports_for or submission.admission.is_national or submission.moved_at
        )
        if is_relayed or status.status_code.value not in {"01", *REGISTERED_STATUSES}:
            depth = LoadDepth.HISTORY  # the planner may have work
        names = [reference.name for reference in list_status_references(status)]
        wanted.append((names, submission.senders if is_from_sender else target))
    named: dict[str, list[UUID]] = {}
    for attempt in (0, 1):  # the number is looked up only if the DocumentId is unknown
        senders: dict[str, set[str]] = defaultdict(set)
        for names, possible in wanted:
            if attempt < len(names) and names[0] not in named:
                senders[names[attempt]].update(possible)
        named |= find_named_packages(connection, senders, types=types)
    if any(len(keys) > 1 for keys in named.values()):
        depth = max(
            depth, LoadDepth.RECIPIENTS
        )  # the office may have given back one of these packages
    unknown = {name for names, _ in wanted if names[0] not in named for name in names}
    stubs = find_known_documents(connection, (), unknown) if unknown else ()
    ids = {stub.id for stub in stubs}.union(*named.values())
    scope = LoadScope(depth=depth, offices=frozenset(offices), addresses=frozenset(addresses))
    documents = load_documents(connection, sealer, ids, scope)
    documents.references = named
    if addresses and _concerns_others(batch, documents):
        documents = load_documents(connection, sealer, ids)  # its effect depends on all offices
        documents.references = named
    if depth is LoadDepth.DELIVERIES:
        load_former_fetches(connection, documents, offices)
    return documents


def _concerns_others(batch: Sequence[ValidatedPackage], documents: DocumentSet) -> bool:
    """Return whether a status 13 may name an update, or precedes what was validated before it."""
    take_backs = [item for item in batch if _get_status(item).status_code.value in SENDER_STATUSES]
    for validated in take_backs:
        for match in find_status_documents(documents, _get_status(validated)):
            at, statements = (
                validated.notice.sent_at or validated.notice.received_at,
                match.document.statements,
            )
            if not match.is_whole or any(s.depends_on_others and s.at >= at for s in statements):
                return True
    return False


def _get_status(validated: ValidatedPackage) -> StatusEnvelope:
    assert validated.admission is not None  # noqa: S101  only admitted packages are passed in
    assert isinstance(validated.admission.envelope, StatusEnvelope)  # noqa: S101
    return validated.admission.envelope

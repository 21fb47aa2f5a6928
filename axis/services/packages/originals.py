"""Record new documents and refused packages in bulk."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.events import PackageArrival, process_events
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Package
from axis.delivery.planning.originals import find_stub, list_related_packages, place_repair
from axis.delivery.planning.recording import list_early_changes
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_directory_for, load_documents
from axis.services.documents.migration import adopt_packages
from axis.services.packages.delays import find_overtaking_statuses, find_place
from axis.services.packages.records import build_arrival_records
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.document_references import find_known_documents
from axis.store.recording import PackageRecords


def prepare_originals(
    connection: sa.Connection,
    batch: Sequence[tuple[ValidatedPackage, PackageRecords]],
    sealer: EntrySealer,
    *,
    now: datetime,
) -> tuple[list[PackageRecords], DocumentSet]:
    """Return the records to save, and the documents whose changes must be saved afterwards.

    A package keeps its new document in its records, unless the rules have to look at it: because
    the document is known already, or because several addresses lead to one office.
    """
    new = [records.document for _, records in batch if records.document is not None]
    if not new:
        return [records for _, records in batch], DocumentSet(sealer)
    if earlier := {r.package.earlier_package_id for _, r in batch if r.package.earlier_package_id}:
        adopt_packages(connection, earlier)
    fingerprints = Counter(document.fingerprint for document in new if document.fingerprint)
    names = {name for document in new for name in (document.name, document.sign) if name}
    known = find_known_documents(connection, fingerprints, names)
    fingerprints.update(document.fingerprint for document in known if document.fingerprint)
    has_stubs = any(document.fingerprint is None for document in known)
    take_backs = find_overtaking_statuses(connection, (item for item, _ in batch))
    documents = load_documents(connection, sealer, take_backs.union(item.id for item in known))

    if documents.packages:
        batch = list(_place_delayed_packages(connection, documents, batch))

    def needs_rules(validated: ValidatedPackage, records: PackageRecords) -> bool:
        if (document := records.document) is None:
            return False
        if fingerprints[document.fingerprint or b""] > 1 or take_backs:
            return True
        if validated.admission and validated.admission.unlisted:
            return True
        if not 0 < len(records.deliveries) == len(document.recipients):
            return True
        return has_stubs and bool(
            list_early_changes(documents, document)
            or find_stub(documents, document, records.package, validated.to_submission())
        )

    prepared = [records for _, records in batch]
    chosen = [index for index, pair in enumerate(batch) if needs_rules(*pair)]
    if chosen:
        load_directory_for(connection, documents)
    results = process_events(documents, [_build_arrival(*batch[index]) for index in chosen], now)
    for index, result in zip(chosen, results, strict=True):
        validated, records = batch[index]
        prepared[index] = build_arrival_records(
            validated, result, sealer, records.package.decided_at
        )
    return prepared, documents


def _place_delayed_packages(
    connection: sa.Connection,
    documents: DocumentSet,
    batch: Sequence[tuple[ValidatedPackage, PackageRecords]],
) -> Iterator[tuple[ValidatedPackage, PackageRecords]]:
    """Date repairs and downloads from the national axis before the packages that overtook them."""
    placed: dict[bytes | None, list[Package]] = defaultdict(list)
    for validated, records in batch:
        package, new = records.package, records.document
        if new and (submission := validated.to_submission()).is_repair:
            package = place_repair(documents, new, package, submission)
        elif new and (sent_at := validated.notice.sent_at):
            others = list_related_packages(documents, new, package, submission, sent_at)
            at = find_place(connection, validated, others + placed[new.fingerprint])
            placed[new.fingerprint].append(package := replace(package, received_at=at))
        yield validated, replace(records, package=package)


def _build_arrival(
    validated: ValidatedPackage, records: PackageRecords
) -> PackageArrival[PackageRecords]:
    return PackageArrival(validated.to_submission(), lambda *_: records)

"""Record new documents and refused packages in bulk."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.document_set import DocumentSet
from axis.delivery.early_changes import list_early_changes
from axis.delivery.events import PackageArrival, process_events
from axis.delivery.originals import find_stub, place_before_changes, place_repair
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents
from axis.services.documents.migration import adopt_packages
from axis.services.packages.records import build_arrival_records
from axis.services.packages.validation import ValidatedPackage
from axis.store.document_references import find_known_documents
from axis.store.recording import PackageRecords
from axis.store.vxp_received import find_listed_times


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
    documents = load_documents(connection, sealer, [document.id for document in known])

    if has_stubs:
        batch = [
            (item, _place_if_delayed(connection, documents, item, records))
            for item, records in batch
        ]

    def needs_rules(validated: ValidatedPackage, records: PackageRecords) -> bool:
        if (document := records.document) is None:
            return False
        if fingerprints[document.fingerprint or b""] > 1:
            return True
        if not 0 < len(records.deliveries) == len(document.recipients):
            return True
        return has_stubs and bool(
            list_early_changes(documents, document)
            or find_stub(documents, document, records.package, validated.to_submission())
        )

    prepared = [records for _, records in batch]
    chosen = [index for index, pair in enumerate(batch) if needs_rules(*pair)]
    results = process_events(documents, [_build_arrival(*batch[index]) for index in chosen], now)
    for index, result in zip(chosen, results, strict=True):
        validated, records = batch[index]
        prepared[index] = build_arrival_records(
            validated, result, sealer, records.package.decided_at
        )
    return prepared, documents


def _place_if_delayed(
    connection: sa.Connection,
    documents: DocumentSet,
    validated: ValidatedPackage,
    records: PackageRecords,
) -> PackageRecords:
    """Date a repair, or a download from the national axis, before the changes that overtook it."""
    if (new := records.document) is None:
        return records
    package, submission = records.package, validated.to_submission()
    if submission.is_repair:
        package = place_repair(documents, new, package, submission)
    elif sent_at := validated.notice.sent_at:
        listed = find_listed_times(connection, documents.packages)
        package = place_before_changes(documents, new, package, submission, sent_at, listed)
    return replace(records, package=package)


def _build_arrival(
    validated: ValidatedPackage, records: PackageRecords
) -> PackageArrival[PackageRecords]:
    return PackageArrival(validated.to_submission(), lambda *_: records)

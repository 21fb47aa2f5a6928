"""Record new documents and refused packages in bulk."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document import Document
from axis.delivery.document_set import DocumentSet
from axis.delivery.originals import apply_original, find_stub
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents
from axis.services.documents.migration import adopt_packages
from axis.services.packages.records import build_refused_records
from axis.services.packages.validation import ValidatedPackage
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
    stub_names = {document.name for document in known if document.fingerprint is None}
    documents = load_documents(connection, sealer, [document.id for document in known])
    stubs = _find_stubs(documents, batch) if stub_names else {}
    prepared = []
    for validated, records in batch:
        document, package = records.document, records.package
        if document is None or (
            fingerprints[document.fingerprint or b""] == 1
            and package.id not in stubs
            and 0 < len(records.deliveries) == len(document.recipients)
        ):
            prepared.append(records)
            continue
        submission, stub = validated.to_submission(), stubs.get(package.id)
        try:
            apply_original(
                documents, document, package, records.deliveries, submission, stub=stub, now=now
            )
        except AxisError as error:
            at = package.decided_at
            prepared.append(build_refused_records(validated, error.refusal, sealer, now=at))
        else:
            prepared.append(replace(records, document=None))
    return prepared, documents


def _find_stubs(
    documents: DocumentSet, batch: Sequence[tuple[ValidatedPackage, PackageRecords]]
) -> dict[UUID, Document]:
    """Return the stub of each package. A stub that fits several documents stands for none."""
    found = [
        (records.document, stub)
        for validated, records in batch
        if records.document is not None
        if (
            stub := find_stub(
                documents, records.document, records.package, validated.to_submission()
            )
        )
    ]
    candidates = Counter(stub for stub, _ in {(stub.id, new.fingerprint) for new, stub in found})
    return {new.id: stub for new, stub in found if candidates[stub.id] == 1}

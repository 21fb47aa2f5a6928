"""Record a recall, update or replacement, and apply it to the documents that it changes."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.change_targets import list_referenced_documents
from axis.delivery.changes import apply_change, plan_change
from axis.delivery.document_set import DocumentSet
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents
from axis.services.packages.records import build_accepted_records, build_refused_records
from axis.services.packages.validation import ValidatedPackage
from axis.store.document_references import find_known_documents, find_named_packages
from axis.store.recording import PackageRecords


def prepare_change(
    connection: sa.Connection,
    validated: ValidatedPackage,
    sealer: EntrySealer,
    *,
    types: Collection[str],
    now: datetime,
) -> tuple[PackageRecords, DocumentSet]:
    """Return the records of a change, and the documents whose changes must be saved afterwards."""
    submission = validated.to_submission()
    admission, envelope = submission.admission, submission.admission.envelope
    assert isinstance(envelope, DocumentEnvelope)  # noqa: S101  only these are changes
    names = list_referenced_documents(envelope)
    named = find_named_packages(connection, dict.fromkeys(names, submission.senders), types=types)
    own = build_accepted_records(validated, replace(admission, routes=()), sealer, now=now).document
    known = find_known_documents(connection, [own.fingerprint or b""] if own else [], names)
    ids = {document.id for document in known}.union(*named.values())
    documents = load_documents(connection, sealer, ids)
    documents.references = named
    try:
        plan = plan_change(documents, submission, envelope)
    except AxisError as error:
        return build_refused_records(validated, error.refusal, sealer, now=now), DocumentSet(sealer)
    records = build_accepted_records(
        validated, replace(admission, routes=plan.routes), sealer, now=now
    )
    assert records.document is not None  # noqa: S101  only a status has none
    documents.load_package(records.package, records.deliveries)
    if envelope.attachments or admission.parts:
        documents.with_attachments.add(records.package.id)
    apply_change(documents, plan, submission, records.document, now)
    return replace(records, document=None), documents

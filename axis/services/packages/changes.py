"""Record a recall, update or replacement, and apply it to the documents that it changes."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa
from msgspec import structs

from axis.delivery.change_targets import list_referenced_documents
from axis.delivery.document_set import DocumentSet
from axis.delivery.events import process_events
from axis.delivery.moves import date_delayed_package
from axis.envelope.values import DocumentEnvelope
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents
from axis.services.packages.records import (
    build_accepted_records,
    build_arrival,
    build_arrival_records,
)
from axis.services.packages.validation import ValidatedPackage
from axis.store.document_references import find_known_documents, find_named_packages
from axis.store.recording import PackageRecords
from axis.store.vxp_received import find_listed_times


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
    if sent_at := validated.notice.sent_at:
        others, listed = (
            documents.packages.values(),
            find_listed_times(connection, documents.packages),
        )
        at = date_delayed_package(others, sent_at, submission.received_at, listed)
        validated = replace(validated, notice=structs.replace(validated.notice, received_at=at))
    (result,) = process_events(documents, [build_arrival(validated, sealer)], now)
    return build_arrival_records(validated, result, sealer, now), documents

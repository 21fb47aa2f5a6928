"""Record a recall, update or replacement, and apply it to the documents that it changes."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.events import process_events
from axis.delivery.matching.change_targets import list_referenced_documents
from axis.delivery.model.document_set import DocumentSet
from axis.envelope.values import DocumentEnvelope
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_directory_for, load_documents
from axis.services.packages.delays import find_overtaking_statuses, place_download
from axis.services.packages.records import (
    build_accepted_records,
    build_arrival,
    build_arrival_records,
)
from axis.services.packages.verdicts import ValidatedPackage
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
    ids |= find_overtaking_statuses(connection, [validated])
    documents = load_documents(connection, sealer, ids)
    load_directory_for(connection, documents)
    documents.references = named
    validated = place_download(connection, validated, documents.packages.values())
    (result,) = process_events(documents, [build_arrival(validated, sealer)], now)
    return build_arrival_records(validated, result, sealer, now), documents

"""Load what the rules need to place a download among the later packages of its sender."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from axis.delivery.matching.change_targets import list_referenced_documents
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Package
from axis.delivery.planning.delays import date_delayed_package, list_sender_packages
from axis.envelope.values import DocumentEnvelope
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.document_references import find_unmatched_take_backs
from axis.store.vxp_received import find_listed_times


def find_overtaking_statuses(
    connection: sa.Connection, batch: Iterable[ValidatedPackage]
) -> set[UUID]:
    """Return the statuses 13 that moved senders have sent here before their documents arrived."""
    found = set[UUID]()
    for item in batch:
        envelope, office_id = item.admission and item.admission.envelope, item.notice.former_office
        if office_id and isinstance(envelope, DocumentEnvelope):
            names = {envelope.document_id, envelope.sign, *list_referenced_documents(envelope)}
            found |= find_unmatched_take_backs(connection, office_id, list(filter(None, names)))
    return found


def find_place(
    connection: sa.Connection, validated: ValidatedPackage, others: Iterable[Package]
) -> datetime:
    """Return the time at which a submission counts among the other packages of its document."""
    notice = validated.notice
    if notice.sent_at is None or not (known := list(others)):
        return notice.received_at
    listed = find_listed_times(connection, [package.id for package in known])
    return date_delayed_package(known, notice.sent_at, notice.received_at, listed)


def place_download(
    connection: sa.Connection, validated: ValidatedPackage, others: Iterable[Package]
) -> ValidatedPackage:
    """Return a package with the time that :func:`find_place` gives it."""
    at = find_place(connection, validated, others)
    return replace(validated, notice=structs.replace(validated.notice, received_at=at))


def place_copy(
    connection: sa.Connection, documents: DocumentSet, validated: ValidatedPackage
) -> datetime | None:
    """Return the time at which a further download of a package counts, or None if it is none."""
    if validated.notice.sent_at is None:
        return None
    package = documents.packages[validated.notice.package_id]
    groups = (list_sender_packages(documents, item) for item in documents.documents.values())
    others = (p for group in groups if package in group for p in group if p.door != package.door)
    return find_place(connection, validated, others)

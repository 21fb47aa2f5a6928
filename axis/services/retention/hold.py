"""Place and lift legal holds, which keep a document's content regardless of its age.

A hold also keeps the document's recalls, replacements and statuses, and its later updates.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import TypeVar
from uuid import UUID, uuid4

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.documents.reading import (
    build_ambiguity_error,
    find_packages_by_id_or_name,
    list_distinct_documents,
    load_related_documents,
    select_named_papers,
)
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.store.retention import (
    find_legal_holds,
    insert_legal_hold,
    list_held_statuses,
    mark_legal_hold_lifted,
)

_T = TypeVar("_T")


def place_legal_hold(
    engine: sa.Engine, sealer: EntrySealer, name: str, *, who: str, why: str, now: datetime
) -> list[UUID]:
    """Place a legal hold on a document and return the ids of the newly held packages.

    Args:
        name: a package id, a DocumentId, or a number/notation.

    Raises:
        AxisError: ``document.unknown``: there is no such package.
        AxisError: ``document.ambiguous``: several documents have this name.
    """
    with transaction(engine) as connection:
        packages = _choose_document(name, _find_documents(connection, name))
        held = find_legal_holds(connection, packages)
        fresh = [key for key in packages if key not in held]
        for package_id in fresh:
            insert_legal_hold(
                connection, hold_id=uuid4(), package_id=package_id, at=now, by=who, why=why
            )
        _record_holds(connection, sealer, LedgerEvent.LEGAL_HOLD, fresh, who=who, why=why, now=now)
    return fresh


def lift_legal_hold(
    engine: sa.Engine, sealer: EntrySealer, name: str, *, who: str, why: str, now: datetime
) -> list[UUID]:
    """Lift the legal hold on a document and return the ids of the released packages.

    Raises:
        AxisError: ``document.unknown``: there is no such package.
        AxisError: ``document.ambiguous``: several documents have this name.
    """
    with transaction(engine) as connection:
        # Earlier releases also placed holds on statuses.
        documents = [
            (first, find_legal_holds(connection, [*ids, *list_held_statuses(connection, ids)]))
            for first, ids in _find_documents(connection, name)
        ]
        with_holds = [(first, holds) for first, holds in documents if holds]
        held = _choose_document(name, with_holds) if with_holds else {}
        for hold_id in held.values():
            mark_legal_hold_lifted(connection, hold_id, at=now, by=who)
        _record_holds(
            connection, sealer, LedgerEvent.LEGAL_HOLD_LIFTED, list(held), who=who, why=why, now=now
        )
    return list(held)


def _record_holds(
    connection: sa.Connection,
    sealer: EntrySealer,
    event: LedgerEvent,
    packages: Sequence[UUID],
    *,
    who: str,
    why: str,
    now: datetime,
) -> None:
    """Record in the ledger that a legal hold was placed on or lifted from each package."""
    append_ledger_entries(
        connection,
        [
            sealer.seal(
                LedgerEntry(
                    event=event,
                    at=now,
                    package_id=package_id,
                    occurrence=now.isoformat(),
                    who=who,
                    why=why,
                )
            )
            for package_id in packages
        ],
    )


def _find_documents(connection: sa.Connection, name: str) -> list[tuple[Package, list[UUID]]]:
    """Return the first package of each document with a name, and the ids of all its packages."""
    named = select_named_papers(connection, find_packages_by_id_or_name(connection, name.strip()))
    if not named:
        raise AxisError("document.unknown", name=name)
    firsts = list_distinct_documents(connection, named)
    if not firsts:  # they were all refused
        return [(named[0], [package.id for package in named])]
    found = []
    for first in firsts:
        documents = load_related_documents(connection, [first])
        owners = [documents.get_owner(package.id) for package in named]
        ids = [
            package.id
            for package in documents.packages.values()
            if not package.accepted
            or (package.business_type is None and package.status_code is None)
            or (documents.get_owner(package.id) or package) in owners
        ]
        found.append((first, ids))
    return found


def _choose_document(name: str, documents: Sequence[tuple[Package, _T]]) -> _T:
    if len(documents) > 1:
        raise build_ambiguity_error(name, [first for first, _ in documents])
    return documents[0][1]

"""Write an access log entry whenever a user views or searches documents.

The entry is written before the result is shown, so an access that cannot be recorded shows nothing.
Systems that fetch their own documents are not users. The ledger records their activity instead.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID, uuid4

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.delivery.values import Package
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.accounts.admin_actions import Order, demand_role
from axis.services.ledger.entries import entry_named
from axis.services.search.trace.history import packages_called, shown_with
from axis.store.access_log import (
    Reading,
    add_readings,
    is_about,
    list_readings,
    packages_of_deliveries,
)
from axis.store.administrators import roles_of_all
from axis.store.engine import reading, transaction
from axis.store.search import MOST_WORDS, words_of
from axis.trust.roles import Role

_WORD_BYTES: Final = 8


@dataclass(frozen=True, slots=True, kw_only=True)
class Look:
    """A user's request to view or search documents, for the access log."""

    who: str
    action: str  #: a command such as ``trace``, or a page of the console such as ``/search``
    packages: Collection[Package] = ()
    delivery_ids: Collection[UUID] = ()  #: their packages are recorded
    document: str | None = None  #: a name as typed; its whole history is shown, see :func:`gather`
    entry: int | UUID | None = None  #: a ledger entry; its package is recorded
    log: int | None = None  #: the log that contains ``entry``; default: the newest
    criteria: Sequence[str] = ()  #: names of the search criteria
    #: a document number, or search words, of which only keyed digests are recorded
    text: str = ""
    why: str | None = None


def begin_reading(
    engine: sa.Engine, sealer: Sealer | None, look: Look, *, role: Role, now: datetime
) -> None:
    """Check that an account may view documents with a command, and log the access.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        AxisError: ``admin.no-reason``: the command needs more than the reader role, and no reason
            was given.
        AxisError: ``admin.not-recorded``: the access cannot be recorded.
        DatabaseUnavailableError: the access cannot be recorded now; try again later.
    """
    order = Order(who=look.who, role=role, command=look.action, arguments={}, why=look.why)
    with _demanding_record(), transaction(engine) as connection:
        demand_role(connection, order)
        if role is not Role.READER and not look.why and roles_of_all(connection):
            raise AxisError("admin.no-reason", command=look.action)
        _add_look(connection, sealer, look, now=now)


def record_look(engine: sa.Engine, sealer: Sealer | None, look: Look, *, now: datetime) -> None:
    """Record in the access log the documents that a user is about to see.

    Without a sealer, no digests of the search words are stored. This serves accounts that may not
    read the ledger's key.

    Raises:
        AxisError: ``admin.not-recorded``: the access cannot be recorded.
        DatabaseUnavailableError: the access cannot be recorded now; try again later.
    """
    with _demanding_record(), reading(engine) as connection:  # one statement: one round trip
        _add_look(connection, sealer, look, now=now)


def _add_look(
    connection: sa.Connection, sealer: Sealer | None, access: Look, *, now: datetime
) -> None:
    """Add an access log entry per document shown, or a single entry if none is known."""
    shown, text = list(access.packages), access.text
    if access.document:
        shown += shown_with(connection, access.document)
        text = text if shown else access.document
    elif text:
        shown += packages_called(connection, text.strip())
    if access.entry is not None and (entry := entry_named(connection, access.entry, log=access.log)):
        shown += packages_called(connection, str(entry.package_id))
    first = {package.document_id or package.id: package.id for package in reversed(shown)}
    package_ids = set(first.values())
    if access.delivery_ids:
        package_ids |= packages_of_deliveries(connection, access.delivery_ids)
    words = words_of(text)[:MOST_WORDS] if sealer else ()
    log_entries = []
    for package_id in package_ids or (None,):
        entry_id = uuid4()
        log_entries.append(
            Reading(
                id=entry_id,
                at=now,
                who=access.who,
                action=access.action,
                package_id=package_id,
                criteria=" ".join(access.criteria),
                words=" ".join(_digest(sealer, entry_id, word) for word in words if sealer),
                why=access.why,
            )
        )
    add_readings(connection, log_entries)


def looks_at(engine: sa.Engine, name: str, *, limit: int) -> list[Reading]:
    """Return the access log entries of a document, newest first.

    See :func:`is_of_document` for the packages that belong to a document.

    Raises:
        AxisError: ``document.unknown``: no document or package has this name.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        package = is_of_document(connection, name)
        return list(list_readings(connection, package=package, limit=limit))


def is_of_document(connection: sa.Connection, name: str) -> sa.ColumnElement[bool]:
    """Return an SQL condition that selects the packages of a document by its DocumentId.

    Args:
        connection: the transaction; an auditor's rights are enough.
        name: a DocumentId, a number/notation or a package id.

    Raises:
        AxisError: ``document.unknown``: no document or package has this name.
    """
    named = packages_called(connection, name.strip())
    if not named:
        raise AxisError("document.unknown", name=name)
    document_ids = {package.document_id for package in named if package.document_id}
    return is_about([package.id for package in named], document_ids)


def has_searched(sealer: Sealer, record: Reading, words: Sequence[str]) -> bool:
    """Return whether an access log entry records a search for all of the given words.

    The words must be normalised with :func:`words_of`.
    """
    digests = record.words.split()
    return all(_digest(sealer, record.id, word) in digests for word in words)


def _digest(sealer: Sealer, entry_id: UUID, word: str) -> str:
    # Including the entry's id gives the same word a different digest in each search.
    return sealer.digest(entry_id.bytes + word.encode(), size=_WORD_BYTES).hex()


@contextmanager
def _demanding_record() -> Iterator[None]:
    """Convert a database error, such as a read-only user, into ``admin.not-recorded``."""
    try:
        yield
    except DBAPIError as error:
        raise AxisError("admin.not-recorded", reason=str(error.orig).strip()) from error

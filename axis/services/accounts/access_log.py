"""Record each time that a person looks at documents or searches them.

A look is recorded before its answer is shown: what cannot be recorded is not shown. Systems that
fetch their own documents are no persons; their steps are in the ledger.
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
    """What a person asks to see."""

    who: str
    action: str  #: a command such as ``trace``, or a page of the console such as ``/search``
    packages: Collection[Package] = ()
    delivery_ids: Collection[UUID] = ()  #: their packages are meant
    document: str | None = None  #: its whole history is shown; as typed, see :func:`gather`
    entry: int | UUID | None = None  #: of the ledger; its package is meant
    log: int | None = None  #: of this entry; default: the newest
    criteria: Sequence[str] = ()  #: names of what is searched by
    #: searched words, of which only keyed digests are recorded, or the number of documents
    text: str = ""
    why: str | None = None


def begin_reading(
    engine: sa.Engine, sealer: Sealer | None, look: Look, *, role: Role, now: datetime
) -> None:
    """Check that an account may see documents by a command, and record that it does.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        AxisError: ``admin.no-reason``: the command gives out more than a reader may see, and no
            reason was given.
        AxisError: ``admin.not-recorded``: the look cannot be recorded.
        DatabaseUnavailableError: likewise; try later.
    """
    order = Order(who=look.who, role=role, command=look.action, arguments={}, why=look.why)
    with _demanding_record(), transaction(engine) as connection:
        demand_role(connection, order)
        if role is not Role.READER and not look.why and roles_of_all(connection):
            raise AxisError("admin.no-reason", command=look.action)
        _add_look(connection, sealer, look, now=now)


def record_look(engine: sa.Engine, sealer: Sealer | None, look: Look, *, now: datetime) -> None:
    """Record what a person is about to be shown.

    Without a sealer the searched words leave no digest: the account may not read the ledger's key.

    Raises:
        AxisError: ``admin.not-recorded``: it cannot be recorded.
        DatabaseUnavailableError: likewise; try later.
    """
    with _demanding_record(), reading(engine) as connection:  # one statement: one round trip
        _add_look(connection, sealer, look, now=now)


def _add_look(
    connection: sa.Connection, sealer: Sealer | None, look: Look, *, now: datetime
) -> None:
    """Record a look: a row for each document that it is known to show, else one for the list."""
    shown, text = list(look.packages), look.text
    if look.document:
        shown += shown_with(connection, look.document)
        text = text if shown else look.document
    elif text:
        shown += packages_called(connection, text.strip())
    if look.entry is not None and (entry := entry_named(connection, look.entry, log=look.log)):
        shown += packages_called(connection, str(entry.package_id))
    first = {package.document_id or package.id: package.id for package in reversed(shown)}
    package_ids = set(first.values())
    if look.delivery_ids:
        package_ids |= packages_of_deliveries(connection, look.delivery_ids)
    words = words_of(text)[:MOST_WORDS] if sealer else ()
    readings = []
    for package_id in package_ids or (None,):
        reading_id = uuid4()
        readings.append(
            Reading(
                id=reading_id,
                at=now,
                who=look.who,
                action=look.action,
                package_id=package_id,
                criteria=" ".join(look.criteria),
                words=" ".join(_digest(sealer, reading_id, word) for word in words if sealer),
                why=look.why,
            )
        )
    add_readings(connection, readings)


def looks_at(engine: sa.Engine, name: str, *, limit: int) -> list[Reading]:
    """Return who looked at a document, newest first; see :func:`is_of_document`.

    Raises:
        AxisError: ``document.unknown``: nothing goes by this name.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        package = is_of_document(connection, name)
        return list(list_readings(connection, package=package, limit=limit))


def is_of_document(connection: sa.Connection, name: str) -> sa.ColumnElement[bool]:
    """Return the condition that a package belongs to a document: it has the same DocumentId.

    Args:
        connection: the transaction; an auditor's rights are enough.
        name: a DocumentId, a number/notation or a package id.

    Raises:
        AxisError: ``document.unknown``: nothing goes by this name.
    """
    named = packages_called(connection, name.strip())
    if not named:
        raise AxisError("document.unknown", name=name)
    document_ids = {package.document_id for package in named if package.document_id}
    return is_about([package.id for package in named], document_ids)


def has_searched(sealer: Sealer, record: Reading, words: Sequence[str]) -> bool:
    """Return whether all these words were among those searched; see :func:`words_of`."""
    digests = record.words.split()
    return all(_digest(sealer, record.id, word) in digests for word in words)


def _digest(sealer: Sealer, reading_id: UUID, word: str) -> str:
    # The record's id makes equal words of two searches look different.
    return sealer.digest(reading_id.bytes + word.encode(), size=_WORD_BYTES).hex()


@contextmanager
def _demanding_record() -> Iterator[None]:
    """Explain why a look cannot be recorded, such as a database user who may only read."""
    try:
        yield
    except DBAPIError as error:
        raise AxisError("admin.not-recorded", reason=str(error.orig).strip()) from error

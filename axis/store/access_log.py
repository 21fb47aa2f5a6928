"""Store and query the access log of document views, searches and sign-ins."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.store.tables.administrators import ADMIN_ACT, ADMINISTRATOR, CONSOLE_ACCOUNT, READING
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.visibility import build_id_filter


class SigninEvent(StrEnum):
    """The actions in the access log that concern an account instead of documents."""

    SIGN_IN = "sign-in"
    SIGN_IN_FAILED = "sign-in failed"
    SIGN_OUT = "sign-out"
    PASSWORD_CHANGED = "password changed"  # noqa: S105
    PASSWORD_CHANGE_FAILED = "password change failed"  # noqa: S105
    CREDENTIALS_RESET = "credentials reset"
    ACCOUNT_LOCKED = "account locked"
    COMMAND_REFUSED = "command refused"  #: of a person who has left


@dataclass(frozen=True, slots=True, kw_only=True)
class AccessLogEntry:
    """A record that a user viewed documents or search results, or of a :class:`SigninEvent`."""

    id: UUID
    at: datetime
    who: str
    action: str  #: a command such as ``trace``, or a page of the console such as ``/search``
    package_id: UUID | None = None  #: None for a list or a search
    criteria: str = ""  #: such as ``rows=20 office=H41 words``; only names up to version 1.2.0
    words: str = ""  #: keyed digests of the searched words
    why: str | None = None
    documents: str | None = None  #: see :func:`list_document_keys`; queries do not load it


#: The hexadecimal digits of a key. A list of a million has another document's once in 280 million.
_KEY_LENGTH: Final = 12
_ENTRIES: Final = sa.select(*(column for column in READING.c if column.name != "documents"))
#: Built once: the console inserts a row for each page that shows documents.
_INSERT_ENTRY = sa.insert(READING)


def insert_access_log_entries(connection: sa.Connection, entries: Sequence[AccessLogEntry]) -> None:
    """Insert access log entries."""
    names = AccessLogEntry.__slots__
    rows = [{name: getattr(entry, name) for name in names} for entry in entries]
    connection.execute(_INSERT_ENTRY, rows)


def list_access_log_entries(
    connection: sa.Connection,
    *,
    package: sa.ColumnElement[bool] | None = None,
    also: Collection[UUID] = (),
    who: str | Collection[str] | None = None,
    since: datetime | None = None,
    until: datetime | None = None,
    only_searches: bool = False,
    events: Collection[SigninEvent] | None = (),
    limit: int | None = None,
) -> Iterator[AccessLogEntry]:
    """Yield the access log entries in a period (``until`` is exclusive), newest first.

    Args:
        connection: the transaction.
        package: a condition on the package that was viewed.
        also: further packages, which need not have a verdict.
        who: return only the entries of these accounts.
        since: the start of the period.
        until: the end of the period.
        only_searches: return only the entries for searches by words.
        events: return the entries of these events instead of those about documents; None: both.
        limit: the maximum number of entries.
    """
    c = READING.c
    query = _ENTRIES.order_by(c.at.desc(), c.id).limit(limit)
    if events is not None:
        query = query.where(c.action.in_(events) if events else c.action.not_in(list(SigninEvent)))
    if package is not None:
        is_viewed = c.package_id.in_(related := sa.select(PACKAGE.c.id).where(package))
        ids = find_subject_ids(connection, {*also, *connection.scalars(related)})
        is_listed = (c.documents.contains(key) for key in list_document_keys(ids).split())
        query = query.where(sa.or_(is_viewed, c.package_id.in_(also), *is_listed))
    if who:
        query = query.where(c.who.in_([who] if isinstance(who, str) else who))
    if since is not None:
        query = query.where(c.at >= since)
    if until is not None:
        query = query.where(c.at < until)
    if only_searches:
        query = query.where(c.words != "")
    for row in connection.execute(query):
        yield AccessLogEntry(**row._asdict())


def find_subject_ids(connection: sa.Connection, ids: Collection[UUID]) -> set[UUID]:
    """Return the packages that some packages or deliveries are about, and any other IDs."""
    found, subject = set(ids), sa.func.coalesce(PACKAGE.c.about_package_id, PACKAGE.c.id)
    for key, value in ((DELIVERY.c.id, DELIVERY.c.package_id), (PACKAGE.c.id, subject)):
        pairs = connection.execute(sa.select(key, value).where(build_id_filter(key, found))).all()
        found = found.difference(old for old, _ in pairs).union(new for _, new in pairs)
    return found


def list_document_keys(subject_ids: Collection[UUID]) -> str:
    """Return what an entry stores about the documents of a list."""
    return " ".join(sorted(key.hex[:_KEY_LENGTH] for key in subject_ids))


def iter_listed_documents(
    connection: sa.Connection, since: datetime, until: datetime
) -> Iterator[str]:
    """Yield the ID and the documents of each list in a period, in the order of the daily digest."""
    c = READING.c
    query = sa.select(c.id, c.documents).where(c.at >= since, c.at < until, c.documents != "")
    for key, documents in connection.execute(
        query.order_by(c.at, c.id).execution_options(yield_per=100)
    ):
        yield f"{key} {documents}"


def select_account_names(connection: sa.Connection, *, only_readers: bool) -> set[str]:
    """Return the accounts in the access log, and else all that exist or have acted."""
    columns = [ADMIN_ACT.c.who, ADMINISTRATOR.c.account, CONSOLE_ACCOUNT.c.name]
    queries = [sa.select(each) for each in (READING.c.who, *([] if only_readers else columns))]
    names = connection.scalars(sa.union(*queries) if queries[1:] else queries[0].distinct())
    return set(names) - {""}  # of failed sign-ins with unknown names


def list_access_log_for_digest(
    connection: sa.Connection, since: datetime, until: datetime
) -> Iterator[AccessLogEntry]:
    """Yield a period's access log entries in the order in which they are hashed for the ledger.

    ``since`` is inclusive and ``until`` is exclusive.
    """
    c = READING.c
    query = _ENTRIES.where(c.at >= since, c.at < until).order_by(c.at, c.id)
    for row in connection.execute(query):
        yield AccessLogEntry(**row._asdict())


def build_package_filter(
    package_ids: Collection[UUID], document_ids: Collection[str] = ()
) -> sa.ColumnElement[bool]:
    """Build an SQL condition that matches packages with their statuses, or packages by name."""
    c = PACKAGE.c
    named = [c.document_id.in_(document_ids)] if document_ids else []
    return sa.or_(c.id.in_(package_ids), c.about_package_id.in_(package_ids), *named)


def find_oldest_access_time(connection: sa.Connection) -> datetime | None:
    """Return the time of the oldest access log entry."""
    found: datetime | None = connection.scalar(
        sa.select(READING.c.at).order_by(READING.c.at).limit(1)
    )
    return found


def count_access_log_entries(connection: sa.Connection, *, before: datetime) -> int:
    """Return the number of access log entries before a given time."""
    query = sa.select(sa.func.count()).select_from(READING).where(READING.c.at < before)
    return connection.scalar(query) or 0


def delete_access_log_entries(connection: sa.Connection, *, before: datetime) -> int:
    """Delete access log entries older than a given time and return the count."""
    return connection.execute(sa.delete(READING).where(READING.c.at < before)).rowcount


def find_delivery_package_ids(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> set[UUID]:
    """Return the IDs of the packages that the given deliveries belong to."""
    query = sa.select(DELIVERY.c.package_id).where(DELIVERY.c.id.in_(delivery_ids))
    return set(connection.scalars(query))

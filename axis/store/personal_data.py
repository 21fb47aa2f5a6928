"""Count the rows that hold data about one person, by account, email address or name."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import sqlalchemy as sa

from axis.formats.spelling import fold_diacritics
from axis.store.tables import METADATA
from axis.store.tables.administrators import ADMINISTRATOR, READING
from axis.store.tables.console import CONSOLE_ACCOUNT, CONSOLE_SESSION
from axis.store.tables.delivery_tracking import REMINDER
from axis.store.tables.directory import OFFICE_CONTACT
from axis.store.tables.trust import CERTIFICATE

#: The columns that define an account; :func:`_list_actor_columns` yields the other columns that
#: name one.
_ACCOUNT_COLUMNS = (ADMINISTRATOR.c.account, CONSOLE_ACCOUNT.c.name, CONSOLE_SESSION.c.account)


def count_account_rows(connection: sa.Connection, account: str) -> int:
    """Count the roles, console accounts and sessions that belong to an account name."""
    return _count_matches(connection, _ACCOUNT_COLUMNS, account)


def count_account_accesses(connection: sa.Connection, account: str) -> int:
    """Count the access log entries for an account."""
    return _count_matches(connection, [READING.c.who], account)


def count_account_actions(connection: sa.Connection, account: str) -> int:
    """Count the recorded actions that an account has performed."""
    return _count_matches(connection, list(_list_actor_columns()), account)


def count_email_references(connection: sa.Connection, email: str) -> int:
    """Count the office contacts and reminders that use a given email address."""
    columns = [sa.func.lower(column) for column in (OFFICE_CONTACT.c.email, REMINDER.c.contact)]
    return _count_matches(connection, columns, email.lower())


def count_certificates_by_name(connection: sa.Connection, words: Sequence[str]) -> int:
    """Count the certificates whose subject contains all given words, ignoring diacritics."""
    subjects = connection.scalars(sa.select(CERTIFICATE.c.subject))
    return sum(set(words) <= set(fold_diacritics(subject).split()) for subject in subjects)


def _list_actor_columns() -> Iterator[sa.Column[str]]:
    """Yield the table columns that record which account performed an action.

    These are the ``who`` and ``…_by`` columns that hold account names. The access log is excluded.
    """
    for table in METADATA.tables.values():
        for column in table.columns:
            names_account = column.name == "who" or column.name.endswith("_by")
            if (
                names_account
                and getattr(column.type, "length", None) == 255
                and table is not READING
            ):
                yield column


def _count_matches(
    connection: sa.Connection, columns: Sequence[sa.ColumnElement[str]], value: str
) -> int:
    return sum(
        connection.scalar(sa.select(sa.func.count()).where(column == value)) or 0
        for column in columns
    )

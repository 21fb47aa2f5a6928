"""Counts the rows that are about one person, by account, mail address or name."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import sqlalchemy as sa

from axis.formats.spelling import fold
from axis.store.tables import METADATA
from axis.store.tables.administrators import ADMINISTRATOR, READING
from axis.store.tables.console import CONSOLE_ACCOUNT, CONSOLE_SESSION
from axis.store.tables.delivery_tracking import REMINDER
from axis.store.tables.directory import OFFICE_CONTACT
from axis.store.tables.trust import CERTIFICATE

#: The columns with the account itself; all others in which an account stands are :func:`_acts`.
_ACCOUNTS = (ADMINISTRATOR.c.account, CONSOLE_ACCOUNT.c.name, CONSOLE_SESSION.c.account)


def count_account(connection: sa.Connection, account: str) -> int:
    """Return the number of roles, console accounts and sessions of an account."""
    return _count(connection, _ACCOUNTS, account)


def count_looks(connection: sa.Connection, account: str) -> int:
    """Return how often an account looked at documents."""
    return _count(connection, [READING.c.who], account)


def count_acts(connection: sa.Connection, account: str) -> int:
    """Return how often an account stands in the records as who did, decided or wrote something."""
    return _count(connection, list(_acts()), account)


def count_contacts(connection: sa.Connection, email: str) -> int:
    """Return how often a mail address is that of an office, or was reminded of a document."""
    columns = [sa.func.lower(column) for column in (OFFICE_CONTACT.c.email, REMINDER.c.contact)]
    return _count(connection, columns, email.lower())


def count_certificates(connection: sa.Connection, words: Sequence[str]) -> int:
    """Return the number of certificates whose subject has all these words without diacritics."""
    subjects = connection.scalars(sa.select(CERTIFICATE.c.subject))
    return sum(set(words) <= set(fold(subject).split()) for subject in subjects)


def _acts() -> Iterator[sa.Column[str]]:
    """Yield the columns ``who`` and ``…_by`` of all tables that hold an account."""
    for table in METADATA.tables.values():
        for column in table.columns:
            names_account = column.name == "who" or column.name.endswith("_by")
            if (
                names_account
                and getattr(column.type, "length", None) == 255
                and table is not READING
            ):
                yield column


def _count(connection: sa.Connection, columns: Sequence[sa.ColumnElement[str]], value: str) -> int:
    return sum(
        connection.scalar(sa.select(sa.func.count()).where(column == value)) or 0
        for column in columns
    )

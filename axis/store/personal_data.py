"""Count the rows that hold data about one person, by account, email address or name."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.envelope.values import DocumentEnvelope, StatusEnvelope
from axis.formats.spelling import contains_all_words
from axis.store.access_log import SigninEvent
from axis.store.tables import METADATA
from axis.store.tables.administrators import (
    ADMINISTRATOR,
    CONSOLE_ACCOUNT,
    CONSOLE_SESSION,
    READING,
)
from axis.store.tables.attachments import SIGNATURE_REPORT
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.delivery_tracking import REMINDER
from axis.store.tables.directory import OFFICE_CONTACT
from axis.store.tables.trust import CERTIFICATE
from axis.structs import prepare_struct_type
from axis.trust.pdf.values import SignatureReport

#: The columns that define an account; :func:`_list_actor_columns` yields the other columns that
#: name one.
_ACCOUNT_COLUMNS = (ADMINISTRATOR.c.account, CONSOLE_ACCOUNT.c.name, CONSOLE_SESSION.c.account)
_IS_STORED_EDXML = sa.and_(
    PACKAGE.c.kind.in_((DocumentEnvelope.type, StatusEnvelope.type)), PACKAGE.c.purged.is_(False)
)


def count_account_rows(connection: sa.Connection, account: str) -> int:
    """Count the roles, console accounts and sessions that belong to an account name."""
    return _count_matches(connection, _ACCOUNT_COLUMNS, account)


def count_account_accesses(
    connection: sa.Connection, account: str, *, signins: bool = False
) -> int:
    """Count an account's access log entries about documents, or else those about its sign-ins."""
    is_signin = READING.c.action.in_(list(SigninEvent))
    chosen = (READING.c.who == account, is_signin if signins else ~is_signin)
    return connection.scalar(sa.select(sa.func.count()).where(*chosen)) or 0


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
    return sum(contains_all_words(subject, words) for subject in subjects)


def count_packages_by_certificate_name(connection: sa.Connection, words: Sequence[str]) -> int:
    """Count the packages signed with a certificate whose subject contains all given words."""
    certificates = connection.execute(sa.select(CERTIFICATE.c.sha256, CERTIFICATE.c.subject))
    digests = [digest for digest, subject in certificates if contains_all_words(subject, words)]
    query = sa.select(sa.func.count()).where(PACKAGE.c.certificate.in_(digests))
    return (connection.scalar(query) or 0) if digests else 0


def count_pdf_files_by_signer(connection: sa.Connection, words: Sequence[str]) -> int:
    """Count the distinct checked PDF files with a signer whose name contains all given words."""
    query = sa.select(SIGNATURE_REPORT.c.digest, SIGNATURE_REPORT.c.report)
    decoder = msgspec.json.Decoder(prepare_struct_type(SignatureReport))
    return len(
        {
            digest
            for digest, report in connection.execute(query.execution_options(yield_per=1000))
            for signature in decoder.decode(report).signatures
            if contains_all_words(signature.signer or "", words)
        }
    )


def count_stored_packages(connection: sa.Connection) -> int:
    """Count the edXML documents and statuses whose content has not been deleted."""
    return connection.scalar(sa.select(sa.func.count()).where(_IS_STORED_EDXML)) or 0


def list_stored_packages(
    connection: sa.Connection, *, after: UUID | None, limit: int
) -> list[tuple[UUID, bytes, bool]]:
    """Return the id, digest and acceptance of the next packages that have stored edXML content."""
    query = sa.select(PACKAGE.c.id, PACKAGE.c.digest, PACKAGE.c.accepted).where(_IS_STORED_EDXML)
    if after is not None:
        query = query.where(PACKAGE.c.id > after)
    rows = connection.execute(query.order_by(PACKAGE.c.id).limit(limit))
    return [(row.id, row.digest, row.accepted) for row in rows]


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

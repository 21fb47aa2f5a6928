"""Write an access log entry whenever a user views or searches documents.

The entry is written before the result is shown, so an access that cannot be recorded shows nothing.
Systems that fetch their own documents are not users. The ledger records their activity instead.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from typing import Final
from uuid import UUID, uuid4

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.delivery.model.values import Package
from axis.delivery.visibility import DocumentAccess
from axis.errors import AxisError
from axis.formats.spelling import MAX_QUERY_WORDS, extract_search_words
from axis.ledger.entry import EntrySealer
from axis.services.accounts.admin_actions import AdminCommand, require_role
from axis.services.documents.history import list_history_packages
from axis.services.documents.reading import find_packages_by_id_or_name
from axis.store.access_log import (
    AccessLogEntry,
    build_package_filter,
    find_delivery_package_ids,
    find_subject_ids,
    insert_access_log_entries,
    list_access_log_entries,
    list_document_keys,
)
from axis.store.administrators import list_account_roles
from axis.store.documents import find_owner_ids, select_document_packages
from axis.store.engine import open_read_connection, transaction
from axis.trust.roles import AdminRole

_WORD_DIGEST_BYTES: Final = 8


def authorize_and_log_access(
    engine: sa.Engine,
    sealer: EntrySealer | None,
    look: DocumentAccess,
    *,
    role: AdminRole,
    now: datetime,
) -> None:
    """Check that an account is allowed to view documents, and log the access.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        AxisError: ``admin.no-reason``: the command needs more than the reader role, and no reason
            was given.
        AxisError: ``admin.not-recorded``: the access cannot be recorded.
        DatabaseUnavailableError: the access cannot be recorded now; try again later.
    """
    order = AdminCommand(who=look.who, role=role, command=look.action, arguments={}, why=look.why)
    with _translate_logging_errors(), transaction(engine) as connection:
        require_role(connection, order)
        if role is not AdminRole.READER and not look.why and list_account_roles(connection):
            raise AxisError("admin.no-reason", command=look.action)
        _add_access_entries(connection, sealer, look, now=now)


def record_access(
    engine: sa.Engine, sealer: EntrySealer | None, look: DocumentAccess, *, now: datetime
) -> None:
    """Write access log entries for the documents that a user is about to see.

    Without a sealer, no digests of the search words are stored. This serves accounts that may not
    read the ledger's key.

    Raises:
        AxisError: ``admin.not-recorded``: the access cannot be recorded.
        DatabaseUnavailableError: the access cannot be recorded now; try again later.
    """
    connect = transaction if engine.name == "sqlite" else open_read_connection  # one commit
    with _translate_logging_errors(), connect(engine) as connection:
        _add_access_entries(connection, sealer, look, now=now)


def _add_access_entries(
    connection: sa.Connection, sealer: EntrySealer | None, access: DocumentAccess, *, now: datetime
) -> None:
    """Add one access log entry for each document shown.

    A list has a single entry, and so has an access to no known document.
    """
    shown, text = list(access.packages), access.text
    if access.document:
        shown += list_history_packages(connection, access.document)
        text = text if shown else access.document
    else:
        for name in access.names:
            shown += find_packages_by_id_or_name(connection, name.strip())
    if access.entry is not None:
        from axis.services.ledger.entries import look_up_entry  # slow to import

        if entry := look_up_entry(connection, access.entry, log=access.log):
            shown += find_packages_by_id_or_name(connection, str(entry.package_id))
    package_ids = _find_document_keys(connection, shown)
    if access.delivery_ids:
        package_ids |= find_delivery_package_ids(connection, access.delivery_ids)
    listed = find_subject_ids(connection, access.listed) if access.listed else set()
    package_ids |= listed if len(listed) == 1 else set()
    words = extract_search_words(text)[:MAX_QUERY_WORDS] if sealer else ()
    log_entries = []
    for package_id in package_ids or (None,):
        entry_id = uuid4()
        log_entries.append(
            AccessLogEntry(
                id=entry_id,
                at=now,
                who=access.who,
                action=access.action,
                package_id=package_id,
                criteria=" ".join(access.criteria),
                words=" ".join(
                    _hash_search_word(sealer, entry_id, word) for word in words if sealer
                ),
                why=access.why,
                documents=list_document_keys(listed) or None,
            )
        )
    insert_access_log_entries(connection, log_entries)


def _find_document_keys(connection: sa.Connection, packages: Sequence[Package]) -> set[UUID]:
    """Return one package id for each document that some packages are part of or refer to."""
    ids = dict.fromkeys(package.about_package_id or package.id for package in packages)
    owners = find_owner_ids(connection, ids)
    return set({owners[key]: key for key in reversed(ids)}.values())


def list_document_accesses(engine: sa.Engine, name: str, *, limit: int) -> list[AccessLogEntry]:
    """Return the access log entries for a document, newest first.

    See :func:`build_document_filter` for the packages that belong to a document.

    Raises:
        AxisError: ``document.unknown``: no document or package has this name.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        package = build_document_filter(connection, name)
        return list(list_access_log_entries(connection, package=package, limit=limit))


def build_document_filter(
    connection: sa.Connection, name: str, *, is_known: bool = False
) -> sa.ColumnElement[bool]:
    """Return an SQL condition that selects the packages of the documents with a name.

    These include the documents' changes and statuses.

    Args:
        connection: the transaction; an auditor's rights are enough.
        name: a DocumentId, a number/notation or a package id.
        is_known: a package without a verdict has the name, so that it is no error to find none.

    Raises:
        AxisError: ``document.unknown``: no document or package has this name.
    """
    named = find_packages_by_id_or_name(connection, name.strip())
    if not named and not is_known:
        raise AxisError("document.unknown", name=name)
    return build_related_filter(connection, named)


def build_related_filter(
    connection: sa.Connection, named: Collection[Package]
) -> sa.ColumnElement[bool]:
    """Return an SQL condition that selects all packages of the documents of some packages."""
    ids = {package.about_package_id or package.id for package in named}
    parts = select_document_packages(set(find_owner_ids(connection, ids).values()))
    return build_package_filter({*ids, *(p.id for p in named), *connection.scalars(parts)})


def has_searched(sealer: EntrySealer, record: AccessLogEntry, words: Sequence[str]) -> bool:
    """Return whether an access log entry records a search for all of the given words.

    The words must be normalised with :func:`extract_search_words`.
    """
    digests = record.words.split()
    return all(_hash_search_word(sealer, record.id, word) in digests for word in words)


def _hash_search_word(sealer: EntrySealer, entry_id: UUID, word: str) -> str:
    # Including the entry's id gives the same word a different digest in each search.
    return sealer.digest(entry_id.bytes + word.encode(), size=_WORD_DIGEST_BYTES).hex()


@contextmanager
def _translate_logging_errors() -> Iterator[None]:
    """Re-raise database errors as ``admin.not-recorded`` errors.

    For example, writing to the access log fails if the database user is read-only.
    """
    try:
        yield
    except DBAPIError as error:
        raise AxisError("admin.not-recorded", reason=str(error.orig).strip()) from error

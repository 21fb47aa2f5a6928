"""Find the packages and documents that have a given name or identity."""

from __future__ import annotations

import unicodedata
from collections.abc import Collection, Mapping, Sequence
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.document import is_real_document_number
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.formats.spelling import list_spelling_variants
from axis.store.bulk import is_postgresql, run_frequent_statement
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.documents import DOCUMENT

#: The maximum number of packages read per DocumentId, newest first. Some systems use the same
#: DocumentId for every package.
MAX_PACKAGES_PER_DOCUMENT_ID: Final = 100

#: Names and senders are passed as two arrays, so that the statement text is always the same.
_SELECT_BY_SENDER_SQL: Final = f"""
select wanted.name, package.id
from (select distinct * from unnest(%b::text[], %b::text[]) as pair(name, sender)) wanted
cross join lateral (
  select id, decided_at from package p
  where p.document_id = wanted.name and p.sender_office = wanted.sender
  and p.accepted and p.kind = any(%b::text[])
  order by p.decided_at desc limit {MAX_PACKAGES_PER_DOCUMENT_ID}
) package
order by package.decided_at, package.id
"""  # noqa: S608  constants only
#: One lookup for each value: a plan that is prepared while the table is small would read it all.
_SELECT_KNOWN_SQL: Final = """
select id, fingerprint, name from unnest((select $1::bytea[])) as wanted cross join lateral (
  select * from document where fingerprint = wanted limit 1
) same
union all select id, null, name from unnest((select $2::text[])) as wanted cross join lateral (
  select * from document where fingerprint is null and name = wanted offset 0
) stub
"""


class KnownDocument(NamedTuple):
    """A stored document or stub that a new package may belong to."""

    id: UUID
    fingerprint: bytes | None
    name: str


def find_known_documents(
    connection: sa.Connection, fingerprints: Collection[bytes], stub_names: Collection[str]
) -> list[KnownDocument]:
    """Return the documents with the given fingerprints, and the stubs with the given names."""
    if is_postgresql(connection):
        values = list(fingerprints), list(stub_names)
        rows = run_frequent_statement(connection, _SELECT_KNOWN_SQL, values)
        return [KnownDocument(*row) for row in rows]
    c = DOCUMENT.c
    query = sa.select(c.id, c.fingerprint, c.name)
    same = query.where(c.fingerprint.in_(fingerprints))
    stubs = query.where(c.fingerprint.is_(None), c.name.in_(stub_names))
    return [KnownDocument(*row) for row in connection.execute(sa.union_all(same, stubs))]


def find_named_packages(
    connection: sa.Connection, wanted: Mapping[str, Collection[str]], *, types: Collection[str]
) -> dict[str, list[UUID]]:
    """Return the ids of the accepted packages that each name can refer to, oldest first.

    Args:
        connection: the transaction.
        wanted: maps each name to the offices that may have sent it. A name is a DocumentId, the id
            of a package or delivery, or a number and notation. If these offices sent nothing under
            that name, the packages of other senders with this DocumentId or id are returned.
        types: the message types that can have statuses and changes.
    """
    pairs = [(name, sender) for name, senders in wanted.items() for sender in senders]
    found = _find_by_sender(connection, pairs, types) if pairs else {}
    for name in wanted.keys() - found.keys():
        ids = _find_similar_packages(connection, name, wanted[name], types)
        if ids := ids or _find_packages_by_id(connection, name, types):
            found[name] = ids[::-1]
    return found


def find_unmatched_take_backs(
    connection: sa.Connection, office_id: str, names: Collection[str]
) -> set[UUID]:
    """Return an office's statuses 13 about some documents that were relayed without any effect."""
    c = PACKAGE.c
    query = sa.select(c.id).where(c.document_id.in_(names), c.sender_office == office_id)
    is_unmatched = c.status_code.in_(SENDER_STATUSES) & c.about_package_id.is_(None)
    return set(connection.scalars(query.where(c.accepted, is_unmatched)))


def _find_by_sender(
    connection: sa.Connection, pairs: Sequence[tuple[str, str]], types: Collection[str]
) -> dict[str, list[UUID]]:
    found: dict[str, list[UUID]] = {}
    if is_postgresql(connection):
        names, senders = zip(*pairs, strict=True)
        values = (list(names), list(senders), list(types))
        for name, package_id in connection.exec_driver_sql(_SELECT_BY_SENDER_SQL, values):
            found.setdefault(name, []).append(package_id)
        return found
    for name in dict(pairs):
        offices = {sender for other, sender in pairs if other == name}
        same = (PACKAGE.c.document_id == name, PACKAGE.c.sender_office.in_(offices))
        ids: list[UUID] = list(connection.scalars(_select_newest_packages(types).where(*same)))
        if ids:
            found[name] = ids[::-1]
    return found


def _find_similar_packages(
    connection: sa.Connection, name: str, senders: Collection[str], document_types: Collection[str]
) -> list[UUID]:
    """Find packages from the given senders by document number or alternative DocumentId spelling.

    Systems encode the same Vietnamese letters in different ways: composed or decomposed, đ or eth.
    """
    composed = unicodedata.normalize("NFC", name)
    alike = {*list_spelling_variants(composed), unicodedata.normalize("NFD", name)}
    named = [PACKAGE.c.document_id.in_(alike - {name})] if alike != {name} else []
    if is_real_document_number(composed) and "," not in composed:
        named.append(PACKAGE.c.sign.in_(alike))
    if not named or not senders:
        return []
    query = _select_newest_packages(document_types).where(
        sa.or_(*named), PACKAGE.c.sender_office.in_(list(senders))
    )
    return list(connection.scalars(query))


def _find_packages_by_id(
    connection: sa.Connection, name: str, document_types: Collection[str]
) -> list[UUID]:
    """Find packages from any sender by DocumentId, package ID or delivery ID."""
    try:
        axis_id = UUID(name)
    except ValueError:
        return list(
            connection.scalars(
                _select_newest_packages(document_types).where(PACKAGE.c.document_id == name)
            )
        )
    delivered = sa.select(DELIVERY.c.package_id).where(DELIVERY.c.id == axis_id)
    ids = sa.or_(PACKAGE.c.id == axis_id, PACKAGE.c.id.in_(delivered))
    return list(connection.scalars(_select_newest_packages(document_types).where(ids))) or list(
        connection.scalars(
            _select_newest_packages(document_types).where(PACKAGE.c.document_id == name)
        )
    )


def _select_newest_packages(document_types: Collection[str]) -> sa.Select[tuple[UUID]]:
    return (
        sa.select(PACKAGE.c.id)
        .where(PACKAGE.c.accepted, PACKAGE.c.kind.in_(list(document_types)))
        .order_by(PACKAGE.c.decided_at.desc())
        .limit(MAX_PACKAGES_PER_DOCUMENT_ID)
    )

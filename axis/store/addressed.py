"""Find the deliveries that a status message or change request refers to."""

from __future__ import annotations

import unicodedata
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.documents import Addressed, is_numbered
from axis.delivery.states import State
from axis.delivery.status_rules import Kind
from axis.formats.spelling import spellings
from axis.ledger.entry import parse_leaf
from axis.store.bulk import is_postgresql
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST, UPDATE_WITHOUT_ORIGINAL
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_INBOX

#: The maximum number of packages read per DocumentId, newest first. Some systems use the same
#: DocumentId for every package.
MOST_PACKAGES: Final = 100

#: Field of :class:`Addressed` → column.
_ADDRESSED_AS: Final = {
    "document_id": PACKAGE.c.document_id,
    "sender_office": PACKAGE.c.sender_office,
    "business_type": PACKAGE.c.business_type,
    "type": PACKAGE.c.kind,
    "received_at": PACKAGE.c.received_at,
    "sign": PACKAGE.c.sign,
    "subject": PACKAGE.c.subject,
    "delivery_id": DELIVERY.c.id,
    "package_id": DELIVERY.c.package_id,
    "office_id": DELIVERY.c.office_id,
    "address": DELIVERY.c.address,
    "system_id": DELIVERY.c.system_id,
    "state": DELIVERY.c.state,
    "fetched": DELIVERY.c.fetched_at,
    "status_code": DELIVERY.c.status_code,
    "redirect_of": DELIVERY.c.redirect_of,
}
_ORDER: Final = (PACKAGE.c.decided_at, PACKAGE.c.id, DELIVERY.c.position)
_OPENING: Final = msgspec.json.Decoder(dict[str, str])
#: Names and senders are passed as two arrays, so that the statement text is always the same.
_BY_SENDER: Final = f"""
select wanted.name, {", ".join(str(column) for column in _ADDRESSED_AS.values())}
from (select distinct * from unnest(%b::text[], %b::text[]) as pair(name, sender)) wanted
cross join lateral (
  select * from package p
  where p.document_id = wanted.name and p.sender_office = wanted.sender
  and p.accepted and p.kind = any(%b::text[])
  order by p.decided_at desc limit {MOST_PACKAGES}
) package
join delivery on delivery.package_id = package.id
order by {", ".join(map(str, _ORDER))}
"""  # noqa: S608  constants only


def addressed_under(
    connection: sa.Connection,
    wanted: Mapping[str, Collection[str]],
    *,
    papers: Collection[str],
) -> Mapping[str, list[Addressed]]:
    """Return the deliveries of accepted packages for each document reference, oldest first.

    Args:
        connection: the transaction.
        wanted: maps each reference to the offices that may have sent it. A reference is a
            DocumentId, the axis's ID of a package or delivery, or a number and notation. If these
            offices sent nothing under that reference, packages of other senders with this
            DocumentId or ID are returned.
        papers: the message types that can have statuses and changes.
    """
    pairs = [(name, sender) for name, senders in wanted.items() for sender in senders]
    found = _by_sender(connection, pairs, papers) if pairs else {}
    for name in wanted.keys() - found.keys():
        ids = _packages_like(connection, name, wanted[name], papers) or _packages_named(
            connection, name, papers
        )
        if ids:
            rows = connection.execute(_rows().where(PACKAGE.c.id.in_(ids)))
            found[name] = [_addressed(row) for row in rows]
    return _told_apart(connection, found)


def with_updates(
    connection: sa.Connection,
    found: Mapping[str, list[Addressed]],
    wanted: Mapping[str, Collection[str]],
) -> dict[str, list[Addressed]]:
    """Extend the found deliveries with those of document updates that have a new DocumentId.

    A recall or change of a document also applies to its newest version. ``found`` is a result of
    :func:`addressed_under`, and ``wanted`` contains the references and senders that need the
    updates.
    """
    c = CHANGE_REQUEST.c
    extended = dict(found)
    for name, senders in wanted.items():
        if instead := _updates_without_original(connection, name, senders):
            extended[name] = [*instead, *extended.get(name, ())]
        known = {delivery.package_id for delivery in extended.get(name, ())}
        fresh = known
        while fresh:
            query = sa.select(c.package_id, c.target_package_id).distinct()
            rows = connection.execute(
                query.where(c.target_package_id.in_(fresh), c.kind == Kind.UPDATE.value)
            )
            changed = {row[0]: row[1] for row in rows if row[0] not in known}
            fresh = set(changed)
            known = known | fresh
            if fresh:
                updates = connection.execute(_rows().where(PACKAGE.c.id.in_(fresh)))
                extended[name] = [
                    *extended[name],
                    *(
                        replace(update, changed=changed[update.package_id])
                        for update in map(_addressed, updates)
                    ),
                ]
    return extended


def add_update_without_original(
    connection: sa.Connection, package_id: UUID, document_id: str
) -> None:
    """Record an update whose original document never passed through this axis."""
    values = {"package_id": package_id, "document_id": document_id[:255]}
    connection.execute(sa.insert(UPDATE_WITHOUT_ORIGINAL).values(values))


def _updates_without_original(
    connection: sa.Connection, document_id: str, senders: Collection[str]
) -> list[Addressed]:
    c = UPDATE_WITHOUT_ORIGINAL.c
    newest = (
        sa.select(c.package_id)
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .where(c.document_id == document_id, PACKAGE.c.sender_office.in_(list(senders)))
        .order_by(PACKAGE.c.decided_at.desc())
        .limit(MOST_PACKAGES)
    )
    ids = list(connection.scalars(newest))
    rows = connection.execute(_rows().where(PACKAGE.c.id.in_(ids))) if ids else ()
    return [_addressed(row) for row in rows]


def _by_sender(
    connection: sa.Connection, pairs: Sequence[tuple[str, str]], document_types: Collection[str]
) -> dict[str, list[Addressed]]:
    found: dict[str, list[Addressed]] = {}
    if is_postgresql(connection):
        names, senders = zip(*pairs, strict=True)
        values = (list(names), list(senders), list(document_types))
        for name, *row in connection.exec_driver_sql(_BY_SENDER, values):
            found.setdefault(name, []).append(_addressed(row))
        return found
    for name in dict(pairs):
        ids: list[UUID] = []
        for sender in {sender for other, sender in pairs if other == name}:
            same = (PACKAGE.c.document_id == name, PACKAGE.c.sender_office == sender)
            ids += connection.scalars(_newest(document_types).where(*same))
        if ids:
            rows = connection.execute(_rows().where(PACKAGE.c.id.in_(ids)))
            found[name] = [_addressed(row) for row in rows]
    return found


def _packages_like(
    connection: sa.Connection, name: str, senders: Collection[str], document_types: Collection[str]
) -> list[UUID]:
    """Find the senders' packages by document number or by a variant DocumentId spelling.

    Systems encode the same Vietnamese letters in different ways: composed or decomposed, đ or eth.
    """
    composed = unicodedata.normalize("NFC", name)
    alike = {*spellings(composed), unicodedata.normalize("NFD", name)}
    named = [PACKAGE.c.document_id.in_(alike - {name})] if alike != {name} else []
    if is_numbered(composed) and "," not in composed:
        named.append(PACKAGE.c.sign.in_(alike))
    if not named or not senders:
        return []
    query = _newest(document_types).where(sa.or_(*named), PACKAGE.c.sender_office.in_(list(senders)))
    return list(connection.scalars(query))


def _packages_named(connection: sa.Connection, name: str, document_types: Collection[str]) -> list[UUID]:
    """Find the packages of any sender by DocumentId, package ID or delivery ID."""
    try:
        axis_id = UUID(name)
    except ValueError:
        return list(connection.scalars(_newest(document_types).where(PACKAGE.c.document_id == name)))
    delivered = sa.select(DELIVERY.c.package_id).where(DELIVERY.c.id == axis_id)
    ids = sa.or_(PACKAGE.c.id == axis_id, PACKAGE.c.id.in_(delivered))
    return list(connection.scalars(_newest(document_types).where(ids))) or list(
        connection.scalars(_newest(document_types).where(PACKAGE.c.document_id == name))
    )


def _newest(document_types: Collection[str]) -> sa.Select[tuple[UUID]]:
    return (
        sa.select(PACKAGE.c.id)
        .where(PACKAGE.c.accepted, PACKAGE.c.kind.in_(list(document_types)))
        .order_by(PACKAGE.c.decided_at.desc())
        .limit(MOST_PACKAGES)
    )


def _rows() -> sa.Select[Any]:
    return (
        sa.select(*_ADDRESSED_AS.values())
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .order_by(*_ORDER)
    )


def _addressed(row: Iterable[Any]) -> Addressed:
    values = dict(zip(_ADDRESSED_AS, row, strict=True))
    values["business_type"] = values["business_type"] or 0
    values["state"] = State(values["state"])
    values["fetched"] = values["fetched"] is not None
    return Addressed(**values)


def _told_apart(
    connection: sa.Connection, by_name: dict[str, list[Addressed]]
) -> dict[str, list[Addressed]]:
    """Add the data that distinguishes packages that share a document reference."""
    several = [
        delivery
        for deliveries in by_name.values()
        if len({delivery.package_id for delivery in deliveries}) > 1
        for delivery in deliveries
    ]
    if not several:
        return by_name
    changes = {delivery.package_id for delivery in several if delivery.business_type}
    unnumbered = {
        delivery.package_id for delivery in several if not is_numbered(delivery.sign)
    } - changes
    changed = _changed_by(connection, changes) if changes else {}
    contents = _attachments(connection, unnumbered) if unnumbered else {}
    if not changed and not contents:
        return by_name
    return {
        name: [
            replace(
                delivery,
                changed=changed.get(delivery.package_id),
                contents=contents.get(delivery.package_id),
            )
            for delivery in deliveries
        ]
        for name, deliveries in by_name.items()
    }


def _changed_by(connection: sa.Connection, package_ids: Collection[UUID]) -> dict[UUID, UUID]:
    """Map each update or replacement package to one package that it changed."""
    c = CHANGE_REQUEST.c
    query = sa.select(c.package_id, c.target_package_id).distinct()
    rows = connection.execute(
        query.where(c.package_id.in_(package_ids), c.package_id != c.target_package_id)
    )
    return {row.package_id: row.target_package_id for row in rows}


def _attachments(connection: sa.Connection, package_ids: Collection[UUID]) -> dict[UUID, str]:
    """Return the attachment digests of each package, joined into one string."""
    found: dict[UUID, str] = {}
    for table in (LEDGER_INBOX, LEDGER_ENTRY):
        query = sa.select(table.c.package_id, table.c.opening).where(
            table.c.package_id.in_(package_ids), table.c.delivery_id.is_(None)
        )
        for row in connection.execute(query):
            digests = _OPENING.decode(row.opening).get("parts")
            if digests is not None:
                found[row.package_id] = digests
    return found


def addressed_as_members(
    connection: sa.Connection, package_ids: Collection[UUID], groups: Collection[str]
) -> dict[str, set[UUID]]:
    """Return, for each group, the deliveries that offices received as its members."""
    found: dict[str, set[UUID]] = {}
    for table in (LEDGER_INBOX, LEDGER_ENTRY):
        query = sa.select(table.c.delivery_id, table.c.leaf).where(
            table.c.package_id.in_(package_ids), table.c.delivery_id.is_not(None)
        )
        for row in connection.execute(query):
            if b'"group":' in row.leaf:
                facts = parse_leaf(row.leaf).facts
                group = str(facts.get("group")) if facts else ""
                if group in groups:
                    found.setdefault(group, set()).add(row.delivery_id)
    return found


def served_by_successors(connection: sa.Connection, package_id: UUID) -> set[UUID]:
    """Return the deliveries of a package that went to a successor of the addressed office."""
    return {
        row.delivery_id
        for table in (LEDGER_INBOX, LEDGER_ENTRY)
        for row in connection.execute(
            sa.select(table.c.delivery_id, table.c.opening).where(table.c.package_id == package_id)
        )
        if "served" in _OPENING.decode(row.opening)
    }

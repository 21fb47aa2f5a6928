"""Find the deliveries that a status message or change request refers to."""

from __future__ import annotations

import unicodedata
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.documents import DocumentDelivery, is_real_document_number, parse_issue_date
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeKind
from axis.formats.spelling import list_spelling_variants
from axis.ledger.entry import parse_leaf
from axis.store.bulk import is_postgresql
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST, UPDATE_WITHOUT_ORIGINAL
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_INBOX

#: The maximum number of packages read per DocumentId, newest first. Some systems use the same
#: DocumentId for every package.
MAX_PACKAGES_PER_DOCUMENT_ID: Final = 100

#: Field of :class:`DocumentDelivery` → column.
_FIELD_COLUMNS: Final = {
    "document_id": PACKAGE.c.document_id,
    "sender_office": PACKAGE.c.sender_office,
    "business_type": PACKAGE.c.business_type,
    "type": PACKAGE.c.kind,
    "received_at": PACKAGE.c.received_at,
    "sign": PACKAGE.c.sign,
    "subject": PACKAGE.c.subject,
    "issued_on": PACKAGE.c.issued_on,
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
_SORT_COLUMNS: Final = (PACKAGE.c.decided_at, PACKAGE.c.id, DELIVERY.c.position)
_OPENING_DECODER: Final = msgspec.json.Decoder(dict[str, str])
#: Names and senders are passed as two arrays, so that the statement text is always the same.
_SELECT_BY_SENDER_SQL: Final = f"""
select wanted.name, {", ".join(str(column) for column in _FIELD_COLUMNS.values())}
from (select distinct * from unnest(%b::text[], %b::text[]) as pair(name, sender)) wanted
cross join lateral (
  select * from package p
  where p.document_id = wanted.name and p.sender_office = wanted.sender
  and p.accepted and p.kind = any(%b::text[])
  order by p.decided_at desc limit {MAX_PACKAGES_PER_DOCUMENT_ID}
) package
join delivery on delivery.package_id = package.id
order by {", ".join(map(str, _SORT_COLUMNS))}
"""  # noqa: S608  constants only


def find_referenced_deliveries(
    connection: sa.Connection,
    wanted: Mapping[str, Collection[str]],
    *,
    papers: Collection[str],
) -> Mapping[str, list[DocumentDelivery]]:
    """Map each document reference to the deliveries of the matching packages, oldest first.

    Args:
        connection: the transaction.
        wanted: maps each reference to the offices that may have sent it. A reference is a
            DocumentId, the axis's ID of a package or delivery, or a number and notation. If these
            offices sent nothing under that reference, packages of other senders with this
            DocumentId or ID are returned.
        papers: the message types that can have statuses and changes.
    """
    pairs = [(name, sender) for name, senders in wanted.items() for sender in senders]
    found = _find_by_sender(connection, pairs, papers) if pairs else {}
    for name in wanted.keys() - found.keys():
        ids = _find_similar_packages(
            connection, name, wanted[name], papers
        ) or _find_packages_by_id(connection, name, papers)
        if ids:
            rows = connection.execute(_select_deliveries().where(PACKAGE.c.id.in_(ids)))
            found[name] = [_row_to_delivery(row) for row in rows]
    return _disambiguate_packages(connection, found)


def include_update_deliveries(
    connection: sa.Connection,
    found: Mapping[str, list[DocumentDelivery]],
    wanted: Mapping[str, Collection[str]],
) -> dict[str, list[DocumentDelivery]]:
    """Add the deliveries of any updates that gave a document a new DocumentId.

    A recall or change of a document also applies to its newest version. ``found`` is a result of
    :func:`find_referenced_deliveries`, and ``wanted`` contains the references and senders that need
    the updates.
    """
    c = CHANGE_REQUEST.c
    extended = dict(found)
    for name, senders in wanted.items():
        if instead := _find_updates_without_original(connection, name, senders):
            extended[name] = [*instead, *extended.get(name, ())]
        known = {delivery.package_id for delivery in extended.get(name, ())}
        fresh = known
        while fresh:
            query = sa.select(c.package_id, c.target_package_id).distinct()
            rows = connection.execute(
                query.where(c.target_package_id.in_(fresh), c.kind == ChangeKind.UPDATE.value)
            )
            changed = {row[0]: row[1] for row in rows if row[0] not in known}
            fresh = set(changed)
            known = known | fresh
            if fresh:
                updates = connection.execute(_select_deliveries().where(PACKAGE.c.id.in_(fresh)))
                extended[name] = [
                    *extended[name],
                    *(
                        replace(update, changed=changed[update.package_id])
                        for update in map(_row_to_delivery, updates)
                    ),
                ]
    return extended


def insert_update_without_original(
    connection: sa.Connection, package_id: UUID, document_id: str
) -> None:
    """Record an update whose original document never passed through this installation."""
    values = {"package_id": package_id, "document_id": document_id[:255]}
    connection.execute(sa.insert(UPDATE_WITHOUT_ORIGINAL).values(values))


def _find_updates_without_original(
    connection: sa.Connection, document_id: str, senders: Collection[str]
) -> list[DocumentDelivery]:
    c = UPDATE_WITHOUT_ORIGINAL.c
    newest = (
        sa.select(c.package_id)
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .where(c.document_id == document_id, PACKAGE.c.sender_office.in_(list(senders)))
        .order_by(PACKAGE.c.decided_at.desc())
        .limit(MAX_PACKAGES_PER_DOCUMENT_ID)
    )
    ids = list(connection.scalars(newest))
    rows = connection.execute(_select_deliveries().where(PACKAGE.c.id.in_(ids))) if ids else ()
    return [_row_to_delivery(row) for row in rows]


def _find_by_sender(
    connection: sa.Connection, pairs: Sequence[tuple[str, str]], document_types: Collection[str]
) -> dict[str, list[DocumentDelivery]]:
    found: dict[str, list[DocumentDelivery]] = {}
    if is_postgresql(connection):
        names, senders = zip(*pairs, strict=True)
        values = (list(names), list(senders), list(document_types))
        for name, *row in connection.exec_driver_sql(_SELECT_BY_SENDER_SQL, values):
            found.setdefault(name, []).append(_row_to_delivery(row))
        return found
    for name in dict(pairs):
        ids: list[UUID] = []
        for sender in {sender for other, sender in pairs if other == name}:
            same = (PACKAGE.c.document_id == name, PACKAGE.c.sender_office == sender)
            ids += connection.scalars(_select_newest_packages(document_types).where(*same))
        if ids:
            rows = connection.execute(_select_deliveries().where(PACKAGE.c.id.in_(ids)))
            found[name] = [_row_to_delivery(row) for row in rows]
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


def _select_deliveries() -> sa.Select[Any]:
    return (
        sa.select(*_FIELD_COLUMNS.values())
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .order_by(*_SORT_COLUMNS)
    )


def _row_to_delivery(row: Iterable[Any]) -> DocumentDelivery:
    values = dict(zip(_FIELD_COLUMNS, row, strict=True))
    values["business_type"] = values["business_type"] or 0
    values["issued_on"] = values["issued_on"] or parse_issue_date(values["document_id"])
    values["state"] = DeliveryState(values["state"])
    values["fetched"] = values["fetched"] is not None
    return DocumentDelivery(**values)


def _disambiguate_packages(
    connection: sa.Connection, by_name: dict[str, list[DocumentDelivery]]
) -> dict[str, list[DocumentDelivery]]:
    """Add distinguishing details to packages that share a document reference."""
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
        delivery.package_id for delivery in several if not is_real_document_number(delivery.sign)
    } - changes
    changed = _find_changed_packages(connection, changes) if changes else {}
    contents = find_attachment_digests(connection, unnumbered) if unnumbered else {}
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


def _find_changed_packages(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, UUID]:
    """Map each update or replacement package to one package that it changed."""
    c = CHANGE_REQUEST.c
    query = sa.select(c.package_id, c.target_package_id).distinct()
    rows = connection.execute(
        query.where(c.package_id.in_(package_ids), c.package_id != c.target_package_id)
    )
    return {row.package_id: row.target_package_id for row in rows}


def find_attachment_digests(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, str]:
    """Return the attachment digests of each package that has attachments, as one string."""
    found: dict[UUID, str] = {}
    for table in (LEDGER_INBOX, LEDGER_ENTRY):
        query = sa.select(table.c.package_id, table.c.opening).where(
            table.c.package_id.in_(package_ids), table.c.delivery_id.is_(None)
        )
        for row in connection.execute(query):
            digests = _OPENING_DECODER.decode(row.opening).get("parts")
            if digests is not None:
                found[row.package_id] = digests
    return found


def find_group_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID], groups: Collection[str]
) -> dict[str, set[UUID]]:
    """Return the deliveries that offices received through group membership, keyed by group."""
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


def find_successor_deliveries(connection: sa.Connection, package_id: UUID) -> set[UUID]:
    """Return the IDs of a package's deliveries that were routed to a successor office."""
    return {
        row.delivery_id
        for table in (LEDGER_INBOX, LEDGER_ENTRY)
        for row in connection.execute(
            sa.select(table.c.delivery_id, table.c.opening).where(table.c.package_id == package_id)
        )
        if "served" in _OPENING_DECODER.decode(row.opening)
    }

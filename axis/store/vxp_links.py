"""Store what a VXP link has sent, and the incoming packages that it could not accept yet."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from typing import Any
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.values import Package
from axis.errors import Refusal
from axis.store.bulk import build_upsert
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.peers import PEER, PEER_HELD_ITEM, PEER_SEND
from axis.structs import prepare_struct_type


@dataclass(frozen=True, slots=True, kw_only=True)
class SendRecord:
    """The last attempt to send a package over a link."""

    package_id: UUID
    system_id: str
    digest: bytes  #: of the file that was sent, with any detached attachments inside it
    doc_id: str | None  #: the id that the other axis gave to its latest known copy
    started_at: datetime
    is_uncertain: bool  #: the attempt has no answer, so the other axis may have a copy
    duplicates: int  #: how often it was sent although the other axis may have had it


@dataclass(frozen=True, slots=True, kw_only=True)
class HeldItem:
    """An incoming package that stays unconfirmed at the other axis."""

    system_id: str
    doc_id: str
    sender: str
    recipients: str
    refusal: Refusal
    tries: int
    since: datetime
    again_at: datetime


def save_send_record(connection: sa.Connection, record: SendRecord) -> None:
    """Insert or replace the record of a package."""
    _upsert(connection, PEER_SEND, asdict(record))


def select_send_records(
    connection: sa.Connection,
    system_id: str,
    *,
    package_ids: Collection[UUID] = (),
    digests: Collection[bytes] = (),
    since: datetime | None = None,
) -> list[SendRecord]:
    """Return a link's records of certain packages or files, or those from a time on."""
    c = PEER_SEND.c
    wanted = c.package_id.in_(package_ids) if package_ids else c.digest.in_(digests)
    query = sa.select(PEER_SEND).where(
        c.system_id == system_id, c.started_at >= since if since else wanted
    )
    return [SendRecord(**row._asdict()) for row in connection.execute(query)]


def select_known_doc_ids(connection: sa.Connection, system_id: str, ids: Sequence[str]) -> set[str]:
    """Return those of the other axis's ids that belong to a package of ours."""
    c = PEER_SEND.c
    return set(
        connection.scalars(sa.select(c.doc_id).where(c.system_id == system_id, c.doc_id.in_(ids)))
    )


def find_sent_package_id(connection: sa.Connection, system_id: str, like: Package) -> UUID | None:
    """Return the latest package that a link has sent with the same header fields as another."""
    c, names = PACKAGE.c, ("document_id", "sender", "kind", "sign", "subject")
    query = (
        sa.select(c.id)
        .join(PEER_SEND, (PEER_SEND.c.package_id == c.id) & (PEER_SEND.c.system_id == system_id))
        .where(*(c[name] == getattr(like, name) for name in names))
    )
    return connection.scalar(query.order_by(c.decided_at.desc()).limit(1))


def count_possible_duplicates(connection: sa.Connection, system_id: str, since: datetime) -> int:
    """Count the packages since a time that the other axis may have twice."""
    c = PEER_SEND.c
    query = sa.select(sa.func.count()).where(c.system_id == system_id, c.started_at >= since)
    return connection.scalar(query.where(c.duplicates > 0)) or 0


def save_held_item(connection: sa.Connection, item: HeldItem) -> None:
    """Insert or replace a held package."""
    row = {name: getattr(item, name) for name in HeldItem.__slots__}
    _upsert(connection, PEER_HELD_ITEM, row | {"refusal": msgspec.to_builtins(item.refusal)})


def select_held_items(connection: sa.Connection, system_id: str | None = None) -> list[HeldItem]:
    """Return the held packages of one link or of all, oldest first."""
    query = sa.select(PEER_HELD_ITEM).order_by(PEER_HELD_ITEM.c.since)
    query = query.where(PEER_HELD_ITEM.c.system_id == system_id) if system_id else query
    return [
        HeldItem(
            **row._asdict()
            | {"refusal": msgspec.convert(row.refusal, prepare_struct_type(Refusal))}
        )
        for row in connection.execute(query)
    ]


def delete_held_items(connection: sa.Connection, system_id: str, doc_ids: Sequence[str]) -> None:
    """Forget held packages."""
    c = PEER_HELD_ITEM.c
    for doc_id in doc_ids:
        connection.execute(
            sa.delete(PEER_HELD_ITEM).where(c.system_id == system_id, c.doc_id == doc_id)
        )


def save_office_list_state(connection: sa.Connection, system_id: str, state: object) -> None:
    """Record the result of the last synchronisation of the office list."""
    values = {"office_list": msgspec.to_builtins(state)}
    connection.execute(sa.update(PEER).where(PEER.c.system_id == system_id).values(values))


def _upsert(connection: sa.Connection, table: sa.Table, row: dict[str, Any]) -> None:
    new = build_upsert(connection, table)
    keys = [column.name for column in table.primary_key]
    changes = {name: new.excluded[name] for name in row if name not in keys}
    connection.execute(new.on_conflict_do_update(index_elements=keys, set_=changes), row)

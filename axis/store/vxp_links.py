"""Store what a VXP link has sent, and the incoming packages that it could not accept yet."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import asdict
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.national.records import CLOSED_HELD_STATES, HeldItem, HeldState, SendRecord
from axis.delivery.transport.causes import LinkCause
from axis.errors import Refusal
from axis.store.bulk import upsert_rows
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.peers import PEER, PEER_HELD_ITEM, PEER_SEND
from axis.structs import prepare_struct_type

_IDS_PER_QUERY: Final = 5000
_MAX_SIMILAR: Final = 10


def save_send_record(connection: sa.Connection, record: SendRecord) -> None:
    """Insert or replace the record of a package."""
    upsert_rows(connection, PEER_SEND, [asdict(record)])


def mark_upload_checked(connection: sa.Connection, record: SendRecord) -> None:
    """Set ``is_checked``, unless the package has been uploaded again."""
    same = (PEER_SEND.c[name] == getattr(record, name) for name in ("package_id", "started_at"))
    connection.execute(sa.update(PEER_SEND).where(*same).values(is_checked=True))


def select_send_records(
    connection: sa.Connection,
    system_id: str,
    *,
    package_ids: Collection[UUID] = (),
    digests: Collection[bytes] = (),
    since: datetime | None = None,
) -> list[SendRecord]:
    """Return a link's records of certain packages, or those from a time on.

    ``digests`` are those of files or of their meanings.
    """
    c = PEER_SEND.c
    is_same = c.digest.in_(digests) | c.meaning.in_(digests)
    wanted = c.package_id.in_(package_ids) if package_ids else is_same
    query = sa.select(PEER_SEND).where(
        c.system_id == system_id, c.started_at >= since if since else wanted
    )
    return [SendRecord(**row._asdict()) for row in connection.execute(query)]


def select_unchecked_uploads(
    connection: sa.Connection, system_id: str, before: datetime
) -> list[SendRecord]:
    """Return the uploads before a time whose copies for local offices are still awaited."""
    c = PEER_SEND.c
    wanted = sa.text("not is_checked"), c.system_id == system_id, c.started_at <= before
    rows = connection.execute(sa.select(PEER_SEND).where(*wanted))
    return [SendRecord(**row._asdict()) for row in rows]


def select_known_doc_ids(connection: sa.Connection, system_id: str, ids: Sequence[str]) -> set[str]:
    """Return those of the other axis's ids that belong to a package of ours."""
    c = PEER_SEND.c
    return set(
        connection.scalars(sa.select(c.doc_id).where(c.system_id == system_id, c.doc_id.in_(ids)))
    )


def find_sent_package_id(connection: sa.Connection, system_id: str, like: Package) -> UUID | None:
    """Return the first result of :func:`list_similar_packages`."""
    return next(iter(list_similar_packages(connection, system_id, like)), None)


def list_similar_packages(connection: sa.Connection, system_id: str, like: Package) -> list[UUID]:
    """Return the latest local packages that have the header fields of a link's download.

    They need no record of an upload, which a restore may have lost.
    """
    c, names = PACKAGE.c, ("document_id", "sender", "kind", "sign", "subject")
    query = (
        sa.select(c.id)
        .where(c.accepted, c.system_id != system_id)
        .where(*(c[name] == getattr(like, name) for name in names))
    )
    if like.document_id is None:  # no index would limit the search
        query = query.join(PEER_SEND, PEER_SEND.c.package_id == c.id)
    return list(connection.scalars(query.order_by(c.decided_at.desc()).limit(_MAX_SIMILAR)))


def find_first_upload_time(
    connection: sa.Connection, system_id: str, office_id: str, since: datetime, *, is_certain: bool
) -> datetime | None:
    """Return when a link first sent an office's package, or with ``is_certain`` succeeded."""
    c = PEER_SEND.c
    query = (
        sa.select(sa.func.min(c.started_at))
        .join_from(PEER_SEND, PACKAGE, PACKAGE.c.id == c.package_id)
        .where(
            c.system_id == system_id, c.started_at >= since, PACKAGE.c.sender_office == office_id
        )
    )
    query = query.where(~c.is_refused, ~c.is_uncertain) if is_certain else query
    first: datetime | None = connection.scalar(query)
    return first


def find_latest_refusal_time(connection: sa.Connection, system_id: str) -> datetime | None:
    """Return when the youngest delivery was routed that the other axis keeps refusing."""
    c = DELIVERY.c
    is_parked = sa.text("delivery.state in ('held', 'parked')")  # that of a partial index
    wanted = is_parked, c.system_id == system_id, c.held_reason == LinkCause.REFUSED.value
    latest: datetime | None = connection.scalar(sa.select(sa.func.max(c.routed_at)).where(*wanted))
    return latest


def count_possible_duplicates(connection: sa.Connection, system_id: str, since: datetime) -> int:
    """Count the packages since a time that the other axis may have twice."""
    c = PEER_SEND.c
    query = sa.select(sa.func.count()).where(c.system_id == system_id, c.started_at >= since)
    return connection.scalar(query.where(sa.text("duplicates > 0"))) or 0


def save_held_item(connection: sa.Connection, item: HeldItem) -> None:
    """Insert or replace a held package."""
    row = {name: getattr(item, name) for name in HeldItem.__slots__}
    row |= {"refusal": msgspec.to_builtins(item.refusal), "state": item.state.value}
    upsert_rows(connection, PEER_HELD_ITEM, [row])


def select_held_items(
    connection: sa.Connection, system_id: str | None = None, *, with_refused: bool = False
) -> list[HeldItem]:
    """Return the held packages of one link or of all, oldest first."""
    query = sa.select(PEER_HELD_ITEM).order_by(PEER_HELD_ITEM.c.since)
    query = query.where(PEER_HELD_ITEM.c.system_id == system_id) if system_id else query
    query = (
        query if with_refused else query.where(PEER_HELD_ITEM.c.state.not_in(CLOSED_HELD_STATES))
    )
    return _read_held_items(connection, query)


def lock_held_items(
    connection: sa.Connection, system_id: str, doc_ids: Collection[str]
) -> dict[str, HeldItem]:
    """Lock and return the held, refused and returned packages among some ids."""
    c, ids, found = PEER_HELD_ITEM.c, sorted(doc_ids), list[HeldItem]()
    for start in range(0, len(ids), _IDS_PER_QUERY):
        wanted = c.system_id == system_id, c.doc_id.in_(ids[start : start + _IDS_PER_QUERY])
        query = sa.select(PEER_HELD_ITEM).where(*wanted).order_by(c.doc_id)
        found += _read_held_items(connection, query.with_for_update())
    return {item.doc_id: item for item in sorted(found, key=lambda item: item.since)}


def _read_held_items(connection: sa.Connection, query: sa.Select[Any]) -> list[HeldItem]:
    return [
        HeldItem(
            **dict[str, Any](
                row._asdict(),
                refusal=msgspec.convert(row.refusal, prepare_struct_type(Refusal)),
                state=HeldState(row.state),
            )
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

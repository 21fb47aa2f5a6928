"""Store each id that a VXP link has downloaded, together with its effect."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import islice
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.states import DeliveryState
from axis.errors import Refusal
from axis.store.bulk import upsert_rows
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.peers import PEER_RECEIVED_ITEM
from axis.structs import prepare_struct_type

_C: Final = PEER_RECEIVED_ITEM.c
_IDS_PER_QUERY: Final = 5000
_FAILED_STATES: Final = (DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceivedItem:
    """An id of the other axis, and the package here that stands for it."""

    system_id: str
    doc_id: str
    sender: str
    recipients: tuple[str, ...]  #: the offices for which it was listed; empty means all
    created_at: datetime | None  #: according to the other axis
    meaning: bytes  #: the digest of its meaning, or of its bytes if they cannot be read
    digest: bytes  #: of the bytes that were submitted, which may be those of an earlier copy
    package_id: UUID
    seen_at: datetime  #: a delivery that is older than this time may be started again
    is_new_copy: bool  #: it is the first copy of a known package for its recipients
    submitted_at: datetime
    decided_at: datetime | None = None  #: when the relay committed the effect of that submission
    refusal: Refusal | None = None
    is_settled: bool = False  #: its effect is durable, so it may be confirmed
    reported_at: datetime | None = None  #: when it was last confirmed
    is_watched: bool = False  #: it must still be confirmed, or one of its deliveries may fail


def save_received_items(connection: sa.Connection, items: Sequence[ReceivedItem]) -> None:
    """Insert or replace items."""
    rows = [
        {name: getattr(item, name) for name in ReceivedItem.__slots__}
        | {"refusal": msgspec.to_builtins(item.refusal), "recipients": list(item.recipients)}
        for item in items
    ]
    upsert_rows(connection, PEER_RECEIVED_ITEM, rows)


def find_received_items(
    connection: sa.Connection, system_id: str, doc_ids: Iterable[str]
) -> dict[str, ReceivedItem]:
    """Return the known items among some ids."""
    ids, found = iter(doc_ids), list[ReceivedItem]()
    while batch := list(islice(ids, _IDS_PER_QUERY)):
        found += _select(connection, _C.system_id == system_id, _C.doc_id.in_(batch))
    return {item.doc_id: item for item in found}


def select_items_by_meaning(
    connection: sa.Connection, system_id: str, meanings: Collection[bytes]
) -> list[ReceivedItem]:
    """Return all copies of some packages, oldest first."""
    return _select(connection, _C.system_id == system_id, _C.meaning.in_(meanings))


def has_received_for(
    connection: sa.Connection,
    system_id: str,
    codes: Collection[str],
    since: datetime,
    until: datetime,
) -> bool:
    """Return whether the other axis has listed a package for one of the codes within a period."""
    recipients = sa.cast(_C.recipients, sa.Text)
    found = sa.exists().where(
        _C.system_id == system_id,
        _C.seen_at.between(since, until),
        sa.or_(*(recipients.contains(f'"{code}"', autoescape=True) for code in codes)),
    )
    return bool(connection.scalar(sa.select(found)))


def select_watched_items(connection: sa.Connection, system_id: str) -> list[ReceivedItem]:
    """Return the watched items whose packages have a failed delivery, oldest first.

    A confirmed item is watched only while its package has a failed or an unfinished delivery.
    """
    failed = [state.value for state in _FAILED_STATES]
    watched = sa.text("is_watched"), _C.system_id == system_id
    is_done = _C.reported_at.is_not(None) & ~_has_delivery([*failed, *UNFINISHED_STATE_VALUES])
    connection.execute(
        sa.update(PEER_RECEIVED_ITEM).where(*watched, is_done).values(is_watched=False)
    )
    return _select(connection, *watched, _has_delivery(failed))


def select_watched_copies(
    connection: sa.Connection, system_id: str, package_id: UUID
) -> list[ReceivedItem]:
    """Return the watched items of a package, oldest first."""
    watched = sa.text("is_watched"), _C.system_id == system_id
    return _select(connection, *watched, _C.package_id == package_id)


def select_unconfirmed_items(connection: sa.Connection, system_id: str) -> list[ReceivedItem]:
    """Return the items whose confirmation is not recorded, oldest first."""
    watched = sa.text("is_watched"), _C.system_id == system_id
    return _select(connection, *watched, _C.reported_at.is_(None))


def update_received_items(
    connection: sa.Connection, system_id: str, doc_ids: Collection[str], **values: Any
) -> None:
    """Set fields of some items."""
    if doc_ids:
        query = sa.update(PEER_RECEIVED_ITEM).where(_C.system_id == system_id)
        connection.execute(query.where(_C.doc_id.in_(doc_ids)).values(values))


def mark_items_decided(
    connection: sa.Connection,
    submissions: Sequence[tuple[str, str, datetime, Refusal | None]],
    now: datetime,
) -> None:
    """Record the verdicts on submissions, given by link, id, time and refusal.

    A submission that is older than its item's latest one changes nothing.
    """
    query = sa.update(PEER_RECEIVED_ITEM).where(
        _C.system_id == sa.bindparam("link"),
        _C.doc_id == sa.bindparam("key"),
        _C.submitted_at <= sa.bindparam("at"),
    )
    rows = [
        {"link": link, "key": key, "at": at, "decided_at": now, "refusal": msgspec.to_builtins(why)}
        for link, key, at, why in submissions
    ]
    if rows:
        connection.execute(query, rows)


def _has_delivery(states: Sequence[str]) -> sa.ColumnElement[bool]:
    return sa.exists().where(DELIVERY.c.package_id == _C.package_id, DELIVERY.c.state.in_(states))


def _select(
    connection: sa.Connection, *conditions: sa.ColumnElement[bool] | sa.TextClause
) -> list[ReceivedItem]:
    query = sa.select(PEER_RECEIVED_ITEM).where(*conditions).order_by(_C.seen_at, _C.doc_id)
    return [
        ReceivedItem(
            **row._asdict()
            | {
                "recipients": tuple(row.recipients),
                "refusal": row.refusal
                and msgspec.convert(row.refusal, prepare_struct_type(Refusal)),
            }
        )
        for row in connection.execute(query)
    ]

"""Store each id that a VXP link has downloaded, together with its effect."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from datetime import datetime
from itertools import islice
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.national.records import OfficeCopy, ReceivedItem
from axis.delivery.transport.states import DeliveryState
from axis.errors import Refusal
from axis.store.bulk import upsert_rows
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.peers import PEER_RECEIVED_ITEM
from axis.structs import prepare_struct_type

_C: Final = PEER_RECEIVED_ITEM.c
_IDS_PER_QUERY: Final = 5000
_FAILED_STATES: Final = (DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE)


def save_received_items(connection: sa.Connection, items: Sequence[ReceivedItem]) -> None:
    """Insert or replace items."""
    rows = [
        {name: getattr(item, name) for name in ReceivedItem.__slots__}
        | {"refusal": msgspec.to_builtins(item.refusal), "recipients": list(item.recipients)}
        | {"copies": msgspec.to_builtins(item.copies)}
        for item in items
    ]
    if rows:
        upsert_rows(connection, PEER_RECEIVED_ITEM, rows)


def find_received_items(
    connection: sa.Connection, system_id: str, doc_ids: Iterable[str]
) -> dict[str, ReceivedItem]:
    """Return the known items among some ids, oldest first."""
    return {i.doc_id: i for i in _select_by(connection, system_id, _C.doc_id, doc_ids)}


def select_items_by_package(
    connection: sa.Connection, system_id: str, package_ids: Iterable[UUID]
) -> list[ReceivedItem]:
    """Return all items that stand for some packages, oldest first."""
    return _select_by(connection, system_id, _C.package_id, package_ids)


def select_items_by_meaning(
    connection: sa.Connection, system_id: str, meanings: Collection[bytes]
) -> list[ReceivedItem]:
    """Return all copies of some packages, oldest first."""
    return _select(connection, _C.system_id == system_id, _C.meaning.in_(meanings))


def find_listed_times(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, datetime]:
    """Return when the other axis first got each of the packages that came from there."""
    query = sa.select(_C.package_id, sa.func.min(_C.created_at)).group_by(_C.package_id)
    rows = connection.execute(query.where(_C.package_id.in_(list(package_ids))))
    return {key: at for key, at in rows if at}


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
    """Return the watched items that are unsettled or have a failed delivery, oldest first.

    A settled item is watched only while its package has a failed or an unfinished delivery.
    """
    connection.execute(_STOP_WATCHING, {"link": system_id})
    return _select(connection, _IS_WATCHED, _NEEDS_REVIEW, link=system_id)


def watch_packages(connection: sa.Connection, package_ids: Collection[UUID]) -> None:
    """Have the items of some packages reviewed again, because deliveries of them have started."""
    is_idle = _C.is_settled | ~_C.is_watched
    query = sa.update(PEER_RECEIVED_ITEM).where(_C.package_id.in_(package_ids), is_idle)
    # A row without copies is from release 1.1.0, whose state this column still gives.
    is_settled = _C.is_settled & _C.copies.is_(None)
    connection.execute(query.values(is_watched=True, is_settled=is_settled))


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


_IS_WATCHED: Final = sa.and_(sa.text("is_watched"), _C.system_id == sa.bindparam("link"))
_NEEDS_REVIEW: Final = (
    ~_C.is_settled | _C.reported_at.is_(None) | _has_delivery([s.value for s in _FAILED_STATES])
)
_STOP_WATCHING: Final = (
    sa.update(PEER_RECEIVED_ITEM)
    .where(_IS_WATCHED, ~_NEEDS_REVIEW, ~_has_delivery(UNFINISHED_STATE_VALUES))
    .values(is_watched=False)
)


def _select_by(
    connection: sa.Connection, system_id: str, column: sa.ColumnElement[Any], values: Iterable[Any]
) -> list[ReceivedItem]:
    pending, found = iter(values), list[ReceivedItem]()
    while batch := list(islice(pending, _IDS_PER_QUERY)):
        found += _select(connection, _C.system_id == system_id, column.in_(batch))
    return sorted(found, key=lambda item: (item.seen_at, item.doc_id))


def _select(
    connection: sa.Connection, *conditions: sa.ColumnElement[bool], **parameters: str
) -> list[ReceivedItem]:
    query = sa.select(PEER_RECEIVED_ITEM).where(*conditions).order_by(_C.seen_at, _C.doc_id)
    return [
        ReceivedItem(
            **dict[str, Any](
                row._asdict(),
                recipients=tuple(row.recipients),
                refusal=row.refusal and msgspec.convert(row.refusal, prepare_struct_type(Refusal)),
                copies=row.copies
                and tuple(msgspec.convert(c, prepare_struct_type(OfficeCopy)) for c in row.copies),
            )
        )
        for row in connection.execute(query, parameters)
    ]

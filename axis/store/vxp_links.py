"""Store what a VXP link has sent, and the incoming packages that it could not accept yet."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from enum import StrEnum
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.values import Package
from axis.errors import Refusal
from axis.store.bulk import upsert_rows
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
    meaning: bytes | None = None  #: the digest by which a rebuilt copy is recognised
    is_refused: bool = False  #: the attempt has certainly left no copy
    is_checked: bool = False  #: its copies for local offices have come back, or are recorded

    @property
    def may_have_copy(self) -> bool:
        """Whether this attempt or an earlier one may have left a copy at the other axis."""
        return bool(self.is_uncertain or self.doc_id or self.duplicates)


class HeldState(StrEnum):
    """What happens next to an incoming package that has not reached its offices."""

    HELD = "held"  #: it is unconfirmed at the other axis, and the link tries it again
    UNDELIVERED = "undelivered"  #: it was confirmed, and a delivery has failed since
    REFUSED = "refused"  #: an operator has given it up
    RETURNED = "returned"  #: the other axis gives it to the system of an office that has moved


#: The states in which nobody needs to act.
CLOSED_HELD_STATES: Final = (HeldState.REFUSED.value, HeldState.RETURNED.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class HeldItem:
    """An incoming package that has not reached its offices."""

    system_id: str
    doc_id: str
    sender: str
    recipients: str
    refusal: Refusal
    tries: int
    since: datetime
    again_at: datetime  #: the next attempt, or the time of the operator's refusal
    state: HeldState = HeldState.HELD
    digest: bytes | None = None  #: of its bytes in the body store, if they could be downloaded
    package_id: UUID | None = None
    header: Mapping[str, Any] | None = None  #: the fields of a ``Package`` that its bytes give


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
    return [
        HeldItem(
            **row._asdict()
            | {"refusal": msgspec.convert(row.refusal, prepare_struct_type(Refusal))}
            | {"state": HeldState(row.state)}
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

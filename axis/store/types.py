"""Store the message types and their subscribers (the offices and systems that accept them)."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime

import msgspec
import sqlalchemy as sa

from axis.envelope.types.registry import (
    AcceptedTypeMap,
    TypeRegistry,
    TypeRegistryEntry,
    TypeVersionState,
    load_built_in_rules,
)
from axis.envelope.types.roles import MessageTypeRoles, collect_type_roles
from axis.envelope.types.rules import RULES_FILENAME, MessageTypeRules, parse_type_rules
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.types import MESSAGE, MESSAGE_TYPE, TYPE_CHANGE, TYPE_TAKER


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageTypeRecord:
    """A version of a message type."""

    type: str
    version: str
    state: TypeVersionState
    digest: bytes
    added_at: datetime
    activated_at: datetime | None
    retired_at: datetime | None


def select_types_version(connection: sa.Connection) -> int:
    """Return the current version of the message type registry.

    Every change to the registry increments the version.
    """
    return connection.scalar(sa.select(TYPE_CHANGE.c.version)) or 0


def load_type_registry(
    connection: sa.Connection, *, only: Collection[str] | None = None
) -> TypeRegistry:
    """Load the message types and their subscribers.

    The rules of each type are parsed on first use.

    Args:
        connection: the transaction.
        only: names of the types to load; None: all.
    """
    query = sa.select(
        MESSAGE_TYPE.c.type, MESSAGE_TYPE.c.version, MESSAGE_TYPE.c.state, MESSAGE_TYPE.c.files
    )
    if only is not None:
        query = query.where(MESSAGE_TYPE.c.type.in_(only))
    entries = {
        (row.type, row.version): TypeRegistryEntry(
            TypeVersionState(row.state), _unpack_files(row.files)
        )
        for row in connection.execute(query)
    }
    return TypeRegistry(entries, _select_subscriptions(connection))


def select_type_roles(connection: sa.Connection) -> MessageTypeRoles:
    """Return the message types grouped by role, such as letter or document.

    This costs one query of a small table.
    """
    c = MESSAGE_TYPE.c
    digests = set(connection.scalars(sa.select(c.digest)))
    new = digests - _RULES_CACHE.keys()
    if new:
        for row in connection.execute(sa.select(c.digest, c.files).where(c.digest.in_(new))):
            _RULES_CACHE[row.digest] = parse_type_rules(_unpack_files(row.files)[RULES_FILENAME])
    return collect_type_roles(
        (*load_built_in_rules().values(), *(_RULES_CACHE[digest] for digest in digests))
    )


#: Cache: digest of a type's files → its rules.
_RULES_CACHE: dict[bytes, MessageTypeRules] = {}


def list_type_records(connection: sa.Connection) -> list[MessageTypeRecord]:
    """Return all stored message types, without their definition files."""
    columns = [MESSAGE_TYPE.c[name] for name in MessageTypeRecord.__slots__]
    query = sa.select(*columns).order_by(MESSAGE_TYPE.c.type, MESSAGE_TYPE.c.added_at)
    return [
        MessageTypeRecord(**{**row._asdict(), "state": TypeVersionState(row.state)})
        for row in connection.execute(query)
    ]


def save_message_type(
    connection: sa.Connection, name: str, version: str, files: Mapping[str, bytes], *, at: datetime
) -> bool:
    """Save a message type version, and return whether it is new.

    If the version already exists, its files are replaced.
    """
    _increment_version(connection)
    packed = msgspec.msgpack.encode(dict(sorted(files.items())))
    values = {"files": packed, "digest": hashlib.sha256(packed).digest()}
    result = connection.execute(
        sa.update(MESSAGE_TYPE)
        .where(MESSAGE_TYPE.c.type == name, MESSAGE_TYPE.c.version == version)
        .values(values)
    )
    if result.rowcount:
        return False
    connection.execute(
        sa.insert(MESSAGE_TYPE).values(
            type=name, version=version, state=TypeVersionState.ADDED.value, added_at=at, **values
        )
    )
    return True


def update_type_state(
    connection: sa.Connection, name: str, version: str, state: TypeVersionState, *, at: datetime
) -> None:
    """Activate or retire a version of a message type."""
    _increment_version(connection)
    stamp = {"activated_at": at, "retired_at": None}
    if state is TypeVersionState.RETIRED:
        stamp = {"retired_at": at}
    connection.execute(
        sa.update(MESSAGE_TYPE)
        .where(MESSAGE_TYPE.c.type == name, MESSAGE_TYPE.c.version == version)
        .values(state=state.value, **stamp)
    )


def save_type_subscription(
    connection: sa.Connection, kind: str, taker: str, name: str, version: str, *, at: datetime
) -> None:
    """Subscribe an office or system to a message type version.

    This operation is idempotent.
    """
    delete_type_subscription(connection, kind, taker, name, version)
    connection.execute(
        sa.insert(TYPE_TAKER).values(kind=kind, taker=taker, type=name, version=version, since=at)
    )


def delete_type_subscription(
    connection: sa.Connection, kind: str, taker: str, name: str, version: str
) -> bool:
    """Unsubscribe an office or system from a message type version.

    The result is False if it was not subscribed.
    """
    _increment_version(connection)
    c = TYPE_TAKER.c
    result = connection.execute(
        sa.delete(TYPE_TAKER).where(
            c.kind == kind, c.taker == taker, c.type == name, c.version == version
        )
    )
    return result.rowcount > 0


def has_type_subscription(
    connection: sa.Connection, kind: str, taker: str, name: str, version: str
) -> bool:
    """Return whether an office or system subscribes to a message type version."""
    c = TYPE_TAKER.c
    query = sa.select(sa.func.count()).where(
        c.kind == kind, c.taker == taker, c.type == name, c.version == version
    )
    return bool(connection.scalar(query))


def list_type_subscribers(
    connection: sa.Connection, name: str, version: str
) -> list[tuple[str, str]]:
    """Return the subscribers of a message type version as (kind, ID) pairs."""
    c = TYPE_TAKER.c
    query = sa.select(c.kind, c.taker).where(c.type == name, c.version == version)
    return [(row.kind, row.taker) for row in connection.execute(query.order_by(c.kind, c.taker))]


def list_stored_messages(
    connection: sa.Connection, name: str, version: str, *, most: int
) -> Iterator[tuple[str, bytes]]:
    """Yield the newest stored packages that use a given message type version.

    Each item is a (package ID, digest) pair. Purged packages are skipped.
    """
    query = (
        sa.select(PACKAGE.c.id, PACKAGE.c.digest)
        .join(MESSAGE, MESSAGE.c.package_id == PACKAGE.c.id)
        .where(MESSAGE.c.type == name, MESSAGE.c.version == version, ~PACKAGE.c.purged)
        .order_by(PACKAGE.c.decided_at.desc())
        .limit(most)
    )
    for row in connection.execute(query):
        yield str(row.id), row.digest


def count_stored_messages(connection: sa.Connection, name: str, version: str) -> int:
    """Count the accepted messages that use a given message type version."""
    query = (
        sa.select(sa.func.count())
        .select_from(MESSAGE)
        .where(MESSAGE.c.type == name, MESSAGE.c.version == version)
    )
    return int(connection.scalar(query) or 0)


def _select_subscriptions(connection: sa.Connection) -> AcceptedTypeMap:
    found: dict[tuple[str, str], set[str]] = {}
    for row in connection.execute(sa.select(TYPE_TAKER)):
        found.setdefault((row.kind, row.taker), set()).add(f"{row.type}/{row.version}")
    return {key: frozenset(ids) for key, ids in found.items()}


def _increment_version(connection: sa.Connection) -> None:
    """Increment the version of the message type registry.

    The update locks the version row, which serialises changes to the registry.
    """
    connection.execute(sa.update(TYPE_CHANGE).values(version=TYPE_CHANGE.c.version + 1))


def _unpack_files(files: bytes) -> dict[str, bytes]:
    return msgspec.msgpack.decode(files, type=dict[str, bytes])

"""Describe every kind of access in one table, so that it can be listed, watched and ended."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

import sqlalchemy as sa

from axis.store.tables.access import ACCESS_CERTIFICATE, ACCESS_SECRET, ACCESS_TOKEN, ACCESS_VERSION
from axis.store.tables.administrators import (
    ADMIN_REQUEST,
    ADMINISTRATOR,
    CONSOLE_ACCOUNT,
    CONSOLE_SESSION,
)
from axis.store.tables.directory import SYSTEM
from axis.store.tables.operations import INSTALLATION_RECORD
from axis.store.tables.trust import CERTIFICATE, CERTIFICATE_BINDING, SIGNATURE_POLICY
from axis.store.tables.types import DOSSIER_GRANT
from axis.store.tables.webhooks import ENROLLMENT, WEBHOOK
from axis.store.trust_version import increment_registry_version

#: The author of the changes that a restore repeats.
RESTORE_ACCOUNT: Final = "axis restore"
_SECRET_COLUMNS: Final = ("password", "totp")

#: The values that identify a grant, with its end. None means that it has no end.
Grants = dict[tuple[Any, ...], datetime | None]


@dataclass(frozen=True, slots=True)
class GrantKind:
    """One kind of access. Records on disk depend on its name and its key."""

    table: sa.Table
    key: tuple[str, ...]  #: the columns that identify a grant
    shown: int  #: how many of them name it for an administrator
    where: str = "true"  #: the SQL condition for the rows that give access
    ends: tuple[str, ...] = ()  #: the columns with times at which it ends
    #: the values that end a grant at a time; without them or ``end``, its row is deleted
    values: Callable[[datetime], Mapping[str, Any]] | None = None
    end: Callable[[sa.Connection, tuple[Any, ...], datetime], object] | None = None
    can_return: bool = False  #: the same key can be granted again
    is_ban: bool = False  #: a row takes access away


def _suspend_system(connection: sa.Connection, key: tuple[Any, ...], at: datetime) -> None:
    from axis.directory.systems import plan_system_update  # slow to import for every command
    from axis.directory.values import SystemState
    from axis.store.directory import load_latest_directory
    from axis.store.directory_changes import insert_directory_change

    directory = load_latest_directory(connection)
    plan = plan_system_update(directory, key[0], state=SystemState.SUSPENDED)
    insert_directory_change(
        connection, plan.change, kind="system-set", by=RESTORE_ACCOUNT, at=at, facts=plan.facts
    )


def _end_binding(connection: sa.Connection, key: tuple[Any, ...], at: datetime) -> None:
    from axis.store.trust import end_certificate_bindings

    end_certificate_bindings(connection, key[0], key[1:], at=at)


def _remove_webhook(connection: sa.Connection, key: tuple[Any, ...], _at: datetime) -> None:
    from axis.store.webhooks import delete_webhook

    delete_webhook(connection, key[0])


def _save_departure(connection: sa.Connection, key: tuple[Any, ...], at: datetime) -> None:
    value = {"at": at.isoformat(), "by": RESTORE_ACCOUNT}
    connection.execute(sa.insert(INSTALLATION_RECORD).values(name=key[0], value=value))


_REVOCABLE: Final[Mapping[str, Any]] = {
    "ends": ("revoked_at", "expires_at"),
    "values": lambda at: {"revoked_at": at},
}

GRANT_KINDS: Final = {
    "role": GrantKind(
        ADMINISTRATOR,
        ("account", "role"),
        shown=2,
        where="taken_at is null",
        values=lambda at: {"taken_at": at, "taken_by": RESTORE_ACCOUNT},
        can_return=True,
    ),
    "departure": GrantKind(
        INSTALLATION_RECORD,
        ("name",),
        shown=1,
        where="name like 'departure %'",
        end=_save_departure,
        is_ban=True,
    ),
    "account": GrantKind(
        CONSOLE_ACCOUNT,
        ("name", "kind", "office_id", "created_at"),
        shown=1,
        where="removed_at is null",
        values=lambda at: (
            {"removed_at": at, "removed_by": RESTORE_ACCOUNT} | dict.fromkeys(_SECRET_COLUMNS)
        ),
    ),
    # The hash stays, because an account without one can sign in through OpenID.
    "password": GrantKind(
        CONSOLE_ACCOUNT,
        ("name", *_SECRET_COLUMNS),
        shown=1,
        where="totp is not null",
        values=lambda _: {"totp": None},
    ),
    "openid": GrantKind(
        CONSOLE_ACCOUNT,
        ("name", "created_at"),
        shown=1,
        where="password is null and removed_at is null",
        values=lambda _: {"password": ""},
    ),
    "request": GrantKind(
        ADMIN_REQUEST,
        ("id",),
        shown=1,
        where="used_at is null and carried_out_at is null and approved is not false",
        values=lambda at: {"used_at": at},
    ),
    "token": GrantKind(ACCESS_TOKEN, ("system_id", "id"), shown=2, **_REVOCABLE),
    "secret": GrantKind(ACCESS_SECRET, ("system_id", "id"), shown=2, **_REVOCABLE),
    "client-certificate": GrantKind(
        ACCESS_CERTIFICATE,
        ("system_id", "certificate_sha256", "scopes"),
        shown=2,
        can_return=True,
        **_REVOCABLE,
    ),
    "certificate": GrantKind(
        CERTIFICATE,
        ("sha256",),
        shown=1,
        ends=("revoked_at", "not_after"),
        values=_REVOCABLE["values"],
    ),
    "signing-right": GrantKind(
        CERTIFICATE_BINDING,
        ("certificate_sha256", "office_id"),
        shown=2,
        ends=("valid_to",),
        end=_end_binding,
        can_return=True,
    ),
    "signature-policy": GrantKind(
        SIGNATURE_POLICY,
        ("system_id", "policy"),
        shown=2,
        where="policy <> 'strict'",
        ends=("until",),
        values=lambda at: {"until": at},
        can_return=True,
    ),
    # Each step uses up the previous one, so that a used code cannot enroll another key.
    "enrollment": GrantKind(
        ENROLLMENT,
        ("office_code", "id", "state"),
        shown=2,
        where="state not in ('rejected', 'collected')",
        values=lambda at: {"state": "rejected", "decided_at": at, "decided_by": RESTORE_ACCOUNT},
    ),
    "system": GrantKind(
        SYSTEM,
        ("system_id",),
        shown=1,
        where="until_version is null and state = 'active'",
        end=_suspend_system,
        can_return=True,
    ),
    # The time stands for the address, which may be a secret.
    "webhook": GrantKind(WEBHOOK, ("system_id", "set_at"), shown=1, end=_remove_webhook),
    "dossiers": GrantKind(DOSSIER_GRANT, ("system_id", "office_id"), shown=2, can_return=True),
}


def select_grants(connection: sa.Connection, kind: GrantKind) -> Grants:
    """Return the grants of a kind. Of several rows with one key, the one that ends last counts."""
    query = sa.select(*kind.table.c[(*kind.key, *kind.ends)]).where(sa.text(kind.where))
    found: Grants = {}
    for row in connection.execute(query):
        key, end = row[: len(kind.key)], min(filter(None, row[len(kind.key) :]), default=None)
        other = found.get(key, end)
        found[key] = max(end, other) if end and other else None
    return found


def may_change_grants(statement: sa.UpdateBase, kind: GrantKind) -> bool:
    """Return whether a statement may end or return a grant. A sign-in's counters do not."""
    if statement.table is not kind.table:
        return False
    if statement.is_update:
        assigned = re.findall(r'(\w+)"?=', str(statement))
        return not {*kind.key, *kind.ends, *re.findall(r"\w+", kind.where)}.isdisjoint(assigned)
    return statement.is_delete or kind.can_return or kind.is_ban


def format_key(kind: GrantKind, key: tuple[Any, ...]) -> tuple[str, ...]:
    """Return a key as texts. The digest of a salted hash does not help to guess a password."""
    texts = (value.hex() if isinstance(value, bytes) else str(value) for value in key)
    return tuple(
        hashlib.sha256(text.encode()).hexdigest()[:16] if name in _SECRET_COLUMNS else text
        for name, text in zip(kind.key, texts, strict=True)
    )


def end_grant(
    connection: sa.Connection, kind: GrantKind, key: tuple[Any, ...], at: datetime
) -> None:
    """End a grant at a time, and make running processes reload their credentials."""
    if kind.end:
        kind.end(connection, key, at)
        return
    table, c = kind.table, kind.table.c
    statement = sa.update(table).values(dict(kind.values(at))) if kind.values else sa.delete(table)
    same = (c[name] == value for name, value in zip(kind.key, key, strict=True))
    later = (c[name].is_(None) | (c[name] > at) for name in kind.ends)
    connection.execute(statement.where(sa.text(kind.where), *same, *later))
    connection.execute(sa.update(ACCESS_VERSION).values(version=ACCESS_VERSION.c.version + 1))
    increment_registry_version(connection)


def end_sessions_and_requests(connection: sa.Connection, now: datetime) -> None:
    """End all console sessions, and all requests and approvals that have not been used."""
    connection.execute(sa.delete(CONSOLE_SESSION))
    unused = sa.update(ADMIN_REQUEST).where(ADMIN_REQUEST.c.used_at.is_(None))
    connection.execute(unused.values(used_at=now))

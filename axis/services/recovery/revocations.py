"""Keep a record of ended access outside the database, and apply it again after a rollback.

A transaction that changes a grant also stores one entry, which then becomes an immutable file. A
file without its row therefore proves that the database has lost that transaction.
"""

from __future__ import annotations

import hashlib
import logging
import os
import re
import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from contextvars import Context
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final

import msgspec
import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.durable import write_durably
from axis.errors import AxisError
from axis.services.installation.resources import open_sealer, use_database
from axis.settings import Settings
from axis.store.engine import open_engine, open_read_connection, transaction
from axis.store.errors import SchemaOutdatedError
from axis.store.grants import (
    GRANT_KINDS,
    RESTORE_ACCOUNT,
    Grants,
    end_grant,
    end_sessions_and_requests,
    format_key,
    may_change_grants,
    select_grants,
)
from axis.store.records import select_record, select_record_names, select_records, upsert_record
from axis.structs import prepare_struct_type

log = logging.getLogger(__name__)

#: The folder of the record, in the home and in a backup.
RECORD_FOLDER: Final = "revocations"
#: The recorded action that lists the revocations which were applied again.
REAPPLY_ACTION: Final = "recovery reapply"
_PREFIX: Final = "grants "
_ENTRY_NAME: Final = re.compile(r"\d{8}T\d{6}\.\d{6}Z-[0-9a-f]{16}")
_BEFORE, _UNSAVED = "axis grants before", "axis grants unsaved"

#: The kind and key of a grant, and its new end. None means that it has no end.
_Change = tuple[str, tuple[str, ...], datetime | None]


def open_watched_database(settings: Settings, *, pool_size: int = 5) -> sa.Engine:
    """Create an engine that records every change of access, whichever function makes it.

    The engine also applies lost revocations before its first query, and after a lost connection.
    """
    lock, checked = threading.Lock(), threading.Event()

    def synchronize() -> None:
        try:
            with use_database(settings.database_url) as own:
                Context().run(synchronize_record, own, settings)  # without the caller's guard
        except OSError as error:
            log.warning("the record of revocations cannot be saved: %s", error)

    def check(*_: object) -> None:
        with lock:
            if not checked.is_set() and list_entries(settings.path(RECORD_FOLDER)):
                # An upgrade must be able to start. A notary's or auditor's login may not write.
                with suppress(SchemaOutdatedError, sa.exc.ProgrammingError):
                    synchronize()
            checked.set()

    def save(_connection: object, pooled: Any) -> None:
        pooled.info.pop(_BEFORE, None)
        if pooled.info.pop(_UNSAVED, False):
            # After a crash or a failure here, the scheduler writes the file or raises an alert.
            with suppress(AxisError, DBAPIError):
                synchronize()

    engine = open_engine(settings.database_url, pool_size=pool_size)
    sa.event.listen(engine, "do_connect", check)
    sa.event.listen(engine, "invalidate", lambda *_: checked.clear())
    sa.event.listen(engine, "before_execute", _read_before_write)
    sa.event.listen(engine, "commit", _insert_entry)
    sa.event.listen(engine, "checkin", save)
    return engine


def _read_before_write(connection: sa.Connection, statement: Any, *_: object) -> None:
    for name, kind in GRANT_KINDS.items() if getattr(statement, "is_dml", False) else ():
        if may_change_grants(statement, kind):
            before = connection.info.setdefault(_BEFORE, {})
            if name not in before:
                before[name] = select_grants(connection, kind)


def _insert_entry(connection: sa.Connection) -> None:
    if connection.invalidated or not (before := connection.info.pop(_BEFORE, None)):
        return
    at = datetime.now(UTC)
    if changes := list(_iter_changes(connection, before, at)):
        # Entries keep their order even if the clock is set back.
        if last := max(select_record_names(connection, _PREFIX), default=None):
            at = max(at, get_entry_time(last) + timedelta(microseconds=1))
        entry = msgspec.to_builtins({"changes": changes})
        name = f"{at:%Y%m%dT%H%M%S.%f}Z-{_compute_checksum(msgspec.json.encode(entry))}"
        upsert_record(connection, _PREFIX + name, entry)
        connection.info[_UNSAVED] = True


def _iter_changes(
    connection: sa.Connection, before: Mapping[str, Grants], now: datetime
) -> Iterator[_Change]:
    for name, grants in before.items():
        kind = GRANT_KINDS[name]
        old, new = grants, select_grants(connection, kind)
        if kind.is_ban:
            old, new = new, old
        for key in {key for key, _ in old.items() ^ new.items()}:
            if key in old or kind.can_return:
                yield name, format_key(kind, key), new.get(key, now)


def synchronize_record(engine: sa.Engine, settings: Settings) -> None:
    """Apply the entries that the database has lost, and write the files that the home lacks."""
    folder = settings.path(RECORD_FOLDER)
    files = list_entries(folder)  # first, because an entry is committed before it has a file
    with open_read_connection(engine) as connection:
        stored = select_record_names(connection, _PREFIX)
        unsaved = {name: select_record(connection, _PREFIX + name) for name in stored - files}
    if lost := {name: text for name in files - stored if (text := read_entry(folder / name))}:
        _reapply_entries(engine, settings, lost)
    for name, entry in unsaved.items():
        write_durably(folder / name, msgspec.json.encode(entry))


def _reapply_entries(engine: sa.Engine, settings: Settings, lost: Mapping[str, bytes]) -> None:
    # These are slow to import for every command.
    from axis.services.accounts.admin_actions import AdminCommand, record_system_action
    from axis.services.accounts.approvers import appoint_root_if_needed
    from axis.store.administrators import list_account_roles
    from axis.store.directory_changes import lock_directory
    from axis.trust.roles import AdminRole

    now = datetime.now(UTC)
    with transaction(engine) as connection:
        lock_directory(connection)  # all processes start at the same time
        stored = select_records(connection, _PREFIX)
        new = {_PREFIX + name: msgspec.json.decode(text) for name, text in lost.items()}
        if new.keys() <= stored.keys():
            return
        ends: dict[str, dict[tuple[str, ...], datetime]] = {}
        for name, entry in sorted((new | stored).items()):
            for kind, key, end in msgspec.convert(
                entry["changes"], prepare_struct_type(list[_Change])
            ):
                ends.setdefault(kind, {}).pop(key, None)  # only the last decision counts
                if end and name not in stored:
                    ends[kind][key] = end
        for name, entry in new.items():
            upsert_record(connection, name, entry)
        end_sessions_and_requests(connection, now)
        uses_roles = list_account_roles(connection) or ends.get("role")
        ended = {k: list(_end_grants(connection, k, ends[k])) for k in GRANT_KINDS if ends.get(k)}
        if uses_roles and ended.keys() & {"role", "account", "password", "openid"}:
            ended["appointed"] = appoint_root_if_needed(connection, by=RESTORE_ACCOUNT, now=now)
        if arguments := {kind: sorted(names) for kind, names in ended.items() if names}:
            action = AdminCommand(
                who=RESTORE_ACCOUNT,
                role=AdminRole.ADMINISTRATOR,
                command=REAPPLY_ACTION,
                arguments=arguments,
            )
            record_system_action(connection, open_sealer(settings), action, now=now)


def _end_grants(
    connection: sa.Connection, name: str, ends: Mapping[tuple[str, ...], datetime]
) -> Iterator[str]:
    """End the grants of a kind that would outlast their recorded ends, and yield their names."""
    kind = GRANT_KINDS[name]
    grants = select_grants(connection, kind)
    if kind.is_ban:
        grants = dict.fromkeys(ends.keys() - grants.keys())
    for key, until in grants.items():
        texts = format_key(kind, key)
        if (end := ends.get(texts)) and (until is None or end < until):
            end_grant(connection, kind, key, end)
            yield " ".join(texts[: kind.shown]).removeprefix(f"{name} " if kind.is_ban else "")


def list_entries(folder: Path) -> set[str]:
    """Return the names of the entries in a folder. Each has a time and a checksum."""
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        return set(filter(_ENTRY_NAME.fullmatch, os.listdir(folder)))  # noqa: PTH208  faster
    return set()


def get_entry_time(name: str) -> datetime:
    """Return the time of an entry's transaction."""
    return datetime.fromisoformat(name.partition("-")[0])


def read_entry(path: Path) -> bytes | None:
    """Return the content of an entry's file, or None if it is missing or damaged."""
    with suppress(OSError):
        if path.name.endswith(_compute_checksum(content := path.read_bytes())):
            return content
    return None


def copy_record(source: Path, target: Path, *, is_full: bool = True) -> None:
    """Copy the entries that a folder lacks. With ``is_full``, damaged ones are replaced too.

    A damaged entry is copied as an empty file, so that the loss is reported.
    """
    present = list_entries(target)
    for name in sorted(list_entries(source)):
        if name not in present or (is_full and not read_entry(target / name)):
            write_durably(target / name, read_entry(source / name) or b"")


def _compute_checksum(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:16]

"""A local copy of the axis's list of offices, which also works offline."""

from __future__ import annotations

import logging
import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from threading import Lock
from typing import Any, Final

import msgspec

from adapters.client import Client
from axis.directory.codes import guess_code_scheme
from axis.directory.listing import WITHDRAWN_STATE, Entry
from axis.directory.values import CodeScheme, OfficeState
from axis.errors import AxisError
from axis.structs import prepare_struct_type

log = logging.getLogger(__name__)

_SCHEMA_SQL: Final = """
create table if not exists office (
    id text primary key, code text not null, parent text, version integer not null,
    value blob not null
) strict;
create index if not exists office_code on office (code);
create index if not exists office_version on office (version);
create table if not exists kept (name text primary key, value text not null) strict;
"""
#: Codes of the axis itself, which cannot be addressed.
_RESERVED_CODE_MARKER: Final = "W00"


class OfficeDirectoryCache:
    """A local SQLite copy of the office directory.

    The directory is fetched again if the file is lost.
    """

    def __init__(self, path: Path, *, fresh_s: float) -> None:
        self._path = path
        self._fresh_s = fresh_s
        self._refreshed_at = float("-inf")
        self._refresh_lock = Lock()

    @property
    def is_stale(self) -> bool:
        """Whether the local copy is stale and due for a refresh."""
        return time.monotonic() - self._refreshed_at > self._fresh_s

    def refresh(self, client: Client) -> None:
        """Fetch directory changes if the local copy is stale.

        If the axis is unreachable, the existing copy stays in use.

        Raises:
            AxisError: there is no copy yet, and it cannot be fetched now.
        """
        with self._refresh_lock:
            if not self.is_stale:
                return
            with closing(self._connect()) as connection:
                since = self._read_version(connection)
                try:
                    for page in client.offices(since or 0):
                        self._save_page(connection, page.items, None if page.next else page.version)
                except AxisError as error:
                    if since is None:
                        raise
                    log.warning(
                        "could not refresh the directory; using the cached copy",
                        extra={"code": error.code},
                    )
                    return
            self._refreshed_at = time.monotonic()

    def iter_entries(self, since: int = 0) -> Iterator[tuple[Entry, str]]:
        """Yield each office that changed after the given version, with its parent's id."""
        with closing(self._connect()) as connection:
            rows = connection.execute(
                "select o.value, (select p.id from office p where p.code = o.parent limit 1) "
                "from office o where o.version > ? order by o.version, o.id",
                (since,),
            )
            for value, parent_id in rows:
                yield msgspec.json.decode(value, type=prepare_struct_type(Entry)), parent_id or ""

    def find_office_name(self, code: str) -> str | None:
        """Return the name of the office with the given code, or None."""
        with closing(self._connect()) as connection:
            row = connection.execute("select value from office where code = ?", (code,)).fetchone()
        return msgspec.json.decode(row[0], type=prepare_struct_type(Entry)).name if row else None

    def _connect(self) -> sqlite3.Connection:
        # Pages of a list are read by different threads, but never by two at once.
        connection = sqlite3.connect(
            self._path, timeout=30, isolation_level=None, check_same_thread=False
        )
        connection.execute("pragma journal_mode = wal")
        connection.executescript(_SCHEMA_SQL)
        return connection

    def _read_version(self, connection: sqlite3.Connection) -> int | None:
        row = connection.execute("select value from kept where name = 'version'").fetchone()
        return int(row[0]) if row else None

    def _save_page(
        self, connection: sqlite3.Connection, items: list[dict[str, Any]], version: int | None
    ) -> None:
        connection.execute("begin immediate")
        for item in items:
            connection.execute(
                "insert or replace into office (id, code, parent, version, value) "
                "values (?, ?, ?, ?, ?)",
                (
                    item["office_id"],
                    item.get("code", ""),
                    item.get("parent"),
                    item["version"],
                    msgspec.json.encode(item),
                ),
            )
        if version is not None:  # only now is the copy complete
            connection.execute(
                "insert or replace into kept (name, value) values ('version', ?)", (str(version),)
            )
        connection.execute("commit")


OfficeRows = Iterator[dict[str, Any]]


def iter_agency_rows(entries: Iterator[tuple[Entry, str]]) -> OfficeRows:
    """Yield every office that can receive documents, in the VXP API's agency format."""
    for entry, parent_id in entries:
        if _is_addressable(entry):
            others = [code for code in entry.codes if code != entry.code]
            old = next(
                (code for code in others if guess_code_scheme(code) is CodeScheme.QCVN102), ""
            )
            old = old or (others[-1] if others else "")
            yield {**_build_base_row(entry, entry.code), "pid": parent_id, "oldCode": old}


def iter_qd20_agency_rows(entries: Iterator[tuple[Entry, str]], level: int | None) -> OfficeRows:
    """Yield the offices that have a Decision 20/2020 code, optionally filtered by level."""
    for entry, _ in entries:
        if not _is_addressable(entry):
            continue
        code = _find_code_of_scheme([entry.code, *entry.codes], CodeScheme.QD20)
        if code and (level is None or code.count(".") + 1 == level):
            yield {
                **_build_base_row(entry, code),
                "code102": _find_code_of_scheme(entry.codes, CodeScheme.QCVN102),
            }


def iter_unit_rows(entries: Iterator[tuple[Entry, str]]) -> OfficeRows:
    """Yield every office in the VXP API's unit format, marking closed offices as deleted."""
    for entry, parent_id in entries:
        if _RESERVED_CODE_MARKER in entry.code:
            continue
        yield {
            **_build_base_row(entry, entry.code),
            "pid": parent_id,
            "centerCode": entry.system or "",
            "version": entry.version,
            "deleted": entry.state in (OfficeState.CLOSED.value, WITHDRAWN_STATE),
            "isAgency": entry.system is not None,
            "modifyDate": "",  # the axis has versions, not dates
        }


def _is_addressable(entry: Entry) -> bool:
    is_open = entry.state in (OfficeState.ACTIVE.value, OfficeState.SUSPENDED.value)
    return is_open and _RESERVED_CODE_MARKER not in entry.code


def _find_code_of_scheme(codes: list[str], scheme: CodeScheme) -> str:
    return next((code for code in codes if guess_code_scheme(code) is scheme), "")


def _build_base_row(entry: Entry, code: str) -> dict[str, Any]:
    return {"id": entry.office_id, "code": code, "name": entry.name, "mail": entry.email}

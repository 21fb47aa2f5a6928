"""A local copy of the axis's list of offices and address groups, which also works offline."""

from __future__ import annotations

import hashlib
import logging
import sqlite3
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from threading import Lock
from typing import Any, Final

import msgspec

from adapters.agent.recipients import (
    INDEX_FORMAT,
    RecipientChoice,
    find_in_index,
    rebuild_index,
    search_index,
)
from adapters.client import Client
from axis.directory.codes import guess_code_scheme
from axis.directory.listing import WITHDRAWN_STATE, Entry
from axis.directory.values import CodeScheme, GroupEntry, OfficeState
from axis.errors import AxisError
from axis.structs import prepare_struct_type

__all__ = [
    "CACHE_FILE_NAME",
    "OfficeDirectoryCache",
    "OfficeRows",
    "RecipientChoice",
    "iter_agency_rows",
    "iter_qd20_agency_rows",
    "iter_unit_rows",
]

log = logging.getLogger(__name__)

CACHE_FILE_NAME: Final = "offices.db"  #: in the agent's state folder
_INDEX_TIMEOUT_S: Final = 300.0  #: a search waits for another thread to build the first index
_VALUES_SQL: Final = (
    "create table if not exists kept (name text primary key, value text not null) strict"
)
_SCHEMA_SQL: Final = f"""
create table if not exists office (
    id text primary key, code text not null, parent text, version integer not null,
    value blob not null
) strict;
create index if not exists office_code on office (code);
create index if not exists office_version on office (version);
{_VALUES_SQL};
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

    def expire(self, max_age_s: float) -> None:
        """Make the copy stale if it is older than the given age."""
        if time.monotonic() - self._refreshed_at > max_age_s:
            self._refreshed_at = float("-inf")

    @property
    def is_empty(self) -> bool:
        """Whether the directory has never been downloaded completely."""
        with closing(self._connect()) as connection:
            return self._read_version(connection) is None

    def refresh(self, client: Client, *, update_index: bool = True) -> None:
        """Fetch directory changes and the address groups if the local copy is stale.

        If the axis is unreachable, the existing copy stays in use. After a change, updating the
        search index takes seconds, so callers that never search can skip it.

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
                    _save_value(connection, "groups", msgspec.json.encode(client.groups()).decode())
                except AxisError as error:
                    if self._read_version(connection) is None:
                        raise
                    log.warning(
                        "could not refresh the directory; using the cached copy",
                        extra={"code": error.code},
                    )
                else:
                    self._refreshed_at = time.monotonic()
            if update_index:
                with closing(self._connect_index()) as index:
                    self._update_index(index)

    def search_recipients(
        self, text: str, *, limit: int = 20, near: str = ""
    ) -> list[RecipientChoice]:
        """Search the local copy for addressable offices and groups, best match first.

        Among equally good matches, those in the province of the office ``near`` come first.
        """
        with closing(self._connect_index()) as index:
            if not self._ensure_index(index):
                return []
            return search_index(index, text, limit=limit, near=near)

    def find_recipients(self, codes: Sequence[str]) -> dict[str, RecipientChoice]:
        """Look up office and group codes in the local copy, omitting unknown codes.

        A former code maps to the office with its current code. Closed offices are included,
        because the axis routes their documents to their successors.
        """
        with closing(self._connect_index()) as index:
            return find_in_index(index, codes) if self._ensure_index(index) else {}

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
        entry = self.find_entries([code]).get(code)
        return entry.name if entry else None

    def find_entries(self, codes: Sequence[str]) -> dict[str, Entry]:
        """Return the offices with the given current codes, preferring open ones."""
        query = "select value from office where code in (select value from json_each(?))"
        decoder = msgspec.json.Decoder(prepare_struct_type(Entry))
        with closing(self._connect()) as connection:
            rows = connection.execute(query, (msgspec.json.encode(codes).decode(),))
            entries = [decoder.decode(value) for (value,) in rows]
        return {entry.code: entry for entry in sorted(entries, key=_is_addressable)}

    def _connect(self) -> sqlite3.Connection:
        # Pages of a list are read by different threads, but never by two at once.
        connection = sqlite3.connect(
            self._path, timeout=30, isolation_level=None, check_same_thread=False
        )
        connection.execute("pragma journal_mode = wal")
        connection.executescript(_SCHEMA_SQL)
        return connection

    def _read_version(self, connection: sqlite3.Connection) -> int | None:
        version = _read_value(connection, "version")
        return None if version is None else int(version)

    def _connect_index(self) -> sqlite3.Connection:
        # The index has its own file, so that a rebuild does not lock the copy of the directory.
        path = self._path.with_stem(f"{self._path.stem}-search")
        connection = sqlite3.connect(path, timeout=_INDEX_TIMEOUT_S, isolation_level=None)
        connection.execute("pragma journal_mode = wal")
        connection.execute(_VALUES_SQL)
        return connection

    def _ensure_index(self, index: sqlite3.Connection) -> bool:
        """Build the search index if there is none, and return whether it can be used."""
        stamp = _read_value(index, "index") or ""
        return stamp.startswith(f"{INDEX_FORMAT} ") or self._update_index(index)

    def _update_index(self, index: sqlite3.Connection) -> bool:
        """Rebuild the search index if it is outdated. Return False if there is no copy to index."""
        # Searches use the previous index until the commit, which is also what a crash leaves.
        with index, closing(self._connect()) as connection:
            index.execute("begin immediate")
            if (version := self._read_version(connection)) is None:
                return False
            groups = (_read_value(connection, "groups") or "[]").encode()
            stamp = f"{INDEX_FORMAT} {version} {hashlib.sha256(groups).hexdigest()}"
            if _read_value(index, "index") != stamp:
                decoder = msgspec.json.Decoder(prepare_struct_type(Entry))
                rows = connection.execute("select value from office")
                entries = (decoder.decode(value) for (value,) in rows)
                rebuild_index(
                    index,
                    [e for e in entries if _is_addressable(e) or e.state == OfficeState.CLOSED],
                    msgspec.json.decode(groups, type=prepare_struct_type(list[GroupEntry])),
                )
                _save_value(index, "index", stamp)
        return True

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
            _save_value(connection, "version", str(version))
        connection.execute("commit")


def _read_value(connection: sqlite3.Connection, name: str) -> str | None:
    row = connection.execute("select value from kept where name = ?", (name,)).fetchone()
    return row[0] if row else None


def _save_value(connection: sqlite3.Connection, name: str, value: str) -> None:
    connection.execute("insert or replace into kept (name, value) values (?, ?)", (name, value))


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

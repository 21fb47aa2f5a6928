"""The agent's SQLite database of send jobs, received deliveries, registers and key-value pairs.

Every change is one transaction, on disk when it returns (``synchronous = FULL``). Several processes
may use it: the running agent and commands.
"""

from __future__ import annotations

import re
import sqlite3
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Literal, Self, TypeVar, cast
from uuid import NAMESPACE_URL, uuid5

import msgspec

from axis.structs import prepare_struct_type

#: ``taken``: saved as received from the local eOffice, still to be signed.
JobState = Literal["taken", "ready", "accepted", "refused", "done"]
#: ``offered``: waits for the local eOffice's answer, ``agreed`` or ``declined``; ``stored``: done,
#: and the bytes are kept for the eOffice.
SpooledDeliveryState = Literal[
    "known", "kept", "shown", "offered", "agreed", "declined",
    "confirmed", "stored", "done", "suspect", "refused", "gone",
]  # fmt: skip

_BUSY_TIMEOUT_S: Final = 30

_SCHEMA_SQL: Final = """
create table if not exists job (
    id text primary key, state text not null, due real not null, value blob not null
) strict;
create index if not exists job_open on job (state, due);
create table if not exists delivery (
    id text primary key, state text not null, due real not null, value blob not null
) strict;
create index if not exists delivery_open on delivery (state, due);
create index if not exists delivery_target
    on delivery (json_extract(cast(value as text), '$.target'));
create index if not exists delivery_routed
    on delivery (julianday(json_extract(cast(value as text), '$.facts.routed_at')));
create index if not exists job_document
    on job (json_extract(cast(value as text), '$.document_id'));
create index if not exists job_report on job (json_extract(cast(value as text), '$.report_of'));
create table if not exists kept (name text primary key, value text not null) strict;
create table if not exists register (
    id text primary key, direction text not null, rank integer not null, at real not null,
    year integer not null, number integer, document_id text not null, sign text not null,
    search text not null, value blob not null
) strict;
create index if not exists register_order on register (direction, rank, at desc, search);
create unique index if not exists register_number
    on register (year, number) where number is not null;
create index if not exists register_document on register (document_id);
create index if not exists register_sign on register (sign);
create table if not exists register_link (
    entry_id text not null, target_id text not null, primary key (entry_id, target_id)
) strict;
create index if not exists register_link_target on register_link (target_id);
create table if not exists register_status (
    id text primary key, entry_id text not null, value blob not null
) strict;
create index if not exists register_status_entry on register_status (entry_id);
create index if not exists register_time on register (direction, at);
create table if not exists register_stale (id text primary key) strict;
create trigger if not exists register_saved after insert on register when new.direction = 'in' begin
    insert or ignore into register_stale
    select new.id union select target_id from register_link where entry_id = new.id;
end;
create table if not exists register_work (
    id text primary key, direction text not null, rank integer not null, at real not null,
    is_untouched integer not null, is_urgent integer not null, due_on text, search text not null
) strict;
"""


class SourceFile(msgspec.Struct, frozen=True, kw_only=True):
    """The path and digest of a file from which a send job was created.

    After sending, the file is removed only if it is unchanged.
    """

    path: str  #: relative to the agent's folder
    sha256: str


class StaffNote(msgspec.Struct, frozen=True, kw_only=True):
    """An error explanation for office staff, such as the reason for a refusal."""

    code: str
    text: str
    hint: str
    more: tuple[str, ...] = ()  #: further errors


class SendJob(msgspec.Struct, frozen=True, kw_only=True):
    """A package in the agent's send queue.

    The package's bytes never change once it is built.
    """

    id: str
    state: JobState = "ready"
    name: str  #: display name, also used for the folder in ``sent`` or ``rejected``
    sources: tuple[SourceFile, ...] = ()
    sha256: str | None = None  #: of the package, in ``.agent/bytes``; None: it could not be made
    parts: tuple[str, ...] = ()  #: SHA-256 of detached attachments, in ``.agent/bytes``
    made_at: str = ""
    document_id: str | None = None
    package_id: str | None = None
    told: StaffNote | None = None  #: why it was refused or delayed
    target: str | None = None  #: name of its result folder
    report_of: str | None = None  #: for a status: the delivery that it is about
    tries: int = 0
    door: Literal["folder", "vxp"] = "folder"  #: how the agent received it
    came: str | None = None  #: SHA-256 of the unsigned package as received, in ``.agent/bytes``
    about: Mapping[str, str] = {}  #: for packages by VXP: kind, sender, sign, subject
    recipients: tuple[dict[str, Any], ...] = ()  #: their states, as last reported by the axis
    asked_at: float = 0.0  #: when they were reported (seconds since the epoch)
    shown_states: Mapping[str, int] = {}  #: recipient counts by state, as last shown to staff
    notice: str | None = None  #: name of the folder in ``rejected`` that reports failed deliveries
    #: the state of its document at each recipient, as the HTTP API last described it
    document_state: tuple[dict[str, Any], ...] = ()
    tracked_at: float = 0.0  #: when that state was requested (seconds since the epoch)
    is_stale: bool = False  #: whether something has happened to the document since then
    accepted_at: datetime | None = None  #: by the clock of the axis
    is_resubmitted: bool = False  #: whether it was queued again because the axis had lost it
    is_resend: bool = False  #: whether it then repeats a deliberate resend, and is not a repair
    is_recovered: bool = False  #: whether it came back from the axis after a mailbox restore
    is_lost: bool = False  #: whether the axis has lost it, and it cannot be resubmitted
    repairs: tuple[str, ...] = ()  #: sentences that tell staff how their form was corrected

    @property
    def is_refused(self) -> bool:
        """Whether the job has ended, or is about to end, without the axis accepting it."""
        return self.state in ("refused", "done") and self.package_id is None


class SpooledAttachment(msgspec.Struct, frozen=True, kw_only=True):
    """A detached attachment that the spool keeps for a local eOffice."""

    digest: str  #: hexadecimal; also the name of its file
    size_bytes: int


class SpooledDelivery(msgspec.Struct, frozen=True, kw_only=True):
    """The agent's local record of a received delivery."""

    id: str
    state: SpooledDeliveryState = "known"
    facts: dict[str, Any] = {}  #: its data from the mailbox
    target: str | None = None  #: name of its folder in ``inbox`` or ``suspect``
    about: dict[str, Any] = {}  #: for a document: the data that a status must contain
    told: StaffNote | None = None
    tries: int = 0
    given_at: str | None = None  #: when the local eOffice fetched it
    declined_why: str | None = None  #: the reason that the local eOffice gave for refusing it
    arrival: int = 1  #: increases when the axis reopens it and the office's work starts again
    is_reopened: bool = False  #: whether the office has had a folder for it before
    state_when_gone: SpooledDeliveryState | None = None  #: its state before ``gone``
    is_overtaken: bool = False  #: whether a local eOffice may need later packages again after it
    parts: tuple[SpooledAttachment, ...] = ()  #: detached attachments kept for a local eOffice

    @property
    def routed_at(self) -> float:
        """When it entered the mailbox, in seconds since the epoch by the clock of the axis."""
        at = self.facts.get("routed_at")
        return datetime.fromisoformat(at).timestamp() if at else 0.0

    @property
    def entry_id(self) -> str:
        """The id of the register entry for its latest arrival."""
        return self.id if self.arrival == 1 else f"{self.id}.{self.arrival}"

    @property
    def arrival_job_id(self) -> str:
        """The id of the job for its automatic status 01. It is fixed, so there is only one."""
        return uuid5(NAMESPACE_URL, f"{self.entry_id}/01").hex


#: Keys of the request to present the checkpoint, and of the name of the latest gap in the ledger.
CHECK_REQUESTED: Final = "recovery check"
LAST_GAP: Final = "recovery gap"
#: States of jobs and deliveries whose bytes are still needed.
OPEN_JOB_STATES: Final = ("taken", "ready", "accepted", "refused")
_UNFINISHED_DELIVERY_STATES: Final = ("known", "kept", "shown", "agreed", "declined", "confirmed")
_STATES_NEEDING_BODY: Final = (*_UNFINISHED_DELIVERY_STATES, "offered", "stored")

T = TypeVar("T", SendJob, SpooledDelivery)
_TABLE_BY_TYPE: Final[dict[type, str]] = {SendJob: "job", SpooledDelivery: "delivery"}


R = TypeVar("R")
_LARGE_RECORD_BYTES: Final = 16 * 1024


def _enable_wal(connection: sqlite3.Connection) -> None:
    """Switch to WAL mode. SQLite does not wait if another connection switches a new file too."""
    deadline = time.monotonic() + _BUSY_TIMEOUT_S
    while True:
        try:
            connection.execute("pragma journal_mode = wal")
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY or time.monotonic() > deadline:
                raise
            time.sleep(0.01)
        else:
            return


class AgentSpool:
    """A connection to the agent's SQLite spool database.

    Each thread and each process needs its own connection.
    """

    def __init__(self, path: Path) -> None:
        self.connection = sqlite3.connect(path, timeout=_BUSY_TIMEOUT_S, isolation_level=None)
        _enable_wal(self.connection)
        self.connection.execute("pragma synchronous = full")
        self.connection.executescript(_SCHEMA_SQL)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.connection.close()

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Run the enclosed block in one database transaction, or as part of the current one."""
        is_nested = self.connection.in_transaction
        if is_nested:
            yield
            return
        self.connection.execute("begin immediate")
        try:
            yield
            self.connection.execute("commit")
        finally:
            if self.connection.in_transaction:  # on a full disk SQLite has rolled back already
                self.connection.execute("rollback")

    def put(self, value: SendJob | SpooledDelivery, *, due: float = 0.0) -> None:
        """Save a job or a delivery and set the time at which it is next processed."""
        table = _TABLE_BY_TYPE[type(value)]
        self.connection.execute(
            f"insert into {table} (id, state, due, value) values (?, ?, ?, ?) "  # noqa: S608
            "on conflict (id) do update set state = excluded.state, due = excluded.due, "
            "value = excluded.value",
            (value.id, value.state, due, msgspec.json.encode(value)),
        )

    def find(self, kind: type[T], id_: str) -> T | None:
        """Return a job or a delivery by id, or None."""
        row = self.connection.execute(
            f"select value from {_TABLE_BY_TYPE[kind]} where id = ?",  # noqa: S608  a word of ours
            (id_,),
        ).fetchone()
        return decode_record(row[0], kind) if row else None

    def list_due(
        self, kind: type[T], states: Sequence[str], now: float, *, limit: int = -1
    ) -> list[T]:
        """Return the due jobs or deliveries in the given states, most overdue first."""
        marks = ", ".join("?" * len(states))
        rows = self.connection.execute(
            f"select value from {_TABLE_BY_TYPE[kind]} "  # noqa: S608  words of ours
            f"where state in ({marks}) and due <= ? order by due, rowid limit ?",
            (*states, now, limit),
        )
        return [msgspec.json.decode(row[0], type=prepare_struct_type(kind)) for row in rows]

    def list_later(self, delivery: SpooledDelivery) -> list[SpooledDelivery]:
        """Return the same sender's fetched deliveries that were routed after one, in that order."""
        rows = self.connection.execute(
            "select value from delivery where state <> 'known' "
            "and julianday(json_extract(cast(value as text), '$.facts.routed_at')) >= julianday(?) "
            "and json_extract(cast(value as text), '$.facts.from') = ?",
            (delivery.facts.get("routed_at"), delivery.facts.get("from")),
        )
        found = (decode_record(row[0], SpooledDelivery) for row in rows)
        later = (each for each in found if each.routed_at > delivery.routed_at)
        return sorted(later, key=lambda each: each.routed_at)

    def list_refused_jobs(self) -> list[SendJob]:
        """Return the finished jobs that the axis has not accepted, oldest first."""
        rows = self.connection.execute(
            "select value from job where state = 'done' "
            "and json_extract(cast(value as text), '$.package_id') is null order by +rowid"
        )
        return [decode_record(row[0], SendJob) for row in rows]

    def list_resubmitted_jobs(self) -> list[SendJob]:
        """Return the jobs that wait to be submitted again, in their original order."""
        rows = self.connection.execute(
            "select value from job where state = 'ready' "
            "and json_extract(cast(value as text), '$.is_resubmitted') order by +rowid"
        )
        return [decode_record(row[0], SendJob) for row in rows]

    def find_next_due(self, kind: type[T], states: Sequence[str]) -> float:
        """Return when the next job or delivery in the given states is due, or infinity."""
        marks = ", ".join("?" * len(states))
        query = f"select min(due) from {_TABLE_BY_TYPE[kind]} where state in ({marks})"  # noqa: S608
        (due,) = self.connection.execute(query, tuple(states)).fetchone()
        return float("inf") if due is None else float(due)

    def has_tracked_jobs(self) -> bool:
        """Return whether any sent package will be checked again."""
        query = "select 1 from job where state = 'done' and due < ? limit 1"
        return self.connection.execute(query, (float("inf"),)).fetchone() is not None

    def list_all(self, kind: type[T]) -> list[T]:
        """Return all jobs or all deliveries, newest first."""
        rows = self.connection.execute(
            f"select value from {_TABLE_BY_TYPE[kind]} order by rowid desc"  # noqa: S608
        )
        return [msgspec.json.decode(row[0], type=prepare_struct_type(kind)) for row in rows]

    def iter_all(self, kind: type[T]) -> Iterator[T]:
        """Yield all jobs or all deliveries, oldest first. The caller may write in between."""
        query = (
            f"select rowid, value from {_TABLE_BY_TYPE[kind]} "  # noqa: S608  a word of ours
            "where rowid > ? order by rowid limit 200"
        )
        last = 0
        while rows := self.connection.execute(query, (last,)).fetchall():
            last = rows[-1][0]
            yield from (msgspec.json.decode(row[1], type=prepare_struct_type(kind)) for row in rows)

    def retry_now(self) -> None:
        """Make all unfinished work due, because the axis or the key has become available."""
        self.set_value(CHECK_REQUESTED, "1")  # the axis may have been restored meanwhile
        for table, states in (("job", OPEN_JOB_STATES), ("delivery", _UNFINISHED_DELIVERY_STATES)):
            marks = ", ".join("?" * len(states))
            self.connection.execute(f"update {table} set due = 0 where state in ({marks})", states)  # noqa: S608

    def list_by_field(
        self,
        kind: type[T],
        field: Literal[
            "name",
            "target",
            "document_id",
            "report_of",
            "sha256",
            "about.sign",
            "about.document_id",
            "facts.sha256",
        ],
        value: str,
    ) -> list[T]:
        """Return the jobs or deliveries whose field has the given value, newest first."""
        rows = self.connection.execute(
            f"select value from {_TABLE_BY_TYPE[kind]} "  # noqa: S608  words of ours
            f"where json_extract(cast(value as text), '$.{field}') = ? order by rowid desc",
            (value,),
        )
        return [decode_record(row[0], kind) for row in rows]

    def is_file_needed(self, sha256: str, *, besides: str | None = None) -> bool:
        """Return whether an unfinished job or delivery still needs the file with this digest.

        The job or delivery with the id ``besides`` is ignored.
        """
        for table, states in (("job", OPEN_JOB_STATES), ("delivery", _STATES_NEEDING_BODY)):
            marks = ", ".join("?" * len(states))
            found = self.connection.execute(
                f"select 1 from {table} where state in ({marks}) "  # noqa: S608  words of ours
                "and id <> ? and instr(value, ?) limit 1",
                (*states, besides or "", sha256.encode()),
            ).fetchone()
            if found is not None:
                return True
        return False

    def collect_open_digests(self) -> set[str]:
        """Return every digest that a job or a delivery mentions, unless it is done."""
        rows = self.connection.execute(
            "select cast(value as text) from job where state <> 'done' "
            "union all select cast(value as text) from delivery where state <> 'done'"
        )
        return {digest for (text,) in rows for digest in re.findall("[0-9a-f]{64}", text)}

    def list_page(
        self, kind: type[T], *, before: int | None = None, limit: int = 200
    ) -> tuple[list[T], int | None]:
        """Return a page of jobs or deliveries, newest first, and the next page's cursor."""
        rows = self.connection.execute(
            f"select rowid, value from {_TABLE_BY_TYPE[kind]} "  # noqa: S608  a word of ours
            "where rowid < ? order by rowid desc limit ?",
            (2**62 if before is None else before, limit),
        ).fetchall()
        found = [msgspec.json.decode(value, type=prepare_struct_type(kind)) for _, value in rows]
        return found, rows[-1][0] if len(rows) == limit else None

    def list_in_id_range(self, kind: type[T], first: str, last: str) -> list[T]:
        """Return up to three jobs or deliveries whose ids are in an inclusive range."""
        rows = self.connection.execute(
            f"select value from {_TABLE_BY_TYPE[kind]} where id between ? and ? limit 3",  # noqa: S608
            (first, last),
        )
        return [msgspec.json.decode(row[0], type=prepare_struct_type(kind)) for row in rows]

    def count_by_state(self, kind: type[T]) -> dict[str, int]:
        """Count the jobs or deliveries in each state."""
        rows = self.connection.execute(
            f"select state, count(*) from {_TABLE_BY_TYPE[kind]} group by state"  # noqa: S608
        )
        return dict(rows.fetchall())

    def check_integrity(self) -> str:
        """Run SQLite's integrity check and return ``ok`` or the first error message."""
        return str(self.connection.execute("pragma quick_check").fetchone()[0])

    def get_value(self, name: str) -> str | None:
        """Return the value of a key in the spool's key-value table, or None."""
        row = self.connection.execute("select value from kept where name = ?", (name,)).fetchone()
        return None if row is None else str(row[0])

    def find_office_name(self, code: str) -> str | None:
        """Return the cached name of an office, or None.

        This is the name that the server last reported.
        """
        return self.get_value(f"name {code}")

    def save_office_name(self, code: str, name: str) -> None:
        """Save the name of an office."""
        self.set_value(f"name {code}", name)

    def set_value(self, name: str, value: str | None) -> None:
        """Set a key in the spool's key-value table, or delete it if the value is None."""
        if value is None:
            self.connection.execute("delete from kept where name = ?", (name,))
        else:
            self.connection.execute(
                "insert into kept (name, value) values (?, ?) "
                "on conflict (name) do update set value = excluded.value",
                (name, value),
            )


class SpoolStateStore:
    """An implementation of the client's state store that uses the agent's spool.

    See :class:`adapters.client.state.ClientStateStore`.
    """

    def __init__(self, spool: AgentSpool) -> None:
        self._spool = spool

    def checkpoint(self, origin: str) -> str | None:
        """Return the last verified ledger checkpoint for the given origin, or None."""
        return self._spool.get_value(f"log {origin}")

    def keep_checkpoint(self, origin: str, note: str) -> None:
        """Save a ledger checkpoint durably."""
        self._spool.set_value(f"log {origin}", note)

    def upload(self, sha256: str) -> str | None:
        """Return the path of an unfinished upload, or None."""
        return self._spool.get_value(f"upload {sha256}")

    def keep_upload(self, sha256: str, path: str | None) -> None:
        """Save the path of an upload, or delete it if ``path`` is None."""
        self._spool.set_value(f"upload {sha256}", path)


def decode_record(value: bytes, kind: type[R]) -> R:
    """Decode a stored record. A circular's is cached, because each of its statuses needs it."""
    decode = _decode_large if len(value) > _LARGE_RECORD_BYTES else _decode_large.__wrapped__
    return cast("R", decode(value, kind))  # type: ignore[arg-type]


@lru_cache(maxsize=4)
def _decode_large(value: bytes, kind: type[Any]) -> object:
    return msgspec.json.decode(value, type=prepare_struct_type(kind))

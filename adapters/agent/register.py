"""The incoming and outgoing registers, which index the spool for the web mailbox.

An entry stands for a send job or for one arrival of a delivery, and the spool remains the record
of their progress. The register adds the document's details, the statuses about it, and the clerk's
own data: whether it has been read, and its incoming number.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery, decode_record
from adapters.agent.summary import DocumentSummary
from axis import VIETNAM_TIMEZONE
from axis.envelope.values import PRIORITY_LABELS, StatusCode, StatusEnvelope
from axis.errors import AxisError
from axis.formats.spelling import fold_diacritics
from axis.structs import prepare_struct_type

Direction = Literal["in", "out"]

#: Entries are listed by rank, and then newest first.
RANK_ALARM: Final = 0  #: unread and urgent, or an outgoing document with a new problem
RANK_UNREAD: Final = 1
RANK_URGENT: Final = 2  #: urgent and read, but not answered yet
RANK_NORMAL: Final = 3

_REFUSALS: Final = frozenset({StatusCode.REFUSED, StatusCode.CHANGE_REFUSED})
_ANSWERS_TO_CHANGES: Final = frozenset({StatusCode.CHANGE_AGREED, StatusCode.CHANGE_REFUSED})
#: These limits keep a search fast, even if some subjects or recipient lists are very long.
_MAX_SEARCH_TEXT: Final = 1200
_MAX_SEARCH_WORDS: Final = 12
_NEARBY_ENTRIES: Final = 200


#: The value of ``is_untouched`` for a recall or update that the office must still answer.
UNANSWERED: Final = 2
#: The conditions of the work lists. The parameter is today's date.
WORK_LISTS: Final = {
    "unregistered": "is_untouched and ? is not null",
    "unanswered": f"is_untouched = {UNANSWERED} and ? is not null",
    "urgent": "is_urgent and ? is not null",
    "due": "due_on >= ?",
    "overdue": "due_on < ?",
}
#: SQL for the leading digits of a document number. On paper, the label "Số:" may precede them.
_SERIAL_NUMBER: Final = "cast(ltrim(sign, 'SsỐốOo: ') as integer)"


class Correction(msgspec.Struct, frozen=True, array_like=True):
    """A change that the clerk made to a value in the register."""

    at: datetime
    field: str
    old: str
    new: str


class RegisterEntry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A line of the incoming or outgoing register."""

    id: str
    direction: Direction
    at: datetime  #: when the document arrived or was queued
    summary: DocumentSummary
    note: str = ""  #: explains a redirection or a late arrival
    weak: str = ""  #: the weakness of an incoming package's signature
    is_read: bool = False
    number: int | None = None  #: the incoming number, which starts again each year
    registered_at: datetime | None = None
    handler: str = ""  #: the unit or person to whom the clerk passed the document
    dismissed: str = ""  #: the problems that the clerk has acknowledged
    is_removal: bool = False  #: it is an update that removes this office from the recipients
    stands_alone: bool = False  #: it is an update that has brought this office the document
    next_arrival: str = ""  #: the entry that took its place when the axis reopened the delivery
    folder: str | None = None  #: the name of its folder in ``inbox``, if it has a next arrival
    remark: str = ""  #: the clerk's own note, which is printed but never sent
    paper_state: str = ""  #: only for a document on paper: ``03``, ``06`` or ``cancelled``
    corrections: tuple[Correction, ...] = ()

    @property
    def is_paper(self) -> bool:
        """Whether the document arrived or left on paper, and so has no delivery or send job."""
        return bool(self.paper_state)

    @property
    def year(self) -> int:
        """The year in whose numbering it counts."""
        return self.at.astimezone(VIETNAM_TIMEZONE).year

    @property
    def delivery_id(self) -> str:
        """The id of an incoming document's delivery."""
        return self.id.partition(".")[0]

    @property
    def is_document(self) -> bool:
        """Whether it gets a line in the printed register."""
        return self.summary.is_document or self.stands_alone

    @property
    def is_withdrawal(self) -> bool:
        """Whether it asks this office to give a document back."""
        return self.summary.action == "recall" or self.is_removal


class ReportedStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A status that this office reported, or that a recipient reported to it."""

    id: str  #: the status's own send job or delivery
    code: StatusCode
    at: datetime
    office: str = ""
    office_name: str = ""
    comment: str = ""
    weak: str = ""  #: the weakness of a received status's signature


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterPage:
    """Some entries of a register, and the number of all matching entries."""

    entries: Sequence[RegisterEntry]
    total: int
    order: Sequence[str] = ()  #: the ids of these entries and of those on the nearby pages


class DocumentRegister:
    """Reads and writes the registers through a spool connection."""

    def __init__(self, spool: AgentSpool) -> None:
        self._spool = spool
        self._execute = spool.connection.execute

    def add(self, entry: RegisterEntry) -> None:
        """Add an entry and link it to the documents that it refers to, unless it exists."""
        with self._spool.transaction():
            if self.find(entry.id) is None:
                self.save_and_link(entry)

    def save_and_link(self, entry: RegisterEntry, *, as_routed: bool = False) -> None:
        """Save an entry, and link it also to the documents that have arrived since it was added."""
        with self._spool.transaction():
            for target in self.resolve_references(entry, as_routed=as_routed):
                self._execute(
                    "insert or ignore into register_link (entry_id, target_id) values (?, ?)",
                    (entry.id, target.id),
                )
            self._save(entry)

    def close_arrival(self, entry_id: str, *, next_arrival: str, folder: str | None) -> None:
        """Record that another entry takes the place of an incoming one, which keeps its history."""
        with self._spool.transaction():
            if (entry := self.find(entry_id)) is not None:
                self._save(replace(entry, next_arrival=next_arrival, folder=folder, is_read=True))

    def add_job(self, job: SendJob, summary: DocumentSummary | None) -> None:
        """Add the entry for a send job. A job without a package is listed under its name."""
        summary = summary or DocumentSummary(subject=job.name)
        if summary.action != "status":
            at = datetime.fromisoformat(job.made_at)
            self.add(RegisterEntry(id=job.id, direction="out", at=at, summary=summary))

    def find(self, entry_id: str) -> RegisterEntry | None:
        """Return an entry, or None."""
        return next(self._select("where id = ?", entry_id), None)

    def find_documents(self, direction: Direction, name: str) -> list[RegisterEntry]:
        """Return the entries with a DocumentId, or else with a number, newest first."""
        for column in ("document_id", "sign"):
            where = f"where {column} = ? and +direction = ? order by at desc limit 100"
            if name and (found := list(self._select(where, name, direction))):
                return found
        return []

    def find_same_number(self, direction: Direction, sign: str) -> list[RegisterEntry]:
        """Return the latest entries with a number, however it is spaced, accented or padded."""
        key = _fold_number(sign)
        where = f"where direction = ? and {_SERIAL_NUMBER} = cast(? as integer) order by at desc"
        entries = self._select(f"{where} limit 1000", direction, key) if key else ()
        return [entry for entry in entries if _fold_number(entry.summary.sign) == key]

    def list_targets(self, entry_id: str) -> list[RegisterEntry]:
        """Return the documents that an entry changes or answers."""
        where = "where id in (select target_id from register_link where entry_id = ?) order by at"
        return list(self._select(where, entry_id))

    def list_followers(self, entry_id: str) -> list[RegisterEntry]:
        """Return the changes and replies that refer to an entry, oldest first."""
        where = "where id in (select entry_id from register_link where target_id = ?) order by at"
        return list(self._select(where, entry_id))

    def list_page(
        self,
        direction: Direction,
        *,
        text: str = "",
        offset: int = 0,
        limit: int,
        period: tuple[float, float] = (-math.inf, math.inf),
        work: str = "",
    ) -> RegisterPage:
        """Return the entries that contain all words of a text, ignoring case and diacritics.

        Only entries between the timestamps of ``period`` count, and those of a work list if
        ``work`` names one.
        """
        words = fold_diacritics(text).split()[:_MAX_SEARCH_WORDS]
        table = "register_work" if work else "register"
        matches = f"from {table} where direction = ? and +at >= ? and +at < ?"
        matches += " and instr(search, ?)" * len(words)
        values: list[object] = [direction, *period, *(f" {word}" for word in words)]
        if work:
            matches += f" and {WORK_LISTS[work]}"
            values.append(str(datetime.now(VIETNAM_TIMEZONE).date()))
        before = min(offset, _NEARBY_ENTRIES)
        window = before + limit + _NEARBY_ENTRIES
        query = f"select id {matches} order by rank, at desc limit ? offset ?"
        ids = [row[0] for row in self._execute(query, (*values, window, offset - before))]
        entries, total = list(filter(None, map(self.find, ids[before : before + limit]))), len(ids)
        if offset > before or total == window:
            total = self._execute(f"select count(*) {matches}", values).fetchone()[0]
        return RegisterPage(entries=entries, total=total, order=ids)

    def count_awaiting(self) -> int:
        """Count the incoming entries that are unread, or read but still need an answer."""
        query = "select count(*) from register_work where is_untouched = ? and rank > ?"
        opened: int = self._execute(query, (UNANSWERED, RANK_UNREAD)).fetchone()[0]
        return opened + self.count("in", up_to_rank=RANK_UNREAD)

    def list_urgent(self, *, limit: int) -> list[RegisterEntry]:
        """Return the newest urgent documents that nobody has registered or answered yet."""
        where = (
            "where direction = 'in' and rank in (?, ?) and exists (select 1 from register_work w "
            "where w.id = register.id and is_untouched) order by rank, at desc limit ?"
        )
        return list(self._select(where, RANK_ALARM, RANK_URGENT, limit))

    def list_years(self, direction: Direction) -> range:
        """Return the years from this one back to that of the first entry."""
        query, now = (
            "select min(at) from register where direction = ?",
            datetime.now(VIETNAM_TIMEZONE),
        )
        first = self._execute(query, (direction,)).fetchone()[0]
        return range(
            now.year,
            (datetime.fromtimestamp(first, VIETNAM_TIMEZONE) if first else now).year - 1,
            -1,
        )

    def suggest_outgoing_number(self) -> int | None:
        """Return the number after this year's latest outgoing documents, or None if unknown."""
        year = datetime.now(VIETNAM_TIMEZONE).year
        query = (
            f"select max({_SERIAL_NUMBER}) from (select sign, year "  # noqa: S608  a constant
            "from register where direction = 'out' order by at desc limit 10) where year = ?"
        )
        return self._find_free_number("out", year, query)

    def list_alarms(self, direction: Direction, *, limit: int) -> list[RegisterEntry]:
        """Return the newest entries that need attention at once."""
        where = "where direction = ? and rank = ? order by at desc limit ?"
        return list(self._select(where, direction, RANK_ALARM, limit))

    def count(self, direction: Direction, *, up_to_rank: int) -> int:
        """Count the entries that have at most the given rank."""
        query = "select count(*) from register where direction = ? and rank <= ?"
        return int(self._execute(query, (direction, up_to_rank)).fetchone()[0])

    def find_latest(self, direction: Direction) -> RegisterEntry | None:
        """Return the newest entry that needs no attention, or None."""
        where = "where direction = ? and rank = ? order by at desc limit 1"
        return next(self._select(where, direction, RANK_NORMAL), None)

    def iter_registered(self, start: datetime, end: datetime) -> Iterator[RegisterEntry]:
        """Yield the numbered documents that arrived in a period, in the order of their numbers."""
        where = "where number is not null and at >= ? and at < ? order by year, number"
        return self._select(where, start.timestamp(), end.timestamp())

    def iter_outgoing(self, start: datetime, end: datetime) -> Iterator[RegisterEntry]:
        """Yield the outgoing entries of a period, oldest first."""
        where = "where direction = 'out' and at >= ? and at < ? order by at"
        return self._select(where, start.timestamp(), end.timestamp())

    def find_next_number(self, year: int) -> int | None:
        """Return the next incoming number of a year, or None if a restore has made it unknown."""
        query = "select max(number) from register where year = ? and number is not null"
        return self._find_free_number("in", year, query)

    def get_next_number(self, entry: RegisterEntry) -> int:
        """Return the next number of a document's year, or raise ``agent.numbers-unknown``."""
        if (number := self.find_next_number(entry.year)) is None:
            raise AxisError("agent.numbers-unknown", year=entry.year)
        return number

    def get_restore_year(self) -> int:
        """Return the year of the latest restore, or 0. Numbers up to that year may be missing."""
        return int(self._spool.get_value("restored in") or 0)

    def forget_next_numbers(self, year: int) -> None:
        """Record a restore in a year, after which the clerk must state the next numbers."""
        self._execute("delete from kept where name like 'next number %'")
        self._spool.set_value("restored in", str(year))

    def set_next_number(self, direction: Direction, year: int, number: int) -> None:
        """Record the clerk's statement that the numbers of a year are free from this one on."""
        self._spool.set_value(f"next number {direction} {year}", str(number))

    def _find_free_number(self, direction: Direction, year: int, query: str) -> int | None:
        stated = self._spool.get_value(f"next number {direction} {year}")
        if stated is None and year <= self.get_restore_year():
            return None
        return max(int(stated or 0), int(self._execute(query, (year,)).fetchone()[0] or 0) + 1)

    def assign_number(self, entry_id: str, *, number: int | None = None, handler: str = "") -> None:
        """Give an incoming document the stated or the next number, unless it has one.

        Raises:
            AxisError: ``agent.number-taken``: another document has the stated number.
        """
        with self._spool.transaction():
            entry = self.find(entry_id)
            if entry is None or entry.number is not None or not entry.is_document:
                return
            self.check_number_is_free(entry, number := number or self.get_next_number(entry))
            now = datetime.now(UTC)
            self._save(replace(entry, number=number, handler=handler, registered_at=now))

    def check_number_is_free(self, entry: RegisterEntry, number: int | None) -> None:
        """Raise ``agent.number-taken`` if another document of the entry's year has the number."""
        where = "where year = ? and number = ? and id <> ?"
        if next(self._select(where, entry.year, number, entry.id), None):
            raise AxisError("agent.number-taken", got=number, expected=self.get_next_number(entry))

    def has_numbers(self) -> bool:
        """Return whether any document of any year has an incoming number."""
        query = "select 1 from register indexed by register_number where number is not null"
        return self._execute(query).fetchone() is not None

    def correct(self, entry: RegisterEntry) -> None:
        """Save the clerk's changes to an entry, and add each of them to its history.

        Raises:
            AxisError: ``agent.number-taken``: another document has its number.
        """
        with self._spool.transaction():
            self.check_number_is_free(entry, entry.number)
            old, now = _describe_values(self.find(entry.id) or entry), datetime.now(UTC)
            made = (
                Correction(now, k, old[k], v)
                for k, v in _describe_values(entry).items()
                if v != old[k]
            )
            self._save(replace(entry, corrections=(*entry.corrections, *made)))

    def mark_read(self, entry_id: str) -> None:
        """Record that a clerk has seen an incoming document."""
        with self._spool.transaction():
            if (entry := self.find(entry_id)) is not None:
                self._save(replace(entry, is_read=True))

    def dismiss_problems(self, entry_id: str) -> None:
        """Acknowledge the current problems of an outgoing document. New ones are shown again."""
        with self._spool.transaction():
            if (entry := self.find(entry_id)) is not None:
                self._save(replace(entry, dismissed=self._describe_problems(entry_id)))

    def has_new_problems(self, entry: RegisterEntry) -> bool:
        """Return whether an outgoing document has problems that nobody has acknowledged."""
        return self._describe_problems(entry.id) not in ("", entry.dismissed)

    def refresh_rank(self, entry_id: str) -> None:
        """Move an entry to its place in the list after its send job has changed."""
        with self._spool.transaction():
            if (entry := self.find(entry_id)) is not None:
                self._save(entry)

    def add_status(self, entry_id: str, status: ReportedStatus) -> None:
        """Record a status about an entry, unless it is recorded already."""
        with self._spool.transaction():
            self._execute(
                "insert or ignore into register_status (id, entry_id, value) values (?, ?, ?)",
                (status.id, entry_id, msgspec.json.encode(status)),
            )
            entry = self.find(entry_id)
            if entry is not None and (entry.direction == "in" or status.code in _REFUSALS):
                self._save(entry)  # its rank may have changed

    def find_subject(self, envelope: StatusEnvelope) -> RegisterEntry | None:
        """Return the outgoing document or change that a recipient's status is about."""
        about, is_answer = envelope.response_for, envelope.status_code in _ANSWERS_TO_CHANGES
        entries = self.find_documents("out", about.name) or self.find_documents(
            "out", about.code or ""
        )
        jobs = ((each, self._spool.find(SendJob, each.id)) for each in entries)
        entries = [each for each, job in jobs if job and job.package_id == about.name] or entries
        if is_answer:  # it may name the change, or the document that was changed
            entries += [change for each in entries for change in self.list_followers(each.id)]
        return max(
            (each for each in entries if each.direction == "out" and self._was_sent(each)),
            key=lambda each: (
                each.summary.is_change if is_answer else each.summary.is_document,
                each.at,
            ),
            default=None,
        )

    def add_received_status(
        self, status_id: str, envelope: StatusEnvelope, at: datetime, *, weak: str = ""
    ) -> bool:
        """Record a recipient's status, and return whether its document is in the register."""
        entry = self.find_subject(envelope)
        if entry is None or envelope.status_code is StatusCode.RECALL_REQUESTED:
            return False
        status = ReportedStatus(
            id=status_id,
            code=envelope.status_code,
            at=at,
            office=envelope.sender.organ_id,
            office_name=envelope.sender.organ_name or "",
            comment=envelope.description or "",
            weak=weak,
        )
        self.add_status(entry.id, status)
        self.request_tracking(entry.id)
        return True

    def request_tracking(self, entry_id: str) -> None:
        """Make the tracker ask the axis about an outgoing entry in its next round."""
        with self._spool.transaction():
            job = self._spool.find(SendJob, entry_id)
            if job and job.state == "done" and job.package_id is not None and not job.is_stale:
                self._spool.put(replace(job, is_stale=True))

    def list_related(self, entry_id: str) -> list[RegisterEntry]:
        """Return the other copies of an outgoing entry, its changes, and what it changes."""
        entry = self.find(entry_id)
        copies = self.find_documents("out", entry.summary.document_id) if entry else []
        found = (*copies, *self.list_targets(entry_id), *self.list_followers(entry_id))
        return [each for each in found if each.id != entry_id and each.direction == "out"]

    def list_statuses(self, entry_id: str) -> list[ReportedStatus]:
        """Return the statuses about an entry, oldest first."""
        query = "select value from register_status where entry_id = ? order by rowid"
        rows = self._execute(query, (entry_id,))
        return [
            msgspec.json.decode(row[0], type=prepare_struct_type(ReportedStatus)) for row in rows
        ]

    def _was_sent(self, entry: RegisterEntry) -> bool:
        job = self._spool.find(SendJob, entry.id)
        return job is not None and not job.is_refused

    def resolve_references(
        self, entry: RegisterEntry, *, as_routed: bool = False
    ) -> Iterator[RegisterEntry]:
        """Yield all copies of the documents that an entry refers to.

        Only its sender can change a document. A recall can also name an update. With ``as_routed``,
        an incoming change is resolved as if all packages had arrived in the order of the axis.
        """
        summary = entry.summary
        opposite: Direction = "out" if entry.direction == "in" else "in"
        for name in summary.references:
            named = [
                each
                for each in self.find_documents(
                    entry.direction if summary.is_change else opposite, name
                )
                if each.id != entry.id and not each.next_arrival
                if not summary.is_change or each.summary.sender.code == summary.sender.code
                if each.direction == "in" or self._was_sent(each)
            ]
            if as_routed and summary.is_change:
                ordered = sorted([entry, *named], key=self._find_routing_time, reverse=True)
                named = ordered[ordered.index(entry) + 1 :]
            found = [each for each in named if each.is_document]
            if not found and summary.action == "recall":
                found = [each for each in named if each.summary.action == "update"]
            yield from (each for each in found if self._is_same_document(each, found[0]))

    def _is_same_document(self, one: RegisterEntry, other: RegisterEntry) -> bool:
        """Return whether two entries are copies, or a document and an update that stands for it."""
        return one.summary.identity == other.summary.identity or any(
            update.stands_alone and original in self.list_targets(update.id)
            for update, original in ((one, other), (other, one))
        )

    def _find_routing_time(self, entry: RegisterEntry) -> float:
        delivery = self._spool.find(SpooledDelivery, entry.delivery_id)
        return delivery.routed_at if delivery else entry.at.timestamp()

    def _describe_problems(self, entry_id: str) -> str:
        """Return a text that changes whenever an outgoing document gets another problem."""
        job = self._spool.find(SendJob, entry_id)
        problems = [each.id for each in self.list_statuses(entry_id) if each.code in _REFUSALS]
        if job is not None and job.told is not None and job.state in ("refused", "done"):
            problems.append(job.told.text)
        return " ".join(problems)

    def _compute_rank(self, entry: RegisterEntry) -> int:
        if entry.direction == "out":
            return RANK_ALARM if self.has_new_problems(entry) else RANK_NORMAL
        is_urgent = entry.summary.priority > 0
        if not entry.is_read:
            return RANK_ALARM if is_urgent else RANK_UNREAD
        is_open = (
            is_urgent
            and not (entry.next_arrival or entry.is_paper)
            and not self.list_statuses(entry.id)
        )
        return RANK_URGENT if is_open else RANK_NORMAL

    def _save(self, entry: RegisterEntry) -> None:
        # Later changes name the original, even if this office has received only an update of it.
        names = entry.summary.references if entry.stands_alone else ()
        self._execute(
            "insert or replace into register (id, direction, rank, at, year, number, document_id, "
            "sign, search, value) values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (
                entry.id,
                entry.direction,
                self._compute_rank(entry),
                entry.at.timestamp(),
                entry.year,
                entry.number,
                names[0] if names else entry.summary.document_id,
                entry.summary.sign,
                _build_search_text(entry),
                msgspec.json.encode(entry),
            ),
        )

    def _select(self, where: str, *values: object) -> Iterator[RegisterEntry]:
        query = f"select value from register {where}"  # noqa: S608  the clauses are constants
        rows = self._execute(query, values)
        return (decode_record(row[0], RegisterEntry) for row in rows)


def _describe_values(entry: RegisterEntry) -> dict[str, str]:
    """Return the values that a clerk can correct, as text."""
    summary = entry.summary
    values = msgspec.structs.asdict(summary) | {
        "offices": "; ".join(
            each.name for each in (summary.sender, *summary.recipients) if each.name
        ),
        "booked_on": entry.at.astimezone(VIETNAM_TIMEZONE).date(),
        **{name: getattr(entry, name) for name in ("number", "handler", "remark", "paper_state")},
    }
    del values["sender"], values["recipients"]
    return {name: str(value or "") for name, value in values.items()}


def _build_search_text(entry: RegisterEntry) -> str:
    summary = entry.summary
    offices = (summary.sender,) if entry.direction == "in" else summary.recipients[:20]
    texts = [str(entry.number or ""), summary.sign, summary.type_name, summary.signer]
    texts += [
        names.vi for level, names in enumerate(PRIORITY_LABELS) if 0 < level == summary.priority
    ]
    texts += [
        entry.handler,
        entry.remark,
        summary.subject,
        *(f"{each.name} {each.code}" for each in offices),
    ]
    return " " + fold_diacritics(" ".join(texts)[:_MAX_SEARCH_TEXT])


def _fold_number(sign: str) -> str:
    return fold_diacritics(sign).removeprefix("so").lstrip(" 0")

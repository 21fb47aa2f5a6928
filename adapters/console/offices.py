"""The console pages that show the office tree, successions and office details at any date."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Final

from adapters.console.labels import get_label
from adapters.console.naming import (
    OfficeLabel,
    get_current_directory,
    make_office_lookup_by_id,
    make_system_name_lookup,
)
from adapters.console.render import format_date, render_page
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse
from axis import VIETNAM_TIMEZONE
from axis.directory.errors import OfficeUnknownError
from axis.directory.records import OfficeRecord, SnapshotFact, get_office_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    ActingFact,
    CodeFact,
    CodeScheme,
    ContactFact,
    NameFact,
    Office,
    OfficeFact,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SuccessionKind,
    SystemFact,
    from_micros,
    parse_timestamp,
    to_micros,
)
from axis.errors import AxisError, Lang
from axis.services.offices.queries import get_office_history
from axis.services.reports.locations import get_office_snapshot

#: Maximum number of offices or successions on a page.
MAX_ROWS_SHOWN: Final = 200
_LEVEL_SORT_ORDER: Final = {level: number for number, level in enumerate(OfficeLevel)}


@dataclass(frozen=True, slots=True, kw_only=True)
class SuccessionRow:
    """A table row that shows which office succeeded another."""

    at: datetime
    kind: SuccessionKind
    before: Office
    after: Office | None
    legal_basis: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeDate:
    """A date on which the directory changed, shown as a position on the date slider."""

    at: datetime
    text: str  #: the date as it appears in the query string
    count: int = 0


def show_offices(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the office directory page for a given date.

    The page lists the top-level offices or the search results, and that day's successions.
    """
    snapshot = visit.installation.offices.current()
    directory, at = snapshot.directory, _parse_requested_time(visit)
    text = visit.text("q")
    found = (
        snapshot.names.search(text, at, limit=MAX_ROWS_SHOWN + 1, closed=True)
        if text
        else _list_root_offices(directory, at)
    )
    found = sorted(found, key=lambda office: office.state == OfficeState.CLOSED) if text else found
    change_dates = _list_succession_dates(directory)
    on_day = at.astimezone(VIETNAM_TIMEZONE).date()
    successions = (
        [
            _build_succession_row(directory, fact)
            for record in directory.iter_records()
            for fact in record.successions
            if fact.successor_id != fact.office_id
            and (on := from_micros(fact.effective)) is not None
            and on.astimezone(VIETNAM_TIMEZONE).date() == on_day
        ]
        if any(turn.at.astimezone(VIETNAM_TIMEZONE).date() == on_day for turn in change_dates)
        else []
    )
    return render_page(
        visit,
        "offices.html",
        offices=found[:MAX_ROWS_SHOWN],
        more=len(found) > MAX_ROWS_SHOWN,
        at=at,
        is_now=not visit.text("at"),
        turns=change_dates,
        moved=successions[:MAX_ROWS_SHOWN],
        moved_in_all=len(successions),
        count=len(directory),
        province_of=lambda office: (
            get_office_snapshot(directory, office.office_id, at=at).province_name
        ),
        system_of=lambda office: directory.get_office_system(office.office_id, at),
    )


def show_office_details(visit: ConsoleRequest) -> ConsoleResponse:
    """Show all details of one office at a given time."""
    directory, at = get_current_directory(visit), _parse_requested_time(visit)
    code = visit.names["code"]
    record = _find_office_record(directory, code, at)
    found = get_office_at(record, to_micros(at))
    children = [
        child
        for child_id in directory.iter_children(record.office_id, at)
        if (child := directory.get_office(child_id, at)) is not None
        and child.state != OfficeState.CLOSED
    ]
    _, history = get_office_history(
        visit.installation.engine, record.office_id, at, directory=directory
    )
    outgoing = [_build_succession_row(directory, f) for f in record.successions]
    incoming = [
        _build_succession_row(directory, fact)
        for earlier in directory.iter_predecessors(record.office_id)
        for fact in earlier.successions
        if fact.successor_id == record.office_id and fact.office_id != record.office_id
    ]
    timestamps = [
        *record.iter_change_times(),
        *(to_micros(succession.at) for succession in incoming),
    ]
    return render_page(
        visit,
        "office.html",
        office=found,
        at=at,
        is_now=not visit.text("at"),
        above=_list_ancestors(directory, found, at),
        children=sorted(children, key=_get_office_sort_key)[:MAX_ROWS_SHOWN],
        child_count=len(children),
        system=directory.get_office_system(record.office_id, at),
        scheme=lambda name: get_label(CodeScheme(name), visit.lang),
        codes=[(fact, from_micros(fact.start), from_micros(fact.end)) for fact in record.codes],
        names=[(fact, from_micros(fact.start), from_micros(fact.end)) for fact in record.names],
        contacts=[fact for fact in record.contacts if fact.start <= to_micros(at) < fact.end],
        onward=[
            succession
            for succession in outgoing
            if succession.after is None or succession.after.office_id != record.office_id
        ],
        changed=[
            succession
            for succession in outgoing
            if succession.after and succession.after.office_id == record.office_id
        ],
        back=incoming,
        turns=_build_change_dates(timestamps),
        history=[change for change in history if change.corrected is None][-MAX_ROWS_SHOWN:],
        says=lambda fact: _describe_fact(
            fact,
            visit.lang,
            make_office_lookup_by_id(directory, at),
            make_system_name_lookup(directory),
        ),
    )


def _parse_requested_time(request: ConsoleRequest) -> datetime:
    text = request.text("at", most=40)
    if not text:
        return request.now
    try:
        at = parse_timestamp(text)
    except (ValueError, OverflowError) as error:
        raise AxisError("http.parameter", name="at", reason="YYYY-MM-DD") from error
    if not 1900 <= at.year <= 2200:
        raise AxisError("http.parameter", name="at", reason="YYYY-MM-DD")
    return at


def _find_office_record(directory: Directory, code: str, at: datetime) -> OfficeRecord:
    found = directory.find(code, at)
    office_id = found.office_id if found else None
    if office_id is None:
        holders = directory.get_code_holders(code)
        office_id = holders[-1].office_id if holders else code
    record = directory.get_record(office_id)
    if record is None:
        raise OfficeUnknownError(code=code, at=at.astimezone(VIETNAM_TIMEZONE).isoformat())
    return record


def _list_root_offices(directory: Directory, at: datetime) -> list[Office]:
    t = to_micros(at)
    return sorted(
        (
            get_office_at(record, t)
            for record in _list_root_candidates(directory)
            if _is_root_office(record, t)
        ),
        key=_get_office_sort_key,
    )


@lru_cache(maxsize=2)
def _list_root_candidates(directory: Directory) -> tuple[OfficeRecord, ...]:
    """Return the offices that have ever been top-level offices."""
    return tuple(
        record
        for record in directory.iter_records()
        if any(_is_root_office(record, t) for t in _collect_change_times(record))
    )


def _collect_change_times(record: OfficeRecord) -> set[int]:
    """Return the times at which an office's status or parent offices change."""
    spans = [(fact.start, fact.end) for fact in record.standings]
    spans += [(fact.start, fact.end) for fact in record.parents]
    return {timestamp for span in spans for timestamp in span}


def _is_root_office(record: OfficeRecord, t: int) -> bool:
    status = get_status_at(record, t)
    return (
        status is not None
        and status.state not in (OfficeState.CLOSED, OfficeState.PLANNED)
        and not any(fact.start <= t < fact.end for fact in record.parents)
    )


def _get_office_sort_key(office: Office) -> tuple[int, str, str]:
    return _LEVEL_SORT_ORDER[office.level], office.name, office.code


def _list_ancestors(directory: Directory, office: Office, at: datetime) -> list[Office]:
    ancestors: list[Office] = []
    parent_id = office.parent_id
    while (
        parent_id
        and len(ancestors) < 8
        and parent_id not in {ancestor.office_id for ancestor in ancestors}
    ):
        parent = directory.get_office(parent_id, at)
        if parent is None:
            break
        ancestors.insert(0, parent)
        parent_id = parent.parent_id
    return ancestors


def _build_succession_row(directory: Directory, fact: SuccessionFact) -> SuccessionRow:
    at = from_micros(fact.effective) or datetime.min.replace(tzinfo=UTC)
    before = directory.get_office(fact.office_id, at)
    assert before is not None  # noqa: S101  a fact has its office
    after = directory.get_office(fact.successor_id, at) if fact.successor_id else None
    return SuccessionRow(
        at=at,
        kind=SuccessionKind(fact.kind),
        before=before,
        after=after,
        legal_basis=fact.legal_basis,
    )


def _build_change_dates(timestamps: Iterable[int]) -> list[ChangeDate]:
    days = {
        at.astimezone(VIETNAM_TIMEZONE).date()
        for t in timestamps
        if (at := from_micros(t)) is not None
    }
    if days:
        days.add(min(days) - timedelta(days=1))  # the state before the first change
    return [
        ChangeDate(at=parse_timestamp(day.isoformat()), text=day.isoformat())
        for day in sorted(days)
    ]


@lru_cache(maxsize=2)
def _list_succession_dates(directory: Directory) -> list[ChangeDate]:
    days: Counter[str] = Counter()
    for record in directory.iter_records():
        for fact in record.successions:
            at = from_micros(fact.effective)
            if at is not None and fact.successor_id != fact.office_id:
                days[at.astimezone(VIETNAM_TIMEZONE).date().isoformat()] += 1
    return [ChangeDate(at=parse_timestamp(day), text=day, count=days[day]) for day in sorted(days)]


def _describe_fact(
    fact: SnapshotFact, lang: Lang, name: Callable[[str], OfficeLabel], system: Callable[[str], str]
) -> str:
    """Format one recorded attribute of an office as a line of text."""
    match fact:
        case OfficeFact():
            pair, text = ("loại cơ quan", "kind"), get_label(OfficeKind(fact.kind), lang)
        case NameFact():
            pair, text = ("tên", "name"), fact.name
        case StandingFact():
            level, state = (
                get_label(OfficeLevel(fact.level), lang),
                get_label(OfficeState(fact.state), lang),
            )
            pair, text = ("cấp và trạng thái", "level and state"), f"{level}, {state}"
        case CodeFact():
            pair, text = (
                ("mã định danh", "code"),
                f"{fact.code} ({get_label(CodeScheme(fact.scheme), lang)})",
            )
        case ParentFact():
            pair, text = ("cơ quan cấp trên", "parent office"), str(name(fact.parent_id))
        case ActingFact():
            pair, text = ("hệ thống", "system"), system(fact.system_id)
        case ContactFact():
            pair, text = (
                ("thông tin liên hệ", "contact"),
                f"{fact.email} {fact.phone} {fact.address}",
            )
        case SuccessionFact():
            to = str(name(fact.successor_id)) if fact.successor_id else "–"
            kind = get_label(SuccessionKind(fact.kind), lang)
            pair, text = ("kế thừa", "succession"), f"{kind}: {name(fact.office_id)} → {to}"
        case RuleFact():
            to = str(name(fact.successor_id)) if fact.successor_id else "–"
            pair, text = ("quy tắc chuyển văn bản", "rule"), f"{fact.kind} {fact.matches} → {to}"
        case _:
            pair, text = ("hệ thống", "system"), fact.name
    span = ""
    for at, (vi, en) in zip(
        _get_validity_period(fact), (("từ", "from"), ("đến", "until")), strict=False
    ):
        if from_micros(at) is not None:
            span += f", {vi if lang == 'vi' else en} {format_date(from_micros(at))}"
    return f"{pair[0] if lang == 'vi' else pair[1]}: {text}{span}"


def _get_validity_period(fact: SnapshotFact) -> tuple[int, ...]:
    if isinstance(fact, (OfficeFact, SystemFact)):
        return ()
    if isinstance(fact, SuccessionFact):
        return fact.effective, MAX_TIMESTAMP
    return fact.start, fact.end

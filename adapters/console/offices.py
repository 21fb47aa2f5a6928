"""The console pages that show the office tree, successions and office details at any date."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from functools import lru_cache, partial
from typing import Final

from adapters.console.labels import get_label
from adapters.console.naming import (
    get_current_directory,
    make_system_name_lookup,
    make_visible_office_lookup,
)
from adapters.console.office_actions import list_office_actions
from adapters.console.office_facts import describe_fact, describe_rule
from adapters.console.paging import collate, sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis import VIETNAM_TIMEZONE
from axis.directory.errors import OfficeUnknownError
from axis.directory.records import OfficeRecord, find_valid_fact, get_office_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    CodeScheme,
    Office,
    OfficeLevel,
    OfficeState,
    SuccessionFact,
    SuccessionKind,
    from_micros,
    parse_timestamp,
    to_micros,
)
from axis.errors import AxisError
from axis.services.offices.locations import get_office_snapshot
from axis.services.offices.queries import get_office_history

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

    The page lists the top-level offices or the search results, and that day's successions. For a
    province's account, it lists only the province and the offices directly below it.
    """
    snapshot, scope = visit.installation.offices.current(), visit.scope
    directory, at = snapshot.directory, _parse_requested_time(visit)
    if text := visit.text("q"):
        within = scope.office_ids if scope else None
        found = snapshot.names.search(
            text, at, limit=MAX_ROWS_SHOWN + 1, closed=True, within=within
        )
        found.sort(key=lambda office: office.state == OfficeState.CLOSED)
    elif scope is not None:
        province = directory.get_office(scope.province.office_id, at) or scope.province
        found = [province, *_list_children(visit, directory, province.office_id, at)]
    else:
        found = _list_root_offices(directory, at)
    by_day = (
        _group_successions(filter(None, map(directory.get_record, sorted(scope.office_ids))))
        if scope
        else _group_all_successions(directory)
    )
    successions = by_day.get(at.astimezone(VIETNAM_TIMEZONE).date(), ())

    def find_province(office: Office) -> str:
        return get_office_snapshot(directory, office.office_id, at=at).province_name

    def list_values(office: Office) -> tuple[object, ...]:
        system = directory.get_office_system(office.office_id, at)
        labels = _LEVEL_SORT_ORDER[office.level], get_label(office.state, visit.lang)
        return office.name, office.code, find_province(office), *labels, system and system.name

    if len(found) <= MAX_ROWS_SHOWN:  # a sorted part of the list would mislead
        found = sort_rows(visit, found, list_values)
    return render_page(
        visit,
        "offices.html",
        offices=found[:MAX_ROWS_SHOWN],
        more=len(found) > MAX_ROWS_SHOWN,
        at=at,
        is_now=not visit.text("at"),
        turns=[_build_change_date(day, len(by_day[day])) for day in sorted(by_day)],
        moved=[_build_succession_row(directory, fact) for fact in successions[:MAX_ROWS_SHOWN]],
        moved_in_all=len(successions),
        count=len(scope.office_ids if scope else directory),
        province_of=find_province,
        system_of=lambda office: directory.get_office_system(office.office_id, at),
    )


def show_office_details(visit: ConsoleRequest) -> ConsoleResponse:
    """Show all details of one office at a given time."""
    directory, at, scope = get_current_directory(visit), _parse_requested_time(visit), visit.scope
    record, t = _find_office_record(directory, visit.names["code"], at), to_micros(at)
    if scope is not None:
        scope.require_offices([record.office_id])
    found, name = get_office_at(record, t), make_visible_office_lookup(visit, directory, at)
    children = _list_children(visit, directory, record.office_id, at)
    _, history = get_office_history(
        visit.installation.engine, record.office_id, at, directory=directory
    )
    outgoing = [_build_succession_row(directory, fact) for fact in record.successions]
    own = [row for row in outgoing if row.after and row.after.office_id == record.office_id]
    incoming = [
        _build_succession_row(directory, fact)
        for earlier in directory.iter_predecessors(record.office_id)
        for fact in earlier.successions
        if fact.successor_id == record.office_id and fact.office_id != record.office_id
    ]
    timestamps = [*record.iter_change_times(), *(to_micros(row.at) for row in incoming)]
    ancestors = _list_ancestors(directory, found, at)
    return render_page(
        visit,
        "office.html",
        office=found,
        at=at,
        is_now=not visit.text("at"),
        above=[office for office in ancestors if scope is None or office.office_id in scope],
        children=children[:MAX_ROWS_SHOWN],
        child_count=len(children),
        system=directory.get_office_system(record.office_id, at),
        scheme=lambda name: get_label(CodeScheme(name), visit.lang),
        codes=[(fact, from_micros(fact.start), from_micros(fact.end)) for fact in record.codes],
        names=[(fact, from_micros(fact.start), from_micros(fact.end)) for fact in record.names],
        contact=find_valid_fact(record.contacts, t),
        rules=[describe_rule(r, visit.lang, name) for r in record.rules if r.start <= t < r.end],
        actions=list_office_actions(visit, directory, record),
        onward=[row for row in outgoing if row not in own],
        changed=own,
        back=incoming,
        turns=_build_change_dates(timestamps),
        history=[change for change in history if change.corrected is None][-MAX_ROWS_SHOWN:],
        says=partial(
            describe_fact, lang=visit.lang, name=name, system=make_system_name_lookup(directory)
        ),
    )


def _list_children(
    visit: ConsoleRequest, directory: Directory, office_id: str, at: datetime
) -> list[Office]:
    children = (
        directory.get_office(child_id, at)
        for child_id in directory.iter_children(office_id, at)
        if visit.scope is None or child_id in visit.scope
    )
    shown = (child for child in children if child and child.state != OfficeState.CLOSED)
    return sorted(shown, key=_get_office_sort_key)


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
    """Return the offices that lack a parent at some time before they close."""
    candidates = []
    for record in directory.iter_records():
        if not record.standings:
            continue
        last, covered = record.standings[-1], record.standings[0].start
        for parent in record.parents:
            if parent.start <= covered:
                covered = parent.end
        if covered < last.end and (covered < last.start or last.state != OfficeState.CLOSED):
            candidates.append(record)
    return tuple(candidates)


def _is_root_office(record: OfficeRecord, t: int) -> bool:
    status = get_status_at(record, t)
    return (
        status is not None
        and status.state not in (OfficeState.CLOSED, OfficeState.PLANNED)
        and not any(fact.start <= t < fact.end for fact in record.parents)
    )


def _get_office_sort_key(office: Office) -> tuple[int, tuple[str, str], str]:
    return _LEVEL_SORT_ORDER[office.level], collate(office.name), office.code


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
    return [_build_change_date(day) for day in sorted(days)]


def _build_change_date(day: date, count: int = 0) -> ChangeDate:
    return ChangeDate(at=parse_timestamp(day.isoformat()), text=day.isoformat(), count=count)


@lru_cache(maxsize=2)
def _group_all_successions(directory: Directory) -> Mapping[date, Sequence[SuccessionFact]]:
    return _group_successions(directory.iter_records())


def _group_successions(records: Iterable[OfficeRecord]) -> Mapping[date, Sequence[SuccessionFact]]:
    """Group the successions between different offices by their effective date."""
    by_time: dict[int, list[SuccessionFact]] = defaultdict(list)
    for record in records:
        for fact in record.successions:
            if fact.successor_id != fact.office_id:
                by_time[fact.effective].append(fact)
    by_day: dict[date, list[SuccessionFact]] = {}
    for t, facts in by_time.items():
        if (at := from_micros(t)) is not None:
            by_day.setdefault(at.astimezone(VIETNAM_TIMEZONE).date(), []).extend(facts)
    return by_day

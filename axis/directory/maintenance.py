"""Plan routine changes to an office: suspend or resume it, or change its contact data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec import structs

from axis.directory.borders import list_crossings
from axis.directory.change import DirectoryChange
from axis.directory.errors import DirectoryRefusedError
from axis.directory.parties import format_micros
from axis.directory.records import (
    OfficeRecord,
    SnapshotFact,
    find_valid_fact,
    get_code_at,
    get_status_at,
)
from axis.directory.resolution import find_code_holder
from axis.directory.snapshot import Directory
from axis.directory.values import MAX_TIMESTAMP, ContactFact, OfficeState
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeUpdatePlan:
    """A planned change to the state or the contact data of one office."""

    change: DirectoryChange
    facts: Mapping[str, Any]

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the directory change."""
        return self.facts


def plan_state_change(
    directory: Directory, code: str, state: OfficeState, *, start: int, is_provincial: bool = False
) -> OfficeUpdatePlan:
    """Return the directory change that suspends or activates an office at the given time.

    Documents for a suspended office are held. A planned office is activated the same way. A
    province's change ends when the office leaves it.

    Raises:
        DirectoryRefusedError: the code is unknown, the office is closed, already has this state, or
            changes its state later.
    """
    record = _require_record(directory, code, start)
    status = get_status_at(record, start)
    if status is None or status.state == OfficeState.CLOSED:
        end = status.start if status else start
        raise _build_refusal_error("directory.already-closed", code=code, end=format_micros(end))
    if status.state == state:
        raise _build_refusal_error("directory.nothing-to-change", kind=state.value, code=code)
    departure = _find_departure(directory, record, start)
    if status.end < departure:
        office = get_code_at(record, start)
        raise _build_refusal_error(
            "directory.later-facts", what="state", office=office, start=format_micros(status.end)
        )
    new = structs.replace(status, state=state.value, end=departure if is_provincial else status.end)
    return _plan_fact_replacement(record, status, new, start)


def plan_contact_change(
    directory: Directory,
    code: str,
    *,
    start: int,
    email: str,
    phone: str,
    address: str,
    is_provincial: bool = False,
) -> OfficeUpdatePlan:
    """Return the directory change that updates an office's contact details.

    The new details apply from ``start``, and a province's only until the office leaves it.

    Raises:
        DirectoryRefusedError: the code is unknown, or later data are recorded already.
    """
    record = _require_record(directory, code, start)
    current = find_valid_fact(record.contacts, start)
    later = [fact.start for fact in record.contacts if fact.start > start]
    end, departure = min(later, default=MAX_TIMESTAMP), _find_departure(directory, record, start)
    if end < departure:
        office = get_code_at(record, start)
        raise _build_refusal_error(
            "directory.later-facts", what="contact", office=office, start=format_micros(end)
        )
    end = departure if is_provincial else end
    new = ContactFact(record.office_id, email, phone, address, start, end)
    if current is None:
        return OfficeUpdatePlan(change=DirectoryChange(added=(new,)), facts={"code": code})
    if (current.email, current.phone, current.address) == (email, phone, address):
        return OfficeUpdatePlan(change=DirectoryChange(), facts={"code": code})
    return _plan_fact_replacement(record, current, new, start)


def _find_departure(directory: Directory, record: OfficeRecord, start: int) -> int:
    """Return when an office next closes or crosses a province's border."""
    closures = (fact.start for fact in record.standings if fact.state == OfficeState.CLOSED)
    times = (*closures, *list_crossings(directory, record.office_id))
    return min((t for t in times if t > start), default=MAX_TIMESTAMP)


def _plan_fact_replacement(
    record: OfficeRecord, old: Any, new: Any, start: int
) -> OfficeUpdatePlan:
    added: list[SnapshotFact] = [structs.replace(old, end=start)] if old.start < start else []
    retired = [old]
    others: list[Any] = [*record.standings, *record.contacts]
    for fact in others:  # undo a cut at the office's departure
        if fact == structs.replace(new, start=new.end, end=fact.end):
            retired.append(fact)
            new = structs.replace(new, end=fact.end)
    added.append(structs.replace(new, start=start))
    if new.end < old.end:
        added.append(structs.replace(old, start=new.end))
    return OfficeUpdatePlan(
        change=DirectoryChange(added=tuple(added), retired=tuple(retired)),
        facts={"office_id": record.office_id},
    )


def _require_record(directory: Directory, code: str, start: int) -> OfficeRecord:
    fact = find_code_holder(_list_holders_until(directory, code, start), start)
    record = directory.get_record(fact.office_id) if fact else None
    if record is None:
        raise _build_refusal_error("office.unknown", code=code, at=format_micros(start))
    return record


def _list_holders_until(directory: Directory, code: str, start: int) -> Sequence[Any]:
    return [fact for fact in directory.get_code_holders(code) if fact.start <= start]


def _build_refusal_error(problem: str, /, **facts: str) -> DirectoryRefusedError:
    problems = TableErrorCollector()
    problems.add(AxisError(problem, place=None, **facts))
    return DirectoryRefusedError.from_problems(problems.sorted(), source="the change")

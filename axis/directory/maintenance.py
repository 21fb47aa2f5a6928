"""Plan routine changes to an office: suspend or resume it, or change its contact data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec import structs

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
    directory: Directory, code: str, state: OfficeState, *, start: int
) -> OfficeUpdatePlan:
    """Return the directory change that suspends or activates an office at the given time.

    Documents for a suspended office are held. A planned office is activated the same way.

    Raises:
        DirectoryRefusedError: the code is unknown, the office is or will be closed, or already has
            this state.
    """
    record = _require_record(directory, code, start)
    status = get_status_at(record, start)
    if status is None or status.state == OfficeState.CLOSED:
        end = status.start if status else start
        raise _build_refusal_error("directory.already-closed", code=code, end=format_micros(end))
    if status.state == state:
        raise _build_refusal_error("directory.nothing-to-change", kind=state.value, code=code)
    if status.end != MAX_TIMESTAMP:
        office = get_code_at(record, start)
        raise _build_refusal_error(
            "directory.later-facts", what="state", office=office, start=format_micros(status.end)
        )
    return _plan_fact_replacement(record, status, structs.replace(status, state=state.value), start)


def plan_contact_change(
    directory: Directory, code: str, *, start: int, email: str, phone: str, address: str
) -> OfficeUpdatePlan:
    """Return the directory change that updates an office's contact details.

    The new details apply from ``start``.

    Raises:
        DirectoryRefusedError: the code is unknown, or later data are recorded already.
    """
    record = _require_record(directory, code, start)
    current = find_valid_fact(record.contacts, start)
    later = [fact.start for fact in record.contacts if fact.start > start]
    if later:
        office = get_code_at(record, start)
        raise _build_refusal_error(
            "directory.later-facts", what="contact", office=office, start=format_micros(min(later))
        )
    new = ContactFact(record.office_id, email, phone, address, start, MAX_TIMESTAMP)
    if current is None:
        return OfficeUpdatePlan(change=DirectoryChange(added=(new,)), facts={"code": code})
    if (current.email, current.phone, current.address) == (email, phone, address):
        return OfficeUpdatePlan(change=DirectoryChange(), facts={"code": code})
    return _plan_fact_replacement(record, current, new, start)


def _plan_fact_replacement(
    record: OfficeRecord, old: Any, new: Any, start: int
) -> OfficeUpdatePlan:
    added: list[SnapshotFact] = [structs.replace(old, end=start)] if old.start < start else []
    added.append(structs.replace(new, start=start))
    return OfficeUpdatePlan(
        change=DirectoryChange(added=tuple(added), retired=(old,)),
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

"""Plan routine changes to an office: suspend or resume it, or change its contact data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from msgspec import structs

from axis.directory.change import Change
from axis.directory.errors import DirectoryRefusedError
from axis.directory.parties import shown
from axis.directory.records import Fact, Record, code_at, in_force, standing_at
from axis.directory.resolution import holder_at
from axis.directory.snapshot import Directory
from axis.directory.values import FOREVER, ContactFact, State
from axis.errors import AxisError
from axis.formats.problems import Problems


@dataclass(frozen=True, slots=True, kw_only=True)
class UpkeepPlan:
    """A planned change to the state or the contact data of one office."""

    change: Change
    facts: Mapping[str, Any]

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the directory change."""
        return self.facts


def plan_state(directory: Directory, code: str, state: State, *, start: int) -> UpkeepPlan:
    """Return the change that suspends or activates an office from ``start`` on.

    Documents for a suspended office are held. A planned office is activated the same way.

    Raises:
        DirectoryRefusedError: the code is unknown, the office is or will be closed, or already has
            this state.
    """
    record = _record(directory, code, start)
    status = standing_at(record, start)
    if status is None or status.state == State.CLOSED:
        end = status.start if status else start
        raise _refusal("directory.already-closed", code=code, end=shown(end))
    if status.state == state:
        raise _refusal("directory.nothing-to-change", kind=state.value, code=code)
    if status.end != FOREVER:
        office = code_at(record, start)
        raise _refusal(
            "directory.later-facts", what="state", office=office, start=shown(status.end)
        )
    return _replaced(record, status, structs.replace(status, state=state.value), start)


def plan_contact(
    directory: Directory, code: str, *, start: int, email: str, phone: str, address: str
) -> UpkeepPlan:
    """Return the change of an office's contact data from ``start`` on.

    Raises:
        DirectoryRefusedError: the code is unknown, or later data are recorded already.
    """
    record = _record(directory, code, start)
    current = in_force(record.contacts, start)
    later = [fact.start for fact in record.contacts if fact.start > start]
    if later:
        office = code_at(record, start)
        raise _refusal(
            "directory.later-facts", what="contact", office=office, start=shown(min(later))
        )
    new = ContactFact(record.office_id, email, phone, address, start, FOREVER)
    if current is None:
        return UpkeepPlan(change=Change(added=(new,)), facts={"code": code})
    if (current.email, current.phone, current.address) == (email, phone, address):
        return UpkeepPlan(change=Change(), facts={"code": code})
    return _replaced(record, current, new, start)


def _replaced(record: Record, old: Any, new: Any, start: int) -> UpkeepPlan:
    added: list[Fact] = [structs.replace(old, end=start)] if old.start < start else []
    added.append(structs.replace(new, start=start))
    return UpkeepPlan(
        change=Change(added=tuple(added), retired=(old,)), facts={"office_id": record.office_id}
    )


def _record(directory: Directory, code: str, start: int) -> Record:
    fact = holder_at(_known(directory, code, start), start)
    record = directory.record(fact.office_id) if fact else None
    if record is None:
        raise _refusal("office.unknown", code=code, at=shown(start))
    return record


def _known(directory: Directory, code: str, start: int) -> Sequence[Any]:
    return [fact for fact in directory.holders(code) if fact.start <= start]


def _refusal(problem: str, /, **facts: str) -> DirectoryRefusedError:
    problems = Problems()
    problems.add(AxisError(problem, place=None, **facts))
    return DirectoryRefusedError.of(problems.sorted(), source="the change")

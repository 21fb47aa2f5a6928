"""Keep a directory change from assigning an office's agent to another office.

An agent accepts documents only for its own office. It would fetch those of another office and never
confirm them, so that they could not even move to a new system.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterator, Mapping
from datetime import datetime

from axis.directory.change import DirectoryChange
from axis.directory.codes import list_code_spellings
from axis.directory.records import OfficeRecord, get_code_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState, from_micros, to_micros
from axis.errors import AxisError


def iter_agent_conflicts(
    directory: Directory,
    change: DirectoryChange,
    agents: Mapping[str, Collection[str]],
    now: datetime,
) -> Iterator[AxisError]:
    """Yield an error for each office that a change gives another office's agent, now or later.

    ``agents`` maps each agent's system to the id and code of its enrolled office. These are empty
    for an agent that was configured by hand, which may serve any one office at a time.
    """
    draft = directory.create_draft()
    draft.apply(change)
    for record in filter(None, map(draft.get_record, change.list_office_ids())):
        before = find_service_starts(directory.get_record(record.office_id), agents, now)
        for system_id, start in find_service_starts(record, agents, now).items():
            if system_id in before:
                continue
            if _is_foreign(draft, record, system_id, agents[system_id], from_micros(start) or now):
                code = get_code_at(record, start)
                yield AxisError("directory.agent-system", code=code, system=system_id)


def iter_misassigned_offices(
    directory: Directory, agents: Mapping[str, Collection[str]], now: datetime
) -> Iterator[AxisError]:
    """Yield an error for each office that already has another office's agent, now or later."""
    for record in directory.iter_records():
        for system_id, start in find_service_starts(record, agents, now).items():
            if _is_foreign(
                directory, record, system_id, agents[system_id], from_micros(start) or now
            ):
                code = get_code_at(record, start)
                yield AxisError("doctor.agent-system", code=code, system=system_id)


def _is_foreign(
    directory: Directory, record: OfficeRecord, system_id: str, own: Collection[str], at: datetime
) -> bool:
    if own:
        code = get_code_at(record, to_micros(at))
        return {record.office_id, *list_code_spellings(code)}.isdisjoint(own)
    served = directory.list_system_offices(system_id, at)
    return sum(each.state is not OfficeState.CLOSED for each in served) > 1


def find_service_starts(
    record: OfficeRecord | None, systems: Container[str], now: datetime
) -> dict[str, int]:
    """Return a time, not before ``now``, from which each system serves an office that is open."""
    if record is None:
        return {}
    return {
        acting.system_id: start
        for acting in record.actings
        if acting.system_id in systems
        for standing in record.standings
        if standing.state != OfficeState.CLOSED
        for start in [max(acting.start, standing.start, to_micros(now))]
        if start < min(acting.end, standing.end)
    }

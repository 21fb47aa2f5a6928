"""Find the offices that a directory change moves into or out of groups through their rules."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import datetime
from functools import cache
from typing import NamedTuple

from axis.directory.change import FactDifference
from axis.directory.groups import OfficeGroups, matches_group_rule
from axis.directory.snapshot import Directory
from axis.directory.values import (
    CodeFact,
    GroupFact,
    OfficeFact,
    OfficeState,
    ParentFact,
    StandingFact,
    SuccessionFact,
    from_micros,
    to_micros,
)


class MembershipChange(NamedTuple):
    """An office that is a group's member at some time only before or only after a change."""

    group: GroupFact
    office_id: str
    is_gained: bool
    at: datetime


def find_affected_offices(
    before: Directory, after: Directory, differences: Iterable[FactDifference], now: datetime
) -> dict[datetime, set[str]]:
    """Return the offices whose place in the hierarchy may differ, by each time that matters."""
    t, starts = to_micros(now), defaultdict[int, set[str]](set)
    for each in differences:
        fact = each.fact
        if isinstance(fact, OfficeFact | StandingFact | ParentFact | CodeFact | SuccessionFact):
            found = starts[max(each.period[0], t)]
            pending = [fact.office_id, getattr(fact, "successor_id", None) or fact.office_id]
            while pending:
                if (key := pending.pop()) not in found:
                    found.add(key)
                    pending += (*before.iter_all_children(key), *after.iter_all_children(key))

    @cache
    def list_scheduled(key: str) -> tuple[set[str], set[int]]:
        """Return an office's parents, and the times of the future changes that concern it."""
        records = [r for directory in (before, after) if (r := directory.get_record(key))]
        times = {f.start for r in records for facts in (r.parents, r.standings) for f in facts}
        times.update(f.effective for old in after.iter_predecessors(key) for f in old.successions)
        return {f.parent_id for r in records for f in r.parents}, {k for k in times if k > t}

    for key in set[str]().union(*starts.values()):
        lineage = [key]
        for above in lineage:  # the list grows while it is iterated over
            parents, times = list_scheduled(above)
            lineage += parents.difference(lineage)
            for time in times:
                starts[time].add(key)
    return {from_micros(start) or now: office_ids for start, office_ids in starts.items()}


def iter_membership_changes(
    before: Directory, after: Directory, groups: OfficeGroups, affected: dict[datetime, set[str]]
) -> Iterator[MembershipChange]:
    """Yield what changes for the ``affected`` offices in the groups that have a rule."""
    for group in groups.groups:
        for start, office_ids in sorted(affected.items()) if group.rule else ():
            at = from_micros(max(to_micros(start), group.start)) or start
            if to_micros(at) < group.end:
                old, new = (
                    select_members(d, groups, group, office_ids, at) for d in (before, after)
                )
                yield from (MembershipChange(group, k, k in new, at) for k in sorted(old ^ new))


def select_members(
    directory: Directory,
    groups: OfficeGroups,
    group: GroupFact,
    office_ids: Iterable[str],
    at: datetime,
) -> set[str]:
    """Return those of some open offices that are members of a group through its rule alone."""
    t = to_micros(at)
    listed = (m for m in groups.members if m.group_id == group.group_id and m.start <= t < m.end)
    return {
        key
        for key in set(office_ids).difference(member.office_id for member in listed)
        if (office := directory.get_office(key, at)) and office.state != OfficeState.CLOSED
        if matches_group_rule(directory, group.rule, key, at, since=group.start)
    }

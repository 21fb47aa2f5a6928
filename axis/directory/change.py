"""Collections of directory facts that describe a whole snapshot or a single change."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Iterable
from typing import Any

from msgspec import Struct, structs

from axis.directory.records import StoredFact
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    CodeFact,
    ContactFact,
    GroupFact,
    MemberFact,
    NameFact,
    OfficeFact,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SystemFact,
)


class DirectoryFacts(Struct, frozen=True, kw_only=True):
    """The stored records from which a snapshot of the office directory is built.

    Each field may be a generator that is read once.
    """

    offices: Iterable[OfficeFact] = ()
    standings: Iterable[StandingFact] = ()
    names: Iterable[NameFact] = ()
    codes: Iterable[CodeFact] = ()
    parents: Iterable[ParentFact] = ()
    contacts: Iterable[ContactFact] = ()
    systems: Iterable[SystemFact] = ()
    actings: Iterable[ActingFact] = ()
    successions: Iterable[SuccessionFact] = ()
    rules: Iterable[RuleFact] = ()
    #: every time at which a fact begins or ends, or None if unknown; complete only after the facts
    #: were read
    instants: Iterable[object] | None = None


class DirectoryChange(Struct, frozen=True, kw_only=True):
    """A change to the office directory, as lists of added and retired records."""

    added: tuple[StoredFact, ...] = ()
    retired: tuple[StoredFact, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.added or self.retired)

    def list_office_ids(self) -> list[str]:
        """Return the ids of the offices whose own facts change, in order of appearance."""
        facts = (*self.added, *self.retired)
        own = (fact for fact in facts if not isinstance(fact, (SystemFact, GroupFact, MemberFact)))
        return list(dict.fromkeys(fact.office_id for fact in own))


class FactDifference(Struct, frozen=True, gc=False):
    """Something that is true only before or only after a change, for the period of its fact."""

    fact: StoredFact
    is_gained: bool

    @property
    def period(self) -> tuple[int, int]:
        """The start and the end of the time that differs."""
        start = getattr(self.fact, "start", getattr(self.fact, "effective", MIN_TIMESTAMP))
        return start, getattr(self.fact, "end", MAX_TIMESTAMP)


def list_differences(change: DirectoryChange) -> list[FactDifference]:
    """Compare the directory before and after a change, at every past and future time.

    A fact that is retired and added again with another period differs only outside the overlap.
    """
    differences = []
    for facts, others, is_gained in (
        (change.added, change.retired, True),
        (change.retired, change.added, False),
    ):
        periods: dict[object, list[Any]] = defaultdict(list)
        for other in others if facts else ():
            periods[_without_period(other)].append(other)
        for fact in facts:
            parts: list[Any] = [fact]
            for same in periods.get(_without_period(fact), ()) if periods else ():
                parts = [rest for part in parts for rest in _subtract(part, same)]
            differences += [FactDifference(part, is_gained) for part in parts]
    return differences


def _without_period(fact: StoredFact) -> object:
    return structs.replace(fact, start=0, end=0) if hasattr(fact, "start") else fact


def _subtract(fact: Any, other: Any) -> list[Any]:
    if not hasattr(fact, "start"):
        return []
    spans = (fact.start, min(fact.end, other.start)), (max(fact.start, other.end), fact.end)
    return [structs.replace(fact, start=start, end=end) for start, end in spans if start < end]


def compute_change_digest(change: DirectoryChange, now: int) -> str:
    """Return a digest that identifies the effect of a change, whatever the order of its facts.

    Changes that take effect at the moment of planning, ``now``, have the same digest at any time.
    """
    lines = sorted(
        repr(
            (
                is_added,
                type(fact).__name__,
                [_normalize_value(v, now) for v in structs.astuple(fact)],
            )
        )
        for is_added, facts in ((True, change.added), (False, change.retired))
        for fact in facts
    )
    return hashlib.sha256("\n".join(lines).encode()).hexdigest()


def _normalize_value(value: object, now: int) -> str | None:
    return None if value == now else str(value)


def collect_change_times(facts: Iterable[StoredFact]) -> set[int]:
    """Return the timestamps at which directory records become valid or expire.

    Timestamps are in microseconds.
    """
    times: set[int] = set()
    for fact in facts:
        if isinstance(fact, SuccessionFact):
            times.add(fact.effective)
        elif not isinstance(fact, (OfficeFact, SystemFact)):
            times.add(fact.start)
            times.add(fact.end)
    return times

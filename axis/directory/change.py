"""Collections of directory facts that describe a whole snapshot or a single change."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from axis.directory.records import StoredFact
from axis.directory.values import (
    ActingFact,
    CodeFact,
    ContactFact,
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

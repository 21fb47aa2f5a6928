"""Group the facts about each office into a record, and look up the facts valid at a time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from operator import attrgetter
from typing import Any, Final, Protocol, TypeVar, cast

from msgspec import Struct

from axis.directory.values import (
    ActingFact,
    CodeFact,
    CodeScheme,
    ContactFact,
    GroupFact,
    MemberFact,
    NameFact,
    Office,
    OfficeFact,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ParentFact,
    ReceiveMethod,
    RuleFact,
    StandingFact,
    SuccessionFact,
    System,
    SystemFact,
    SystemState,
)

#: The kinds of facts that a record keeps, besides the office itself.
OfficeDetailFact = (
    StandingFact
    | NameFact
    | CodeFact
    | ParentFact
    | ContactFact
    | ActingFact
    | SuccessionFact
    | RuleFact
)
SnapshotFact = OfficeFact | SystemFact | OfficeDetailFact
#: Group facts are not part of the snapshot, because routing does not need them.
StoredFact = SnapshotFact | GroupFact | MemberFact


class OfficeRecord(Struct, frozen=True, gc=False):
    """The complete history of one office, including scheduled future changes.

    Each kind of record is in chronological order.
    """

    office_id: str
    kind: str
    standings: tuple[StandingFact, ...] = ()
    names: tuple[NameFact, ...] = ()
    codes: tuple[CodeFact, ...] = ()
    parents: tuple[ParentFact, ...] = ()
    contacts: tuple[ContactFact, ...] = ()
    actings: tuple[ActingFact, ...] = ()
    successions: tuple[SuccessionFact, ...] = ()
    rules: tuple[RuleFact, ...] = ()

    def iter_change_times(self) -> Iterator[int]:
        """Yield every timestamp at which the office's directory data changes."""
        for facts in (self.standings, self.codes, self.names, self.parents, self.actings):
            for fact in cast("tuple[StandingFact, ...]", facts):
                yield fact.start
                yield fact.end
        for rule in self.rules:
            yield rule.start
            yield rule.end
        for onward in self.successions:
            yield onward.effective


#: The field of a record for each kind of fact.
RECORD_FIELD_BY_FACT_TYPE: Final[Mapping[type, str]] = {
    StandingFact: "standings",
    NameFact: "names",
    CodeFact: "codes",
    ParentFact: "parents",
    ContactFact: "contacts",
    ActingFact: "actings",
    SuccessionFact: "successions",
    RuleFact: "rules",
}

#: Preference among the codes of an office: the first scheme wins.
SCHEME_PREFERENCE: Final[Mapping[str, int]] = {
    CodeScheme.QD20.value: 0,
    CodeScheme.QCVN102.value: 1,
    CodeScheme.OTHER.value: 2,
    CodeScheme.STATISTICS.value: 3,
}


class _HasValidityPeriod(Protocol):
    @property
    def start(self) -> int: ...

    @property
    def end(self) -> int: ...


S = TypeVar("S", bound=_HasValidityPeriod)
F = TypeVar("F", bound=Struct)


def find_valid_fact(facts: Iterable[S], t: int) -> S | None:
    """Return the first directory record that is valid at the given time, or None.

    The time is in microseconds.
    """
    for fact in facts:
        if fact.start <= t < fact.end:
            return fact
    return None


#: Sort key for each kind of fact: time first, then content.
_SORT_KEYS: Final[Mapping[type, Callable[[Any], Any]]] = {
    StandingFact: attrgetter("start"),
    NameFact: attrgetter("start", "variant", "name"),
    CodeFact: attrgetter("start", "end", "code", "office_id"),
    ParentFact: attrgetter("start"),
    ContactFact: attrgetter("start"),
    ActingFact: attrgetter("start"),
    SuccessionFact: attrgetter("effective", "succession_id"),
    RuleFact: attrgetter("start", "kind", "matches"),
}


def sort_facts(facts: tuple[F, ...]) -> tuple[F, ...]:
    """Sort directory records of the same type chronologically."""
    return tuple(sorted(facts, key=_SORT_KEYS[type(facts[0])])) if len(facts) > 1 else facts


def group_facts_by(facts: Iterable[F], key: str) -> dict[str, tuple[F, ...]]:
    """Group directory records by a field, and sort each group chronologically."""
    groups: dict[str, tuple[F, ...]] = {}
    several: set[str] = set()
    get = attrgetter(key)
    for fact in facts:
        k = get(fact)
        alone = (fact,)
        have = groups.setdefault(k, alone)
        if have is not alone:
            groups[k] = have + alone
            several.add(k)
    for k in several:
        groups[k] = sort_facts(groups[k])
    return groups


def get_status_at(record: OfficeRecord, t: int) -> StandingFact | None:
    """Return an office's level and state at the given time.

    Return None if the office did not exist yet.
    """
    return find_valid_fact(record.standings, t)


def get_name_at(record: OfficeRecord, t: int) -> str:
    """Return an office's official name at the given time.

    If it had no name at that time, return the name that is nearest in time.
    """
    official = [fact for fact in record.names if not fact.variant]
    fact = find_valid_fact(official, t)
    if fact is None and official:
        past = [candidate for candidate in official if candidate.end <= t]
        fact = past[-1] if past else official[0]
    return fact.name if fact else ""


def get_code_at(record: OfficeRecord, t: int) -> str:
    """Return an office's preferred code at the given time.

    If it had no code at that time, return its last code.
    """
    if len(record.codes) == 1:
        return record.codes[0].code
    live = [fact for fact in record.codes if fact.start <= t < fact.end]
    if not live and record.codes:
        last = max(fact.end for fact in record.codes)
        live = [fact for fact in record.codes if fact.end == last]
    if not live:
        return ""
    if len(live) == 1:
        return live[0].code
    return min(live, key=_get_code_sort_key).code


def _get_code_sort_key(fact: CodeFact) -> tuple[int, int]:
    return SCHEME_PREFERENCE.get(fact.scheme, 9), len(fact.code)


def get_office_at(record: OfficeRecord, t: int) -> Office:
    """Return an office's details as of the given time.

    The state is ``planned`` if the office does not exist yet.
    """
    status = get_status_at(record, t) or (record.standings[0] if record.standings else None)
    state = status.state if status and status.start <= t else OfficeState.PLANNED
    parent = find_valid_fact(record.parents, t)
    return Office(
        office_id=record.office_id,
        code=get_code_at(record, t),
        name=get_name_at(record, t),
        level=OfficeLevel(status.level) if status else OfficeLevel.CENTRAL,
        kind=OfficeKind(record.kind),
        state=OfficeState(state),
        parent_id=parent.parent_id if parent else None,
    )


def build_system_from_fact(fact: SystemFact) -> System:
    """Convert a :class:`SystemFact` to a :class:`System`."""
    return System(
        system_id=fact.system_id,
        name=fact.name,
        receives_by=ReceiveMethod(fact.receives_by),
        state=SystemState(fact.state),
        connected=fact.connected,
    )

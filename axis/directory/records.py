"""Group the facts about each office into a record, and look up the facts valid at a time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from operator import attrgetter
from typing import Any, Final, Protocol, TypeVar, cast

from msgspec import Struct

from axis.directory.values import (
    ActingFact,
    CodeFact,
    ContactFact,
    GroupFact,
    Kind,
    Level,
    MemberFact,
    NameFact,
    Office,
    OfficeFact,
    ParentFact,
    ReceivesBy,
    RuleFact,
    Scheme,
    StandingFact,
    State,
    SuccessionFact,
    System,
    SystemFact,
    SystemState,
)

#: The kinds of facts that a record keeps, besides the office itself.
OfficeRelated = (
    StandingFact
    | NameFact
    | CodeFact
    | ParentFact
    | ContactFact
    | ActingFact
    | SuccessionFact
    | RuleFact
)
Fact = OfficeFact | SystemFact | OfficeRelated
#: Group facts are not part of the snapshot, because routing does not need them.
Recorded = Fact | GroupFact | MemberFact


class Record(Struct, frozen=True, gc=False):
    """All past, present and future facts about one office, in chronological order."""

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

    def instants(self) -> Iterator[int]:
        """Yield every timestamp at which a fact about the office begins or ends."""
        for facts in (self.standings, self.codes, self.names, self.parents):
            for fact in cast("tuple[StandingFact, ...]", facts):
                yield fact.start
                yield fact.end
        for rule in self.rules:
            yield rule.start
            yield rule.end
        for onward in self.successions:
            yield onward.effective


#: The field of a record for each kind of fact.
FIELD_OF: Final[Mapping[type, str]] = {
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
CODE_ORDER: Final[Mapping[str, int]] = {
    Scheme.QD20.value: 0,
    Scheme.QCVN102.value: 1,
    Scheme.OTHER.value: 2,
    Scheme.STATISTICS.value: 3,
}


class _Spanned(Protocol):
    @property
    def start(self) -> int: ...

    @property
    def end(self) -> int: ...


S = TypeVar("S", bound=_Spanned)
F = TypeVar("F", bound=Struct)


def in_force(facts: Iterable[S], t: int) -> S | None:
    """Return the first fact that is valid at a timestamp in microseconds, or None."""
    for fact in facts:
        if fact.start <= t < fact.end:
            return fact
    return None


#: Sort key for each kind of fact: time first, then content.
_ORDER: Final[Mapping[type, Callable[[Any], Any]]] = {
    StandingFact: attrgetter("start"),
    NameFact: attrgetter("start", "variant", "name"),
    CodeFact: attrgetter("start", "end", "code", "office_id"),
    ParentFact: attrgetter("start"),
    ContactFact: attrgetter("start"),
    ActingFact: attrgetter("start"),
    SuccessionFact: attrgetter("effective", "succession_id"),
    RuleFact: attrgetter("start", "kind", "matches"),
}


def ordered(facts: tuple[F, ...]) -> tuple[F, ...]:
    """Sort directory facts of one kind chronologically."""
    return tuple(sorted(facts, key=_ORDER[type(facts[0])])) if len(facts) > 1 else facts


def by_key(facts: Iterable[F], key: str) -> dict[str, tuple[F, ...]]:
    """Group directory facts by one of their fields, sorting each group chronologically."""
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
        groups[k] = ordered(groups[k])
    return groups


def standing_at(record: Record, t: int) -> StandingFact | None:
    """Return an office's level and state at a timestamp, or None before it existed."""
    return in_force(record.standings, t)


def name_at(record: Record, t: int) -> str:
    """Return an office's official name at a timestamp, or else the nearest one in time."""
    official = [fact for fact in record.names if not fact.variant]
    fact = in_force(official, t)
    if fact is None and official:
        past = [candidate for candidate in official if candidate.end <= t]
        fact = past[-1] if past else official[0]
    return fact.name if fact else ""


def code_at(record: Record, t: int) -> str:
    """Return an office's preferred code at a timestamp, or else its last code."""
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
    return min(live, key=_code_order).code


def _code_order(fact: CodeFact) -> tuple[int, int]:
    return CODE_ORDER.get(fact.scheme, 9), len(fact.code)


def office_at(record: Record, t: int) -> Office:
    """Return an office as of a timestamp; its state is ``planned`` before it exists."""
    status = standing_at(record, t) or (record.standings[0] if record.standings else None)
    state = status.state if status and status.start <= t else State.PLANNED
    parent = in_force(record.parents, t)
    return Office(
        office_id=record.office_id,
        code=code_at(record, t),
        name=name_at(record, t),
        level=Level(status.level) if status else Level.CENTRAL,
        kind=Kind(record.kind),
        state=State(state),
        parent_id=parent.parent_id if parent else None,
    )


def system_of_fact(fact: SystemFact) -> System:
    """Convert a :class:`SystemFact` to a :class:`System`."""
    return System(
        system_id=fact.system_id,
        name=fact.name,
        receives_by=ReceivesBy(fact.receives_by),
        state=SystemState(fact.state),
        connected=fact.connected,
    )

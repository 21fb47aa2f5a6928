"""An immutable in-memory snapshot of the directory, used for routing and admission.

A relay loads it once and then follows the versions: :meth:`Directory.advance` builds the next
snapshot from the changed facts, while other threads go on reading this one.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Self

from msgspec import structs

from axis.directory.change import Change, Facts, instants_of
from axis.directory.codes import other_form, readings_of
from axis.directory.errors import OfficeUnknownError
from axis.directory.records import (
    FIELD_OF,
    Fact,
    OfficeRelated,
    Record,
    by_key,
    in_force,
    office_at,
    ordered,
    system_of_fact,
)
from axis.directory.relations import RelationIndex
from axis.directory.resolution import resolve
from axis.directory.values import (
    ALWAYS,
    FOREVER,
    CodeFact,
    GroupFact,
    Held,
    MemberFact,
    Office,
    OfficeFact,
    ReceivesBy,
    Served,
    System,
    SystemFact,
    SystemState,
    micros,
)


class Directory:
    """An immutable snapshot of all offices, codes and systems at one directory version."""

    __slots__ = ("_asked", "_below", "_holders", "_instants", "_records", "_systems", "version")

    def __init__(
        self,
        version: int,
        records: dict[str, Record],
        holders: dict[str, tuple[CodeFact, ...]],
        systems: dict[str, System],
        instants: set[int],
    ) -> None:
        self.version = version
        self._instants = instants
        self._asked: tuple[int, int, dict[str, Served | Held]] = (0, 0, {})
        self._records = records
        self._holders = holders
        self._systems = systems
        self._below: RelationIndex | None = None

    @classmethod
    def build(cls, version: int, facts: Facts) -> Self:
        """Build a directory snapshot from a set of facts."""
        offices = {fact.office_id: fact.kind for fact in facts.offices}
        standings = by_key(facts.standings, "office_id")
        names = by_key(facts.names, "office_id")
        codes: list[CodeFact] = list(facts.codes)
        codes_of = by_key(codes, "office_id")
        parents = by_key(facts.parents, "office_id")
        contacts = by_key(facts.contacts, "office_id")
        actings = by_key(facts.actings, "office_id")
        successions = by_key(facts.successions, "office_id")
        rules = by_key(facts.rules, "office_id")
        records = {
            office_id: Record(
                office_id,
                kind,
                standings.get(office_id, ()),
                names.get(office_id, ()),
                codes_of.get(office_id, ()),
                parents.get(office_id, ()),
                contacts.get(office_id, ()),
                actings.get(office_id, ()),
                successions.get(office_id, ()),
                rules.get(office_id, ()),
            )
            for office_id, kind in offices.items()
        }
        systems = {fact.system_id: system_of_fact(fact) for fact in facts.systems}
        if facts.instants is None:
            instants = {t for record in records.values() for t in record.instants()}
        else:
            instants = {t for t in facts.instants if type(t) is int}
        return cls(version, records, by_key(codes, "code"), systems, instants)

    def advance(self, change: Change, version: int) -> Directory:
        """Return a new snapshot with a change applied, leaving this snapshot unmodified."""
        draft = self.draft()
        draft.apply(change)
        return draft.finish(version)

    def draft(self) -> Draft:
        """Return a mutable copy of the directory on which changes can be tried."""
        return Draft(
            self.version,
            dict(self._records),
            dict(self._holders),
            dict(self._systems),
            set(self._instants),
        )

    def period(self, at: datetime) -> int:
        """Return the number of timestamps up to ``at`` at which any fact changes.

        Results for the same version and the same period are equal, so they can be cached.
        """
        t = micros(at)
        return sum(1 for timestamp in self._instants if timestamp <= t)

    # --- addresses ---

    def find(self, code: str, at: datetime) -> Office | None:
        """Return the office that has a code at the given time, or None."""
        t = micros(at)
        fact = in_force(self._named(code), t)
        return office_at(self._records[fact.office_id], t) if fact else None

    def office_with(self, code: str, at: datetime) -> Office:
        """Return the office that has a code at the given time, or raise an error.

        Raises:
            OfficeUnknownError: no office has the code at that time.
        """
        office = self.find(code, at)
        if office is None:
            raise OfficeUnknownError(code=code, at=at.isoformat())
        return office

    def resolve(
        self,
        code: str,
        at: datetime,
        *,
        scheme: str | None = None,
        subunit: str | None = None,
        document_type: str | None = None,
    ) -> Served | Held:
        """Resolve an office code to the receiving office, or to a reason to hold documents.

        A code in force means its current holder, whoever had it before. ``scheme`` restricts the
        look-up to one list of codes; ``subunit`` and ``document_type`` are used by the rules of
        split offices.

        Raises:
            RecipientUnknownError: no office has or ever had the code.
            RecipientNotYetError: the code takes effect later.
        """
        if document_type is not None and scheme is None and subunit is None:
            result = self.resolve(code, at)
            if not result.by_rule:
                return result  # the common case: no rule depends on the document type
        t = micros(at)
        plain = scheme is None and subunit is None and document_type is None
        if plain:
            start, end, cache = self._asked
            if not start <= t < end:
                cache = self._new_answer_cache(t)
            cached = cache.get(code)
            if cached is not None:
                return cached
        result = resolve(
            self._records,
            self._named(code),
            code,
            t,
            scheme=scheme,
            subunit=subunit,
            document_type=document_type,
        )
        if plain:
            cache[code] = result
        return result

    def _named(self, code: str) -> tuple[CodeFact, ...]:
        """Return the holders of a code, falling back to its normalised or equivalent form."""
        found = self._holders.get(code)
        if found is None:
            plain = "".join(code.split()).strip(",;").upper()
            found = self._holders.get(plain) or self._holders.get(other_form(plain), ())
        return found

    def _new_answer_cache(self, t: int) -> dict[str, Served | Held]:
        """Start a cache of resolved addresses that is valid until any fact next changes.

        Between two such changes, the result for a code does not depend on the time.
        """
        past = [timestamp for timestamp in self._instants if timestamp <= t]
        future = [timestamp for timestamp in self._instants if timestamp > t]
        cache: dict[str, Served | Held] = {}
        self._asked = (max(past, default=ALWAYS), min(future, default=FOREVER), cache)
        return cache

    def office(self, office_id: str, at: datetime) -> Office | None:
        """Return the office with the given id as of the time ``at``, or None."""
        record = self._records.get(office_id)
        return office_at(record, micros(at)) if record else None

    def record(self, office_id: str) -> Record | None:
        """Return every fact about an office."""
        return self._records.get(office_id)

    def records(self) -> Iterator[Record]:
        """Yield the record of every office, in the order in which they were added."""
        return iter(self._records.values())

    def holders(self, code: str) -> tuple[CodeFact, ...]:
        """Return the past, present and future holders of a code, in chronological order.

        If no office has the exact code, it may also be written in lower case, in its equivalent
        form (``H41`` for ``000.00.00.H41``), or without the leading zeros that spreadsheets remove.
        """
        found = self._holders.get(code)
        if found is None:
            for other in readings_of(code):
                if found := self._holders.get(other):
                    return found
        return found or ()

    def children(self, office_id: str, at: datetime) -> Iterator[str]:
        """Yield the ids of an office's direct children at the given time."""
        t = micros(at)
        for child_id in self._index().children.get(office_id, {}):
            parent = in_force(self._records[child_id].parents, t)
            if parent and parent.parent_id == office_id:
                yield child_id

    def every_child(self, office_id: str) -> Iterator[str]:
        """Yield the past, present and future direct children of an office."""
        for child_id in self._index().children.get(office_id, {}):
            if any(fact.parent_id == office_id for fact in self._records[child_id].parents):
                yield child_id

    def predecessors(self, office_id: str) -> Iterator[Record]:
        """Yield the records of all predecessors of an office."""
        for old_id in self._index().predecessors.get(office_id, {}):
            record = self._records[old_id]
            if any(fact.successor_id == office_id for fact in record.successions):
                yield record

    def _index(self) -> RelationIndex:
        """Return the index of children and predecessors, built on first use."""
        if self._below is None:
            self._below = RelationIndex()
            for record in self._records.values():
                for parent in record.parents:
                    self._below.learn(parent)
                for onward in record.successions:
                    self._below.learn(onward)
        return self._below

    def __len__(self) -> int:
        return len(self._records)

    # --- systems ---

    def system(self, system_id: str) -> System | None:
        """Return a system by its id."""
        return self._systems.get(system_id)

    def systems(self) -> Mapping[str, System]:
        """Return all systems by id."""
        return self._systems

    def is_peer(self, system_id: str | None) -> bool:
        """Return whether a system represents another axis installation."""
        system = self._systems.get(system_id or "")
        return system is not None and system.receives_by == ReceivesBy.PEER

    def system_of(self, office_id: str, at: datetime) -> System | None:
        """Return the system that acts for an office at ``at``, or None if it has no system."""
        record = self._records.get(office_id)
        fact = in_force(record.actings, micros(at)) if record else None
        return self._systems.get(fact.system_id) if fact else None

    def offices_of(self, system_id: str, at: datetime) -> list[Office]:
        """Return the offices that are assigned to a system at the given time."""
        t = micros(at)
        return [
            office_at(record, t)
            for record in self.records()
            if (acting := in_force(record.actings, t)) and acting.system_id == system_id
        ]

    def every_office_of(self, system_id: str) -> list[Record]:
        """Return the offices that are assigned to a system at any time, past or future."""
        return [
            record
            for record in self.records()
            if any(acting.system_id == system_id for acting in record.actings)
        ]

    def may_act(self, system_id: str, office_id: str, at: datetime) -> bool:
        """Return whether a system may send and receive for an office at ``at``."""
        system = self.system_of(office_id, at)
        return (
            system is not None
            and system.system_id == system_id
            and system.state == SystemState.ACTIVE
        )


class Draft(Directory):
    """A mutable copy of the directory that accumulates changes into a single net change."""

    __slots__ = ("_added", "_retired")

    def __init__(
        self,
        version: int,
        records: dict[str, Record],
        holders: dict[str, tuple[CodeFact, ...]],
        systems: dict[str, System],
        instants: set[int],
    ) -> None:
        super().__init__(version, records, holders, systems, instants)
        self._added: dict[Fact, None] = {}
        self._retired: dict[Fact, None] = {}

    def apply(self, change: Change) -> None:
        """Apply a change to this draft of the directory."""
        self._instants |= instants_of(change.added)
        self._asked = (0, 0, {})
        for fact in change.retired:
            if isinstance(fact, (GroupFact, MemberFact)):
                continue
            if fact in self._added:
                del self._added[fact]
            else:
                self._retired[fact] = None
            self._remove_fact(fact)
        for fact in change.added:
            if isinstance(fact, (GroupFact, MemberFact)):
                continue
            if fact in self._retired:
                del self._retired[fact]
            else:
                self._added[fact] = None
            if isinstance(fact, SystemFact):
                self._systems[fact.system_id] = system_of_fact(fact)
            elif isinstance(fact, OfficeFact):
                self._records.setdefault(fact.office_id, Record(fact.office_id, fact.kind))
            else:
                self._add_fact(fact)

    def change(self) -> Change:
        """Return the draft's net change, omitting facts that were added and retired again."""
        return Change(added=tuple(self._added), retired=tuple(self._retired))

    def finish(self, version: int) -> Directory:
        """Convert the draft to a directory snapshot; the draft must not be used afterwards."""
        return Directory(version, self._records, self._holders, self._systems, self._instants)

    def _add_fact(self, fact: OfficeRelated) -> None:
        record, name = self._records[fact.office_id], FIELD_OF[type(fact)]
        together = ordered((*getattr(record, name), fact))
        self._records[fact.office_id] = structs.replace(record, **{name: together})
        if isinstance(fact, CodeFact):
            self._holders[fact.code] = ordered((*self._holders.get(fact.code, ()), fact))
        elif self._below is not None:
            self._below.learn(fact)

    def _remove_fact(self, fact: Fact) -> None:
        if isinstance(fact, SystemFact):
            self._systems.pop(fact.system_id, None)
            return
        if isinstance(fact, OfficeFact):
            self._records.pop(fact.office_id, None)
            return
        record, name = self._records.get(fact.office_id), FIELD_OF[type(fact)]
        if record is not None:
            kept = tuple(f for f in getattr(record, name) if f != fact)
            self._records[fact.office_id] = structs.replace(record, **{name: kept})
        if isinstance(fact, CodeFact):
            left = tuple(f for f in self._holders.get(fact.code, ()) if f != fact)
            if left:
                self._holders[fact.code] = left
            else:
                self._holders.pop(fact.code, None)

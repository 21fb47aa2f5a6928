"""An immutable in-memory snapshot of the directory, used for routing and admission.

A relay loads it once and then follows the versions: :meth:`Directory.advance` builds the next
snapshot from the changed facts, while other threads go on reading this one.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from itertools import chain
from typing import Self

from msgspec import structs

from axis.directory.change import DirectoryChange, DirectoryFacts, collect_change_times
from axis.directory.codes import get_equivalent_code, list_code_corrections
from axis.directory.errors import OfficeUnknownError
from axis.directory.records import (
    RECORD_FIELD_BY_FACT_TYPE,
    OfficeDetailFact,
    OfficeRecord,
    SnapshotFact,
    build_system_from_fact,
    find_valid_fact,
    get_office_at,
    group_facts_by,
    sort_facts,
)
from axis.directory.relations import OfficeRelationIndex
from axis.directory.resolution import resolve_address
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    CodeFact,
    GroupFact,
    HeldAddress,
    MemberFact,
    Office,
    OfficeFact,
    ReceiveMethod,
    ResolvedAddress,
    System,
    SystemFact,
    SystemState,
    to_micros,
)


class Directory:
    """An immutable snapshot of all offices, codes and systems at one directory version."""

    __slots__ = ("_asked", "_below", "_holders", "_instants", "_records", "_systems", "version")

    def __init__(
        self,
        version: int,
        records: dict[str, OfficeRecord],
        holders: dict[str, tuple[CodeFact, ...]],
        systems: dict[str, System],
        instants: set[int],
        relations: OfficeRelationIndex | None = None,
    ) -> None:
        self.version = version
        self._instants = instants
        self._asked: tuple[int, int, dict[str, ResolvedAddress | HeldAddress]] = (0, 0, {})
        self._records = records
        self._holders = holders
        self._systems = systems
        self._below = relations

    @classmethod
    def build(cls, version: int, facts: DirectoryFacts) -> Self:
        """Build a directory snapshot from stored records."""
        offices = {fact.office_id: fact.kind for fact in facts.offices}
        standings = group_facts_by(facts.standings, "office_id")
        names = group_facts_by(facts.names, "office_id")
        codes: list[CodeFact] = list(facts.codes)
        codes_of = group_facts_by(codes, "office_id")
        parents = group_facts_by(facts.parents, "office_id")
        contacts = group_facts_by(facts.contacts, "office_id")
        actings = group_facts_by(facts.actings, "office_id")
        successions = group_facts_by(facts.successions, "office_id")
        rules = group_facts_by(facts.rules, "office_id")
        records = {
            office_id: OfficeRecord(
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
        systems = {fact.system_id: build_system_from_fact(fact) for fact in facts.systems}
        if facts.instants is None:
            instants = {t for record in records.values() for t in record.iter_change_times()}
        else:
            instants = {t for t in facts.instants if type(t) is int}
        return cls(version, records, group_facts_by(codes, "code"), systems, instants)

    def advance(self, change: DirectoryChange, version: int) -> Directory:
        """Return a new snapshot with a change applied, leaving this snapshot unmodified."""
        draft = self.create_draft()
        draft.apply(change)
        return draft.finish(version)

    def create_draft(self) -> DirectoryDraft:
        """Return a mutable copy of the directory for trying out changes."""
        return DirectoryDraft(
            self.version,
            dict(self._records),
            dict(self._holders),
            dict(self._systems),
            set(self._instants),
            OfficeRelationIndex(self._below) if self._below else None,
        )

    def get_period_index(self, at: datetime) -> int:
        """Return the index of the period between directory changes that contains a given time.

        The index is the number of distinct change times up to ``at``.

        Results for the same version and the same period are equal, so they can be cached.
        """
        t = to_micros(at)
        return sum(1 for timestamp in self._instants if timestamp <= t)

    # --- addresses ---

    def find(self, code: str, at: datetime) -> Office | None:
        """Return the office that has a code at the given time, or None."""
        t = to_micros(at)
        fact = find_valid_fact(self._lookup_holders(code), t)
        return get_office_at(self._records[fact.office_id], t) if fact else None

    def require_office(self, code: str, at: datetime) -> Office:
        """Return the office that has a code at the given time, or raise an error.

        Raises:
            OfficeUnknownError: no office has the code at that time.
        """
        office = self.find(code, at)
        if office is None:
            raise OfficeUnknownError(code=code, at=at.isoformat())
        return office

    def resolve_through(
        self,
        code: str,
        office_id: str,
        at: datetime,
        *,
        document_type: str | None = None,
        subunit: str | None = None,
    ) -> ResolvedAddress | HeldAddress:
        """Resolve a code like :meth:`resolve`, for a document that is already with an office.

        If several offices have had the code, start from the one that leads to ``office_id``.

        Raises:
            RecipientUnknownError: no office has or ever had the code.
            RecipientNotYetError: the code takes effect later.
        """
        current = self.resolve(code, at, subunit=subunit, document_type=document_type)
        holders, t = self._lookup_holders(code), to_micros(at)
        former = (
            resolve_address(
                self._records, [fact], code, t, subunit=subunit, document_type=document_type
            )
            for fact in reversed(holders)
            if fact.start <= t and fact.office_id != current.written_office_id
        )
        for result in chain([current], former):
            if office_id in {result.written_office_id, *(step.to_office_id for step in result.via)}:
                return result
        return current

    def resolve(
        self,
        code: str,
        at: datetime,
        *,
        scheme: str | None = None,
        subunit: str | None = None,
        document_type: str | None = None,
    ) -> ResolvedAddress | HeldAddress:
        """Resolve an office code to the office that should receive its documents.

        If the documents must be held, return the reason instead.

        A code in force means its current holder, whoever had it before. ``scheme`` restricts the
        look-up to one list of codes; ``subunit`` and ``document_type`` are used by the rules of
        split offices.

        Raises:
            RecipientUnknownError: no office has or ever had the code.
            RecipientNotYetError: the code takes effect later.
        """
        if scheme is None and (document_type is not None or subunit is not None):
            result = self.resolve(code, at)
            if not result.by_rule:
                return result  # the common case: no rule depends on the document
        t = to_micros(at)
        plain = scheme is None and subunit is None and document_type is None
        if plain:
            start, end, cache = self._asked
            if not start <= t < end:
                cache = self._new_resolution_cache(t)
            cached = cache.get(code)
            if cached is not None:
                return cached
        result = resolve_address(
            self._records,
            self._lookup_holders(code),
            code,
            t,
            scheme=scheme,
            subunit=subunit,
            document_type=document_type,
        )
        if plain:
            cache[code] = result
        return result

    def _lookup_holders(self, code: str) -> tuple[CodeFact, ...]:
        """Return the records that assign a code to offices.

        If the code is unknown, its normalised and equivalent forms are tried.
        """
        found = self._holders.get(code)
        if found is None:
            plain = "".join(code.split()).strip(",;").upper()
            found = self._holders.get(plain) or self._holders.get(get_equivalent_code(plain), ())
        return found

    def _new_resolution_cache(self, t: int) -> dict[str, ResolvedAddress | HeldAddress]:
        """Create an address cache that is valid until the next scheduled directory change.

        Between two such changes, the result for a code does not depend on the time.
        """
        cache: dict[str, ResolvedAddress | HeldAddress] = {}
        self._asked = (*self.find_stable_period(t), cache)
        return cache

    def find_stable_period(self, t: int) -> tuple[int, int]:
        """Return the period around a time in which no change takes effect, in microseconds."""
        past = [timestamp for timestamp in self._instants if timestamp <= t]
        future = [timestamp for timestamp in self._instants if timestamp > t]
        return max(past, default=MIN_TIMESTAMP), min(future, default=MAX_TIMESTAMP)

    def get_office(self, office_id: str, at: datetime) -> Office | None:
        """Return the office with the given id as of the given time, or None."""
        record = self._records.get(office_id)
        return get_office_at(record, to_micros(at)) if record else None

    def get_record(self, office_id: str) -> OfficeRecord | None:
        """Return the complete history of an office."""
        return self._records.get(office_id)

    def iter_records(self) -> Iterator[OfficeRecord]:
        """Yield the record of every office, in the order in which they were added."""
        return iter(self._records.values())

    def get_code_holders(self, code: str) -> tuple[CodeFact, ...]:
        """Return all assignments of a code to offices, in chronological order.

        If no office has the exact code, it may also be written in lower case, in its equivalent
        form (``H41`` for ``000.00.00.H41``), or without the leading zeros that spreadsheets remove.
        """
        found = self._holders.get(code)
        if found is None:
            for other in list_code_corrections(code):
                if found := self._holders.get(other):
                    return found
        return found or ()

    def iter_children(self, office_id: str, at: datetime) -> Iterator[str]:
        """Yield the ids of an office's direct children at the given time."""
        t = to_micros(at)
        for child_id in self._get_relation_index().children.get(office_id, {}):
            child = self._records.get(child_id)
            parent = find_valid_fact(child.parents, t) if child else None
            if parent and parent.parent_id == office_id:
                yield child_id

    def iter_all_children(self, office_id: str) -> Iterator[str]:
        """Yield the ids of all past, present and future direct children of an office."""
        for child_id in self._get_relation_index().children.get(office_id, {}):
            child = self._records.get(child_id)
            if child and any(fact.parent_id == office_id for fact in child.parents):
                yield child_id

    def iter_predecessors(self, office_id: str) -> Iterator[OfficeRecord]:
        """Yield the records of all predecessors of an office."""
        for old_id in self._get_relation_index().predecessors.get(office_id, {}):
            record = self._records.get(old_id)
            if record and any(fact.successor_id == office_id for fact in record.successions):
                yield record

    def _get_relation_index(self) -> OfficeRelationIndex:
        """Return the index of child and predecessor offices, building it on first use."""
        if self._below is None:
            index = OfficeRelationIndex()
            for record in self._records.values():
                for parent in record.parents:
                    index.add_fact(parent)
                for onward in record.successions:
                    index.add_fact(onward)
            self._below = index  # other threads must never see a partial index
        return self._below

    def __len__(self) -> int:
        return len(self._records)

    # --- systems ---

    def get_system(self, system_id: str) -> System | None:
        """Return a system by its id."""
        return self._systems.get(system_id)

    def get_systems(self) -> Mapping[str, System]:
        """Return all registered systems, keyed by id."""
        return self._systems

    def is_peer(self, system_id: str | None) -> bool:
        """Return whether a registered system represents a peer installation."""
        system = self._systems.get(system_id or "")
        return system is not None and system.receives_by == ReceiveMethod.PEER

    def get_office_system(self, office_id: str, at: datetime) -> System | None:
        """Return the system that is assigned to an office at the given time, or None."""
        record = self._records.get(office_id)
        fact = find_valid_fact(record.actings, to_micros(at)) if record else None
        return self._systems.get(fact.system_id) if fact else None

    def list_system_offices(self, system_id: str, at: datetime) -> list[Office]:
        """Return the offices that are assigned to a system at the given time."""
        t = to_micros(at)
        return [
            get_office_at(record, t)
            for record in self.iter_records()
            if (acting := find_valid_fact(record.actings, t)) and acting.system_id == system_id
        ]

    def list_all_system_offices(self, system_id: str) -> list[OfficeRecord]:
        """Return the offices that are assigned to a system at any time, past or future."""
        found = {
            record.office_id: record
            for record in self.iter_records()
            for acting in record.actings
            if acting.system_id == system_id
        }
        return list(found.values())

    def can_act_for(self, system_id: str, office_id: str, at: datetime) -> bool:
        """Return whether a system may send and receive for an office at the given time."""
        system = self.get_office_system(office_id, at)
        return (
            system is not None
            and system.system_id == system_id
            and system.state == SystemState.ACTIVE
        )


class DirectoryDraft(Directory):
    """A mutable copy of the directory that accumulates changes into a single net change."""

    __slots__ = ("_added", "_retired")

    def __init__(
        self,
        version: int,
        records: dict[str, OfficeRecord],
        holders: dict[str, tuple[CodeFact, ...]],
        systems: dict[str, System],
        instants: set[int],
        relations: OfficeRelationIndex | None = None,
    ) -> None:
        super().__init__(version, records, holders, systems, instants, relations)
        self._added: dict[SnapshotFact, None] = {}
        self._retired: dict[SnapshotFact, None] = {}

    def apply(self, change: DirectoryChange) -> None:
        """Apply a change to this draft of the directory."""
        self._instants |= collect_change_times(change.added)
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
                self._systems[fact.system_id] = build_system_from_fact(fact)
            elif isinstance(fact, OfficeFact):
                self._records.setdefault(fact.office_id, OfficeRecord(fact.office_id, fact.kind))
            else:
                self._add_fact(fact)

    def get_net_change(self) -> DirectoryChange:
        """Return the net change that has been made to this draft.

        Records that were added and then retired are omitted.
        """
        return DirectoryChange(added=tuple(self._added), retired=tuple(self._retired))

    def finish(self, version: int) -> Directory:
        """Convert the draft to a directory snapshot.

        The draft must not be used afterwards.
        """
        return Directory(
            version, self._records, self._holders, self._systems, self._instants, self._below
        )

    def _add_fact(self, fact: OfficeDetailFact) -> None:
        record, name = self._records[fact.office_id], RECORD_FIELD_BY_FACT_TYPE[type(fact)]
        together = sort_facts((*getattr(record, name), fact))
        self._records[fact.office_id] = structs.replace(record, **{name: together})
        if isinstance(fact, CodeFact):
            self._holders[fact.code] = sort_facts((*self._holders.get(fact.code, ()), fact))
        elif self._below is not None:
            self._below.add_fact(fact)

    def _remove_fact(self, fact: SnapshotFact) -> None:
        if isinstance(fact, SystemFact):
            self._systems.pop(fact.system_id, None)
            return
        if isinstance(fact, OfficeFact):
            self._records.pop(fact.office_id, None)
            return
        record, name = self._records.get(fact.office_id), RECORD_FIELD_BY_FACT_TYPE[type(fact)]
        if record is not None:
            kept = tuple(f for f in getattr(record, name) if f != fact)
            self._records[fact.office_id] = structs.replace(record, **{name: kept})
        if isinstance(fact, CodeFact):
            left = tuple(f for f in self._holders.get(fact.code, ()) if f != fact)
            if left:
                self._holders[fact.code] = left
            else:
                self._holders.pop(fact.code, None)

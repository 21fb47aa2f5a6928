"""Resolve the offices that a reorganisation names, and check it for conflicts."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any

from axis.directory.codes import guess_code_scheme
from axis.directory.office_rows import derive_office_id
from axis.directory.records import (
    OfficeRecord,
    SnapshotFact,
    find_valid_fact,
    get_code_at,
    get_name_at,
    get_status_at,
)
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.snapshot import DirectoryDraft
from axis.directory.values import (
    MAX_TIMESTAMP,
    CodeFact,
    NameFact,
    OfficeFact,
    OfficeState,
    ParentFact,
    StandingFact,
    from_micros,
)
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector


class ReorganisationResolver:
    """A helper that looks up or creates the offices involved in a reorganisation.

    It collects the new directory records and any problems.
    """

    def __init__(
        self, draft: DirectoryDraft, act: OfficeReorganisation, problems: TableErrorCollector
    ) -> None:
        self.draft = draft
        self.act = act
        self.problems = problems
        self.added: list[SnapshotFact] = []
        self.retired: list[SnapshotFact] = []
        words = [act.kind, *act.old, str(act.at), *(s.code for s in act.new), act.legal_basis]
        self.succession_id = hashlib.sha256("|".join(words).encode()).hexdigest()[:20]

    # --- the offices of the reorganisation ---

    def _find_predecessor(self, code: str) -> OfficeRecord | None:
        """Return the active office that had the given code just before the reorganisation."""
        t = self.act.at
        holders = self.draft.get_code_holders(code)
        fact = find_valid_fact(holders, t - 1)
        record = self.draft.get_record(fact.office_id) if fact else None
        if record is not None:
            status = get_status_at(record, t - 1)
            if status is not None and status.state != OfficeState.CLOSED:
                return record
        if not holders:
            self._add_problem("office.unknown", code=code, at=format_micros(t))
        elif all(fact.start >= t for fact in holders):
            self._add_problem(
                "directory.before-existence",
                code=code,
                start=format_micros(holders[0].start),
                at=format_micros(t),
            )
        else:
            end = max(fact.end for fact in holders if fact.end < MAX_TIMESTAMP or record)
            self._add_problem("directory.already-closed", code=code, end=format_micros(end))
        return None

    def _resolve_successor(
        self, successor: SuccessorOffice, olds: Sequence[OfficeRecord]
    ) -> OfficeRecord | None:
        if successor.name:
            return self._create_successor(successor, olds)
        t = self.act.at
        for timestamp in (t - 1, t):
            fact = find_valid_fact(self.draft.get_code_holders(successor.code), timestamp)
            record = self.draft.get_record(fact.office_id) if fact else None
            if record is None:
                continue
            status = get_status_at(record, t)
            if status is not None and status.state in (OfficeState.ACTIVE, OfficeState.SUSPENDED):
                self._refuse_cycle(record, olds)
                return record
        self._add_problem("directory.successor-missing", code=successor.code, at=format_micros(t))
        return None

    def _create_successor(
        self, successor: SuccessorOffice, olds: Sequence[OfficeRecord]
    ) -> OfficeRecord | None:
        """Create a successor office, with defaults taken from its first predecessor."""
        t, act, first = self.act.at, self.act, olds[0]
        for fact in self.draft.get_code_holders(successor.code):
            mine = any(fact.office_id == old.office_id for old in olds)
            if fact.end > t and not mine:
                self._report_code_taken(successor.code, fact)
                return None
            if fact.end <= t and not mine and not self._has_succession_path(fact.office_id, olds):
                self._report_code_taken(successor.code, fact)
                return None
        status = get_status_at(first, t - 1)
        level = act.level or (status.level if status else "")
        parent = find_valid_fact(first.parents, t - 1)
        parent_id = parent.parent_id if parent else None
        if act.parent:
            above = self._resolve_parent(act.parent, None)
            parent_id = above.office_id if above else None
        office_id = derive_office_id(successor.code, t)
        facts: list[Any] = [
            StandingFact(office_id, str(level), OfficeState.ACTIVE, t, MAX_TIMESTAMP),
            NameFact(office_id, successor.name, False, t, MAX_TIMESTAMP),
            CodeFact(
                office_id, successor.code, guess_code_scheme(successor.code), t, MAX_TIMESTAMP
            ),
        ]
        if parent_id:
            facts.append(ParentFact(office_id, parent_id, t, MAX_TIMESTAMP))
        self.added += [OfficeFact(office_id, first.kind), *facts]
        return OfficeRecord(
            office_id=office_id,
            kind=first.kind,
            standings=(facts[0],),
            names=(facts[1],),
            codes=(facts[2],),
            parents=tuple(facts[3:]),
        )

    def _resolve_parent(self, code: str, child: OfficeRecord | None) -> OfficeRecord | None:
        fact = find_valid_fact(self.draft.get_code_holders(code), self.act.at)
        parent = self.draft.get_record(fact.office_id) if fact else None
        if parent is None:
            self._add_problem(
                "directory.successor-missing", code=code, at=format_micros(self.act.at)
            )
            return None
        above: OfficeRecord | None = parent
        way = [code]
        while above is not None and child is not None:
            if above.office_id == child.office_id:
                child_code = get_code_at(child, self.act.at - 1)
                self._add_problem(
                    "directory.parent-cycle", code=child_code, way=" → ".join([child_code, *way])
                )
                return None
            up = find_valid_fact(above.parents, self.act.at)
            above = self.draft.get_record(up.parent_id) if up else None
            way.append(get_code_at(above, self.act.at) if above else "")
        return parent

    # --- conflicts ---

    def _refuse_orphans(self, old: OfficeRecord) -> None:
        at = from_micros(self.act.at)
        left = list(self.draft.iter_children(old.office_id, at)) if at else []
        if left:
            example = self.draft.get_record(left[0])
            self._add_problem(
                "directory.orphan-offices",
                code=get_code_at(old, self.act.at - 1),
                count=len(left),
                at=format_micros(self.act.at),
                example=get_code_at(example, self.act.at) if example else "",
            )

    def _refuse_own_ancestor(self, into: OfficeRecord, old: OfficeRecord) -> None:
        """Refuse a successor below the merged office, because it would become its own ancestor."""
        if self.draft.get_record(into.office_id) is not None:
            self._resolve_parent(get_code_at(into, self.act.at), old)

    def _refuse_cycle(self, into: OfficeRecord, olds: Sequence[OfficeRecord]) -> None:
        for old in olds:
            if old.office_id != into.office_id and self._has_succession_path(into.office_id, [old]):
                code = get_code_at(old, self.act.at - 1)
                way = f"{code} → {get_code_at(into, self.act.at)} → … → {code}"
                self._add_problem("directory.succession-cycle", code=code, way=way)

    def _has_succession_path(self, office_id: str, targets: Sequence[OfficeRecord]) -> bool:
        """Return whether any target office is a direct or indirect successor of an office."""
        wanted = {record.office_id for record in targets}
        seen = {office_id}
        queue = [office_id]
        while queue:
            record = self.draft.get_record(queue.pop())
            for fact in record.successions if record else ():
                successor = fact.successor_id
                if successor in wanted:
                    return True
                if successor and successor not in seen:
                    seen.add(successor)
                    queue.append(successor)
        return False

    def _is_code_available(self, code: str, new_holder: OfficeRecord) -> bool:
        """Return whether a code can be assigned to an office, and record a problem if not.

        The code is unavailable if another office has it, or had it and ``new_holder`` is not its
        successor.
        """
        for fact in self.draft.get_code_holders(code):
            if fact.office_id == new_holder.office_id:
                continue
            if fact.end > self.act.at or not self._has_succession_path(
                fact.office_id, [new_holder]
            ):
                self._report_code_taken(code, fact)
                return False
        return True

    def _report_code_taken(self, code: str, fact: CodeFact) -> None:
        record = self.draft.get_record(fact.office_id)
        name = get_name_at(record, fact.start) if record else ""
        self._add_problem("directory.code-taken", code=code, name=name, office_id=fact.office_id)

    def _report_later_facts(self, what: str, record: OfficeRecord, start: int) -> None:
        office = get_code_at(record, self.act.at - 1)
        self._add_problem(
            "directory.later-facts", what=what, office=office, start=format_micros(start)
        )

    def _add_problem(self, problem: str, /, **facts: str | int) -> None:
        self.problems.add(AxisError(problem, place=self.act.place, **facts))


def format_micros(t: int) -> str:
    """Format a timestamp in microseconds as ISO 8601 text."""
    at = from_micros(t)
    return at.isoformat().replace("+00:00", "Z") if at else "–"

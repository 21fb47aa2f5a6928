"""Plan reorganisations of offices as changes to the directory's facts.

A reorganisation changes nothing before its effective time. The facts that it ends keep their start,
and new facts start at the effective time. A reorganisation can therefore be recorded well in
advance and takes effect automatically. It can be undone by retiring the facts that it added and
restoring the facts that it retired.

Cycles are impossible: a successor must be active when it succeeds, a closed office never reopens,
and a reorganisation is refused if later recorded ones depend on the state before it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from msgspec import structs

from axis.directory.borders import plan_border_crossings
from axis.directory.change import DirectoryChange
from axis.directory.codes import guess_code_scheme, normalize_new_code, normalize_new_name
from axis.directory.errors import DirectoryRefusedError
from axis.directory.parties import ReorganisationResolver, format_micros
from axis.directory.records import (
    OfficeRecord,
    find_valid_fact,
    get_code_at,
    get_name_at,
    get_status_at,
)
from axis.directory.reorganisations import (
    OfficeReorganisation,
    SuccessorOffice,
    read_reorganisation_plan,
)
from axis.directory.snapshot import Directory, DirectoryDraft
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    CodeFact,
    OfficeFact,
    OfficeState,
    ParentFact,
    RuleFact,
    SplitRuleKind,
    StandingFact,
    SuccessionFact,
    SuccessionKind,
    from_micros,
)
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector
from axis.formats.reading import ParsedTable

#: Each change reads the history of its offices, so a plan may not let one history grow at will.
_MAX_CHANGES_PER_OFFICE: Final = 50


def apply_reorganisations(
    directory: Directory, acts: Iterable[OfficeReorganisation], problems: TableErrorCollector
) -> DirectoryDraft:
    """Apply reorganisations in order to a new draft of the directory.

    Invalid reorganisations are skipped.
    """
    draft, counts = directory.create_draft(), Counter[str]()
    for act in problems.until_full(acts):
        before = len(problems)
        try:
            change = _ReorganisationPlanner(draft, _normalize_codes(draft, act), problems).run()
            if len(problems) == before:
                counts.update(change.list_office_ids())
                if any(counts[key] > _MAX_CHANGES_PER_OFFICE for key in change.list_office_ids()):
                    error = AxisError(
                        "directory.many-changes", place=act.place, limit=_MAX_CHANGES_PER_OFFICE
                    )
                    problems.add(error)
                    break
                draft.apply(change)
                draft.apply(plan_border_crossings(draft, change, act.at, named_system=act.system))
        except AxisError as error:
            problems.add(AxisError(error.code, place=act.place, **error.refusal.facts))
    return draft


def _normalize_codes(draft: DirectoryDraft, act: OfficeReorganisation) -> OfficeReorganisation:
    """Return a reorganisation with its office codes spelled as in the directory.

    Raises:
        AxisError: a new code or name is invalid.
    """

    def settle(code: str) -> str:
        holders = draft.get_code_holders(code) if code else ()
        return holders[0].code if holders else code

    def check(successor: SuccessorOffice) -> SuccessorOffice:
        if not successor.name and act.kind is not SuccessionKind.RECODE:
            return SuccessorOffice(code=settle(successor.code))
        code = normalize_new_code(successor.code, draft.get_code_holders(successor.code))
        return SuccessorOffice(
            code=code, name=successor.name and normalize_new_name(successor.name)
        )

    return replace(
        act,
        name=act.name and normalize_new_name(act.name),
        old=tuple(map(settle, act.old)),
        new=tuple(map(check, act.new)),
        parent=settle(act.parent),
        default=settle(act.default),
        subunits={name: settle(code) for name, code in act.subunits.items()},
        document_types={name: settle(code) for name, code in act.document_types.items()},
    )


class _ReorganisationPlanner(ReorganisationResolver):
    """A planner that computes the directory change for one reorganisation."""

    def run(self) -> DirectoryChange:
        """Return the directory change for the reorganisation, recording any problems."""
        olds = [
            record for code in self.act.old if (record := self._find_predecessor(code)) is not None
        ]
        if len(olds) == len(self.act.old):
            plan = {
                SuccessionKind.MERGE: self._merge,
                SuccessionKind.SPLIT: self._split,
                SuccessionKind.RENAME: self._rename,
                SuccessionKind.RECODE: self._recode,
                SuccessionKind.MOVE: self._move,
                SuccessionKind.CLOSE: self._close_all,
            }[self.act.kind]
            plan(olds)
        return DirectoryChange(added=tuple(self.added), retired=tuple(self.retired))

    # --- kinds of reorganisation ---

    def _merge(self, olds: Sequence[OfficeRecord]) -> None:
        if len(self.act.new) != 1:
            self._add_problem(
                "directory.nothing-to-change", kind=self.act.kind, code=" ".join(self.act.old)
            )
            return
        into = self._resolve_successor(self.act.new[0], olds)
        if into is None:
            return
        for old in olds:
            if old.office_id != into.office_id:
                self._refuse_own_ancestor(into, old)
                self._add_successions(old, [into])
                self._close(old)
                self._move_children(old, into)
        self._inherit_system(olds, into)

    def _split(self, olds: Sequence[OfficeRecord]) -> None:
        (old, *others) = olds
        into = [self._resolve_successor(successor, olds) for successor in self.act.new]
        if others or len({successor.code for successor in self.act.new}) < max(len(into), 2):
            self._add_problem(
                "directory.nothing-to-change", kind=self.act.kind, code=" ".join(self.act.old)
            )
            return
        successors = [record for record in into if record is not None]
        if len(successors) < len(into):
            return
        self._add_split_rules(old, successors)
        self._add_successions(
            old, [record for record in successors if record.office_id != old.office_id]
        )
        if all(record.office_id != old.office_id for record in successors):
            self._close(old)
            self._refuse_orphans(old)
        for record in successors:
            self._inherit_system([old], record)

    def _rename(self, olds: Sequence[OfficeRecord]) -> None:
        t = self.act.at
        for old in olds:
            if not self.act.name or get_name_at(old, t) == self.act.name:
                self._add_problem(
                    "directory.nothing-to-change", kind=self.act.kind, code=get_code_at(old, t)
                )
                continue
            official = [fact for fact in old.names if not fact.variant]
            self._replace(official, lambda f: structs.replace(f, name=self.act.name), "name", old)
            self._add_successions(old, [old])

    def _recode(self, olds: Sequence[OfficeRecord]) -> None:
        (old, *others) = olds
        if others or len(self.act.new) != 1 or self.act.new[0].code == self.act.old[0]:
            self._add_problem(
                "directory.nothing-to-change", kind=self.act.kind, code=" ".join(self.act.old)
            )
            return
        code = self.act.new[0].code
        if self._is_code_available(code, old):
            current = [fact for fact in old.codes if fact.code == self.act.old[0]]
            scheme = guess_code_scheme(code)
            self._replace(
                current, lambda f: structs.replace(f, code=code, scheme=scheme), "code", old
            )
            self._add_successions(old, [old])

    def _move(self, olds: Sequence[OfficeRecord]) -> None:
        t, act = self.act.at, self.act
        for old in olds:
            status = get_status_at(old, t)
            if act.level and status and status.level != act.level:
                self._replace(old.standings, self._with_new_level, "level", old)
            elif not act.parent:
                self._add_problem(
                    "directory.nothing-to-change", kind=act.kind, code=get_code_at(old, t)
                )
                continue
            if act.parent:
                parent = self._resolve_parent(act.parent, old)
                if parent is None:
                    continue
                self._reparent(old, parent)
            self._add_successions(old, [old])

    def _with_new_level(self, fact: StandingFact) -> StandingFact:
        return structs.replace(fact, level=str(self.act.level))

    def _close_all(self, olds: Sequence[OfficeRecord]) -> None:
        for old in olds:
            self._add_successions(old, [None])
            self._close(old)
            self._refuse_orphans(old)

    # --- changes of facts ---

    def _add_successions(self, old: OfficeRecord, into: Sequence[OfficeRecord | None]) -> None:
        for record in into:
            self.added.append(
                SuccessionFact(
                    old.office_id,
                    self.succession_id,
                    self.act.kind,
                    record.office_id if record else None,
                    self.act.at,
                    self.act.legal_basis,
                )
            )

    def _close(self, old: OfficeRecord) -> None:
        """Close an office by ending the validity of its directory records.

        Its name and its system assignment remain valid.
        """
        t = self.act.at
        for record in self.draft.iter_predecessors(old.office_id):
            for onward in record.successions:
                if onward.successor_id == old.office_id and onward.effective > t:
                    self._report_later_facts("succession", record, onward.effective)
        for status in old.standings:
            if status.start >= t:
                self._report_later_facts("state", old, status.start)
            elif status.end > t:
                self.retired.append(status)
                self.added.append(structs.replace(status, end=t))
                self.added.append(
                    structs.replace(status, state=OfficeState.CLOSED, start=t, end=MAX_TIMESTAMP)
                )
        spans: tuple[CodeFact | ParentFact, ...] = (*old.codes, *old.parents)
        for fact in spans:
            if fact.start == t and isinstance(fact, ParentFact):
                self.retired.append(fact)  # added by another reorganisation of the same day
            elif fact.start >= t:
                self._report_later_facts(
                    "code" if isinstance(fact, CodeFact) else "parent", old, fact.start
                )
            elif fact.end > t:
                self.retired.append(fact)
                self.added.append(structs.replace(fact, end=t))

    def _replace(self, facts: Sequence[Any], new: Any, what: str, old: OfficeRecord) -> None:
        """Replace an office's directory record as of the reorganisation's effective time.

        A value that begins later is not overwritten.
        """
        t = self.act.at
        fact = find_valid_fact(facts, t)
        if fact is None:
            self._add_problem(
                "directory.before-existence",
                code=get_code_at(old, t),
                start="–",
                at=format_micros(t),
            )
            return
        if fact.end < MAX_TIMESTAMP:
            self._report_later_facts(what, old, fact.end)
            return
        self.retired.append(fact)
        if fact.start < t:
            self.added.append(structs.replace(fact, end=t))
        self.added.append(structs.replace(new(fact), start=t))

    def _reparent(self, child: OfficeRecord, parent: OfficeRecord) -> None:
        if find_valid_fact(child.parents, self.act.at) is None:
            self.added.append(
                ParentFact(child.office_id, parent.office_id, self.act.at, MAX_TIMESTAMP)
            )
            return
        self._replace(
            child.parents,
            lambda fact: structs.replace(fact, parent_id=parent.office_id),
            "parent",
            child,
        )

    def _move_children(self, old: OfficeRecord, into: OfficeRecord) -> None:
        at = from_micros(self.act.at)
        for child_id in self.draft.iter_children(old.office_id, at) if at else ():
            child = self.draft.get_record(child_id)
            if child is not None:
                self._reparent(child, into)

    def _inherit_system(self, olds: Sequence[OfficeRecord], into: OfficeRecord) -> None:
        """Let a successor office inherit its predecessors' eOffice system if it has none."""
        t = self.act.at
        if find_valid_fact(into.actings, t) is not None:
            return
        if self.act.system and self.draft.get_system(self.act.system) is None:
            self._add_problem("system.unknown", system_id=self.act.system)
            return
        systems = {fact.system_id for old in olds if (fact := find_valid_fact(old.actings, t))}
        if self.act.system:
            systems = {self.act.system}
        if len(systems) > 1:
            several = ", ".join(sorted(systems))
            self._add_problem(
                "directory.orphan-queue",
                code=get_code_at(into, t),
                at=format_micros(t),
                systems=several,
            )
        for system_id in systems:
            start = t if into.standings and into.standings[0].start == t else MIN_TIMESTAMP
            self.added.append(ActingFact(into.office_id, system_id, start, MAX_TIMESTAMP))

    def _add_split_rules(self, old: OfficeRecord, into: Sequence[OfficeRecord]) -> None:
        by_code = {fact.code: record.office_id for record in into for fact in record.codes}
        t, act = self.act.at, self.act
        wanted = [
            *((SplitRuleKind.SUBUNIT, name, code) for name, code in act.subunits.items()),
            *(
                (SplitRuleKind.DOCUMENT_TYPE, name, code)
                for name, code in act.document_types.items()
            ),
        ]
        if act.default:
            wanted.append((SplitRuleKind.DEFAULT, "", act.default))
        if act.default and act.hold:
            self._add_problem("directory.default-and-hold", code=act.old[0])
        if act.hold:
            self.added.append(
                RuleFact(old.office_id, SplitRuleKind.HOLD, act.hold, None, t, MAX_TIMESTAMP)
            )
        remains = any(record.office_id == old.office_id for record in into)
        if not wanted and not act.hold and not remains:
            self._add_problem("directory.no-rule", code=act.old[0], count=len(into))
        for kind, name, code in wanted:
            if code not in by_code:
                self._add_problem("directory.successor-missing", code=code, at=format_micros(t))
                continue
            self.added.append(RuleFact(old.office_id, kind, name, by_code[code], t, MAX_TIMESTAMP))


@dataclass(frozen=True, slots=True, kw_only=True)
class ReorganisationPlan:
    """The net effect of reorganisations that were applied to a draft of the directory."""

    draft: DirectoryDraft
    change: DirectoryChange
    acts: int
    table: ParsedTable | None = None  #: the parsed plan, if it was a file

    def summary(self) -> Mapping[str, int]:
        """Return the summary that is stored with the directory change."""
        return count_change_effects(self.change) | {"acts": self.acts}


def plan_reorganisation(
    directory: Directory, acts: Sequence[OfficeReorganisation], *, source: str
) -> ReorganisationPlan:
    """Return the net directory change that results from a sequence of reorganisations.

    Raises:
        DirectoryRefusedError: a reorganisation is impossible; every reason is listed.
    """
    problems = TableErrorCollector()
    draft = apply_reorganisations(directory, acts, problems)
    if problems:
        raise DirectoryRefusedError.from_problems(problems.sorted(), source=source)
    return ReorganisationPlan(draft=draft, change=draft.get_net_change(), acts=len(acts))


def plan_reorganisation_file(
    directory: Directory, data: bytes, *, source: str
) -> ReorganisationPlan:
    """Return the net directory change that results from a reorganisation plan file.

    Raises:
        DirectoryRefusedError: the file is not a valid plan, or a reorganisation is impossible.
    """
    return read_reorganisation_file(data, source=source)(directory)


def read_reorganisation_file(
    data: bytes, *, source: str
) -> Callable[[Directory], ReorganisationPlan]:
    """Parse a plan file, and return a function that applies it to a directory once."""
    problems = TableErrorCollector()
    acts, table = read_reorganisation_plan(data, problems)

    def plan(directory: Directory) -> ReorganisationPlan:
        draft = apply_reorganisations(directory, acts, problems)
        if problems:
            raise DirectoryRefusedError.from_problems(problems.sorted(), source=source)
        return ReorganisationPlan(
            draft=draft, change=draft.get_net_change(), acts=len(acts), table=table
        )

    return plan


def count_change_effects(change: DirectoryChange) -> dict[str, int]:
    """Count the new offices, closed offices and successions in a directory change."""
    return {
        "founded": sum(isinstance(fact, OfficeFact) for fact in change.added),
        "closed": sum(
            isinstance(fact, StandingFact) and fact.state == OfficeState.CLOSED
            for fact in change.added
        ),
        "successions": sum(isinstance(fact, SuccessionFact) for fact in change.added),
    }

"""Import offices from a CSV file or workbook in a single all-or-nothing change.

An import adds offices, and completes those that a synchronisation has added. A line about any other
known office must agree with the directory and changes nothing, so importing a file twice is safe.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from msgspec import structs

from axis.directory.change import DirectoryChange
from axis.directory.code_matching import (
    merge_duplicate_code_forms,
    normalize_codes,
    resolve_parent_codes,
)
from axis.directory.codes import get_equivalent_code, normalize_new_code, normalize_new_name
from axis.directory.completion import find_synchronised_office
from axis.directory.errors import DirectoryRefusedError
from axis.directory.office_rows import (
    MAX_HOLDERS,
    OfficeRow,
    check_duplicate_codes,
    derive_office_id,
    parse_office_rows,
    read_office_rows,
)
from axis.directory.records import (
    OfficeRecord,
    SnapshotFact,
    find_valid_fact,
    get_name_at,
    get_office_at,
)
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    CodeFact,
    CodeScheme,
    ContactFact,
    NameFact,
    OfficeFact,
    OfficeLevel,
    OfficeState,
    ParentFact,
    StandingFact,
    from_micros,
    to_micros,
)
from axis.errors import AxisError, Refusal
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.reading import ParsedTable
from axis.formats.spelling import clean_up_text, is_same_name


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeImportPlan:
    """The planned effect of importing a list of offices."""

    change: DirectoryChange
    added: int
    unchanged: int
    warnings: tuple[Refusal, ...] = ()
    table: ParsedTable = field(default_factory=ParsedTable)  #: the parsed list

    def summary(self) -> Mapping[str, int]:
        """Return the counts that are stored with the directory change."""
        return {"added": self.added, "unchanged": self.unchanged, "warnings": len(self.warnings)}

    def list_added_offices(self) -> list[tuple[str, str]]:
        """Return the codes and names of the added offices, excluding closed ones.

        No system acts for these offices yet.
        """
        codes: dict[str, str] = {}
        names: dict[str, str] = {}
        closed: set[str] = set()
        for fact in self.change.added:
            if isinstance(fact, CodeFact):
                codes.setdefault(fact.office_id, fact.code)
            elif isinstance(fact, NameFact):
                names[fact.office_id] = fact.name
            elif isinstance(fact, StandingFact) and fact.state == OfficeState.CLOSED:
                closed.add(fact.office_id)
        new = {
            fact.office_id for fact in self.change.added if isinstance(fact, OfficeFact)
        } - closed
        return [(code, names.get(key, "")) for key, code in codes.items() if key in new]


def plan_office_import(
    directory: Directory, data: bytes, now: datetime, *, source: str
) -> OfficeImportPlan:
    """Return the directory change that adds the new offices listed in a file.

    Raises:
        DirectoryRefusedError: the file contradicts itself or the directory.
    """
    return read_office_import(data, now, source=source)(directory)


def read_office_import(
    data: bytes, now: datetime, *, source: str
) -> Callable[[Directory], OfficeImportPlan]:
    """Parse an office list, and return a function that plans its import."""
    problems = TableErrorCollector()
    rows, table = read_office_rows(data, problems)
    return lambda directory: _plan_rows(directory, rows, table, problems, now, source=source)


def plan_office_addition(
    directory: Directory, cells: Mapping[str, str], now: datetime
) -> OfficeImportPlan:
    """Return the directory change that adds one office, given as the cells of a list's row.

    Raises:
        AxisError: ``directory.code-taken``: an office has or had the code.
        DirectoryRefusedError: a value is invalid or contradicts the directory.
    """
    cells = {name: clean_up_text(value) for name, value in cells.items()}
    cells |= {"code": normalize_new_code(cells["code"]), "name": normalize_new_name(cells["name"])}
    for fact in directory.get_code_holders(cells["code"]):
        record = directory.get_record(fact.office_id)
        name = get_name_at(record, fact.start) if record else ""
        raise AxisError("directory.code-taken", code=fact.code, name=name, office_id=fact.office_id)
    problems = TableErrorCollector()
    table = ParsedTable(lines=[TableLine(number=0, cells=dict(cells), positions={})])
    rows = parse_office_rows(table, problems)
    return _plan_rows(directory, rows, table, problems, now, source="the change")


def _plan_rows(
    directory: Directory,
    rows: Sequence[OfficeRow],
    table: ParsedTable,
    problems: TableErrorCollector,
    now: datetime,
    *,
    source: str,
) -> OfficeImportPlan:
    rows, remarks = normalize_codes(rows, directory, problems)
    rows, folded = merge_duplicate_code_forms(resolve_parent_codes(rows, directory, now))
    check_duplicate_codes(rows, problems)
    planner = _ImportPlanner(directory, rows, problems, to_micros(now))
    facts, unchanged = planner.run()
    if problems:
        raise DirectoryRefusedError.from_problems(problems.sorted(), source=source)
    warnings = tuple(
        AxisError("directory.odd-code", place=row.line.place("code"), code=row.code).refusal
        for row in rows
        if row.scheme == CodeScheme.OTHER
    )
    return OfficeImportPlan(
        change=DirectoryChange(added=tuple(facts), retired=tuple(planner.retired)),
        added=len(rows) - unchanged - len(planner.completed),
        unchanged=unchanged,
        warnings=(*table.remarks, *remarks, *folded, *planner.remarks, *warnings),
        table=table,
    )


#: Offices of these levels are expected to have a parent office.
_SUBORDINATE_LEVELS: Final = (OfficeLevel.DISTRICT, OfficeLevel.COMMUNE)
#: Many rules follow the parents of an office, so their cost grows with this number.
_MAX_DEPTH: Final = 32


_EMAIL: Final = re.compile(r"\w@[\w-]+\.\w")


def _get_name_key(name: str) -> str:
    return name.casefold().replace("uỷ", "ủy").replace("ủy ban nhân dân", "ubnd")


class _ImportPlanner:
    """A planner that compares imported rows with the directory and collects problems."""

    def __init__(
        self,
        directory: Directory,
        rows: Sequence[OfficeRow],
        problems: TableErrorCollector,
        now: int,
    ) -> None:
        self.directory = directory
        self.rows = rows
        self.problems = problems
        self.now = now
        self.remarks: list[Refusal] = []
        self.retired: list[SnapshotFact] = []
        self.completed: dict[str, OfficeRow] = {}  #: by office id
        self._sibling_names: dict[str, dict[str, str]] = {}
        self.by_code: dict[str, list[OfficeRow]] = {}
        for row in rows:
            self.by_code.setdefault(row.code, []).append(row)

    def run(self) -> tuple[list[SnapshotFact], int]:
        """Return the directory records for all new offices, and the number of unchanged rows."""
        facts: list[SnapshotFact] = []
        has_parents = any(row.parent_code for row in self.rows)
        orphans: list[OfficeRow] = []
        unchanged = 0
        self._refuse_cycles()
        for row in self.problems.until_full(self.rows):
            parent_id = self._resolve_parent_id(row)
            known = self._find_existing(row)
            if known is None:
                facts += _build_office_facts(row, parent_id)
                self._refuse_used_codes(row)
                self._warn_if_doubtful(row, parent_id)
                if not row.parent_code and row.level in _SUBORDINATE_LEVELS:
                    orphans.append(row)
            elif completion := self._complete(row, known, parent_id):
                facts += completion
                self.completed[known.office_id] = row
            else:
                unchanged += 1
                self._compare(row, known, parent_id)
        if self.completed:
            self._refuse_completed_cycles(facts)
            self.remarks.append(AxisError("directory.completed", count=len(self.completed)).refusal)
        if has_parents:
            for row in orphans:
                self._add_warning(row, "parent_code", "directory.no-parent", name=row.name)
        elif orphans:
            self.remarks.append(AxisError("directory.no-parents", count=len(orphans)).refusal)
        return facts, unchanged

    def _warn_if_doubtful(self, row: OfficeRow, parent_id: str | None) -> None:
        """Remark on the values of a new, open office that are allowed but probably mistaken."""
        if row.end <= self.now:
            return
        email = row.line.cells.get("email", "")
        if email and not _EMAIL.search(email):
            self._add_warning(row, "email", "directory.odd-email", got=email)
        is_commune = re.search(
            r"\b(xã|phường|đặc khu)\b(?! hội)", row.name.lower().replace("thị xã", "")
        )
        if row.level is OfficeLevel.DISTRICT and is_commune:
            self._add_warning(row, "level", "directory.odd-level", name=row.name)
        if parent_id is None:
            return
        if parent_id not in self._sibling_names:
            at = from_micros(self.now)
            assert at is not None  # noqa: S101  the present is no open end
            siblings = (
                self.directory.get_office(key, at)
                for key in self.directory.iter_children(parent_id, at)
            )
            self._sibling_names[parent_id] = {
                _get_name_key(each.name): each.code
                for each in siblings
                if each and each.state != OfficeState.CLOSED
            }
        other = self._sibling_names[parent_id].setdefault(_get_name_key(row.name), row.code)
        if other != row.code:
            self._add_warning(row, "name", "directory.same-name", name=row.name, other=other)

    def _find_existing(self, row: OfficeRow) -> OfficeRecord | None:
        """Find the existing office whose code and validity period match an imported row."""
        for fact in self.directory.get_code_holders(row.code):
            if fact.start < row.end and row.start < fact.end:
                return self.directory.get_record(fact.office_id)
        return find_synchronised_office(self.directory, (code for _, code in row.other_codes))

    def _complete(
        self, row: OfficeRow, known: OfficeRecord, parent_id: str | None
    ) -> list[SnapshotFact]:
        """Return the facts that give a synchronised office those values that it never had."""
        key, codes = known.office_id, [fact.code for fact in known.codes]
        if key in self.completed or find_synchronised_office(self.directory, codes) is not known:
            return []
        added: list[SnapshotFact] = []
        name = _match_recorded_name(row.name, [fact.name for fact in known.names])
        for facts, column, value in (
            (known.standings, "level", row.level),
            (known.names, "name", name),
            (known.parents, "parent_id", parent_id),
        ):
            if value and all(getattr(fact, column) != value for fact in facts):
                self.retired += facts
                added += [structs.replace(fact, **{column: value}) for fact in facts]
        for fact in _build_office_facts(row, parent_id):
            is_missing = (
                (isinstance(fact, ParentFact) and not known.parents)
                or (isinstance(fact, ContactFact) and not known.contacts)
                or (isinstance(fact, CodeFact) and not self.directory.get_code_holders(fact.code))
            )
            if is_missing:
                added.append(
                    structs.replace(fact, office_id=key, start=MIN_TIMESTAMP, end=MAX_TIMESTAMP)
                )
        return added

    def _refuse_completed_cycles(self, facts: Sequence[SnapshotFact]) -> None:
        """Reject a new parent that is below its office in the directory."""
        draft = self.directory.create_draft()
        draft.apply(DirectoryChange(added=tuple(facts), retired=tuple(self.retired)))
        for key, row in self.completed.items():
            way = [key]
            for record in filter(None, map(draft.get_record, way)):  # the list grows meanwhile
                way += {fact.parent_id for fact in record.parents} - set(way[1:])
            if key in way[1:]:
                loop = " → ".join(map(self._format_value, way))
                self.problems.add_cell_error(
                    row.line, "parent_code", "directory.parent-cycle", code=row.code, way=loop
                )

    def _resolve_parent_id(self, row: OfficeRow) -> str | None:
        if not row.parent_code:
            return None
        candidates = self.by_code.get(row.parent_code, [])[:MAX_HOLDERS]
        for candidate in candidates:
            if candidate.start <= row.start < candidate.end or row.start == MIN_TIMESTAMP:
                known = self._find_existing(candidate)
                return (
                    known.office_id if known else derive_office_id(candidate.code, candidate.start)
                )
        # A new office without dates exists now, so a reused code means its current holder.
        is_undated = (row.start, row.end) == (MIN_TIMESTAMP, MAX_TIMESTAMP)
        prefers_now = is_undated and self._find_existing(row) is None
        for t in (self.now, row.start) if prefers_now else (row.start, self.now):
            fact = find_valid_fact(self.directory.get_code_holders(row.parent_code), t)
            if fact:
                return fact.office_id
        self.problems.add_cell_error(
            row.line, "parent_code", "directory.parent-missing", code=row.parent_code
        )
        return None

    def _compare(self, row: OfficeRow, known: OfficeRecord, parent_id: str | None) -> None:
        """Reject an imported row that conflicts with the existing office.

        A value is accepted if it matches the directory either now or at the row's start date.
        """
        codes = (row.code, get_equivalent_code(row.code))
        first = min(fact.start for fact in known.codes if fact.code in codes)
        views = [get_office_at(known, t) for t in (max(row.start, first), self.now)]
        names = {get_name_at(known, t) for t in (max(row.start, first), self.now)}
        names |= {fact.name for fact in known.names if fact.variant}
        comparisons: list[tuple[str, object, Collection[object]]] = [
            ("name", _match_recorded_name(row.name, names), names),
            ("level", row.level, {view.level for view in views}),
            ("kind", row.kind, {view.kind for view in views}),
            ("parent_code", parent_id, {view.parent_id for view in views}),
        ]
        for column, got, expected in comparisons:
            if column == "parent_code" and got is None:
                continue
            if column == "kind" and (
                not row.line.cells.get("kind") or find_synchronised_office(self.directory, codes)
            ):
                continue
            if got not in expected:
                self.problems.add_cell_error(
                    row.line,
                    column,
                    "directory.differs",
                    code=row.code,
                    got=row.parent_code if column == "parent_code" else str(got),
                    expected=" / ".join(sorted(self._format_value(value) for value in expected)),
                )
        known_codes = {fact.code for fact in known.codes}
        for _, code in row.other_codes:
            if known_codes.isdisjoint((code, get_equivalent_code(code))):
                self.problems.add_cell_error(
                    row.line,
                    "other_codes",
                    "directory.differs",
                    code=row.code,
                    got=code,
                    expected=" ".join(sorted(known_codes)),
                )

        self._compare_contact(row, known)

    def _compare_contact(self, row: OfficeRow, known: OfficeRecord) -> None:
        """Warn if a row's contact data or end date differs from the directory.

        The directory keeps its own values.
        """
        contact = find_valid_fact(known.contacts, self.now)
        for column in ("email", "phone", "address"):
            got, kept = row.line.cells.get(column, ""), getattr(contact, column, "")
            if got and not is_same_name(got, kept):
                self._add_warning(row, column, "directory.kept", got=got, expected=kept or "–")
        if row.end != MAX_TIMESTAMP and row.end not in {fact.start for fact in known.standings}:
            got = row.line.cells["valid_to"]
            self._add_warning(row, "valid_to", "directory.kept", got=got, expected="–")

    def _add_warning(self, row: OfficeRow, column: str, code: str, **facts: str) -> None:
        place = row.line.place(column)
        remark = AxisError(code, place=place, code=row.code, column=column, **facts)
        self.remarks.append(remark.refusal)

    def _format_value(self, value: object) -> str:
        record = self.directory.get_record(value) if isinstance(value, str) else None
        return get_office_at(record, self.now).code if record else str(value or "–")

    def _refuse_used_codes(self, row: OfficeRow) -> None:
        """Reject a row whose code belongs or belonged to another office.

        Only a succession can transfer a code.
        """
        codes = [("code", row.code), *(("other_codes", code) for _, code in row.other_codes)]
        for column, code in codes:
            for fact in self.directory.get_code_holders(code):
                record = self.directory.get_record(fact.office_id)
                name = get_name_at(record, fact.start) if record else ""
                self.problems.add_cell_error(
                    row.line,
                    column,
                    "directory.code-taken",
                    code=code,
                    name=name,
                    office_id=fact.office_id,
                )
                break

    def _refuse_cycles(self) -> None:
        """Reject imported offices whose parent relationships form a cycle or an endless chain."""
        done: dict[str, int] = {}  # with the number of listed offices above each
        for row in self.rows:
            path: dict[str, None] = {}
            code = row.code
            while code in self.by_code and code not in done and code not in path:
                path[code] = None
                code = self.by_code[code][0].parent_code
            if code in path:
                loop = [*list(path)[list(path).index(code) :], code]
                line = self.by_code[code][0].line
                self.problems.add_cell_error(
                    line, "parent_code", "directory.parent-cycle", code=code, way=" → ".join(loop)
                )
            for depth, key in enumerate(reversed(path), done.get(code, -1) + 1):
                done[key] = depth
                if depth == _MAX_DEPTH:
                    line, expected = self.by_code[key][0].line, f"at most {_MAX_DEPTH} levels"
                    self.problems.add_cell_error(
                        line,
                        "parent_code",
                        "directory.unknown-value",
                        got=line.cells["parent_code"],
                        expected=expected,
                    )


def _match_recorded_name(name: str, names: Collection[str]) -> str:
    """Return the directory's spelling of a name, or the name itself if it is not found."""
    return next((known for known in names if is_same_name(known, name)), name)


def _build_office_facts(row: OfficeRow, parent_id: str | None) -> list[SnapshotFact]:
    office_id, start, end = derive_office_id(row.code, row.start), row.start, row.end
    facts: list[SnapshotFact] = [
        OfficeFact(office_id, row.kind),
        StandingFact(office_id, row.level, row.state, start, end),
        NameFact(office_id, row.name, False, start, MAX_TIMESTAMP),
        CodeFact(office_id, row.code, row.scheme, start, end),
    ]
    facts += [CodeFact(office_id, code, scheme, start, end) for scheme, code in row.other_codes]
    if end != MAX_TIMESTAMP:
        facts.append(StandingFact(office_id, row.level, OfficeState.CLOSED, end, MAX_TIMESTAMP))
    if parent_id:
        facts.append(ParentFact(office_id, parent_id, start, end))
    email, phone, address = (row.line.cells.get(n, "") for n in ("email", "phone", "address"))
    if email or phone or address:
        facts.append(ContactFact(office_id, email, phone, address, start, MAX_TIMESTAMP))
    return facts

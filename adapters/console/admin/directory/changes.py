"""Preview a directory change within the user's scope, and record exactly the previewed change."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final, Generic, Protocol, TypeVar

from adapters.console.admin.actions import create_guard
from adapters.console.admin.forms import ActionPlan, ActionResult, SummaryTable
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis.directory.change import DirectoryChange
from axis.directory.change_scope import (
    find_scope_violations,
    names_foreign_office,
    reveals_foreign_data,
)
from axis.directory.codes import split_codes
from axis.directory.errors import DirectoryRefusedError
from axis.directory.scope import ProvinceScope, build_province_scope
from axis.directory.snapshot import Directory
from axis.directory.values import CodeFact, Office, to_micros
from axis.errors import AxisError, ErrorLocation, Refusal, refusal_to_error
from axis.formats.problems import TableRefusedError
from axis.formats.reading import ParsedTable
from axis.services.offices.changes import ChangeGuard
from axis.services.offices.groups import load_groups
from axis.services.offices.queries import find_office_record
from axis.trust.effects import ChangeEffect

#: The columns of office lists and reorganisation plans that name the subject of a row.
_SUBJECT_COLUMNS: Final = ("code", "from", "to")


class _Plan(Protocol):
    @property
    def change(self) -> DirectoryChange: ...


P = TypeVar("P", bound=_Plan)


@dataclass(frozen=True, slots=True, kw_only=True)
class PreviewedChange(Generic[P]):
    """A change that was planned on the directory ``before`` and has not been recorded."""

    request: ConsoleRequest
    service: Callable[..., tuple[P, int]]
    plan: P
    before: Directory
    effect: ChangeEffect | None = None

    def build_plan(
        self,
        *,
        summary: str,
        message: str,
        facts: Sequence[tuple[str, object]] = (),
        tables: Sequence[SummaryTable] = (),
        warnings: Sequence[Refusal | str] = (),
        links: Sequence[tuple[str, str]] = (),
    ) -> ActionPlan:
        """Return the plan for the preview. ``message`` and ``links`` are for the result page."""
        request = self.request

        def apply() -> ActionResult:
            guard = ChangeGuard(snapshot=self.before, check=self._require_same_directory)
            _, version = _call_service(request, self.service, guard, dry_run=False)
            if not self.plan.change:
                return ActionResult(message=message, links=links)
            text = request.say("Revoke this change ({version})", version=version)
            revoke = text, request.link("/admin/office/revoke", version=version)
            return ActionResult(message=message, links=[*links, revoke])

        return ActionPlan(
            apply=apply,
            summary=summary,
            facts=facts,
            tables=tables,
            warnings=warnings,
            effect=self.effect,
        )

    def _require_same_directory(self, directory: Directory, _change: DirectoryChange) -> None:
        """Refuse the change if another one was recorded since this request checked it."""
        if directory.version != self.before.version:
            raise AxisError("directory.changed-meanwhile")


def preview_change(
    request: ConsoleRequest,
    service: Callable[..., tuple[P, int]],
    *,
    get_table: Callable[[P], ParsedTable | None] | None = None,
    source: str = "",
) -> PreviewedChange[P]:
    """Plan a change without recording it, and refuse it if the guard would.

    Args:
        request: the request of the user who makes the change.
        service: a directory service that lacks only the arguments ``dry_run`` and ``guard``.
        get_table: returns the uploaded table of a plan, so that a refusal can name its rows.
        source: the name of the uploaded file.
    """
    request.installation.offices.expire()
    directory, scope = get_current_directory(request), request.scope
    if scope is not None:  # the directory may be newer than the request's scope
        scope = build_province_scope(directory, scope.province.office_id, request.now)
    engine, guard = request.installation.engine, create_guard(request, "office import")
    with replace(guard, is_rehearsal=True).activate():
        unchecked = ChangeGuard(snapshot=directory, check=lambda *_: None)
        plan, _ = _call_service(request, service, unchecked, dry_run=True)
    table = get_table(plan) if get_table else None
    try:
        effect = guard.preview(engine, directory, plan.change)
    except AxisError as error:
        if scope and table and error.code == "signin.other-province":  # name the rows
            groups, change = load_groups(engine), plan.change
            violations = find_scope_violations(scope, directory, groups, change, now=request.now)
            _require_rows_in_scope(scope, directory, violations, change, table, source)
        raise
    if scope and table:
        _require_rows_in_scope(scope, directory, set(), plan.change, table, source)
    return PreviewedChange(
        request=request, service=service, plan=plan, before=directory, effect=effect
    )


def find_visible_office(request: ConsoleRequest, code: str) -> Office:
    """Return the office that has or had a code, if it is within the user's scope.

    Raises:
        OfficeUnknownError: no office has or had the code.
        AxisError: ``signin.other-province``: the office belongs to another province.
    """
    directory = get_current_directory(request)
    holders = directory.get_code_holders(code)
    is_planned = bool(holders) and holders[0].start > to_micros(request.now)
    key = holders[0].office_id if is_planned else code
    office_id = find_office_record(directory, key, request.now).office_id
    if request.scope is not None:
        request.scope.require_offices([office_id])
    office = directory.get_office(office_id, request.now)
    assert office is not None  # noqa: S101  its record was found
    return office


def _call_service(
    request: ConsoleRequest,
    service: Callable[..., tuple[P, int]],
    guard: ChangeGuard,
    *,
    dry_run: bool,
) -> tuple[P, int]:
    """Call a service, and replace each error that describes another province's data."""
    try:
        return service(dry_run=dry_run, guard=guard)
    except TableRefusedError as error:
        problems = _redact_problems(request, guard.snapshot, error.problems)
        if len(problems) == 1 and not (problems[0].place and problems[0].place.line):
            raise refusal_to_error(problems[0]) from error
        raise type(error).from_problems(problems, source=str(error.facts["source"])) from error
    except AxisError as error:
        if request.scope and reveals_foreign_data(request.scope, guard.snapshot, error.refusal):
            raise _build_scope_error(request.scope) from error
        raise


def _redact_problems(
    request: ConsoleRequest, directory: Directory, problems: Iterable[Refusal]
) -> tuple[Refusal, ...]:
    scope, shown, rows = request.scope, [], set()
    for problem in problems:
        if scope is None or not reveals_foreign_data(scope, directory, problem):
            shown.append(problem)
            continue
        # One error without a column for each row, so that it does not tell which cells differ.
        row = problem.place.line if problem.place else None, str(problem.facts.get("file", ""))
        if row not in rows:
            rows.add(row)
            shown.append(_build_scope_error(scope, *row).refusal)
    return tuple(shown)


def _require_rows_in_scope(
    scope: ProvinceScope,
    directory: Directory,
    violations: set[str],
    change: DirectoryChange,
    table: ParsedTable,
    source: str,
) -> None:
    """Refuse the rows that leave the province or name another's office, even without a change."""
    facts = [fact for fact in change.added if isinstance(fact, CodeFact)]
    facts += [f for r in filter(None, map(directory.get_record, violations)) for f in r.codes]
    refused = {_simplify_code(fact.code) for fact in facts if fact.office_id in violations}
    problems = []
    for line in table.lines:
        text = ",".join(line.cells.get(column, "") for column in _SUBJECT_COLUMNS)
        codes = split_codes(text.replace("=", ","))
        if refused.intersection(map(_simplify_code, codes)) or names_foreign_office(
            scope, directory, codes
        ):
            problems.append(_build_scope_error(scope, line.number, line.sheet).refusal)
    if problems:
        raise DirectoryRefusedError.from_problems(tuple(problems), source=source)


def _simplify_code(code: str) -> str:
    """Remove the differences between a code as typed in a file and as recorded."""
    return code.upper().lstrip("0")


def _build_scope_error(scope: ProvinceScope, line: int | None = None, sheet: str = "") -> AxisError:
    return AxisError(
        "signin.other-province",
        place=ErrorLocation(line=line),
        problem="directory.outside-province",
        province=scope.province.name,
        file=sheet,
    )

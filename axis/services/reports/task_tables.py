"""Convert tasks and their counts to rows, and write the rows to a file."""

from __future__ import annotations

import io
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cache
from typing import Final

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.delivery.tasks.derivation import OfficeTask, TaskState
from axis.directory.snapshot import Directory
from axis.errors import Lang
from axis.formats.writing import create_workbook, write_csv, write_sheet
from axis.services.offices.locations import OfficeSnapshot, get_office_snapshot
from axis.services.reports.tasks import TASK_LABELS, count_tasks_by_office
from axis.trust.weaknesses import describe_weakness

_Headings = Mapping[str, BilingualText]

_OFFICE_COLUMNS: Final[_Headings] = {
    "office": localize("Office code"),
    "name": localize("Office"),
}
_COUNT_COLUMNS: Final[_Headings] = {
    **_OFFICE_COLUMNS,
    "province": localize("Province"),
    "tasks": localize("Tasks", context="task report"),
    **{state.value: TASK_LABELS[state] for state in TaskState},
}
_PROBLEM_COLUMNS: Final = (TaskState.OVERDUE, TaskState.COMPLETED_LATE, TaskState.RETURNED)
_TASK_COLUMNS: Final[_Headings] = {
    **_OFFICE_COLUMNS,
    "sign": localize("Document number"),
    "subject": localize("Subject"),
    "sender": localize("Sender code"),
    "sender_name": localize("Sender"),
    "assigned_at": localize("Assigned at"),
    "due_on": localize("Due date"),
    "state": localize("State"),
    "progress": localize("Progress"),
    "completed_at": localize("Completed at"),
    "document_id": localize("Document ID"),
    "package_id": localize("Package ID"),
    "reply_package_id": localize("Package ID of the reply"),
    "weak": localize("Weak signature"),
}


@dataclass(frozen=True, slots=True)
class TaskTable:
    """The rows of a task report."""

    headings: _Headings  #: the Vietnamese and English heading for each key of the rows
    rows: Sequence[Mapping[str, object]]


def build_count_table(
    tasks: Iterable[OfficeTask], directory: Directory, now: datetime
) -> TaskTable:
    """Return a table with one row for each office that has tasks."""
    rows = [
        {
            "office": counts.place.code,
            "name": counts.place.name,
            "province": counts.place.province_name,
            "tasks": counts.states.total(),
            **{state.value: counts.states[state] for state in TaskState},
        }
        for counts in count_tasks_by_office(tasks, directory, now=now)
    ]
    return TaskTable(_COUNT_COLUMNS, rows)


def build_task_table(tasks: Iterable[OfficeTask], directory: Directory, now: datetime) -> TaskTable:
    """Return a table with one row for each task."""

    @cache
    def locate(office_id: str) -> OfficeSnapshot:
        return get_office_snapshot(directory, office_id, at=now)

    rows = [
        {
            "office": locate(task.office_id).code,
            "name": locate(task.office_id).name,
            "sign": task.package.sign,
            "subject": task.package.subject,
            "sender": locate(task.package.sender_office).code,
            "sender_name": locate(task.package.sender_office).name,
            "assigned_at": task.assigned_at,
            "due_on": task.due_on,
            "state": task.state.value,
            "progress": task.progress.value,
            "completed_at": task.completed_at,
            "document_id": task.package.document_id,
            "package_id": str(task.package.id),
            "reply_package_id": task.reply_id and str(task.reply_id),
            "weak": task.package.weak,
        }
        for task in tasks
    ]
    return TaskTable(_TASK_COLUMNS, rows)


def render_task_table(table: TaskTable, form: str, *, lang: Lang, now: datetime) -> bytes:
    """Render a table as ``json`` or ``csv`` for programs, or as ``xlsx`` for human readers."""
    if form == "json":
        return b"".join(msgspec.json.encode(row) + b"\n" for row in table.rows)
    if form == "csv":
        text = io.StringIO(newline="")
        cells = (msgspec.to_builtins(list(row.values())) for row in table.rows)
        write_csv(text, [list(table.headings), *cells])
        return text.getvalue().encode("utf-8-sig", "replace")
    file, at = io.BytesIO(), f"{now.astimezone(VIETNAM_TIMEZONE):%H:%M %d/%m/%Y}"
    above = (
        localize("Task report"),
        localize("As of {at} (Vietnam time)", at=at),
    )
    with create_workbook(file) as book:
        write_sheet(
            book,
            localize("Tasks").in_language(lang),
            [texts.in_language(lang) for texts in table.headings.values()],
            [[_to_sheet_cell(*item, lang) for item in row.items()] for row in table.rows],
            above=[texts.in_language(lang) for texts in above],
            fixed=len(_OFFICE_COLUMNS),
            problem_columns=[n for n, key in enumerate(table.headings) if key in _PROBLEM_COLUMNS],
        )
    return file.getvalue()


def _to_sheet_cell(key: str, value: object, lang: Lang) -> object:
    if isinstance(value, datetime):
        return value.astimezone(VIETNAM_TIMEZONE).replace(tzinfo=None)
    if key == "weak" and value:
        return describe_weakness(str(value), lang)
    return TASK_LABELS[str(value)].in_language(lang) if key in ("state", "progress") else value

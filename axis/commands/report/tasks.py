"""``axis report tasks``: count or list the tasks that documents with a due date give to offices."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.dates import DayOption
from axis.commands.support.file_formats import (
    ROW_FILE_FORMATS,
    choose_file_format,
    row_file_option,
    row_format_option,
)
from axis.commands.support.filters import (
    filter_option,
    resolve_province_offices,
    resolve_report_offices,
)
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    is_table_output,
    print_line,
    print_rows,
)
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from axis.services.reports.task_tables import TaskTable

_COUNT_COLUMNS: Final = (
    *("office", "name", "open", "overdue", "completed", "completed_late", "returned"),
)
_TASK_COLUMNS: Final = ("due_on", "office", "sign", "sender", "state", "progress", "subject")


@click.command
@click.option(
    "--from",
    "since",
    cls=DayOption,
    is_ahead=True,
    help="Earliest due date, such as 2026-11-01. By default, the report includes all unfinished "
    "tasks, and finished tasks until 30 days after their due date.",
)
@click.option("--until", cls=DayOption, is_ahead=True, help="Latest due date; default: no limit.")
@filter_option("--office", metavar="OFFICE", help="List the individual tasks of this office.")
@filter_option(
    "--province", metavar="OFFICE", help="Include only this province and its subordinate offices."
)
@click.option("--overdue", is_flag=True, help="List the individual tasks that are overdue.")
@row_file_option
@row_format_option
@add_output_format_options
@click.pass_obj
def tasks(
    session: CommandSession,
    /,
    since: datetime | None,
    until: datetime | None,
    overdue: bool,
    output: Path | None,
    form: str | None,
    as_json: bool,
    **area: Any,
) -> None:
    """Count the open, overdue and completed tasks of each office.

    A document with a due date (DueDate) is a task for each recipient. The recipient completes it
    with status 06, or with a reply that cites the document in ResponseFor.

    \b
    Examples:
      axis report tasks
      axis report tasks --overdue --json
      axis report tasks --from 2026-11-01 --until 2026-11-30 --output tasks.xlsx
    """
    from datetime import UTC

    from axis.delivery.tasks.derivation import TaskState
    from axis.services.reports import task_tables
    from axis.services.reports.files import write_report_file
    from axis.services.reports.tasks import list_tasks

    if output is None and form is not None:
        message = translate("--format {form} requires an output file; add --output FILE")
        raise click.UsageError(message.format(form=form))
    if output is not None:
        form = choose_file_format(output, ROW_FILE_FORMATS, given=form, default="csv")
    now, directory = datetime.now(UTC), session.resolver.load_directory()
    found = list_tasks(
        session.engine,
        directory,
        now=now,
        first=since.date() if since else None,
        last=until.date() if until else None,
        office_ids=_select_offices(session, now, **area),
    )
    is_list = overdue or bool(area["office"])
    build = task_tables.build_task_table if is_list else task_tables.build_count_table
    chosen = (task for task in found if not overdue or task.state is TaskState.OVERDUE)
    shown = log_rows(session, chosen, form=form or "", get_id=lambda task: task.package.id)
    table = build(shown, directory, now)
    if output is None or form is None:
        _print_table(session, table, is_list=is_list, as_json=as_json)
        return
    content = task_tables.render_task_table(table, form, lang=session.lang, now=now)
    write_report_file(output, content)
    print_line(str(output))


def _select_offices(
    session: CommandSession, now: datetime, *, office: Sequence[str], province: Sequence[str]
) -> Collection[str] | None:
    if office and province:
        message = translate("--{one} and --{other} are mutually exclusive")
        raise click.UsageError(message.format(one="office", other="province"))
    if province:
        return resolve_province_offices(session, province, now)[1]
    return {each.office_id for each in resolve_report_offices(session, office, at=now)} or None


def _print_table(
    session: CommandSession, table: TaskTable, *, is_list: bool, as_json: bool
) -> None:
    from axis.services.reports.tasks import TASK_LABELS

    if not is_table_output():
        print_rows(table.rows, as_json=as_json, columns=list(table.headings))
        return
    columns, lang = _TASK_COLUMNS if is_list else _COUNT_COLUMNS, session.lang
    labels = {key: texts.in_language(lang).lower() for key, texts in TASK_LABELS.items()}
    labelled = ("state", "progress") if is_list else ()
    print_rows(
        ({**row, **{key: labels[str(row[key])] for key in labelled}} for row in table.rows),
        as_json=False,
        columns=columns,
        headings=[table.headings[key].in_language(lang) for key in columns],
        spare=("subject", "sender") if is_list else ("returned",),
    )

"""List the tasks that documents with a due date give to offices, and count them by office."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from datetime import date, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, VietnameseFirstText, localize
from axis.delivery.planning.retries import MAX_CLOCK_SKEW
from axis.delivery.tasks.derivation import (
    UNFINISHED_TASK_STATES,
    OfficeTask,
    TaskProgress,
    TaskState,
)
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.services.offices.locations import (
    OfficeSnapshot,
    get_office_snapshot,
    make_lineage_lookup,
)
from axis.services.reports.task_loading import iter_tasks
from axis.store.engine import transaction
from axis.store.tasks import TaskFilter

#: Without a first day, finished tasks are shown for this many days after their due date.
RECENT_TASK_DAYS: Final = 30

#: The Vietnamese and English name of each state and step.
TASK_LABELS: Final[dict[str, BilingualText]] = {
    TaskState.OPEN: VietnameseFirstText.from_text(localize("Open")),
    TaskState.OVERDUE: VietnameseFirstText.from_text(localize("Overdue")),
    TaskState.COMPLETED: VietnameseFirstText.from_text(localize("Completed on time")),
    TaskState.COMPLETED_LATE: VietnameseFirstText.from_text(localize("Completed late")),
    TaskState.RETURNED: VietnameseFirstText.from_text(localize("Returned", context="task report")),
    TaskProgress.NOT_RECEIVED: VietnameseFirstText.from_text(localize("Not received")),
    TaskProgress.RECEIVED: VietnameseFirstText.from_text(
        localize("Received", context="task report")
    ),
    TaskProgress.ASSIGNED: VietnameseFirstText.from_text(localize("Assigned")),
    TaskProgress.IN_PROGRESS: VietnameseFirstText.from_text(localize("In progress")),
    TaskProgress.REPORTED_COMPLETE: VietnameseFirstText.from_text(
        localize("Reported as completed")
    ),
    TaskProgress.REPLIED: VietnameseFirstText.from_text(localize("Replied")),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeTaskCounts:
    """The number of an office's tasks in each state."""

    place: OfficeSnapshot
    states: Counter[TaskState]


def list_tasks(
    engine: sa.Engine,
    directory: Directory,
    *,
    now: datetime,
    first: date | None = None,
    last: date | None = None,
    office_ids: Collection[str] | None = None,
) -> list[OfficeTask]:
    """Return tasks: the overdue and open ones by due date, followed by the finished ones.

    Args:
        engine: the database.
        directory: the current directory.
        now: the current time.
        first: the earliest due date. By default, all unfinished tasks are included, and the
            finished ones that were due at most :data:`RECENT_TASK_DAYS` before today or ``last``.
        last: the latest due date; default: no limit.
        office_ids: the offices that have the tasks; default: all.

    Raises:
        AxisError: ``report.period-reversed``: ``last`` is before ``first``.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if first and last and last < first:
        raise AxisError("report.period-reversed", begin=f"{first:%d/%m/%Y}", end=f"{last:%d/%m/%Y}")
    today = now.astimezone(VIETNAM_TIMEZONE).date()
    start = first or _subtract_days(min(today, last or today), RECENT_TASK_DAYS)
    recent = TaskFilter(due_from=start, due_until=last or date.max, office_ids=office_ids)
    tasks = _load_tasks(engine, directory, recent, now)
    if first is None and start > date.min:
        until = _subtract_days(start, 1)
        earlier = replace(recent, due_from=date.min, due_until=until, skips_completed=True)
        found = _load_tasks(engine, directory, earlier, now)
        tasks += [task for task in found if task.state in UNFINISHED_TASK_STATES]
    return sorted(tasks, key=_get_sort_key)


def count_tasks_by_office(
    tasks: Iterable[OfficeTask], directory: Directory, *, now: datetime
) -> list[OfficeTaskCounts]:
    """Count tasks by office, starting with the offices that have the most overdue tasks."""
    offices: defaultdict[str, Counter[TaskState]] = defaultdict(Counter)
    for task in tasks:
        offices[task.office_id][task.state] += 1
    counts = [
        OfficeTaskCounts(place=get_office_snapshot(directory, office_id, at=now), states=states)
        for office_id, states in offices.items()
    ]
    return sorted(
        counts,
        key=lambda row: (
            -row.states[TaskState.OVERDUE],
            -row.states[TaskState.OPEN],
            row.place.code,
            row.place.office_id,
        ),
    )


def _load_tasks(
    engine: sa.Engine, directory: Directory, wanted: TaskFilter, now: datetime
) -> list[OfficeTask]:
    lineage_of = make_lineage_lookup(directory)
    as_of = now + MAX_CLOCK_SKEW  # the clock of the machine that wrote a record may be ahead
    with transaction(engine) as connection:
        return list(iter_tasks(connection, wanted, as_of=as_of, now=now, lineage_of=lineage_of))


def _subtract_days(day: date, days: int) -> date:
    return day - min(timedelta(days=days), day - date.min)


def _get_sort_key(task: OfficeTask) -> tuple[bool, int, datetime, str]:
    is_finished, day = task.state not in UNFINISHED_TASK_STATES, task.due_on.toordinal()
    return is_finished, -day if is_finished else day, task.assigned_at, task.office_id

"""The console page of tasks: the counts of each office, or a list of individual tasks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Sequence
from datetime import datetime, timedelta
from functools import cache
from typing import Any, Final, NamedTuple

from adapters.console.naming import get_current_directory, make_office_lookup_by_id
from adapters.console.paging import read_search, select_page, sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import get_recipient_limit
from adapters.web.response import ConsoleResponse
from axis import VIETNAM_TIMEZONE
from axis.delivery.tasks.derivation import OfficeTask, TaskState
from axis.errors import AxisError
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.offices.locations import get_office_snapshot
from axis.services.reports.tasks import (
    RECENT_TASK_DAYS,
    TASK_LABELS,
    count_tasks_by_office,
    list_tasks,
)

#: A list of this many tasks takes long to load, so its further pages reuse it for a while.
_MIN_CACHED_TASKS: Final = 5000
_CACHE_LIFETIME: Final = timedelta(minutes=2)


class _LoadedTasks(NamedTuple):
    at: datetime
    tasks: Sequence[OfficeTask]


#: Holds only the latest long list, under the database, the offices and the period.
_cache: Final[dict[Hashable, _LoadedTasks]] = {}


def show_tasks(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the task counts by office, or the tasks of one office or in one state."""
    directory = get_current_directory(visit)
    state = visit.get_choice("state", [key.value for key in TaskState])
    office_id, matches = _read_office_id(visit), read_search(visit)
    office_ids = frozenset({office_id}) if office_id else get_recipient_limit(visit)
    now, tasks = _load_tasks(visit, office_ids)
    common: dict[str, Any] = {
        "states": list(TaskState),
        "totals": Counter(task.state for task in tasks),
        "state": state,
        "as_of": now,
        "label": lambda key: TASK_LABELS[key].in_language(visit.lang),
        "recent_days": RECENT_TASK_DAYS,
    }
    if not (office_id or state):
        offices = [
            row
            for row in count_tasks_by_office(tasks, directory, now=now)
            if matches is None or matches(row.place.name, row.place.code, row.place.province_name)
        ]
        offices = sort_rows(
            visit, offices, lambda r: (r.place.name, *(r.states[s] for s in TaskState))
        )
        page, labels = select_page(visit, offices), list(map(common["label"], TaskState))
        return render_page(visit, "tasks.html", place=None, page=page, labels=labels, **common)
    name = cache(make_office_lookup_by_id(directory, now))

    def list_values(task: OfficeTask) -> tuple[object, ...]:
        offices = (name(key or "").name for key in (task.package.sender_office, task.office_id))
        return task.package.sign, *offices, task.due_on, common["label"](task.state)

    chosen = [task for task in tasks if not state or task.state == state]
    shown = select_page(visit, sort_rows(visit, chosen, list_values))
    visit.log_list(task.package.id for task in shown.rows)
    return render_page(
        visit,
        "task_list.html",
        place=get_office_snapshot(directory, office_id, at=now) if office_id else None,
        page=shown,
        name=name,
        today=now.astimezone(VIETNAM_TIMEZONE).date(),
        **common,
    )


def _load_tasks(visit: ConsoleRequest, office_ids: frozenset[str] | None) -> _LoadedTasks:
    """Return the tasks of some offices in the requested period, and the time of their states."""
    engine, now = visit.installation.engine, visit.now
    first, last = visit.get_days("from", "to", is_ahead=True)
    key = (engine, office_ids, first, last)
    if (cached := _cache.get(key)) and timedelta() <= now - cached.at < _CACHE_LIFETIME:
        return cached
    directory = get_current_directory(visit)
    tasks = list_tasks(engine, directory, now=now, first=first, last=last, office_ids=office_ids)
    loaded = _LoadedTasks(now, tasks)
    if len(tasks) >= _MIN_CACHED_TASKS:
        _cache.clear()
        _cache[key] = loaded
    return loaded


def _read_office_id(visit: ConsoleRequest) -> str:
    """Return the id of the selected office, or "". A viewer always gets the viewer's own office."""
    office_id = visit.text("office", most=64)
    if visit.person.kind is ConsoleAccountKind.VIEWER:
        office_id = visit.person.office_id or "-"
    if office_id and visit.scope:
        visit.scope.require_offices([office_id])
    if office_id and get_current_directory(visit).get_record(office_id) is None:
        raise AxisError("http.not-found")
    return office_id

"""Prevent a reorganisation from assigning an office's agent to another office."""

from __future__ import annotations

from collections.abc import Callable

import sqlalchemy as sa

from axis.directory.codes import list_code_spellings
from axis.directory.errors import DirectoryRefusedError
from axis.directory.records import get_code_at
from axis.directory.snapshot import Directory
from axis.directory.succession import ReorganisationPlan
from axis.directory.values import ActingFact
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector
from axis.store.engine import transaction
from axis.store.enrollment import select_enrollments

ReorganisationPlanner = Callable[[Directory], ReorganisationPlan]


def add_agent_check(
    engine: sa.Engine, planner: ReorganisationPlanner, *, source: str
) -> ReorganisationPlanner:
    """Return a planner that also raises DirectoryRefusedError if a successor inherits an agent.

    An agent accepts documents only for the code with which it has enrolled. It would fetch the
    successor's documents and never confirm them, so that they could not move to a new system.
    """
    with transaction(engine) as connection:
        enrolled = {
            each.system_id: each.office_code
            for each in select_enrollments(connection)
            if each.state in ("approved", "collected")
        }

    def plan(directory: Directory) -> ReorganisationPlan:
        planned, problems = planner(directory), TableErrorCollector()
        for fact in problems.until_full(planned.change.added):
            if not isinstance(fact, ActingFact) or fact.system_id not in enrolled:
                continue
            record = planned.draft.get_record(fact.office_id)
            served = {each.office_id for each in directory.list_all_system_offices(fact.system_id)}
            if record is None or fact.office_id in served:
                continue
            code = get_code_at(record, fact.start)
            if enrolled[fact.system_id] not in list_code_spellings(code):
                problems.add(AxisError("directory.agent-system", code=code, system=fact.system_id))
        if problems:
            raise DirectoryRefusedError.from_problems(problems.sorted(), source=source)
        return planned

    return plan

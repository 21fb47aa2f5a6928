"""Read and change groups of addressees."""

from __future__ import annotations

from datetime import datetime
from typing import Any

import sqlalchemy as sa

from axis.directory.groups import GroupChangePlan, OfficeGroups, plan_group_change
from axis.directory.values import GroupFact, MemberFact, to_micros
from axis.store.directory import select_facts
from axis.store.directory_changes import (
    ChangeGuard,
    insert_directory_change,
    open_directory_for_change,
)
from axis.store.engine import transaction
from axis.store.tables.directory import OFFICE_GROUP, OFFICE_GROUP_MEMBER


def load_office_groups(connection: sa.Connection) -> OfficeGroups:
    """Return all current office groups."""
    return OfficeGroups(
        groups=list(select_facts(connection, GroupFact, OFFICE_GROUP.c.until_version.is_(None))),
        members=list(
            select_facts(connection, MemberFact, OFFICE_GROUP_MEMBER.c.until_version.is_(None))
        ),
    )


def save_office_group(
    engine: sa.Engine,
    group_id: str,
    *,
    start: datetime,
    by: str,
    at: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
    **wanted: Any,
) -> tuple[GroupChangePlan, int]:
    """Create or change an office group, and return the plan and the new directory version.

    ``wanted`` contains the name, rule, members and left_out arguments of
    :func:`axis.directory.groups.plan_group_change`.

    Raises:
        AxisError: ``group.bad-rule``: the rule cannot be read.
        OfficeUnknownError: a member or the rule names an unknown office.
    """
    with transaction(engine) as connection:
        directory = open_directory_for_change(connection, guard, dry_run=dry_run)
        plan = plan_group_change(
            directory,
            load_office_groups(connection),
            group_id,
            start=to_micros(start),
            at=at,
            **wanted,
        )
        if guard is not None:
            guard.check(directory, plan.change)
        if dry_run:
            return plan, directory.version
        version = insert_directory_change(
            connection, plan.change, kind="group", by=by, at=at, facts=plan.summary()
        )
        return plan, version

"""Read and change groups of addressees."""

from __future__ import annotations

from datetime import datetime
from typing import Any

import sqlalchemy as sa

from axis.directory.groups import GroupPlan, Groups, plan_group
from axis.directory.values import GroupFact, MemberFact, micros
from axis.store.directory import load_directory, rows_of
from axis.store.directory_changes import lock_directory, record_change
from axis.store.engine import transaction
from axis.store.tables.directory import OFFICE_GROUP, OFFICE_GROUP_MEMBER


def load_groups(connection: sa.Connection) -> Groups:
    """Return all current groups of addressees."""
    return Groups(
        groups=list(rows_of(connection, GroupFact, OFFICE_GROUP.c.until_version.is_(None))),
        members=list(
            rows_of(connection, MemberFact, OFFICE_GROUP_MEMBER.c.until_version.is_(None))
        ),
    )


def set_group(
    engine: sa.Engine, group_id: str, *, start: datetime, by: str, at: datetime, **wanted: Any
) -> tuple[GroupPlan, int]:
    """Create or change an office group as of ``start``; return the plan and new version.

    ``wanted`` contains the name, rule, members and left_out arguments of
    :func:`axis.directory.groups.plan_group`.

    Raises:
        AxisError: ``group.bad-rule``: the rule cannot be read.
        OfficeUnknownError: a member or the rule names an unknown office.
    """
    with transaction(engine) as connection:
        version = lock_directory(connection)
        plan = plan_group(
            load_directory(connection, version=version),
            load_groups(connection),
            group_id,
            start=micros(start),
            at=at,
            **wanted,
        )
        version = record_change(
            connection, plan.change, kind="group", by=by, at=at, facts=plan.summary()
        )
        return plan, version

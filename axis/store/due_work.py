"""Find out with one statement whether the notary or a task of the scheduler has work.

These statements run repeatedly on an idle axis, so they are built once and read no history.
Each condition includes all rows that the task's own queries would find. States are literals, and
are listed as in the partial indexes, which would otherwise not be used.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from axis.delivery.transport.causes import QUEUE_CAUSES
from axis.directory.values import QUEUED_RECEIVE_METHODS
from axis.settings import SchedulerSettings
from axis.store.scheduler import MAX_CLOCK_LEAD
from axis.store.tables.base import UtcTimestamp


class WorkState(NamedTuple):
    """What a task needs to know in order to skip a round."""

    is_due: bool
    version: object = None  #: if it differs from that before the last round, there may be work


#: Every verdict and every change of a delivery adds a ledger entry.
_LEDGER_VERSION: Final = (
    "(select max(position) from ledger_inbox), (select sum(size) from ledger_head)"
)
_ACTIONS: Final = "select min(at) is not null from admin_act where is_logged is null"
_ATTACHMENTS: Final = """select (select max(at) from blocked_file),
    (select min(check_due_at) from package_attachment where check_due_at is not null)"""
_OLDEST: Final = sa.text(
    "select min(routed_at) from delivery where state in ('held', 'routed', 'fetched', 'parked')"
).columns(sa.column("routed_at", UtcTimestamp))
_TIMESTAMP: Final = UtcTimestamp()
_DELIVERIES: Final = sa.text(
    f"""select exists (select 1 from unjudged_package where cause is null)
    or exists (select 1 from system_call where :has_checks and answers_checks
        and (checked_at is null
            or fetched_at >= checked_at or confirmed_at >= checked_at or answered_at >= checked_at)
        and coalesce(fetched_at < :quiet, true) and coalesce(confirmed_at < :quiet, true)
        and coalesce(answered_at < :quiet, true))
    or 0 < (select count(*) from delivery where state in ('held', 'parked')
        and held_reason in {QUEUE_CAUSES})
    or 0 < (select count(*) from delivery where state in ('routed', 'fetched')
        and system_id in (select system_id from system where until_version is null
            and receives_by in {tuple(sorted(map(str, QUEUED_RECEIVE_METHODS)))})
        and (offered_at not between :unanswered and :ahead or offered_at is null
            and state = 'routed' and routed_at not between :untold and :ahead)),
    (select version from directory_version), {_LEDGER_VERSION}"""  # noqa: S608  constants only
).bindparams(
    *(sa.bindparam(name, type_=UtcTimestamp) for name in ("quiet", "unanswered", "untold", "ahead"))
)


def select_delivery_work(
    connection: sa.Connection, settings: SchedulerSettings, now: datetime
) -> WorkState:
    """Look for packages without a verdict, and for due connection checks and notifications."""
    values = {
        "has_checks": settings.check_every_s > 0,
        "quiet": now - timedelta(seconds=settings.check_every_s),
        "unanswered": now - timedelta(seconds=settings.unanswered_after_s),
        "untold": now - timedelta(seconds=settings.untold_after_s),
        "ahead": now + MAX_CLOCK_LEAD,
    }
    is_due, *version = connection.execute(_DELIVERIES, values).one()
    return WorkState(bool(is_due), version)


def select_attachment_work(
    connection: sa.Connection, now: datetime, blocked_since: datetime
) -> WorkState:
    """Look for due signature checks and recently blocked files."""
    row = _select_row(connection, _ATTACHMENTS)
    blocked_at, due_at = (_TIMESTAMP.process_result_value(at, connection.dialect) for at in row)
    return WorkState(
        bool((due_at and due_at <= now) or (blocked_at and blocked_at >= blocked_since))
    )


def select_action_work(connection: sa.Connection) -> WorkState:
    """Look for administrative actions that are not in the process log."""
    return WorkState(bool(_select_row(connection, _ACTIONS)[0]))


def has_unsequenced_entries(connection: sa.Connection) -> bool:
    """Return whether the inbox has entries. In a transaction, use ``has_inbox_entries``."""
    return bool(_select_row(connection, "select min(position) is not null from ledger_inbox")[0])


def has_deliveries_older_than(connection: sa.Connection, at: datetime) -> bool:
    """Return whether any unfinished delivery was routed before a time."""
    oldest = connection.scalar(_OLDEST)
    return oldest is not None and oldest < at


def select_ledger_version(connection: sa.Connection) -> object:
    """Return a value that changes when the ledger gets an entry."""
    return _select_row(connection, f"select {_LEDGER_VERSION}")


def _select_row(connection: sa.Connection, statement: str) -> tuple[Any, ...]:
    """Ask the driver directly, which halves the cost. Use it only outside transactions."""
    try:
        if (cursor := connection.info.get(statement)) is None:
            cursor = connection.info[statement] = connection.connection.cursor()
        return tuple(cursor.execute(statement).fetchall()[0])
    except connection.dialect.loaded_dbapi.Error:  # SQLAlchemy translates it
        return tuple(connection.exec_driver_sql(statement).one())

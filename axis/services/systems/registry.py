"""List, add and change the eOffice systems that act for offices.

A change is planned on the current directory and recorded in the same transaction, with ``by`` as
its author. The functions return the plan and the version of the directory, which stays the same if
there is nothing to change.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.backoff import Health
from axis.delivery.reach import LastCall
from axis.directory.records import in_force
from axis.directory.snapshot import Directory
from axis.directory.systems import SystemPlan, plan_add, plan_assign, plan_set
from axis.directory.values import Office, ReceivesBy, System, SystemState, micros
from axis.errors import AxisError
from axis.store.access import list_tokens
from axis.store.directory import load_directory
from axis.store.directory_changes import change_directory
from axis.store.engine import transaction
from axis.store.systems import has_system, healths, last_calls, waiting_counts
from axis.store.webhooks import Webhook, list_webhooks


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemStatus:
    """An eOffice system with its backlog, queue health, last request and tokens."""

    system: System
    offices: int  #: number of offices that the system acts for now
    waiting: int  #: unconfirmed deliveries
    oldest: datetime | None  #: when the oldest unconfirmed delivery was routed
    health: Health | None  #: health of the system's queue; None if it accepts notices
    called: LastCall | None
    webhook: Webhook | None
    tokens: int  #: number of tokens that are valid now
    expires_at: datetime | None  #: when the last valid token expires


def list_systems(
    engine: sa.Engine, now: datetime, *, directory: Directory | None = None
) -> list[SystemStatus]:
    """Return the status of all systems, loading the directory if none is given.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if directory is None:
            directory = load_directory(connection)
        return _statuses(connection, directory, now)


def known_id(engine: sa.Engine, written: str) -> str:
    """Return the id of a registered system, ignoring surrounding spaces and capital letters.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    plain = written.strip()
    with transaction(engine) as connection:
        for system_id in (plain, plain.lower()):
            if has_system(connection, system_id):
                return system_id
    raise AxisError("system.unknown", system_id=plain)


def describe_system(
    engine: sa.Engine, system_id: str, now: datetime
) -> tuple[SystemStatus, list[Office]]:
    """Return a system and the offices that it acts for now.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
        statuses = _statuses(connection, directory, now)
    status = next((status for status in statuses if status.system.system_id == system_id), None)
    if status is None:
        raise AxisError("system.unknown", system_id=system_id)
    return status, directory.offices_of(system_id, now)


def add_system(
    engine: sa.Engine,
    system_id: str,
    *,
    name: str,
    receives_by: ReceivesBy,
    connected: bool,
    by: str,
    now: datetime,
) -> tuple[SystemPlan, int]:
    """Add an eOffice system; adding an identical system again has no effect.

    Deliveries for a system that is not connected are held.

    Raises:
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
        AxisError: ``system.exists``: a different system with this id exists.
        DatabaseUnavailableError: the database cannot be reached.
    """
    return change_directory(
        engine,
        lambda directory: plan_add(
            directory, system_id, name=name, receives_by=receives_by, connected=connected
        ),
        kind="system-add",
        by=by,
        at=now,
    )


def set_system(
    engine: sa.Engine,
    system_id: str,
    *,
    name: str | None = None,
    receives_by: ReceivesBy | None = None,
    state: SystemState | None = None,
    connected: bool | None = None,
    by: str,
    now: datetime,
) -> tuple[SystemPlan, int]:
    """Update the attributes of a system; None leaves an attribute unchanged.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    return change_directory(
        engine,
        lambda directory: plan_set(
            directory,
            system_id,
            name=name,
            receives_by=receives_by,
            state=state,
            connected=connected,
        ),
        kind="system-set",
        by=by,
        at=now,
    )


def assign_offices(
    engine: sa.Engine,
    system_id: str,
    codes: Sequence[str],
    *,
    start: datetime | None,
    below: bool = False,
    by: str,
    now: datetime,
) -> tuple[SystemPlan, int]:
    """Assign offices to a system from ``start`` on, ending their previous assignments.

    Without ``start``, an office that never had a system is assigned without a start date, and an
    office that has another system is reassigned at ``now``. With ``below``, all offices under the
    named offices are assigned too.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        OfficeUnknownError: no office has one of the codes, neither at ``now`` nor at ``start``.
        AxisError: ``directory.overlap``: a later assignment of one of the offices is recorded
            already.
        DatabaseUnavailableError: the database cannot be reached.
    """
    since = None if start is None else micros(start)
    return change_directory(
        engine,
        lambda directory: plan_assign(
            directory, system_id, codes, start=since, now=now, below=below
        ),
        kind="system-assign",
        by=by,
        at=now,
    )


def _statuses(connection: sa.Connection, directory: Directory, now: datetime) -> list[SystemStatus]:
    health, calls = healths(connection), last_calls(connection)
    waiting = waiting_counts(connection)
    webhooks = {webhook.system_id: webhook for webhook in list_webhooks(connection)}
    expiries: dict[str, list[datetime | None]] = {}
    for token in list_tokens(connection):
        term = token.term
        if term.revoked_at is None and (term.expires_at is None or term.expires_at > now):
            expiries.setdefault(token.system_id, []).append(term.expires_at)
    t = micros(now)
    offices = Counter(
        acting.system_id
        for record in directory.records()
        if (acting := in_force(record.actings, t))
    )
    statuses = []
    for system_id, system in directory.systems().items():
        count, oldest = waiting.get(system_id, (0, None))
        ends = expiries.get(system_id, [])
        statuses.append(
            SystemStatus(
                system=system,
                offices=offices[system_id],
                waiting=count,
                oldest=oldest,
                health=health.get(system_id),
                called=calls.get(system_id),
                webhook=webhooks.get(system_id),
                tokens=len(ends),
                expires_at=max((end for end in ends if end is not None), default=None),
            )
        )
    return statuses

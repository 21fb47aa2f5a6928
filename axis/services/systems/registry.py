"""List, add and change the eOffice systems that act for offices.

A change is planned on the current directory and recorded in the same transaction, with ``by`` as
its author. The functions return the plan and the version of the directory, which stays the same if
there is nothing to change.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.transport.backoff import NotificationHealth
from axis.directory.reach import LastSystemActivity
from axis.directory.records import find_valid_fact
from axis.directory.snapshot import Directory
from axis.directory.systems import (
    NewSystem,
    SystemChangePlan,
    plan_new_system,
    plan_office_assignment,
    plan_system_registration,
    plan_system_update,
)
from axis.directory.values import Office, ReceiveMethod, System, SystemState, to_micros
from axis.errors import AxisError
from axis.store.access import select_tokens, select_tokens_of_systems
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.systems import (
    count_unconfirmed_by_system,
    has_system,
    list_last_requests,
    list_queue_health,
)
from axis.store.webhooks import WebhookRecord, list_webhooks


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemStatus:
    """An eOffice system with its backlog, queue health, last request and tokens."""

    system: System
    offices: int  #: number of offices that the system acts for now
    waiting: int  #: unconfirmed deliveries
    oldest: datetime | None  #: when the oldest unconfirmed delivery was routed
    health: NotificationHealth | None  #: health of the system's queue; None if it accepts notices
    called: LastSystemActivity | None
    webhook: WebhookRecord | None
    tokens: int  #: number of tokens that are valid now
    expires_at: datetime | None  #: when the last valid token expires


def list_systems(
    engine: sa.Engine,
    now: datetime,
    *,
    directory: Directory | None = None,
    system_ids: Sequence[str] | None = None,
    office_ids: Collection[str] | None = None,
) -> list[SystemStatus]:
    """Return the status of the given registered systems in their order, or else of all systems.

    With ``office_ids``, only these offices and their deliveries are counted.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if directory is None:
            directory = load_directory(connection)
        return _load_system_statuses(connection, directory, now, system_ids, office_ids)


def find_calling_system(engine: sa.Engine, system_ids: Sequence[str]) -> str | None:
    """Return the first of some systems that has ever made a request. It is a released name."""
    with transaction(engine) as connection:
        calls = list_last_requests(connection)
    return next((key for key in system_ids if key in calls), None)


def list_failing_systems(engine: sa.Engine) -> Collection[str]:
    """Return the ids of the systems whose notifications fail."""
    with transaction(engine) as connection:
        return list_queue_health(connection).keys()


def resolve_system_id(engine: sa.Engine, written: str) -> str:
    """Resolve user input to a registered system id, ignoring case and surrounding spaces.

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
    """Return a system's status and the offices that it currently acts for.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
        statuses = _load_system_statuses(connection, directory, now)
    status = next((status for status in statuses if status.system.system_id == system_id), None)
    if status is None:
        raise AxisError("system.unknown", system_id=system_id)
    return status, directory.list_system_offices(system_id, now)


def add_system(
    engine: sa.Engine,
    system_id: str,
    *,
    name: str,
    receives_by: ReceiveMethod,
    connected: bool,
    by: str,
    now: datetime,
) -> tuple[SystemChangePlan, int]:
    """Register an eOffice system, unless an identical one is already registered.

    Deliveries for a system that is not connected are held.

    Raises:
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
        AxisError: ``system.exists``: a different system with this id exists.
        DatabaseUnavailableError: the database cannot be reached.
    """
    return update_directory(
        engine,
        lambda directory: plan_system_registration(
            directory, system_id, name=name, receives_by=receives_by, connected=connected
        ),
        kind="system-add",
        by=by,
        at=now,
    )


def add_system_with_offices(
    engine: sa.Engine, new: NewSystem, *, by: str, now: datetime
) -> tuple[SystemChangePlan, int]:
    """Register a new system and assign its offices, either both or neither.

    Raises:
        AxisError: see :func:`axis.directory.systems.plan_new_system`.
        DatabaseUnavailableError: the database cannot be reached.
    """
    return update_directory(
        engine,
        lambda directory: plan_new_system(directory, new, now),
        kind="system-add",
        by=by,
        at=now,
    )


def update_system(
    engine: sa.Engine,
    system_id: str,
    *,
    name: str | None = None,
    receives_by: ReceiveMethod | None = None,
    state: SystemState | None = None,
    connected: bool | None = None,
    by: str,
    now: datetime,
) -> tuple[SystemChangePlan, int]:
    """Update those attributes of a system that are not passed as None.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    return update_directory(
        engine,
        lambda directory: plan_system_update(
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
) -> tuple[SystemChangePlan, int]:
    """Assign offices to a system from ``start`` onward, replacing any previous assignment.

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
    since = None if start is None else to_micros(start)
    return update_directory(
        engine,
        lambda directory: plan_office_assignment(
            directory, system_id, codes, start=since, now=now, below=below
        ),
        kind="system-assign",
        by=by,
        at=now,
    )


def _load_system_statuses(
    connection: sa.Connection,
    directory: Directory,
    now: datetime,
    system_ids: Sequence[str] | None = None,
    office_ids: Collection[str] | None = None,
) -> list[SystemStatus]:
    health, calls = list_queue_health(connection), list_last_requests(connection, system_ids)
    waiting = count_unconfirmed_by_system(connection, office_ids)
    webhooks = {webhook.system_id: webhook for webhook in list_webhooks(connection)}
    expiries: dict[str, list[datetime | None]] = {}
    tokens = (
        select_tokens(connection)
        if system_ids is None
        else select_tokens_of_systems(connection, system_ids)
    )
    for token in tokens:
        term = token.term
        if term.revoked_at is None and (term.expires_at is None or term.expires_at > now):
            expiries.setdefault(token.system_id, []).append(term.expires_at)
    t = to_micros(now)
    offices = Counter(
        acting.system_id
        for record in directory.iter_records()
        if (office_ids is None or record.office_id in office_ids)
        and (acting := find_valid_fact(record.actings, t))
    )
    systems, statuses = directory.get_systems(), []
    for system_id in systems if system_ids is None else system_ids:
        count, oldest = waiting.get(system_id, (0, None))
        ends = expiries.get(system_id, [])
        statuses.append(
            SystemStatus(
                system=systems[system_id],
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

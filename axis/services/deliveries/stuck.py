"""Find stuck deliveries for operators, and explain why they are not confirmed.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.backoff import Health
from axis.directory.errors import RecipientUnknownError
from axis.directory.values import QUEUED
from axis.errors import AxisError, Lang
from axis.services.search.trace.history import packages_called
from axis.services.search.trace.unconfirmed import reasons
from axis.services.search.trace.waiting import Why
from axis.settings import ClockSettings
from axis.store.delivery_search import (
    Filter,
    Found,
    Late,
    absent_ids,
    choose,
    is_address,
    under_way,
)
from axis.store.directory import names_of
from axis.store.engine import transaction
from axis.store.notifications import count_open
from axis.store.pending_packages import UnjudgedPackage, unjudged
from axis.store.systems import healths, queued_systems, systems_named

__all__ = [
    "Filter",
    "Found",
    "Stuck",
    "count_unconfirmed",
    "demand_address",
    "demand_deliveries",
    "find_deliveries",
    "in_need",
    "list_stuck",
    "polling_systems",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Stuck:
    """The deliveries that need an operator, or else the number of deliveries in transit."""

    deliveries: Sequence[Found]  #: the oldest first
    why: Mapping[UUID, Why]  #: by delivery
    health: Mapping[str, Health]  #: of the systems whose queues reject notices
    names: Mapping[str, str]  #: of the addressed offices, by code
    packages: Sequence[UnjudgedPackage]  #: set aside by an internal error, before any delivery
    under_way: int
    oldest: datetime | None  #: when the oldest delivery in transit was routed


def list_stuck(
    engine: sa.Engine,
    chosen: Filter,
    clock: ClockSettings,
    *,
    now: datetime,
    lang: Lang,
    limit: int,
) -> Stuck:
    """Return up to ``limit`` unconfirmed deliveries that match a filter.

    An empty filter selects the deliveries that are held, parked or late, or whose system's queue
    rejects notices. Express deliveries are late after ``late_express_minutes``, others after
    ``escalate_hours``.
    """
    is_default = not chosen.facts()
    if is_default:
        chosen = Filter(in_need=in_need(clock, now))
    with transaction(engine) as connection:
        found = choose(connection, chosen, limit=limit)
        count, oldest = (0, None) if found else under_way(connection)
        health = healths(connection)
        names = names_of(connection, {match.delivery.address for match in found}, at=now)
        packages = unjudged(connection) if is_default else []
    return Stuck(
        deliveries=found,
        why=reasons(engine, [match.delivery for match in found], now=now, lang=lang),
        health=health,
        names=names,
        packages=[package for package in packages if package.cause is not None],
        under_way=count,
        oldest=oldest,
    )


def in_need(clock: ClockSettings, now: datetime) -> Late:
    """Return for each lane the routing time before which an open delivery counts as late."""
    return Late(
        express=now - timedelta(minutes=clock.late_express_minutes),
        normal=now - timedelta(hours=clock.escalate_hours),
    )


def find_deliveries(engine: sa.Engine, chosen: Filter, *, limit: int) -> list[Found]:
    """Return the deliveries that match a filter, oldest first."""
    with transaction(engine) as connection:
        return choose(connection, chosen, limit=limit)


def demand_deliveries(engine: sa.Engine, ids: Collection[UUID]) -> None:
    """Raise an error unless all the given delivery ids exist.

    Raises:
        AxisError: ``delivery.no-id``: an id does not belong to any delivery.
    """
    with transaction(engine) as connection:
        for absent in absent_ids(connection, ids):
            raise AxisError("delivery.no-id", given=str(absent))


def demand_address(engine: sa.Engine, code: str) -> None:
    """Raise an error unless an office code is or once was a valid address.

    Raises:
        RecipientUnknownError: no office has or ever had it.
    """
    with transaction(engine) as connection:
        if not is_address(connection, code):
            raise RecipientUnknownError(code=code)


def demand_document(engine: sa.Engine, name: str) -> None:
    """Raise an error unless a document has this DocumentId, number/notation or id.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
    """
    with transaction(engine) as connection:
        if not packages_called(connection, name.strip()):
            raise AxisError("document.unknown", name=name)


def polling_systems(engine: sa.Engine, system_ids: Collection[str]) -> list[str]:
    """Return the given systems that poll for deliveries and therefore get no notices."""
    with transaction(engine) as connection:
        systems = systems_named(connection, system_ids)
    return sorted(key for key, system in systems.items() if system.receives_by not in QUEUED)


def count_unconfirmed(
    engine: sa.Engine, system_ids: Collection[str]
) -> tuple[Mapping[str, int], int]:
    """Count the deliveries and packages that a loss of RabbitMQ's data would affect.

    Return the number of unconfirmed deliveries of each system that has queues, and the number of
    pending packages that the systems sent. An empty ``system_ids`` selects all systems.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
    """
    with transaction(engine) as connection:
        known = systems_named(connection, system_ids)
        for system_id in system_ids:
            if system_id not in known:
                raise AxisError("system.unknown", system_id=system_id)
        queued = queued_systems(connection)
        queued = queued & set(system_ids) if system_ids else queued
        counts = count_open(connection, queued)
        packages = unjudged(connection, systems=system_ids or None)
    return {system_id: counts.get(system_id, 0) for system_id in sorted(queued)}, len(packages)

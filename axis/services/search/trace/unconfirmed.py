"""Explain why deliveries are not confirmed, from the state of the receiving systems."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.states import FINAL
from axis.delivery.values import Delivery
from axis.delivery.workdays import Workdays, due_at
from axis.errors import Lang
from axis.services.search.trace.waiting import Why, why
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.peers import refused_there
from axis.store.systems import healths, last_calls, systems_named


@dataclass(frozen=True, slots=True, kw_only=True)
class Lateness:
    """The number of overdue deliveries and the earliest confirmation deadline."""

    late: int
    due_at: datetime


def lateness(
    deliveries: Iterable[Delivery], settings: Settings, *, now: datetime
) -> Lateness | None:
    """Return the overdue count and earliest deadline of open deliveries, or None if none exist."""
    express = timedelta(minutes=settings.clock.late_express_minutes)
    days = Workdays.of(settings.workdays)
    due = [
        due_at(delivery.lane, delivery.routed_at, express=express, days=days)
        for delivery in deliveries
        if delivery.state not in FINAL
    ]
    return Lateness(late=sum(at < now for at in due), due_at=min(due)) if due else None


def reasons(
    engine: sa.Engine, deliveries: Sequence[Delivery], *, now: datetime, lang: Lang
) -> Mapping[UUID, Why]:
    """Return the reason for each unconfirmed delivery, by delivery id.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    names = {delivery.system_id for delivery in deliveries if delivery.system_id}
    with transaction(engine) as connection:
        systems = systems_named(connection, names)
        health, calls = healths(connection), last_calls(connection)
        refused = refused_there(connection, deliveries)
    reason_by_id = {
        delivery.id: why(
            delivery,
            system=systems.get(delivery.system_id or ""),
            health=health.get(delivery.system_id or ""),
            called=calls.get(delivery.system_id or ""),
            refused=refused.get(delivery.id),
            now=now,
            lang=lang,
        )
        for delivery in deliveries
    }
    return {key: reason for key, reason in reason_by_id.items() if reason is not None}

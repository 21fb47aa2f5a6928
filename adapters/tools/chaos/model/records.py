"""A snapshot of an axis's database as comparable values."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from adapters.tools.chaos.model.country import BEGIN, Axis
from axis.delivery.status_rules import Kind, Outcome
from axis.delivery.values import Delivery, Package
from axis.store.deliveries import record_of
from axis.store.engine import transaction
from axis.store.packages import package_of
from axis.store.requests import RequestRecord
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE, CHANGE_REQUEST
from axis.store.tables.peers import PEER_RELAY
from axis.store.tables.webhooks import WEBHOOK_PUSH


@dataclass(frozen=True, slots=True, kw_only=True)
class Records:
    """A snapshot of the packages, deliveries and change requests in a database."""

    packages: Mapping[UUID, Package]
    deliveries: Mapping[UUID, Delivery]
    requests: tuple[RequestRecord, ...]
    purged: frozenset[UUID]  #: packages whose bytes were purged
    pushes: Mapping[UUID, tuple[bool, bool]]  #: delivery → (notice is due, notice was sent)
    relayed: Mapping[
        UUID, bool
    ]  #: delivery that the other axis accepted → its state is still polled

    def of_package(self, package_id: UUID) -> list[Delivery]:
        """Return the deliveries of a package."""
        return [
            delivery for delivery in self.deliveries.values() if delivery.package_id == package_id
        ]

    def state(self) -> tuple[Any, ...]:
        """Return a comparable summary of the records, with times rounded to days.

        The summary contains everything that determines the further behaviour.
        """
        return (
            tuple(
                (package.id, package.accepted, package.refusal and package.refusal.code)
                for package in sorted(
                    self.packages.values(), key=lambda package: package.received_at
                )
            ),
            frozenset(
                (
                    delivery.id,
                    delivery.system_id,
                    delivery.office_id,
                    delivery.state,
                    delivery.held_reason,
                    delivery.status_code,
                    delivery.tries,
                    _day(delivery.routed_at),
                    _day(delivery.offered_at),
                    _day(delivery.fetched_at),
                    _day(delivery.confirmed_at),
                )
                for delivery in self.deliveries.values()
            ),
            frozenset(
                (request.package_id, request.delivery_id, request.outcome)
                for request in self.requests
            ),
            self.purged,
            frozenset(self.pushes.items()),
            frozenset(self.relayed.items()),
        )


def _day(at: datetime | None) -> int | None:
    return None if at is None else (at - BEGIN).days


#: Built once, because building a statement takes longer here than running it.
_PACKAGES: Final = sa.select(PACKAGE)
_DELIVERIES: Final = sa.select(DELIVERY)
_REQUESTS: Final = sa.select(CHANGE_REQUEST)
_PURGED: Final = sa.select(BODY_PURGE.c.package_id)
_PUSHES: Final = sa.select(WEBHOOK_PUSH)
_RELAYED: Final = sa.select(PEER_RELAY)


def read(axis: Axis) -> Records:
    """Read the current records of an axis."""
    with transaction(axis.engine) as connection:
        return Records(
            packages={row.id: package_of(row) for row in connection.execute(_PACKAGES)},
            deliveries={row.id: record_of(row) for row in connection.execute(_DELIVERIES)},
            requests=tuple(_request(row) for row in connection.execute(_REQUESTS)),
            purged=frozenset(connection.scalars(_PURGED)),
            pushes={
                row.delivery_id: (row.due_at is not None, row.told_at is not None)
                for row in connection.execute(_PUSHES)
            },
            relayed={
                row.delivery_id: row.ask_at is not None for row in connection.execute(_RELAYED)
            },
        )


def _request(row: sa.Row[Any]) -> RequestRecord:
    values = {name: getattr(row, name) for name in RequestRecord.__slots__}
    return RequestRecord(**values | {"kind": Kind(row.kind), "outcome": Outcome(row.outcome)})

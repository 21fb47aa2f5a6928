"""A snapshot of an axis's database as comparable values."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from adapters.tools.chaos.model.country import START_TIME, SimulatedAxis
from axis.delivery.model.status_rules import ChangeKind, ChangeOutcome, ChangeRequestRecord
from axis.delivery.model.values import Delivery, Package
from axis.store.deliveries import row_to_delivery
from axis.store.engine import transaction
from axis.store.packages import row_to_package
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE, CHANGE_REQUEST
from axis.store.tables.peers import PEER_RELAY
from axis.store.tables.webhooks import WEBHOOK_PUSH


@dataclass(frozen=True, slots=True, kw_only=True)
class DatabaseSnapshot:
    """A snapshot of the packages, deliveries and change requests in a database."""

    packages: Mapping[UUID, Package]
    deliveries: Mapping[UUID, Delivery]
    requests: tuple[ChangeRequestRecord, ...]
    purged: frozenset[UUID]  #: packages whose bytes were purged
    pushes: Mapping[UUID, tuple[bool, bool]]  #: delivery → (notice is due, notice was sent)
    relayed: Mapping[
        UUID, bool
    ]  #: delivery that the other axis accepted → its state is still polled

    def list_deliveries(self, package_id: UUID) -> list[Delivery]:
        """Return the deliveries of a package."""
        return [
            delivery for delivery in self.deliveries.values() if delivery.package_id == package_id
        ]

    def get_state_key(self) -> tuple[Any, ...]:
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
                    _to_day_number(delivery.routed_at),
                    _to_day_number(delivery.offered_at),
                    _to_day_number(delivery.fetched_at),
                    _to_day_number(delivery.confirmed_at),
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


def _to_day_number(at: datetime | None) -> int | None:
    return None if at is None else (at - START_TIME).days


#: Built once, because building a statement takes longer here than running it.
_SELECT_PACKAGES: Final = sa.select(PACKAGE)
_SELECT_DELIVERIES: Final = sa.select(DELIVERY)
_SELECT_REQUESTS: Final = sa.select(CHANGE_REQUEST)
_SELECT_PURGED: Final = sa.select(BODY_PURGE.c.package_id)
_SELECT_PUSHES: Final = sa.select(WEBHOOK_PUSH)
_SELECT_RELAYED: Final = sa.select(PEER_RELAY)


def read_snapshot(axis: SimulatedAxis) -> DatabaseSnapshot:
    """Take a snapshot of a simulated installation's database records."""
    with transaction(axis.engine) as connection:
        return DatabaseSnapshot(
            packages={row.id: row_to_package(row) for row in connection.execute(_SELECT_PACKAGES)},
            deliveries={
                row.id: row_to_delivery(row) for row in connection.execute(_SELECT_DELIVERIES)
            },
            requests=tuple(_to_request_record(row) for row in connection.execute(_SELECT_REQUESTS)),
            purged=frozenset(connection.scalars(_SELECT_PURGED)),
            pushes={
                row.delivery_id: (row.due_at is not None, row.told_at is not None)
                for row in connection.execute(_SELECT_PUSHES)
            },
            relayed={
                row.delivery_id: row.ask_at is not None
                for row in connection.execute(_SELECT_RELAYED)
            },
        )


def _to_request_record(row: sa.Row[Any]) -> ChangeRequestRecord:
    values = {name: getattr(row, name) for name in ChangeRequestRecord.__slots__}
    values.update(kind=ChangeKind(row.kind), outcome=ChangeOutcome(row.outcome))
    return ChangeRequestRecord(**values)

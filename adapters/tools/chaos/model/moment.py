"""The records before and after one event, on which the invariants are checked."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model.country import NATIONAL_AXIS
from adapters.tools.chaos.model.event import EventEffects
from adapters.tools.chaos.model.packages import AnyEnvelope, ModelPackage
from adapters.tools.chaos.model.records import DatabaseSnapshot
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import REFUSED_STATUS, STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.values import Delivery, Package
from axis.directory.snapshot import Directory

#: States of deliveries that may still be fetched.
FETCHABLE_STATES: Final = frozenset(
    {DeliveryState.HELD, DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.PARKED}
)


UNFINISHED_STATES: Final = FETCHABLE_STATES | {DeliveryState.FETCHED}


@dataclass(frozen=True, slots=True, kw_only=True)
class EventSnapshot:
    """The database records of both simulated installations before and after an event."""

    before: Mapping[str, DatabaseSnapshot]
    after: Mapping[str, DatabaseSnapshot]
    effects: EventEffects
    now: datetime
    packages: Mapping[bytes, ModelPackage]  #: by digest
    successors: Mapping[str, str]  #: merged office → its successor
    divided: frozenset[str]  #: offices that were split
    offices: Mapping[str, str]  #: office id → code
    available: Mapping[UUID, datetime]  #: delivery → since when it could be fetched
    directory: Directory  #: directory of the ministry's axis
    package_bytes: int  #: size of the largest package that the other axis accepts
    is_clock_right: bool  #: the clocks were never wrong, so recorded times can be compared

    def get_envelope(self, package: Package) -> AnyEnvelope:
        """Return the envelope of a package."""
        return self.packages[package.digest].envelope

    def get_package_name(self, package: Package) -> str:
        """Return the name that reports use for a package."""
        return self.packages[package.digest].name

    def get_receiver_code(self, delivery: Delivery) -> str:
        """Return the code of the office that receives a delivery.

        If the office has a successor, the successor's code is returned.
        """
        code = self.offices[delivery.office_id]
        return self.successors.get(code, code)

    def iter_validated(self) -> Iterator[Package]:
        """Yield the packages that the relay processed in this event."""
        for package_id in self.effects.judged:
            yield self.after[NATIONAL_AXIS].packages[package_id]

    def iter_newly_validated(self) -> Iterator[Package]:
        """Yield the packages that were accepted or refused for the first time in this event."""
        known = self.before[NATIONAL_AXIS].packages
        yield from (package for package in self.iter_validated() if package.id not in known)

    def iter_state_changes(self) -> Iterator[tuple[str, Delivery, Delivery]]:
        """Yield each delivery whose state changed during the event.

        Each item contains the installation name, the old record and the new record.
        """
        for axis, after in self.after.items():
            before = self.before[axis].deliveries
            for key, delivery in after.deliveries.items():
                if key in before and before[key].state is not delivery.state:
                    yield axis, before[key], delivery

    def find_reopened(self) -> set[tuple[str, UUID]]:
        """Return (installation, id) pairs for the deliveries that must be fetched again.

        These are documents that the office had returned, recalls that request them a second time,
        and deliveries that expired at one system and now go to another.
        """
        return {
            (axis, before.id)
            for axis, before, after in self.iter_state_changes()
            if after.routed_at != before.routed_at
            and (
                self._is_returned(axis, before)
                or self._is_repeated_recall(axis, before)
                or (before.state is DeliveryState.EXPIRED and after.system_id != before.system_id)
            )
        }

    def _is_returned(self, axis: str, delivery: Delivery) -> bool:
        agreed = any(
            request.kind in STOPPING_CHANGE_KINDS and request.outcome is ChangeOutcome.AGREED
            for request in self.after[axis].requests
            if request.delivery_id == delivery.id
        )
        return (
            agreed
            or delivery.state is DeliveryState.REFUSED
            or delivery.status_code == REFUSED_STATUS
        )

    def _is_repeated_recall(self, axis: str, recall: Delivery) -> bool:
        return any(
            request.kind in STOPPING_CHANGE_KINDS and request.outcome is ChangeOutcome.PENDING
            for request in set(self.after[axis].requests) - set(self.before[axis].requests)
            if (request.package_id, request.office_id) == (recall.package_id, recall.office_id)
        )

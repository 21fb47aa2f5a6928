"""Release held deliveries, reassign deliveries to new systems, and expire overdue ones."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

import sqlalchemy as sa

from axis.delivery.admission.admit import NO_SYSTEM
from axis.delivery.lanes import Lane
from axis.delivery.routing import Way, route_now
from axis.delivery.states import Event, State
from axis.delivery.status_rules import REGISTERED
from axis.delivery.transitions import Moved, in_turn, move
from axis.delivery.values import Delivery
from axis.delivery.workdays import Workdays
from axis.directory.snapshot import Directory
from axis.directory.values import QUEUED, SystemState
from axis.directory.values import State as OfficeState
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.deliveries.downtime import next_round
from axis.services.deliveries.notification import SET_ASIDE
from axis.services.deliveries.reminders import Reminders
from axis.settings import ClockSettings
from axis.store.alarms import end_alarms, raise_alarm
from axis.store.deliveries import (
    Address,
    Round,
    held_deliveries,
    last_round,
    open_addresses,
    open_deliveries_to,
    overdue,
    parked_deliveries,
    save_deliveries,
    save_round,
)
from axis.store.directory import load_directory, refresh_directory
from axis.store.engine import transaction
from axis.store.ledger import append
from axis.store.outcomes import begin_anew
from axis.store.packages import document_types
from axis.store.requests import hand_on_requests
from axis.store.types import load_types, types_version

log = logging.getLogger(__name__)

#: The number of deliveries that one transaction changes.
CHUNK = 500
#: How much the clocks of two machines may differ; a delivery expires only when both agree.
SKEW = timedelta(minutes=1)
#: How often to check for expired and late deliveries, whose limits are in hours and days.
AGED_EVERY = timedelta(minutes=1)
_SCHEDULER = "scheduler"  #: subject of the scheduler's own alarms


@dataclass(slots=True, kw_only=True)
class Due:
    """The scheduler tasks that release, reassign and expire deliveries in the database."""

    engine: sa.Engine
    settings: ClockSettings
    sealer: Sealer
    clock: Callable[[], datetime]
    days: Workdays = field(default_factory=Workdays)
    _directory: Directory | None = None
    _period: tuple[int, int] | None = None  #: directory version and period of the last reassignment
    _types: tuple[int, TypeRegistry] | None = None  #: version and message types
    _aged_at: datetime | None = None  #: the last check for expired and late deliveries

    def round(self) -> None:
        """Release held deliveries and, once a minute, expire deliveries and send reminders.

        Raises:
            DatabaseUnavailableError: completed steps are kept; the next round does the rest.
        """
        current_round = self._begin_round()
        if current_round.is_unsure:
            return
        self.release()
        if self._aged_at is not None and abs(current_round.at - self._aged_at) < AGED_EVERY:
            return
        if current_round.resumes_at is None:
            self.expire()
        self.remind()
        self._aged_at = current_round.at

    def remind(self) -> int:
        """Remind offices of late or upcoming deadlines, and return the number of reminders."""
        reminders = Reminders(
            engine=self.engine,
            settings=self.settings,
            sealer=self.sealer,
            clock=self.clock,
            days=self.days,
        )
        return reminders.round(self._load(), self._load_types())

    def release(self) -> int:
        """Release held deliveries that now have a system, and reassign pending deliveries.

        Return the number of deliveries that changed.
        """
        return self._release_held() + self._reassign()

    def _release_held(self) -> int:
        count, last = 0, None
        directory = self._load()
        while True:
            with transaction(self.engine) as connection:
                held = held_deliveries(connection, after=last, limit=CHUNK)
                if not held:
                    return count
                last = held[-1]
                now = self.clock()
                types = document_types(connection, {delivery.package_id for delivery in held})
                timed_deliveries = in_turn(held, now, first=count)
                routes = [
                    (
                        route_now(
                            delivery, directory, at, document_type=types.get(delivery.package_id)
                        ),
                        at,
                    )
                    for delivery, at in timed_deliveries
                ]
                moved = [
                    move(
                        route.delivery,
                        Event.RELEASE,
                        sealer=self.sealer,
                        now=at,
                        system=route.delivery.system_id,
                        served=route.served,
                    )
                    for route, at in routes
                    if route.held_reason is None
                ]
                # Operators rely on the reason, so update it. An office may have closed since.
                still_held = [
                    Moved(delivery=replace(delivery, held_reason=route.held_reason), entry=None)
                    for (delivery, _), (route, _) in zip(timed_deliveries, routes, strict=True)
                    if route.held_reason not in (None, delivery.held_reason)
                ]
                self._save(connection, [*moved, *still_held], before=held)
                count += len(moved)

    def _reassign(self) -> int:
        """Reassign unfetched deliveries to their current office and system in the directory.

        An office that merged, was divided or changed its eOffice system then finds its pending
        deliveries in its new mailbox.
        """
        directory, now = self._load(), self.clock()
        period = directory.version, directory.period(now)
        if period == self._period:
            return 0
        with transaction(self.engine) as connection:
            addresses = open_addresses(connection)
        count = sum(
            self._reassign_all(to, directory) for to in addresses if _moves(to, directory, now)
        )
        count += self._release_set_aside(directory)
        self._period = period
        return count

    def _reassign_all(self, to: Address, directory: Directory) -> int:
        count, last = 0, None
        while True:
            with transaction(self.engine) as connection:
                deliveries = open_deliveries_to(connection, to, after=last, limit=CHUNK)
                if not deliveries:
                    return count
                last, now = deliveries[-1], self.clock()
                types = document_types(connection, {delivery.package_id for delivery in deliveries})
                steps = [
                    step
                    for delivery, at in in_turn(deliveries, now, first=count)
                    for step in _go_along(
                        delivery,
                        _way_now(delivery, directory, at, types.get(delivery.package_id)),
                        directory,
                        self.sealer,
                        at,
                    )
                ]
                self._save(connection, steps, before=deliveries)
                moved = {step.delivery.id for step in steps}
                begin_anew(connection, moved)
                count += len(moved)

    def _release_set_aside(self, directory: Directory) -> int:
        """Release deliveries that were parked for a queue that their office no longer uses."""
        count, last = 0, None
        while True:
            with transaction(self.engine) as connection:
                parked = parked_deliveries(connection, SET_ASIDE, after=last, limit=CHUNK)
                if not parked:
                    return count
                last, now = parked[-1], self.clock()
                types = document_types(connection, {delivery.package_id for delivery in parked})
                steps = []
                for delivery, at in in_turn(parked, now, first=count):
                    route = _way_now(delivery, directory, at, types.get(delivery.package_id))
                    if not _is_notified_through(delivery.system_id, route, directory):
                        steps += _release(route, self.sealer, at)
                self._save(connection, steps, before=parked)
                moved = {step.delivery.id for step in steps}
                begin_anew(connection, moved)
                count += len(moved)

    def _save(
        self,
        connection: sa.Connection,
        moved: Sequence[Moved],
        *,
        before: Sequence[Delivery] = (),
    ) -> None:
        """Save transitions, and transfer the requests of deliveries that changed office."""
        now = {step.delivery.id: step.delivery for step in moved}
        append(connection, [step.entry for step in moved if step.entry is not None])
        save_deliveries(connection, list(now.values()))
        hand_on_requests(
            connection,
            [
                (delivery.package_id, delivery.office_id, now[delivery.id].office_id)
                for delivery in before
                if delivery.id in now and now[delivery.id].office_id != delivery.office_id
            ],
        )

    def _begin_round(self) -> Round:
        """Record a scheduler round, and raise an alarm if too long has passed since the last."""
        now = self.clock()
        with transaction(self.engine) as connection:
            last = last_round(connection)
            current_round = next_round(last, now)
            save_round(connection, current_round)
            if current_round.resumes_at is None:
                end_alarms(connection, "clock.gap", [_SCHEDULER], at=now)
            elif last is not None and last.resumes_at is None:
                error = AxisError(
                    "clock.gap",
                    seen=last.at.isoformat(timespec="seconds"),
                    now=now.isoformat(timespec="seconds"),
                    until=current_round.resumes_at.isoformat(timespec="seconds"),
                )
                raise_alarm(connection, error.refusal, _SCHEDULER, at=now)
                log.error("alarm", extra={"code": error.code, "facts": dict(error.facts)})
        return current_round

    def expire(self) -> int:
        """Expire deliveries not confirmed within their time to live, and return the count.

        If a system has fetched a delivery, the reason ``unconfirmed`` informs the sender that the
        office may have the document. If the office has registered the document, the delivery counts
        as confirmed.
        """
        now, count = self.clock(), 0
        lifetimes = (
            (Lane.EXPRESS, timedelta(days=self.settings.expire_express_days)),
            (Lane.NORMAL, timedelta(days=self.settings.expire_normal_days)),
        )
        for lane, lifetime in lifetimes:
            while True:
                with transaction(self.engine) as connection:
                    before = now - lifetime - min(lifetime, SKEW)
                    expired = overdue(connection, lane, before=before, limit=CHUNK)
                    moved = [_end(delivery, self.sealer, now) for delivery in expired]
                    self._save(connection, moved)
                count += len(expired)
                if len(expired) < CHUNK:
                    break
        if count:
            log.warning("deliveries expired", extra={"count": count})
        return count

    def _load_types(self) -> TypeRegistry:
        with transaction(self.engine) as connection:
            version = types_version(connection)
            if self._types is None or self._types[0] != version:
                self._types = version, load_types(connection)
        return self._types[1]

    def _load(self) -> Directory:
        with transaction(self.engine) as connection:
            if self._directory is None:
                self._directory = load_directory(connection)
            else:
                self._directory = refresh_directory(connection, self._directory)
        return self._directory


def _end(delivery: Delivery, sealer: Sealer, now: datetime) -> Moved:
    if delivery.fetched_at is None:
        return move(delivery, Event.EXPIRE, sealer=sealer, now=now, reason="expired")
    if delivery.status_code in REGISTERED:
        return move(delivery, Event.CONFIRM, sealer=sealer, now=now, reason="registered")
    return move(delivery, Event.EXPIRE, sealer=sealer, now=now, reason="unconfirmed")


def _moves(to: Address, directory: Directory, now: datetime) -> bool:
    """Return whether the pending deliveries to an address may need a new route."""
    office = directory.office(to.office_id, now)
    system = directory.system_of(to.office_id, now)
    return (
        office is None
        or office.state != OfficeState.ACTIVE
        or system is None
        or system.system_id != to.system_id
    )


def _way_now(
    delivery: Delivery, directory: Directory, now: datetime, document_type: str | None
) -> Way:
    """Return the current route of a delivery, which stays with its office while active."""
    office = directory.office(delivery.office_id, now)
    if office is None or office.state != OfficeState.ACTIVE:
        return route_now(delivery, directory, now, document_type=document_type)
    system = directory.system_of(delivery.office_id, now)
    if system is None:
        return Way(delivery, held_reason=NO_SYSTEM)
    return Way(replace(delivery, system_id=system.system_id))


def _is_notified_through(system_id: str | None, route: Way, directory: Directory) -> bool:
    """Return whether a delivery is still routed to this system through its queue."""
    system = directory.system(system_id or "")
    is_same = route.held_reason is None and route.delivery.system_id == system_id
    return is_same and system is not None and system.receives_by in QUEUED


def _release(route: Way, sealer: Sealer, now: datetime) -> list[Moved]:
    """Return the transitions that release a parked delivery, or hold it if unroutable."""
    system = None if route.held_reason else route.delivery.system_id
    rerouted = replace(route.delivery, system_id=system)
    released = move(rerouted, Event.RELEASE, sealer=sealer, now=now, system=system, served=route.served)
    if route.held_reason is None:
        return [released]
    held = move(released.delivery, Event.HOLD, sealer=sealer, now=now, reason=route.held_reason)
    return [released, held]


def _go_along(
    delivery: Delivery, route: Way, directory: Directory, sealer: Sealer, now: datetime
) -> list[Moved]:
    """Return the transitions that move a delivery to its new route, if the route changed.

    A fetched delivery stays with its system as long as that system is connected and may confirm.
    """
    rerouted = route.delivery
    before = directory.system(delivery.system_id or "")
    may_confirm = before is not None and before.connected and before.state is not SystemState.CLOSED
    if delivery.fetched_at is not None and may_confirm:
        return []
    if route.held_reason is not None:
        if delivery.state is State.FETCHED:
            return []  # it was fetched, and no other system can receive it yet
        held = replace(rerouted, system_id=None)
        return [move(held, Event.HOLD, sealer=sealer, now=now, reason=route.held_reason)]
    if (rerouted.office_id, rerouted.system_id) == (delivery.office_id, delivery.system_id):
        return []
    first = []
    if delivery.state is State.FETCHED:
        first = [move(delivery, Event.PARK, sealer=sealer, now=now, reason=NO_SYSTEM)]
        parked = first[0].delivery
        rerouted = replace(parked, office_id=rerouted.office_id, system_id=rerouted.system_id)
    elif rerouted.system_id != delivery.system_id:
        rerouted = replace(rerouted, routed_at=now)
    released = move(
        rerouted, Event.RELEASE, sealer=sealer, now=now, system=rerouted.system_id, served=route.served
    )
    return [*first, released]

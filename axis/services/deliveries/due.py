"""Release held deliveries, reassign deliveries to new systems, and expire overdue ones."""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial

import sqlalchemy as sa

from axis.delivery.causes import EARLIER_VERSION_CAUSE, LinkCause
from axis.delivery.change_set import DeliveryChanges
from axis.delivery.lanes import PriorityLane
from axis.delivery.rerouting import (
    correct_misdelivery,
    end_overdue_delivery,
    find_current_route,
    is_misdelivered,
    is_notified_through,
    is_still_carried,
    release_delivery,
    release_held_delivery,
    reroute_delivery,
    separate_delivery,
)
from axis.delivery.routing import RoutingFacts, route_delivery
from axis.delivery.states import OPEN_STATES, DeliveryState
from axis.delivery.transitions import TIMESTAMP_STEP, DeliveryTransition, assign_ordered_times
from axis.delivery.values import Delivery
from axis.delivery.versions import index_version_chains
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.deliveries.downtime import compute_next_round
from axis.services.deliveries.notification import AUTO_RELEASE_REASONS
from axis.services.deliveries.reminders import ReminderSender
from axis.services.documents.events import load_documents, load_documents_for_offices, save_event
from axis.services.documents.migration import migrate_next_batch
from axis.services.documents.reading import read_documents
from axis.settings import SchedulerSettings
from axis.store.alarms import mark_alarms_ended, save_alarm
from axis.store.delivery_changes import save_changes
from axis.store.directory import load_directory, refresh_directory
from axis.store.documents import LoadDepth
from axis.store.engine import transaction
from axis.store.routing import list_deliveries_under_revoked_changes, load_routing_facts
from axis.store.scheduler import (
    DeliveryDestination,
    SchedulerRun,
    find_last_scheduler_run,
    list_carried_deliveries,
    list_deliveries_to,
    list_held_deliveries,
    list_open_destinations,
    list_parked_deliveries,
    lock_overdue_deliveries,
    save_scheduler_run,
)
from axis.store.types import load_type_registry, select_types_version

log = logging.getLogger(__name__)

#: The number of deliveries that one transaction changes.
BATCH_SIZE = 500
#: How much the clocks of two machines may differ; a delivery expires only when both agree.
MAX_CLOCK_SKEW = timedelta(minutes=1)
#: How often to check for expired and late deliveries, whose limits are in hours and days.
EXPIRY_CHECK_INTERVAL = timedelta(minutes=1)
_ALARM_SUBJECT = "scheduler"  #: subject of the scheduler's own alarms

_Transitions = list[DeliveryTransition]


@dataclass(slots=True, kw_only=True)
class DeliveryScheduler:
    """A scheduler that releases, reassigns and expires deliveries."""

    engine: sa.Engine
    settings: SchedulerSettings
    sealer: EntrySealer
    clock: Callable[[], datetime]
    days: WorkdayCalendar = field(default_factory=WorkdayCalendar)
    _directory: Directory | None = None
    _period: tuple[int, int] | None = None  #: directory version and period of the last reassignment
    _types: tuple[int, TypeRegistry] | None = None  #: version and message types
    _aged_at: datetime | None = None  #: the last check for expired and late deliveries
    _corrected_at: datetime | None = None  #: the last search for misdelivered packages
    _is_migrated: bool = False  #: whether all packages of earlier releases have their documents

    def run_round(self) -> None:
        """Release held deliveries and, once a minute, expire deliveries and send reminders.

        Raises:
            DatabaseUnavailableError: completed steps are kept; the next round does the rest.
        """
        current_round = self._begin_round()
        if current_round.is_unsure:
            return
        self.release_deliveries()
        if not self._is_migrated:  # one batch in each round, so that deliveries are not delayed
            self._is_migrated = migrate_next_batch(self.engine) is None
        if (
            self._aged_at is not None
            and abs(current_round.at - self._aged_at) < EXPIRY_CHECK_INTERVAL
        ):
            return
        self._reroute(self._load_directory(), _is_outdated)
        self._release_from_link(self._load_directory())
        self._correct_misdeliveries(self._load_directory())
        if current_round.resumes_at is None:
            self.expire_deliveries()
        self.send_reminders()
        self._aged_at = current_round.at

    def send_reminders(self) -> int:
        """Remind offices of missed or upcoming deadlines and return the number of reminders."""
        reminders = ReminderSender(
            engine=self.engine,
            settings=self.settings,
            sealer=self.sealer,
            clock=self.clock,
            days=self.days,
        )
        return reminders.run_round(self._load_directory(), self._load_types())

    def release_deliveries(self) -> int:
        """Release held deliveries that can now be routed, and reassign pending deliveries.

        Return the number of deliveries that changed.
        """
        return self._reassign() + self._release_held() + self._release_updates()

    def _release_held(self) -> int:
        directory = self._load_directory()

        def release(delivery: Delivery, facts: RoutingFacts, at: datetime) -> _Transitions:
            if delivery.state is not DeliveryState.HELD:
                return []
            return release_held_delivery(delivery, directory, self.sealer, at, facts)

        return self._apply_to_pages(list_held_deliveries, release)

    def _release_updates(self) -> int:
        """Release the parked updates that no longer have to wait for an earlier package."""
        directory = self._load_directory()

        def list_ready(
            connection: sa.Connection, *, after: Delivery | None, limit: int
        ) -> list[Delivery]:
            reasons = [EARLIER_VERSION_CAUSE]
            while page := list_parked_deliveries(connection, reasons, after=after, limit=limit):
                documents = read_documents(connection, {d.package_id for d in page})
                chains = index_version_chains(documents, documents.packages)
                if ready := [d for d in page if not (d.id in chains and chains[d.id].must_wait(d))]:
                    return ready
                after = page[-1]
            return []

        def release(delivery: Delivery, facts: RoutingFacts, at: datetime) -> _Transitions:
            if delivery.held_reason != EARLIER_VERSION_CAUSE:
                return []
            route = find_current_route(delivery, directory, at, facts)
            return release_delivery(route, self.sealer, at)

        return self._apply_to_pages(list_ready, release)

    def _correct_misdeliveries(self, directory: Directory) -> None:
        """Deliver again what the wrong office has fetched because of a change that is revoked."""
        now = self.clock()
        since = now - timedelta(days=self.settings.expire_normal_days)
        # Other processes follow a revocation with a delay, so it is examined more than once.
        after = self._corrected_at - 2 * EXPIRY_CHECK_INTERVAL if self._corrected_at else since
        with transaction(self.engine) as connection:
            suspects = list_deliveries_under_revoked_changes(
                connection, revoked_after=after, routed_after=since
            )
        for start in range(0, len(suspects), BATCH_SIZE):
            with transaction(self.engine) as connection:
                page = suspects[start : start + BATCH_SIZE]
                facts = load_routing_facts(connection, page)
                due = [d for d in page if is_misdelivered(d, directory, now, facts[d.package_id])]
                documents = load_documents(connection, self.sealer, {d.package_id for d in due})
                for delivery, at in assign_ordered_times(due, now):
                    if documents.find_delivery(delivery.id) == delivery:
                        route = route_delivery(delivery, directory, at, facts[delivery.package_id])
                        correct_misdelivery(documents, delivery, route, at)
                save_event(connection, documents, now + TIMESTAMP_STEP * len(due))
        self._corrected_at = now

    def _reassign(self) -> int:
        """Reassign unfetched deliveries according to the current office directory.

        An office that merged, was divided or changed its eOffice system then finds its pending
        deliveries in its new mailbox.
        """
        directory, now = self._load_directory(), self.clock()
        period = directory.version, directory.get_period_index(now)
        if period == self._period:
            return 0

        def unpark(delivery: Delivery, facts: RoutingFacts, at: datetime) -> _Transitions:
            """Release a delivery that is parked because of a queue its office no longer uses."""
            if delivery.held_reason not in AUTO_RELEASE_REASONS:
                return []
            route = find_current_route(delivery, directory, at, facts)
            is_stuck = is_notified_through(delivery.system_id, route, directory)
            return [] if is_stuck else release_delivery(route, self.sealer, at)

        self._separate_carried(directory)
        self._correct_misdeliveries(directory)
        count = self._reroute(directory, _may_need_rerouting)
        parked = partial(list_parked_deliveries, reasons=AUTO_RELEASE_REASONS)
        count += self._apply_to_pages(parked, unpark)
        count += self._release_from_link(directory)
        self._period = period
        return count

    def _release_from_link(self, directory: Directory) -> int:
        """Release the deliveries that the national axis refused, if their offices moved here."""

        def release(delivery: Delivery, facts: RoutingFacts, at: datetime) -> _Transitions:
            if delivery.held_reason != LinkCause.REFUSED or delivery.fetched_at is not None:
                return []
            route = find_current_route(delivery, directory, at, facts)
            is_same = route.delivery.system_id == delivery.system_id
            return [] if is_same else release_delivery(route, self.sealer, at)

        parked = partial(list_parked_deliveries, reasons=[LinkCause.REFUSED.value])
        return self._apply_to_pages(parked, release)

    def _reroute(
        self,
        directory: Directory,
        is_due: Callable[[DeliveryDestination, Directory, datetime], bool],
    ) -> int:
        """Reroute the open deliveries to the destinations that are due, and count the changes."""

        def reassign(delivery: Delivery, facts: RoutingFacts, at: datetime) -> _Transitions:
            if delivery.state not in OPEN_STATES:
                return []
            route = find_current_route(delivery, directory, at, facts)
            return reroute_delivery(delivery, route, directory, self.sealer, at)

        now = self.clock()
        with transaction(self.engine) as connection:
            addresses = list_open_destinations(connection)
        return sum(
            self._apply_to_pages(partial(list_deliveries_to, to=to), reassign)
            for to in addresses
            if is_due(to, directory, now)
        )

    def _apply_to_pages(
        self,
        list_page: Callable[..., list[Delivery]],
        rule: Callable[[Delivery, RoutingFacts, datetime], _Transitions],
    ) -> int:
        """Apply a rule to deliveries, one page per transaction, and count the recorded changes.

        Only the documents of deliveries that the rule would change are locked. The rule is then
        applied again, because a delivery may have changed before it was locked.
        """
        count, last = 0, None
        while True:
            with transaction(self.engine) as connection:
                page = list_page(connection, after=last, limit=BATCH_SIZE)
                if not page:
                    return count
                last, now = page[-1], self.clock()
                facts = load_routing_facts(connection, page)
                planned = [(d, rule(d, facts[d.package_id], now)) for d in page]
                due = [delivery for delivery, transitions in planned if transitions]
                results = [transitions[-1].delivery for _, transitions in planned if transitions]
                documents = load_documents_for_offices(
                    connection, self.sealer, [*due, *results], depth=LoadDepth.HISTORY
                )
                locked = filter(None, (documents.find_delivery(delivery.id) for delivery in due))
                for delivery, at in assign_ordered_times(locked, now, first=count):
                    transitions = rule(delivery, facts[delivery.package_id], at)
                    documents.changes.record(delivery, *transitions)
                    count += any(transition.entry for transition in transitions)
                at = now + TIMESTAMP_STEP * count
                save_event(connection, documents, at, screened=documents.changes.updated.copy())

    def _separate_carried(self, directory: Directory) -> None:
        """Reopen the carried deliveries whose addresses now lead to other offices."""
        last, now = None, self.clock()
        since = now - timedelta(days=self.settings.expire_normal_days)
        while True:
            with transaction(self.engine) as connection:
                page = list_carried_deliveries(
                    connection, since=since, after=last, limit=BATCH_SIZE
                )
                if not page:
                    return
                last, facts = page[-1], load_routing_facts(connection, page)
                due = [
                    d for d in page if not is_still_carried(d, directory, now, facts[d.package_id])
                ]
                documents = load_documents_for_offices(
                    connection, self.sealer, due, depth=LoadDepth.HISTORY
                )
                for delivery in due:
                    if documents.find_delivery(delivery.id) == delivery:
                        route = route_delivery(delivery, directory, now, facts[delivery.package_id])
                        separate_delivery(documents, delivery, now, route)
                save_event(connection, documents, now)

    def _begin_round(self) -> SchedulerRun:
        """Record the start of a scheduler run.

        An alarm is raised if too much time has passed since the previous run.
        """
        now = self.clock()
        with transaction(self.engine) as connection:
            last = find_last_scheduler_run(connection)
            current_round = compute_next_round(last, now)
            save_scheduler_run(connection, current_round)
            if current_round.resumes_at is None:
                mark_alarms_ended(connection, "clock.gap", [_ALARM_SUBJECT], at=now)
            elif last is not None and last.resumes_at is None:
                error = AxisError(
                    "clock.gap",
                    seen=last.at.isoformat(timespec="seconds"),
                    now=now.isoformat(timespec="seconds"),
                    until=current_round.resumes_at.isoformat(timespec="seconds"),
                )
                save_alarm(connection, error.refusal, _ALARM_SUBJECT, at=now)
                log.error("alarm", extra={"code": error.code, "facts": dict(error.facts)})
        return current_round

    def expire_deliveries(self) -> int:
        """Expire deliveries that were not confirmed in time and return how many expired.

        If a system has fetched a delivery, the reason ``unconfirmed`` informs the sender that the
        office may have the document. If the office has registered the document, the delivery counts
        as confirmed.
        """
        now, count = self.clock(), 0
        lifetimes = (
            (PriorityLane.EXPRESS, timedelta(days=self.settings.expire_express_days)),
            (PriorityLane.NORMAL, timedelta(days=self.settings.expire_normal_days)),
        )
        for lane, lifetime in lifetimes:
            while True:
                with transaction(self.engine) as connection:
                    before = now - lifetime - min(lifetime, MAX_CLOCK_SKEW)
                    expired = lock_overdue_deliveries(
                        connection, lane, before=before, limit=BATCH_SIZE
                    )
                    changes = DeliveryChanges()
                    for delivery in expired:
                        changes.record(delivery, end_overdue_delivery(delivery, self.sealer, now))
                    save_changes(connection, changes)
                count += len(expired)
                if len(expired) < BATCH_SIZE:
                    break
        if count:
            log.warning("deliveries expired", extra={"count": count})
        return count

    def _load_types(self) -> TypeRegistry:
        with transaction(self.engine) as connection:
            version = select_types_version(connection)
            if self._types is None or self._types[0] != version:
                self._types = version, load_type_registry(connection)
        return self._types[1]

    def _load_directory(self) -> Directory:
        with transaction(self.engine) as connection:
            if self._directory is None:
                self._directory = load_directory(connection)
            else:
                self._directory = refresh_directory(connection, self._directory)
        return self._directory


def _is_outdated(to: DeliveryDestination, directory: Directory, now: datetime) -> bool:
    """Return whether a destination is a closed office, or a system that its office has left.

    Such deliveries can appear long after the directory has changed, because a recall or update
    first follows the route of the document that it changes.
    """
    office = directory.get_office(to.office_id, now)
    system = directory.get_office_system(to.office_id, now)
    is_active = office is not None and office.state == OfficeState.ACTIVE
    return not is_active or system is None or system.system_id != to.system_id


def _may_need_rerouting(to: DeliveryDestination, directory: Directory, now: datetime) -> bool:
    """Return whether a recipient's pending deliveries may need to be rerouted."""
    addressed = directory.find(to.address, now)
    system = directory.get_office_system(to.office_id, now)
    return (
        addressed is None
        or (addressed.office_id, addressed.state) != (to.office_id, OfficeState.ACTIVE)
        or system is None
        or system.system_id != to.system_id
    )

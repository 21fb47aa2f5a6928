"""Release held deliveries, reassign deliveries to new systems, and expire overdue ones."""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial

import sqlalchemy as sa

from axis.delivery.events import (
    DeliveryExpiry,
    MisdeliveryCheck,
    RouteCheck,
    process_event,
    process_events,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import EARLIER_VERSION_CAUSE, QUEUE_CAUSES, LinkCause
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.rerouting import is_misdelivered, is_still_carried, plan_rerouting
from axis.delivery.transport.routing import RoutingFacts
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.delivery.versions import filter_blocked_updates
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.deliveries.downtime import compute_next_round
from axis.services.deliveries.reminders import ReminderSender
from axis.services.documents.events import load_documents, load_documents_for_offices, save_event
from axis.services.documents.migration import migrate_next_batch
from axis.services.documents.reading import read_documents
from axis.services.installation.system_clock import find_clock_ahead
from axis.settings import SchedulerSettings
from axis.store.alarms import mark_alarms_ended, save_alarm
from axis.store.delivery_changes import save_changes
from axis.store.directory import load_directory, refresh_directory
from axis.store.documents import LoadDepth, filter_changed_packages
from axis.store.due_work import has_deliveries_older_than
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

_list_refused_by_link = partial(list_parked_deliveries, reasons=[LinkCause.REFUSED.value])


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
        if not self._is_expiry_check_due(current_round.at):
            return
        directory = self._load_directory()
        self._reroute(directory, _is_outdated)
        self._check_routes(directory, _list_refused_by_link)
        self._correct_misdeliveries(directory)
        if not find_clock_ahead(self.engine, current_round.at):
            if current_round.resumes_at is None:
                self.expire_deliveries()
            self.send_reminders()
        self._aged_at = current_round.at

    def is_due(self, now: datetime) -> bool:
        """Return whether a round has work even if no delivery or directory entry has changed."""
        if self._directory is None or not self._is_migrated or self._is_expiry_check_due(now):
            return True
        return self._period != (self._directory.version, self._directory.get_period_index(now))

    def _is_expiry_check_due(self, now: datetime) -> bool:
        return self._aged_at is None or abs(now - self._aged_at) >= EXPIRY_CHECK_INTERVAL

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
        count = self._reassign()
        directory = self._load_directory()
        count += self._check_routes(directory, list_held_deliveries)
        return count + self._check_routes(directory, _list_ready_updates)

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
                changed = filter_changed_packages(connection, facts.keys())
                changed.update(key for key, known in facts.items() if known.asked)
                due = [
                    d
                    for d in page
                    if d.package_id in changed
                    or is_misdelivered(d, directory, now, facts[d.package_id])
                ]
                documents = load_documents(connection, self.sealer, {d.package_id for d in due})
                checks = [MisdeliveryCheck(d.id, directory, facts[d.package_id]) for d in due]
                process_events(documents, checks, now + TIMESTAMP_STEP * start)
                save_event(connection, documents)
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
        since = now - timedelta(days=self.settings.expire_normal_days)
        self._check_routes(directory, partial(list_carried_deliveries, since=since))
        self._correct_misdeliveries(directory)
        count = self._reroute(directory, _may_need_rerouting)
        count += self._check_routes(
            directory, partial(list_parked_deliveries, reasons=QUEUE_CAUSES)
        )
        count += self._check_routes(directory, _list_refused_by_link)
        self._period = period
        return count

    def _reroute(
        self,
        directory: Directory,
        is_due: Callable[[DeliveryDestination, Directory, datetime], bool],
    ) -> int:
        """Reroute the open deliveries to the destinations that are due, and count the changes."""
        now = self.clock()
        with transaction(self.engine) as connection:
            addresses = list_open_destinations(connection)
        return sum(
            self._check_routes(directory, partial(list_deliveries_to, to=to))
            for to in addresses
            if is_due(to, directory, now)
        )

    def _check_routes(self, directory: Directory, list_page: Callable[..., list[Delivery]]) -> int:
        """Let deliveries follow the directory, one page per transaction, and count the changes.

        Only the documents of deliveries that would change are locked. The rule is then applied
        again, because a delivery may have changed before it was locked.
        """

        def predict(delivery: Delivery, facts: RoutingFacts) -> Delivery | None:
            if delivery.carried_by:
                return None if is_still_carried(delivery, directory, now, facts) else delivery
            transitions = plan_rerouting(delivery, directory, self.sealer, now, facts)
            return transitions[-1].delivery if transitions else None

        count, last = 0, None
        while True:
            with transaction(self.engine) as connection:
                page = list_page(connection, after=last, limit=BATCH_SIZE)
                if not page:
                    return count
                last, now = page[-1], self.clock()
                facts = load_routing_facts(connection, page)
                due = {d: result for d in page if (result := predict(d, facts[d.package_id]))}
                documents = load_documents_for_offices(
                    connection, self.sealer, [*due, *due.values()], depth=LoadDepth.HISTORY
                )
                checks = [
                    RouteCheck(delivery.id, directory, facts[delivery.package_id])
                    for delivery in sorted(due, key=lambda item: (item.routed_at, item.id))
                    if documents.find_delivery(delivery.id)
                ]
                results = process_events(documents, checks, now + TIMESTAMP_STEP * count)
                save_event(connection, documents)
                count += results.count(True)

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
                    if not has_deliveries_older_than(connection, before):
                        break
                    expired = lock_overdue_deliveries(
                        connection, lane, before=before, limit=BATCH_SIZE
                    )
                    documents = DocumentSet(self.sealer)
                    documents.load_deliveries(expired)
                    process_event(documents, DeliveryExpiry([d.id for d in expired]), now)
                    save_changes(connection, documents.changes)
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


def _list_ready_updates(
    connection: sa.Connection, *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Return a page of the parked updates that no longer have to wait for an earlier package."""
    reasons = [EARLIER_VERSION_CAUSE]
    while page := list_parked_deliveries(connection, reasons, after=after, limit=limit):
        documents = read_documents(connection, {delivery.package_id for delivery in page})
        blocked = filter_blocked_updates(documents, page)
        if ready := [delivery for delivery in page if delivery.id not in blocked]:
            return ready
        after = page[-1]
    return []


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

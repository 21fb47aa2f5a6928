"""Run the scheduler, with one active instance doing the due work and the others on standby.

The steps of a round are independent. For example, deliveries still expire while RabbitMQ is
unavailable.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from functools import partial
from typing import Final

import sqlalchemy as sa

from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError, UnsafeQueueError
from axis.broker.outage import sleep_unless_stopped
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_system_queues, declare_topology
from axis.delivery.workdays import WorkdayCalendar
from axis.ledger.entry import EntrySealer
from axis.ledger.errors import NotaryBusyError
from axis.operations.alerts.direct import MonitorWatchdog
from axis.operations.alerts.probes import probe_supporting_servers
from axis.operations.alerts.watch import HealthMonitor
from axis.services.accounts.access_log_days import record_daily_digests
from axis.services.accounts.action_log import log_admin_actions
from axis.services.attachments.inspection.quarantine import RELAY_DELAY, apply_recent_blocks
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.audit.renewal import renew_evidence_records
from axis.services.certificates.trust_source import open_trust_source
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.invariants import CHECK_INTERVAL_S, InvariantChecker
from axis.services.deliveries.notification import DeliveryNotifier, list_systems_to_notify
from axis.services.installation.alarms import retry_alert_messages
from axis.services.installation.resources import open_body_store, open_sealer
from axis.services.installation.system_clock import TOLERANCE, find_certain_time, find_clock_ahead
from axis.services.packages.pending import PARKED_CHECK_ROUNDS, PackageResubmitter
from axis.services.recovery.revocations import open_watched_database, synchronize_record
from axis.services.systems.connection_checks import send_due_checks
from axis.settings import Settings
from axis.store.due_work import (
    WorkState,
    select_action_work,
    select_attachment_work,
    select_delivery_work,
)
from axis.store.engine import transaction, use_local_commits
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import hold_role_lock
from axis.store.systems import list_queued_systems
from axis.workers.memory import release_unused_memory
from axis.workers.process import run_until_signal
from axis.workers.scheduler.indexing import IndexingJob
from axis.workers.scheduler.maintenance import OCSP_EVERY_S, MaintenanceJob
from axis.workers.scheduler.periodic import run_periodically
from axis.workers.scheduler.reports import ReportScheduler
from axis.workers.scheduler.resting import ProbeSession, WorkGate

log = logging.getLogger(__name__)

_STANDBY_RETRY_S: Final = 2.0  #: how often a standby tries to get the lock
_MAX_THREADS: Final = 24
_FIRST_ALERT_CHECK_DELAY_S: Final = (
    10.0  #: delay before the first checks, while other processes start
)


class SchedulerProcess:
    """The scheduler process, which runs periodic tasks while it holds the database lock."""

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        sealer: EntrySealer,
        *,
        clock: Callable[[], datetime] = lambda: datetime.now(UTC),
    ) -> None:
        self._engine = engine
        self._settings = settings
        self._sealer = sealer
        self._clock = clock
        days = WorkdayCalendar.from_settings(settings.workdays)
        self._due = DeliveryScheduler(
            engine=engine, settings=settings.clock, sealer=sealer, clock=clock, days=days
        )
        self._resubmission = PackageResubmitter(engine=engine, amqp=settings.amqp, clock=clock)
        self._watchdog = MonitorWatchdog(settings)
        self._queues_due_at = float("-inf")  #: monotonic time of the next check of the queues
        self._declared: frozenset[str] = frozenset()  #: systems whose queues were declared

    async def run(self, stop: asyncio.Event) -> None:
        """Run the scheduler until ``stop`` is set.

        The process stands by while another scheduler holds the lock.
        """
        # Alerts must go out even if every other task is waiting for its commit.
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(_MAX_THREADS))
        with self._watchdog.run():
            await self._run_or_stand_by(stop)

    async def _run_or_stand_by(self, stop: asyncio.Event) -> None:
        while not stop.is_set():
            try:
                with (
                    hold_role_lock(self._engine, "clock") as lock,
                    use_local_commits(self._engine) as alert_engine,
                ):
                    session = ProbeSession(lock)
                    async with self._run_background_tasks(alert_engine, session):
                        await self._run_rounds(WorkGate(session, self._find_work), stop)
            except NotaryBusyError:
                self._watchdog.record_round()
                await sleep_unless_stopped(stop, _STANDBY_RETRY_S)
            except DatabaseUnavailableError as error:
                self._watchdog.record_round(error)
                log.warning("waiting for the database", extra={"facts": dict(error.facts)})
                await sleep_unless_stopped(stop, _STANDBY_RETRY_S)

    async def _run_rounds(self, gate: WorkGate, stop: asyncio.Event) -> None:
        # After a step back, new tasks forget the delays that they have noted.
        last, has_work = self._clock(), True
        while not stop.is_set() and (now := self._clock()) > last - TOLERANCE:
            last = now
            if has_work:
                await self.run_round()
            await sleep_unless_stopped(stop, self._settings.clock.interval_s)
            has_work = await asyncio.to_thread(gate.has_work)

    def _find_work(self, connection: sa.Connection) -> WorkState:
        now = self._clock()
        is_due, version = select_delivery_work(connection, self._settings.clock, now)
        is_due = is_due or self._due.is_due(now) or time.monotonic() >= self._queues_due_at
        return WorkState(is_due, version)

    @asynccontextmanager
    async def _run_background_tasks(
        self, alert_engine: sa.Engine, session: ProbeSession
    ) -> AsyncIterator[None]:
        """Run the slow background tasks while this process is the active scheduler."""
        settings = self._settings
        upkeep = MaintenanceJob(engine=self._engine, settings=settings, clock=self._clock)
        follower = IndexingJob(engine=self._engine, clock=self._clock)
        reports = ReportScheduler(engine=self._engine, settings=settings, clock=self._clock)
        invariants = InvariantChecker(engine=self._engine, clock=self._clock)

        checker = SignatureChecker(
            engine=self._engine,
            settings=settings,
            bodies=open_body_store(settings),
            trust=open_trust_source(self._engine, settings),
            clock=self._clock,
        )

        def find_attachment_work(connection: sa.Connection) -> WorkState:
            now = self._clock()
            return select_attachment_work(connection, now, blocked_since=now - RELAY_DELAY)

        async def check_attachments() -> None:
            await asyncio.to_thread(
                apply_recent_blocks, self._engine, self._sealer, now=self._clock()
            )
            while await asyncio.to_thread(checker.check_next, self._sealer):
                pass

        async def check_documents() -> None:
            # The pause leaves the interpreter to the rounds that release deliveries.
            while await asyncio.to_thread(invariants.check_batch):  # noqa: ASYNC110  no busy wait
                await asyncio.sleep(1)

        async def maintain() -> None:
            until = await asyncio.to_thread(find_certain_time, self._engine, self._clock())
            await asyncio.to_thread(
                record_daily_digests, self._engine, self._sealer, now=self._clock(), until=until
            )
            await asyncio.to_thread(upkeep.run_round)

        async def write_reports() -> None:
            # After an outage there is much to catch up on; the pause leaves time for other tasks.
            while await self._run_unless_ahead(reports.run_round):  # noqa: ASYNC110  no busy wait
                await asyncio.sleep(1)

        async def renew_records() -> None:
            await self._run_unless_ahead(
                partial(renew_evidence_records, self._engine, settings, self._clock())
            )

        fetch_responses = partial(asyncio.to_thread, upkeep.fetch_ocsp_responses)
        retry_lists = partial(asyncio.to_thread, upkeep.retry_revocation_lists)
        index_and_count = partial(self._run_unless_ahead, follower.run_round)
        log_actions = partial(asyncio.to_thread, log_admin_actions, self._engine)
        save_revocations = partial(asyncio.to_thread, synchronize_record, self._engine, settings)
        repeat = partial(run_periodically, self._engine, self._clock)
        works = [
            repeat("CRL", retry_lists, every_s=OCSP_EVERY_S),
            repeat(
                "action log",
                log_actions,
                every_s=5,
                rest=WorkGate(session, select_action_work).wait,
            ),
            repeat("record of revocations", save_revocations, every_s=60),
            repeat("evidence records", renew_records, every_s=3600),
            repeat("upkeep", maintain, every_s=settings.trust.fetch_every_s),
            repeat(
                "OCSP", fetch_responses, every_s=min(OCSP_EVERY_S, settings.trust.fetch_every_s)
            ),
            repeat(
                "search index and statistics",
                index_and_count,
                every_s=settings.clock.interval_s,
                rest=WorkGate(session, follower.find_work).wait,
            ),
            repeat(
                "attachments",
                check_attachments,
                every_s=settings.attachments.every_s,
                rest=WorkGate(session, find_attachment_work).wait,
            ),
            repeat(
                "invariants", check_documents, every_s=CHECK_INTERVAL_S, first_s=CHECK_INTERVAL_S
            ),
            repeat("Portal calls", self._resubmission.retry_refused_calls, every_s=300),
            repeat("reports", write_reports, every_s=settings.reports.every_s),
        ]
        if settings.alerts.every_s > 0:
            works += self._list_monitoring_tasks(alert_engine, upkeep)
        tasks = [asyncio.create_task(each) for each in works]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await asyncio.to_thread(session.close)
            await asyncio.to_thread(checker.close)

    async def _run_unless_ahead(self, work: Callable[[], object]) -> object:
        """Run work whose results are permanent, unless the clock may be days ahead."""
        check = partial(find_clock_ahead, self._engine, is_running=True)
        return await asyncio.to_thread(lambda: None if check(self._clock()) else work())

    def _list_monitoring_tasks(
        self, alert_engine: sa.Engine, upkeep: MaintenanceJob
    ) -> list[Coroutine[None, None, None]]:
        settings, record = self._settings, self._watchdog.record_round
        watch = HealthMonitor(alert_engine, settings, clock=self._clock, record_round=record)

        async def probe_servers() -> None:
            now = self._clock()
            if await asyncio.to_thread(probe_supporting_servers, alert_engine, settings, now):
                upkeep.end_retry_delays()
                await asyncio.to_thread(retry_alert_messages, alert_engine, now)

        every_s = settings.alerts.every_s
        first_s = min(every_s, _FIRST_ALERT_CHECK_DELAY_S)
        return [
            run_periodically(
                alert_engine, self._clock, name, work, every_s=every_s, first_s=first_s
            )
            for name, work in (("alerts", watch.run_once), ("supporting servers", probe_servers))
        ]

    async def run_round(self) -> None:
        """Run all scheduled tasks that are currently due.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        began = time.monotonic()
        checks_queues = began >= self._queues_due_at
        await asyncio.to_thread(self._due.run_round)
        await asyncio.to_thread(
            send_due_checks, self._engine, self._settings.clock, now=self._clock()
        )
        try:
            await self._resubmission.run_round(checks_parked=checks_queues)
            await self.notify(declares=checks_queues)
            if checks_queues:
                self._queues_due_at = began + PARKED_CHECK_ROUNDS * self._settings.clock.interval_s
        except BusUnavailableError as error:
            self._queues_due_at = began  # no round is skipped until RabbitMQ is back
            log.warning("waiting for RabbitMQ", extra={"facts": dict(error.facts)})
        except UnsafeQueueError as error:  # the work in the database is done already
            log.error(
                "RabbitMQ has an unsafe queue configuration", extra={"facts": dict(error.facts)}
            )

    async def notify(self, *, declares: bool = False) -> int:
        """Publish any missing delivery notifications and return how many were sent.

        This connects to RabbitMQ only if notices are due or queues may be missing. Queues are
        declared for a new system, and with ``declares`` for all systems, in case any were lost.

        Raises:
            BusUnavailableError: RabbitMQ cannot be reached.
            DatabaseUnavailableError: the database cannot be reached.
        """
        systems, is_due = await asyncio.to_thread(self._load_queued_systems)
        is_declared = systems <= self._declared and not declares
        if not systems or (is_declared and not is_due):
            return 0
        async with self._open_notifier(systems) as notifier:
            self._declared = systems
            return await notifier.run_round(systems)

    def _load_queued_systems(self) -> tuple[frozenset[str], bool]:
        """Return the systems that use queues and whether any of them needs to be notified."""
        with transaction(self._engine) as connection:
            systems = list_queued_systems(connection)
            return systems, bool(
                systems
                and list_systems_to_notify(
                    connection, systems, settings=self._settings.clock, now=self._clock()
                )
            )

    @asynccontextmanager
    async def _open_notifier(self, systems: frozenset[str]) -> AsyncIterator[DeliveryNotifier]:
        amqp = self._settings.amqp
        async with open_connection(amqp.url, name="axis clock") as connection:
            channel = await open_channel(connection, confirms=True)
            await declare_topology(channel)
            await declare_system_queues(channel, sorted(systems))
            yield DeliveryNotifier(
                engine=self._engine,
                publisher=NoticePublisher(
                    channel, window=amqp.publish_window, timeout_s=amqp.publish_timeout_s
                ),
                channel=channel,
                sealer=self._sealer,
                settings=self._settings.clock,
                clock=self._clock,
            )


def run_scheduler(settings: Settings) -> None:
    """Run the scheduler in this process until SIGTERM or SIGINT."""
    release_unused_memory()
    clock = SchedulerProcess(open_watched_database(settings), settings, open_sealer(settings))
    run_until_signal(clock.run)

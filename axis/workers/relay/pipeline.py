"""Move packages from an intake queue to their receivers, in steps that survive a crash.

RabbitMQ redelivers every intake notice that was not acknowledged, so a crash repeats the steps.
That is harmless, because ids are derived from the content, a verdict is recorded once, and
receivers recognise a delivery by its id.
"""

from __future__ import annotations

import asyncio
import dataclasses
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Executor
from dataclasses import dataclass
from datetime import datetime
from functools import cache, partial
from itertools import chain
from typing import TypeVar
from uuid import UUID

import sqlalchemy as sa
from msgspec.structs import replace

from axis._moved import keep_former_names
from axis.broker.consumer import BatchConsumer, ConsumedMessage
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError
from axis.broker.notices import (
    IntakeNotice,
    VerdictBatchNotice,
    VerdictNotice,
    encode_notice,
    encode_result,
    parse_notice,
)
from axis.broker.outage import RECONNECT_INITIAL_S, sleep_unless_stopped
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import DELIVERY_EXCHANGE, INTAKE_QUEUE, get_delay_queue, get_system_queue
from axis.delivery.admission.context import NO_UPLOADS, ReferenceData, UploadIndex
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError, FaultCategory, Refusal, refusal_to_error
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.packages.commit import RecordedBatch, commit_batch
from axis.services.packages.detached_attachments import load_detached_attachments
from axis.services.packages.reference_data import ReferenceDataCache
from axis.services.packages.validation import refuse_oversized_package, validate_submission
from axis.services.packages.verdicts import ValidatedPackage
from axis.settings import RelaySettings
from axis.store.deliveries import mark_offered
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.notary_signal import wake_notary
from axis.store.pending_packages import mark_packages_set_aside
from axis.trust.inspection.inspect import PackageInspection, PackageStep
from axis.workers.relay.batches import BatchOutcome, SetAsidePackage, ValidatedBatch
from axis.workers.relay.contents import PackageContents, group_notices
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.stages import StageTimer
from axis.workers.relay.telemetry import report_batch_telemetry

T = TypeVar("T")

log = logging.getLogger(__name__)

#: Notices that are encoded and published at once, before other tasks of the event loop run.
NOTICE_CHUNK_SIZE = 1000

#: Delay between retries while the database is unavailable.
OUTAGE_PAUSE_S = 1.0


@keep_former_names(examiners="inspectors", have_queues="declare_queues")
@dataclass(frozen=True, slots=True, kw_only=True)
class RelayPipeline:
    """A pipeline that validates, records and announces the packages of one intake queue."""

    engine: sa.Engine
    contents: PackageContents
    reference: ReferenceDataCache
    inspectors: PackageInspectors
    guard: AttachmentGuard
    sealer: EntrySealer
    consumer: BatchConsumer
    publisher: NoticePublisher
    declare_queues: Callable[[frozenset[str]], Awaitable[None]]  #: those of the given systems
    clock: Callable[[], datetime]
    urgent: bool = False  #: True for the express lane, which never waits for the normal lane
    thread: Executor | None = None  #: the lane's worker thread; by default, the event loop's pool

    async def run(
        self, settings: RelaySettings, stop: asyncio.Event, report: Callable[[BatchOutcome], None]
    ) -> None:
        """Process batches until ``stop`` is set, and pass the outcome of each to ``report``.

        Raises:
            BusUnavailableError: a channel is closed. Unacknowledged notices are redelivered.
            DatabaseUnavailableError: the reference data cannot be read, with the same effect.
        """
        # 1. Consume. A message stays in RabbitMQ until step 6, so a crash only has it redelivered.
        async for messages in self.consumer.iter_batches(
            size=settings.batch, gather_s=settings.gather_ms / 1000, stop=stop
        ):
            # 2. Validate: schema, signature, signer and routes. A crash leaves at most stored
            #    packages that nothing refers to yet, and no verdict.
            validated = await self.validate_batch(messages)
            for batch in validated.split():
                # 3. Record the verdicts, deliveries and ledger entries in one transaction. The axis
                #    is now responsible for the accepted packages. After a crash, the redelivered
                #    notices find their verdicts, and only the steps below have an effect.
                recorded = await self._record_batch(batch)
                # 4. Reply to the waiting APIs. If the reply is lost, they read the database.
                self._reply_to_senders(batch, recorded)
                # 5. Notify the receivers' queues. After a crash, a receiver may be notified twice.
                #    The scheduler repeats a notice that RabbitMQ rejects, so a full queue delays
                #    no other receiver.
                await self._notify_receivers(recorded)
                # 6. Acknowledge. RabbitMQ forgets the messages, and the database has everything.
                await self._acknowledge(batch)
                report(_close_outcome(batch, recorded))
            if len(validated.outcome.postponed) == len(messages):
                # Something that every package needs is unavailable, such as the body store.
                await sleep_unless_stopped(stop, RECONNECT_INITIAL_S)

    # --- 2. Validate ---

    async def validate_batch(self, messages: Sequence[ConsumedMessage]) -> ValidatedBatch:
        """Validate a batch in a thread, so that the heartbeats to RabbitMQ continue."""
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self.thread, self._validate_all, messages)

    def _validate_all(self, messages: Sequence[ConsumedMessage]) -> ValidatedBatch:
        outcome = BatchOutcome(began=time.perf_counter())
        with outcome.stages.stage("reference"):
            reference = self.reference.get_current()
        parsed: list[tuple[ConsumedMessage, IntakeNotice]] = []
        for message in messages:
            try:
                parsed.append((message, _parse_intake_notice(message)))
            except NoticeUnreadableError as error:
                log.error("parked", extra={"code": error.code, "facts": dict(error.facts)})
                outcome.parked.append(message)
        notices = [notice for _, notice in parsed]
        validate = partial(self._validate_group, reference=reference, stages=outcome.stages)
        groups = list(group_notices(notices))
        results = self.inspectors.map_in_threads(validate, groups, urgent=self.urgent)
        # Carried packages are stored before anything refers to them. Doing so while other threads
        # validate gains 10 to 15 % in ``axis bench http``.
        with outcome.stages.stage("read"):
            storage_errors = self.contents.store(notices)
        packages = []
        for (message, notice), storage_error, verdict in zip(
            parsed, storage_errors, chain.from_iterable(results), strict=True
        ):
            result = storage_error or verdict
            if isinstance(result, Exception):
                _handle_failure(message, notice, result, outcome)
            else:
                packages.append((message, result))
        return ValidatedBatch(messages=list(messages), packages=packages, outcome=outcome)

    def _validate_group(
        self, notices: Sequence[IntakeNotice], reference: ReferenceData, stages: StageTimer
    ) -> list[ValidatedPackage | Exception]:
        """Return the verdict on each package, or the error that prevents one."""
        # Validation is written for one package, but a group travels to the inspection process
        # together. The first package sends the group, and the others find their results here.
        inspect_group = cache(partial(self.contents.inspect, notices, reference.types))

        def run_isolated(index: int, *steps: PackageStep) -> PackageInspection | Refusal:
            if not notices[index].stored:
                return refuse_oversized_package(notices[index], reference)
            with stages.stage("examine"):
                result = inspect_group(*steps)[index]
            if isinstance(result, Exception):
                raise result
            return result

        results: list[ValidatedPackage | Exception] = []
        for index, notice in enumerate(notices):
            try:
                with stages.stage("judge"):
                    results.append(self._validate(notice, partial(run_isolated, index), reference))
            except Exception as error:  # a bug that one package triggers must not stop the others
                results.append(error)
        return results

    def _validate(
        self,
        notice: IntakeNotice,
        run_isolated: Callable[..., PackageInspection | Refusal],
        reference: ReferenceData,
    ) -> ValidatedPackage:
        """Return a package's verdict, or raise the outage or fault of the axis that prevents it."""

        def find_uploads(inspection: PackageInspection) -> UploadIndex:
            request = notice.system_id, inspection
            uploads = load_detached_attachments(self.engine, [request], now=self.clock())
            return uploads.get(notice.system_id, NO_UPLOADS)

        package = validate_submission(notice, run_isolated, find_uploads, reference, self.clock)
        package = self._scan_attachments(package, reference)
        if refusal := package.refusal:
            if refusal.fault is FaultCategory.OUTAGE or refusal.code == AxisError.code:
                raise refusal_to_error(refusal)  # the package is not to blame
            if refusal.fault is FaultCategory.AXIS:
                log.critical("internal invariant violated", extra={"code": refusal.code})
        return package

    def _scan_attachments(
        self, package: ValidatedPackage, reference: ReferenceData
    ) -> ValidatedPackage:
        """Apply the malware scanner and the blocked files to an admitted package."""
        if package.admission is None:
            return package
        policy = self.guard.choose_policy(reference.blocked, is_upgraded=reference.is_upgraded)
        notice = package.notice
        read = partial(self.contents.read, notice)
        try:
            admission = self.guard.inspect(package.admission, read, notice.system_id, policy)
        except AxisError as error:
            if error.fault is not FaultCategory.INPUT:
                raise
            return dataclasses.replace(package, admission=None, refusal=error.refusal)
        return dataclasses.replace(package, admission=admission)

    # --- 3. Record ---

    async def _record_batch(self, batch: ValidatedBatch) -> RecordedBatch:
        # A new system's queues must exist before a delivery to it does.
        await self.declare_queues(self.reference.get_queued_systems())
        recorded = await self._record_or_bisect(batch.packages, batch.outcome)
        if batch.outcome.set_aside:
            await _retry_on_database_outage(lambda: self._record_failures(batch.outcome.set_aside))
        return recorded

    async def _record_or_bisect(
        self, packages: Sequence[tuple[ConsumedMessage, ValidatedPackage]], outcome: BatchOutcome
    ) -> RecordedBatch:
        """Record packages, halving them on failure until the failing package is isolated."""
        if not packages:
            return RecordedBatch(verdicts={}, deliveries=[])
        try:
            return await _retry_on_database_outage(lambda: self._record(packages, outcome))
        except Exception as error:
            if len(packages) == 1:
                ((message, package),) = packages
                _handle_failure(message, package.notice, error, outcome)
                return RecordedBatch(verdicts={}, deliveries=[])
        half = len(packages) // 2
        first = await self._record_or_bisect(packages[:half], outcome)
        second = await self._record_or_bisect(packages[half:], outcome)
        return RecordedBatch(
            verdicts={**first.verdicts, **second.verdicts},
            deliveries=[*first.deliveries, *second.deliveries],
            results={**first.results, **second.results},
        )

    def _record(
        self,
        packages: Sequence[tuple[ConsumedMessage, ValidatedPackage]],
        outcome: BatchOutcome,
    ) -> RecordedBatch:
        with outcome.stages.stage("record"):
            recorded = commit_batch(
                self.engine,
                [package for _, package in packages],
                redelivered={
                    package.notice.package_id
                    for message, package in packages
                    if message.redelivered
                },
                sealer=self.sealer,
                clock=self.clock,
                types=self.reference.get_types(),
            )
            if any(package.notice.awaits_receipt for _, package in packages):
                wake_notary(self.engine)  # it signs while the verdict travels to the sender
        return recorded

    def _record_failures(self, failed: Sequence[SetAsidePackage]) -> None:
        """Record the packages that could not be processed.

        This makes them visible to their senders and to the operator.
        """
        with transaction(self.engine) as connection:
            mark_packages_set_aside(
                connection, [(package.notice, package.cause) for package in failed], at=self.clock()
            )

    # --- 4. Reply ---

    def _reply_to_senders(self, batch: ValidatedBatch, recorded: RecordedBatch) -> None:
        replies = []
        batches: dict[str, list[VerdictNotice]] = {}
        for _, package in batch.packages:
            notice = package.notice
            accepted = recorded.verdicts.get(notice.package_id)
            if notice.reply_to is None or accepted is None:
                continue
            verdict = VerdictNotice(
                package_id=notice.package_id, system_id=notice.system_id, accepted=accepted
            )
            result = recorded.results.get(notice.package_id)
            if result is not None:
                # This saves the API a query, and gains 30 % for one sender in ``axis bench http``.
                verdict = replace(verdict, result=encode_result(result))
            if notice.reads_batches:  # gains 10 % in ``axis bench http --connections 64``
                batches.setdefault(notice.reply_to, []).append(verdict)
            else:
                replies.append(("", notice.reply_to, encode_notice(verdict)))
        for queue, verdicts in batches.items():
            replies.append(("", queue, encode_notice(VerdictBatchNotice(verdicts))))
        self.publisher.publish_unconfirmed(replies)

    # --- 5. Notify ---

    async def _notify_receivers(self, recorded: RecordedBatch) -> None:
        """Publish a notice to each system that has a queue. The others poll the database."""
        queued = self.reference.get_queued_systems()
        notices = [notice for notice in recorded.deliveries if notice[0] in queued]
        for start in range(0, len(notices), NOTICE_CHUNK_SIZE):
            chunk = notices[start : start + NOTICE_CHUNK_SIZE]
            results = await self.publisher.publish_all(
                (
                    DELIVERY_EXCHANGE,
                    get_system_queue(system_id, PriorityLane(notice.lane)),
                    encode_notice(notice),
                )
                for system_id, notice in chunk
            )
            offered = []
            for (_, notice), error in zip(chunk, results, strict=True):
                if error is None:
                    offered.append(notice.delivery_id)
                else:
                    log.warning("could not notify a recipient", extra={"facts": dict(error.facts)})
            await _retry_on_database_outage(partial(self._mark_offered, offered))
        if self.publisher.is_closed:  # nothing else would notice that replies are being lost
            raise BusUnavailableError(reason="the publishing channel is closed")

    def _mark_offered(self, offered: Sequence[UUID]) -> None:
        """Record that the queues have these notices, so that the scheduler does not repeat them."""
        with transaction(self.engine) as connection:
            mark_offered(connection, offered, at=self.clock())

    # --- 6. Acknowledge ---

    async def _acknowledge(self, batch: ValidatedBatch) -> None:
        outcome = batch.outcome
        # Postponed notices are copied first, so a crash here duplicates a notice but loses none.
        await self._postpone(outcome.postponed)
        for message in outcome.parked:
            await self.consumer.park(message)
        await self.consumer.acknowledge(
            [message for message in batch.messages if message not in outcome.parked]
        )

    async def _postpone(self, messages: Sequence[ConsumedMessage]) -> None:
        """Publish intake notices to a delay queue so that they are retried later.

        RabbitMQ does not count this as a failed delivery.

        Raises:
            BusUnavailableError: the publishing channel is gone.
        """
        lane, now = PriorityLane.EXPRESS if self.urgent else PriorityLane.NORMAL, self.clock()
        while messages:
            results = await self.publisher.publish_all(
                (
                    "",
                    get_delay_queue(
                        lane, (now - _parse_intake_notice(message).received_at).total_seconds()
                    ),
                    message.body,
                )
                for message in messages
            )
            messages = [
                message
                for message, error in zip(messages, results, strict=True)
                if error is not None
            ]
            if messages and self.publisher.is_closed:
                raise BusUnavailableError(reason="the publishing channel is closed")
            if messages:
                log.warning("waiting for RabbitMQ", extra={"notices": len(messages)})
                await asyncio.sleep(OUTAGE_PAUSE_S)


def _handle_failure(
    message: ConsumedMessage, notice: IntakeNotice, error: Exception, outcome: BatchOutcome
) -> None:
    """Postpone a package if a service is unavailable, and set it aside if the axis has failed."""
    cause = error.code if isinstance(error, AxisError) else type(error).__name__
    if isinstance(error, AxisError) and error.fault is FaultCategory.OUTAGE:
        log.warning("temporary failure; the package will be retried", extra={"code": cause})
        outcome.postponed.append(message)
        return
    outcome.set_aside.append(SetAsidePackage(message=message, notice=notice, cause=cause))
    log.error(
        "package parked",
        exc_info=None if isinstance(error, AxisError) else error,
        extra={"package": str(notice.package_id), "system": notice.system_id, "code": cause},
    )


def _close_outcome(batch: ValidatedBatch, recorded: RecordedBatch) -> BatchOutcome:
    """Count a finished batch, report it to the metrics and the log, and return its outcome."""
    outcome = batch.outcome
    outcome.ended = time.perf_counter()
    outcome.accepted = sum(recorded.verdicts.values())
    outcome.refused = len(recorded.verdicts) - outcome.accepted
    report_batch_telemetry(outcome, [package for _, package in batch.packages])
    return outcome


async def _retry_on_database_outage(work: Callable[[], T]) -> T:
    """Run a function in a thread, retrying while the database is unavailable.

    The intake notices stay unacknowledged meanwhile, so nothing is lost however long it takes.
    """
    while True:
        try:
            return await asyncio.to_thread(work)
        except DatabaseUnavailableError as error:
            log.warning("waiting for the database", extra={"facts": dict(error.facts)})
            await asyncio.sleep(OUTAGE_PAUSE_S)


def _parse_intake_notice(message: ConsumedMessage) -> IntakeNotice:
    notice = parse_notice(message.body, queue=INTAKE_QUEUE)
    if not isinstance(notice, IntakeNotice):
        raise NoticeUnreadableError(queue=INTAKE_QUEUE, reason="expected an intake notification")
    return notice

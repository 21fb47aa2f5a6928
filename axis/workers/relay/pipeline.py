"""Move a batch from the intake queue to the receivers' queues in crash-safe steps.

After a crash between two steps, RabbitMQ redelivers the notices that were not acknowledged. Each
step is idempotent, because ids are derived from the content, a verdict is recorded once, and
receivers recognise a delivery by its id.
"""

from __future__ import annotations

import asyncio
import dataclasses
import logging
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import TypeVar
from uuid import UUID

import sqlalchemy as sa
from msgspec.structs import replace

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
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import DELIVERY_EXCHANGE, INTAKE_QUEUE, get_delay_queue, get_system_queue
from axis.delivery.admission.context import NO_UPLOADS, ReferenceData
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.quarantine import QuarantinePolicy
from axis.errors import AxisError, FaultCategory
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.packages.commit import RecordedBatch, commit_batch
from axis.services.packages.detached_attachments import load_detached_attachments
from axis.services.packages.reference_data import ReferenceDataCache
from axis.services.packages.validation import validate_inspected_package
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.bodies.errors import BodyCorruptError
from axis.store.deliveries import mark_offered
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.notary_signal import wake_notary
from axis.store.pending_packages import mark_packages_set_aside
from axis.trust.inspection.inspect import PackageInspection
from axis.workers.relay.batches import BatchOutcome, SetAsidePackage, ValidatedBatch
from axis.workers.relay.contents import DeferredCall, PackageContents
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.stages import StageTimer
from axis.workers.relay.telemetry import report_batch_telemetry

T = TypeVar("T")

log = logging.getLogger(__name__)

#: Maximum number of packages and of bytes that are sent to an inspection process together.
MAX_GROUP_PACKAGES = 25
MAX_GROUP_BYTES = 1024 * 1024

#: Notices that are encoded and published at once, before other tasks of the event loop run.
NOTICE_CHUNK_SIZE = 1000

#: Delay between retries while the database is unavailable.
OUTAGE_PAUSE_S = 1.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RelayPipeline:
    """A pipeline that validates, records and publishes packages from one intake queue."""

    engine: sa.Engine
    contents: PackageContents
    reference: ReferenceDataCache
    examiners: PackageInspectors
    guard: AttachmentGuard
    sealer: EntrySealer
    consumer: BatchConsumer
    publisher: NoticePublisher
    have_queues: Callable[[frozenset[str]], Awaitable[None]]  #: declares missing system queues
    clock: Callable[[], datetime]
    urgent: bool = False  #: True for the express lane, which never waits for the normal lane
    thread: Executor | None = None  #: the lane's worker thread; by default, the event loop's pool
    #: Deliveries whose notices RabbitMQ has confirmed; :meth:`flush` records them later.
    offered: list[UUID] = field(default_factory=list)

    async def validate_batch(
        self, batch: Sequence[ConsumedMessage], *, record: bool = False
    ) -> ValidatedBatch:
        """Validate a batch, possibly while the previous batch is being recorded.

        With ``record``, the batch is recorded at once in the same thread, because for a few
        packages a second thread costs more than it saves. If that fails, :meth:`finish` records it.

        Raises:
            DatabaseUnavailableError: the reference data cannot be read; the batch is redelivered.
            BusUnavailableError: the channel is closed; the batch is redelivered.
        """
        # 1. Validate in a thread, so that heartbeats continue. A crash leaves at most files that
        #    nothing refers to.
        loop, began = asyncio.get_running_loop(), time.perf_counter()
        return await loop.run_in_executor(self.thread, self._process, batch, began, record)

    async def finish(self, examined: ValidatedBatch) -> BatchOutcome:
        """Complete the processing of a validated batch and return its outcome.

        This records the batch, sends the verdicts, publishes the deliveries and acknowledges the
        messages.

        Raises:
            BusUnavailableError: the channel is closed; unacknowledged notices are redelivered.
        """
        outcome, validated = examined.outcome, examined.judged
        await self.have_queues(self.reference.get_queued_systems())
        # 2. Record. The verdicts are now final, and the axis is responsible for the accepted
        #    documents. After a crash the notices are redelivered, their verdicts are found, and the
        #    steps below are repeated.
        committed = examined.committed or await self._commit(validated, outcome)
        if outcome.aside:
            await _retry_on_database_outage(lambda: self._record_failures(outcome.aside))
        # 3. Answer the waiting APIs. If an answer is lost, they read the verdict from the database.
        self._send_verdict_notices(committed, (package.notice for _, package in validated))
        # 4. Publish to the receivers' queues and wait for the confirms. The scheduler later
        #    republishes from the database any notice that RabbitMQ rejects, so one full queue
        #    delays no other receiver.
        await self._publish(committed)
        # 5. Acknowledge the intake notices. Notices that could not be validated now first go to a
        #    delay queue, so a crash between the two steps duplicates a notice but loses none.
        await self._defer_notices(outcome.again)
        for message in outcome.parked:
            await self.consumer.park(message)
        await self.consumer.acknowledge(
            [message for message in examined.batch if message not in outcome.parked],
            may_wait=len(examined.batch) == 1,
        )
        outcome.ended = time.perf_counter()
        outcome.accepted += sum(committed.verdicts.values())
        outcome.refused += len(committed.verdicts) - sum(committed.verdicts.values())
        report_batch_telemetry(outcome, [package for _, package in validated])
        return outcome

    def _process(
        self, batch: Sequence[ConsumedMessage], began: float, record: bool
    ) -> ValidatedBatch:
        validated = self._validate_all(batch, began)
        if record and validated.judged and validated.is_one_part:
            with suppress(Exception):
                validated.committed = self._record(validated.judged, validated.outcome)
        return validated

    def _validate_all(self, batch: Sequence[ConsumedMessage], began: float) -> ValidatedBatch:
        outcome = BatchOutcome(began=began)
        # The reference data is checked for changes while the packages are inspected.
        reference = DeferredCall(lambda: self._load_reference(outcome.stages))
        parsed: list[tuple[ConsumedMessage, IntakeNotice]] = []
        for message in batch:
            try:
                parsed.append((message, _parse_intake_notice(message)))
            except NoticeUnreadableError as error:
                log.error("parked", extra={"code": error.code, "facts": dict(error.facts)})
                outcome.parked.append(message)
        validated = []
        groups = self.examiners.map_in_threads(
            lambda group: self._validate_with_fallback(group, reference, outcome.stages),
            list(_group_notices(parsed)),
            urgent=self.urgent,
        )
        reference.result()  # its errors are not those of a package
        results = [result for group in groups for result in group]
        for (message, notice), result in zip(parsed, results, strict=True):
            if isinstance(result, Exception):
                self._handle_failure(message, notice, result, outcome)
            elif result.refusal is not None and result.refusal.fault is FaultCategory.OUTAGE:
                log.warning(
                    "validation postponed because of a temporary failure",
                    extra={"code": result.refusal.code},
                )
                outcome.again.append(message)
            elif result.refusal is not None and result.refusal.code == AxisError.code:
                self._handle_failure(message, notice, AxisError(), outcome)
            else:
                if result.refusal is not None and result.refusal.fault is FaultCategory.AXIS:
                    log.critical("internal invariant violated", extra={"code": result.refusal.code})
                validated.append((message, result))
        return ValidatedBatch(batch=list(batch), judged=validated, outcome=outcome)

    def _load_reference(self, stages: StageTimer) -> ReferenceData:
        with stages.stage("reference"):
            return self.reference.get_current()

    def _validate_with_fallback(
        self,
        group: Sequence[tuple[ConsumedMessage, IntakeNotice]],
        reference: DeferredCall[ReferenceData],
        stages: StageTimer,
    ) -> Sequence[ValidatedPackage | Exception]:
        """Validate a group of packages, falling back to one at a time after an error."""
        try:
            return self._validate_group([notice for _, notice in group], reference, stages)
        except Exception as error:
            if len(group) == 1:
                return [error]
            return [self._validate_with_fallback([pair], reference, stages)[0] for pair in group]

    def _validate_group(
        self,
        notices: Sequence[IntakeNotice],
        loading: DeferredCall[ReferenceData],
        stages: StageTimer,
    ) -> list[ValidatedPackage | Exception]:
        """Validate a group of packages and return a verdict or an error for each."""
        try:
            types = self.reference.get_types() or loading.result().types
            inspected = self.contents.inspect_and_store(notices, types, stages, loading.run)
            if (reference := loading.result()).types is not types:  # they have just changed
                inspected = self.contents.inspect_and_store(notices, reference.types, stages)
            requests = (
                (notice.system_id, each)
                for notice, each in zip(notices, inspected, strict=True)
                if isinstance(each, PackageInspection)
            )
            uploaded = load_detached_attachments(self.engine, requests, now=self.clock())
        except AxisError as error:
            if error.code == BodyCorruptError.code and len(notices) > 1:
                raise  # only one of them is damaged
            return [error for _ in notices]
        policy = self.guard.choose_policy(reference.blocked, is_upgraded=reference.is_upgraded)
        results: list[ValidatedPackage | Exception] = []
        with stages.stage("judge"):
            for notice, each in zip(notices, inspected, strict=True):
                if isinstance(each, AxisError):
                    results.append(each)
                    continue
                parts = uploaded.get(notice.system_id, NO_UPLOADS)
                validated = validate_inspected_package(
                    notice, each, reference, now=self.clock(), parts=parts
                )
                results.append(self._screen_attachments(validated, policy))
        return results

    def _screen_attachments(
        self, judged: ValidatedPackage, policy: QuarantinePolicy
    ) -> ValidatedPackage | AxisError:
        """Finish screening the attachments of a package that has passed validation."""
        if judged.admission is None:
            return judged
        read = partial(self.contents.read, judged.notice)
        try:
            admission = self.guard.inspect(judged.admission, read, judged.notice.system_id, policy)
        except AxisError as error:
            if error.fault is not FaultCategory.INPUT:
                return error
            return dataclasses.replace(judged, admission=None, refusal=error.refusal)
        if admission is judged.admission:
            return judged
        return dataclasses.replace(judged, admission=admission)

    def _handle_failure(
        self, taken: ConsumedMessage, notice: IntakeNotice, error: Exception, outcome: BatchOutcome
    ) -> None:
        """Handle a processing error by retrying the package later or setting it aside.

        The package is retried if a service is unavailable. It is set aside if the server itself
        failed.
        """
        if isinstance(error, AxisError) and error.fault is FaultCategory.OUTAGE:
            log.warning(
                "temporary failure; the package will be retried", extra={"code": error.code}
            )
            outcome.again.append(taken)
            return
        cause = error.code if isinstance(error, AxisError) else type(error).__name__
        outcome.aside.append(SetAsidePackage(taken=taken, notice=notice, cause=cause))
        log.error(
            "package parked",
            exc_info=None if isinstance(error, AxisError) else error,
            extra={"package": str(notice.package_id), "system": notice.system_id, "code": cause},
        )

    async def flush(self) -> None:
        """Record which deliveries were published to a queue and have not been fetched yet.

        This is deliberately delayed, because most deliveries are fetched soon and need no update.

        Raises:
            DatabaseUnavailableError: the next call retries.
        """
        while offered := tuple(self.offered[:NOTICE_CHUNK_SIZE]):  # in chunks: row locks are short
            await asyncio.to_thread(self._mark_offered, offered)
            del self.offered[: len(offered)]

    def _mark_offered(self, offered: Sequence[UUID]) -> None:
        with transaction(self.engine) as connection:
            mark_offered(connection, offered, at=self.clock())

    async def _commit(
        self, judged: Sequence[tuple[ConsumedMessage, ValidatedPackage]], outcome: BatchOutcome
    ) -> RecordedBatch:
        """Record a batch, bisecting it on failure until the failing package is isolated."""
        if not judged:
            return RecordedBatch(verdicts={}, deliveries=[])

        try:
            return await _retry_on_database_outage(lambda: self._record(judged, outcome))
        except Exception as error:
            if len(judged) == 1:
                ((message, package),) = judged
                self._handle_failure(message, package.notice, error, outcome)
                return RecordedBatch(verdicts={}, deliveries=[])
        half = len(judged) // 2
        first = await self._commit(judged[:half], outcome)
        second = await self._commit(judged[half:], outcome)
        return RecordedBatch(
            verdicts={**first.verdicts, **second.verdicts},
            deliveries=[*first.deliveries, *second.deliveries],
            results={**first.results, **second.results},
        )

    def _record(
        self,
        judged: Sequence[tuple[ConsumedMessage, ValidatedPackage]],
        outcome: BatchOutcome,
    ) -> RecordedBatch:
        with outcome.stages.stage("record"):
            recorded = commit_batch(
                self.engine,
                [package for _, package in judged],
                redelivered={
                    package.notice.package_id for message, package in judged if message.redelivered
                },
                sealer=self.sealer,
                clock=self.clock,
                types=self.reference.get_types(),
            )
            if any(package.notice.awaits_receipt for _, package in judged):
                wake_notary(self.engine)  # it signs while the verdict travels to the sender
        return recorded

    def _record_failures(self, aside: Sequence[SetAsidePackage]) -> None:
        """Record the packages that could not be processed.

        This makes them visible to their senders and to the operator.
        """
        with transaction(self.engine) as connection:
            mark_packages_set_aside(
                connection, [(package.notice, package.cause) for package in aside], at=self.clock()
            )

    async def _defer_notices(self, again: Sequence[ConsumedMessage]) -> None:
        """Publish intake notices to a delay queue so that they are retried later.

        RabbitMQ does not count this as a failed delivery.

        Raises:
            BusUnavailableError: the publishing channel is gone.
        """
        lane, now = PriorityLane.EXPRESS if self.urgent else PriorityLane.NORMAL, self.clock()
        while again:
            results = await self.publisher.publish_all(
                (
                    "",
                    get_delay_queue(
                        lane, (now - _parse_intake_notice(message).received_at).total_seconds()
                    ),
                    message.body,
                )
                for message in again
            )
            again = [
                message for message, error in zip(again, results, strict=True) if error is not None
            ]
            if again and self.publisher.is_closed:
                raise BusUnavailableError(reason="the publishing channel is closed")
            if again:
                log.warning("waiting for RabbitMQ", extra={"notices": len(again)})
                await asyncio.sleep(OUTAGE_PAUSE_S)

    async def _publish(self, committed: RecordedBatch) -> None:
        queued = self.reference.get_queued_systems()
        notices = [notice for notice in committed.deliveries if notice[0] in queued]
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
            for (_, notice), error in zip(chunk, results, strict=True):
                if error is None:
                    self.offered.append(notice.delivery_id)
                else:
                    log.warning("could not notify a recipient", extra={"facts": dict(error.facts)})

    def _send_verdict_notices(
        self, committed: RecordedBatch, notices: Iterable[IntakeNotice]
    ) -> None:
        results = []
        batches: dict[str, list[VerdictNotice]] = {}
        for notice in notices:
            accepted = committed.verdicts.get(notice.package_id)
            if notice.reply_to is None or accepted is None:
                continue
            verdict = VerdictNotice(
                package_id=notice.package_id, system_id=notice.system_id, accepted=accepted
            )
            result = committed.results.get(notice.package_id)
            if result is not None:
                verdict = replace(verdict, result=encode_result(result))
            if notice.reads_batches:
                batches.setdefault(notice.reply_to, []).append(verdict)
            else:
                results.append(("", notice.reply_to, encode_notice(verdict)))
        for queue, verdicts in batches.items():
            results.append(("", queue, encode_notice(VerdictBatchNotice(verdicts))))
        self.publisher.publish_unconfirmed(results)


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


def _parse_intake_notice(taken: ConsumedMessage) -> IntakeNotice:
    notice = parse_notice(taken.body, queue=INTAKE_QUEUE)
    if not isinstance(notice, IntakeNotice):
        raise NoticeUnreadableError(queue=INTAKE_QUEUE, reason="expected an intake notification")
    return notice


def _group_notices(
    parsed: Iterable[tuple[ConsumedMessage, IntakeNotice]],
) -> Iterator[list[tuple[ConsumedMessage, IntakeNotice]]]:
    """Yield groups of intake notices, limited by package count and total size."""
    group: list[tuple[ConsumedMessage, IntakeNotice]] = []
    size = 0
    for message, notice in parsed:
        if group and (
            len(group) == MAX_GROUP_PACKAGES or size + notice.size_bytes > MAX_GROUP_BYTES
        ):
            yield group
            group, size = [], 0
        group.append((message, notice))
        size += notice.size_bytes
    if group:
        yield group

"""Takes a batch from the intake queue to the receivers' queues, in steps that each survive a crash.

After a crash between two steps RabbitMQ redelivers the notices that were not acknowledged, and each
step is idempotent: ids are derived from the content, a verdict is recorded once, and receivers
recognise a delivery by its id.
"""

from __future__ import annotations

import asyncio
import dataclasses
import logging
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import TypeVar
from uuid import UUID

import sqlalchemy as sa
from msgspec.structs import replace

from axis.broker.consumer import BatchConsumer, Taken
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError
from axis.broker.notices import (
    IntakeNotice,
    VerdictNotice,
    encode_notice,
    encode_result,
    parse_notice,
)
from axis.broker.publisher import Publisher
from axis.broker.topology import DELIVERY_EXCHANGE, INTAKE_QUEUE, later_queue, system_queue
from axis.delivery.admission.admit import NO_PARTS
from axis.delivery.lanes import Lane
from axis.delivery.quarantine import QuarantinePolicy
from axis.errors import AxisError, Fault
from axis.ledger.entry import Sealer
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.packages.commit import Committed, commit
from axis.services.packages.detached_attachments import parts_for
from axis.services.packages.reference_data import ReferenceSource
from axis.services.packages.validation import Reference, ValidatedPackage, judge
from axis.store.bodies import Bodies
from axis.store.deliveries import mark_offered
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.pending_packages import set_aside
from axis.workers.relay.batches import Examined, Outcome, SetAside
from axis.workers.relay.inspectors import Examiners
from axis.workers.relay.stages import Stages
from axis.workers.relay.telemetry import tell_figures

T = TypeVar("T")

log = logging.getLogger(__name__)

#: Packages that go to an examining process together: how many at most, and how many bytes.
GROUP = 25
GROUP_BYTES = 1024 * 1024

#: Notices that are encoded and published at once, before other tasks of the event loop run.
NOTICES = 1000

#: How long the relay waits between two tries while the database is away.
OUTAGE_PAUSE_S = 1.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Pipeline:
    """The steps of the relay for one lane of the intake."""

    engine: sa.Engine
    bodies: Bodies
    reference: ReferenceSource
    examiners: Examiners
    guard: AttachmentGuard
    sealer: Sealer
    consumer: BatchConsumer
    publisher: Publisher
    have_queues: Callable[[frozenset[str]], Awaitable[None]]  #: declares missing system queues
    clock: Callable[[], datetime]
    urgent: bool = False  #: the express lane: it never waits for the normal one
    #: Deliveries whose notices RabbitMQ has confirmed; :meth:`flush` records them later.
    offered: list[UUID] = field(default_factory=list)

    async def examine(self, batch: Sequence[Taken], *, record: bool = False) -> Examined:
        """Examine a batch; the one before it may be recorded meanwhile.

        With ``record`` it is recorded at once, in the same thread: for a few packages, a second
        thread costs more than it saves. If that fails, :meth:`finish` does it.

        Raises:
            DatabaseUnavailableError: the reference data cannot be read; the batch comes again.
            BusUnavailableError: the channel is gone; the batch comes again.
        """
        outcome = Outcome(began=time.perf_counter())

        def work() -> Examined:
            judged = self._judge_all(batch, outcome)
            examined = Examined(batch=list(batch), judged=judged, outcome=outcome)
            if record and judged and examined.is_one_part:
                with suppress(Exception):
                    examined.committed = self._record(judged, outcome)
            return examined

        # 1. Examine, in a thread, so that heartbeats go on. A crash leaves nothing behind.
        return await asyncio.to_thread(work)

    async def finish(self, examined: Examined) -> Outcome:
        """Record, answer, publish and acknowledge an examined batch; return its outcome.

        Raises:
            BusUnavailableError: the channel is gone; what was not acknowledged comes again.
        """
        outcome, judged = examined.outcome, examined.judged
        await self.have_queues(self.reference.queued_systems())
        # 2. Record. From here the verdicts stand and accepted documents are ours: after a crash the
        #    notices are redelivered, their verdicts are found, and the steps below are repeated.
        committed = examined.committed or await self._commit(judged, outcome)
        if outcome.aside:
            await _recorded(lambda: self._record_failures(outcome.aside))
        # 3. Answer the waiting APIs. If an answer is lost, they read the verdict from the database.
        self._answer(committed, (package.notice for _, package in judged))
        # 4. Publish to the receivers' queues and wait for the confirms. A notice that RabbitMQ does
        #    not take is published later by the scheduler, from the database: one full queue delays
        #    nobody else.
        await self._publish(committed)
        # 5. Acknowledge the intake notices. Those that could not be judged now are first put into a
        #    delay queue, so that a crash between the two duplicates a notice and loses none.
        await self._put_off(outcome.again)
        for taken in outcome.parked:
            await self.consumer.park(taken)
        await self.consumer.acknowledge(
            [taken for taken in examined.batch if taken not in outcome.parked]
        )
        outcome.ended = time.perf_counter()
        outcome.accepted += sum(committed.verdicts.values())
        outcome.refused += len(committed.verdicts) - sum(committed.verdicts.values())
        tell_figures(outcome, [package for _, package in judged])
        return outcome

    def _judge_all(
        self, batch: Sequence[Taken], outcome: Outcome
    ) -> list[tuple[Taken, ValidatedPackage]]:
        with outcome.stages.stage("reference"):
            reference = self.reference.current()
        noticed: list[tuple[Taken, IntakeNotice]] = []
        for taken in batch:
            try:
                noticed.append((taken, _intake_notice(taken)))
            except NoticeUnreadableError as error:
                log.error("parked", extra={"code": error.code, "facts": dict(error.facts)})
                outcome.parked.append(taken)
        judged = []
        groups = self.examiners.each(
            lambda group: self._judge_each(group, reference, outcome.stages),
            list(_grouped(noticed)),
            urgent=self.urgent,
        )
        answers = [answer for group in groups for answer in group]
        for (taken, notice), answer in zip(noticed, answers, strict=True):
            if isinstance(answer, Exception):
                self._sort_out(taken, notice, answer, outcome)
            elif answer.refusal is not None and answer.refusal.fault is Fault.OUTAGE:
                log.warning("cannot tell yet", extra={"code": answer.refusal.code})
                outcome.again.append(taken)
            elif answer.refusal is not None and answer.refusal.code == AxisError.code:
                self._sort_out(taken, notice, AxisError(), outcome)
            else:
                if answer.refusal is not None and answer.refusal.fault is Fault.AXIS:
                    log.critical("a broken invariant", extra={"code": answer.refusal.code})
                judged.append((taken, answer))
        return judged

    def _judge_each(
        self, group: Sequence[tuple[Taken, IntakeNotice]], reference: Reference, stages: Stages
    ) -> Sequence[ValidatedPackage | Exception]:
        """Judge a group of packages; if an exception stops the group, judge each one alone."""
        try:
            return self._judge_group([notice for _, notice in group], reference, stages)
        except Exception as error:
            if len(group) == 1:
                return [error]
            return [self._judge_each([pair], reference, stages)[0] for pair in group]

    def _judge_group(
        self, notices: Sequence[IntakeNotice], reference: Reference, stages: Stages
    ) -> list[ValidatedPackage | Exception]:
        """Read, examine and judge a group; return for each its verdict or the error that hit it."""
        bodies: dict[int, bytes] = {}
        answers: dict[int, ValidatedPackage | Exception] = {}
        with stages.stage("read"):
            stored = [place for place, notice in enumerate(notices) if notice.stored]
            digests = [bytes.fromhex(notices[place].digest) for place in stored]
            for place, body in zip(stored, self.bodies.read_each(digests), strict=True):
                if isinstance(body, AxisError):
                    answers[place] = body
                else:
                    bodies[place] = body
        try:
            with stages.stage("examine"):
                inspections = self.examiners.examine(
                    list(bodies.values()), reference.types, urgent=self.urgent
                )
            examined = dict(zip(bodies, inspections, strict=True))
            now = self.clock()
            asking = (
                (notices[place].system_id, inspection) for place, inspection in examined.items()
            )
            brought = parts_for(self.engine, asking, now=now)
        except AxisError as error:
            return [error for _ in notices]
        policy = self.guard.choose_policy(reference.blocked, is_upgraded=reference.is_upgraded)
        with stages.stage("judge"):
            for place, notice in enumerate(notices):
                if place not in answers:
                    parts = brought.get(notice.system_id, NO_PARTS)
                    judged = judge(
                        notice, examined.get(place), reference, now=self.clock(), parts=parts
                    )
                    answers[place] = self._screen(judged, bodies.get(place, b""), policy)
        return [answers[place] for place in range(len(notices))]

    def _screen(
        self, judged: ValidatedPackage, body: bytes, policy: QuarantinePolicy
    ) -> ValidatedPackage | AxisError:
        """Complete the screening of an admitted package's attachments."""
        if judged.admission is None:
            return judged
        try:
            admission = self.guard.inspect(judged.admission, body, judged.notice.system_id, policy)
        except AxisError as error:
            if error.fault is not Fault.INPUT:
                return error
            return dataclasses.replace(judged, admission=None, refusal=error.refusal)
        if admission is judged.admission:
            return judged
        return dataclasses.replace(judged, admission=admission)

    def _sort_out(
        self, taken: Taken, notice: IntakeNotice, error: Exception, outcome: Outcome
    ) -> None:
        """Retry a package later if a service is unavailable; set it aside if the axis failed."""
        if isinstance(error, AxisError) and error.fault is Fault.OUTAGE:
            log.warning("will be tried again", extra={"code": error.code})
            outcome.again.append(taken)
            return
        cause = error.code if isinstance(error, AxisError) else type(error).__name__
        outcome.aside.append(SetAside(taken=taken, notice=notice, cause=cause))
        log.error(
            "set aside",
            exc_info=None if isinstance(error, AxisError) else error,
            extra={"package": str(notice.package_id), "system": notice.system_id, "code": cause},
        )

    async def flush(self) -> None:
        """Record which deliveries were published to a queue and have not been fetched yet.

        This is done late on purpose: most deliveries were fetched meanwhile and need no update.

        Raises:
            DatabaseUnavailableError: the next call repeats it.
        """
        while offered := tuple(self.offered[:NOTICES]):  # in chunks: row locks are short
            await asyncio.to_thread(self._mark, offered)
            del self.offered[: len(offered)]

    def _mark(self, offered: Sequence[UUID]) -> None:
        with transaction(self.engine) as connection:
            mark_offered(connection, offered, at=self.clock())

    async def _commit(
        self, judged: Sequence[tuple[Taken, ValidatedPackage]], outcome: Outcome
    ) -> Committed:
        """Record a batch. If that fails, split it in halves until the failing package is alone."""
        if not judged:
            return Committed(verdicts={}, deliveries=[])

        try:
            return await _recorded(lambda: self._record(judged, outcome))
        except Exception as error:
            if len(judged) == 1:
                ((taken, package),) = judged
                self._sort_out(taken, package.notice, error, outcome)
                return Committed(verdicts={}, deliveries=[])
        half = len(judged) // 2
        first = await self._commit(judged[:half], outcome)
        second = await self._commit(judged[half:], outcome)
        return Committed(
            verdicts={**first.verdicts, **second.verdicts},
            deliveries=[*first.deliveries, *second.deliveries],
            results={**first.results, **second.results},
        )

    def _record(
        self, judged: Sequence[tuple[Taken, ValidatedPackage]], outcome: Outcome
    ) -> Committed:
        with outcome.stages.stage("record"):
            return commit(
                self.engine,
                [package for _, package in judged],
                redelivered={
                    package.notice.package_id for taken, package in judged if taken.redelivered
                },
                sealer=self.sealer,
                clock=self.clock,
                types=self.reference.types(),
            )

    def _record_failures(self, aside: Sequence[SetAside]) -> None:
        """Record packages that were set aside, so that their senders and the operator see them."""
        with transaction(self.engine) as connection:
            set_aside(
                connection, [(package.notice, package.cause) for package in aside], at=self.clock()
            )

    async def _put_off(self, again: Sequence[Taken]) -> None:
        """Publish notices to a delay queue; this does not count as a failed delivery in RabbitMQ.

        Raises:
            BusUnavailableError: the publishing channel is gone.
        """
        lane, now = Lane.EXPRESS if self.urgent else Lane.NORMAL, self.clock()
        while again:
            results = await self.publisher.publish_all(
                (
                    "",
                    later_queue(lane, (now - _intake_notice(taken).received_at).total_seconds()),
                    taken.body,
                )
                for taken in again
            )
            again = [
                taken for taken, error in zip(again, results, strict=True) if error is not None
            ]
            if again and self.publisher.is_closed:
                raise BusUnavailableError(reason="the publishing channel is gone")
            if again:
                log.warning("waiting for RabbitMQ", extra={"notices": len(again)})
                await asyncio.sleep(OUTAGE_PAUSE_S)

    async def _publish(self, committed: Committed) -> None:
        queued = self.reference.queued_systems()
        notices = [notice for notice in committed.deliveries if notice[0] in queued]
        for start in range(0, len(notices), NOTICES):
            chunk = notices[start : start + NOTICES]
            results = await self.publisher.publish_all(
                (
                    DELIVERY_EXCHANGE,
                    system_queue(system_id, Lane(notice.lane)),
                    encode_notice(notice),
                )
                for system_id, notice in chunk
            )
            for (_, notice), error in zip(chunk, results, strict=True):
                if error is None:
                    self.offered.append(notice.delivery_id)
                else:
                    log.warning("a receiver was not told", extra={"facts": dict(error.facts)})

    def _answer(self, committed: Committed, notices: Iterable[IntakeNotice]) -> None:
        answers = []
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
            answers.append(("", notice.reply_to, encode_notice(verdict)))
        self.publisher.tell_all(answers)


async def _recorded(work: Callable[[], T]) -> T:
    """Return the result of ``work``; repeat it while the database is unavailable.

    The intake notices stay unacknowledged meanwhile, so nothing is lost however long it takes.
    """
    while True:
        try:
            return await asyncio.to_thread(work)
        except DatabaseUnavailableError as error:
            log.warning("waiting for the database", extra={"facts": dict(error.facts)})
            await asyncio.sleep(OUTAGE_PAUSE_S)


def _intake_notice(taken: Taken) -> IntakeNotice:
    notice = parse_notice(taken.body, queue=INTAKE_QUEUE)
    if not isinstance(notice, IntakeNotice):
        raise NoticeUnreadableError(queue=INTAKE_QUEUE, reason="another kind of notice")
    return notice


def _grouped(
    noticed: Iterable[tuple[Taken, IntakeNotice]],
) -> Iterator[list[tuple[Taken, IntakeNotice]]]:
    """Yield groups that fit into memory, limited by number of packages and by bytes."""
    group: list[tuple[Taken, IntakeNotice]] = []
    size = 0
    for taken, notice in noticed:
        if group and (len(group) == GROUP or size + notice.size_bytes > GROUP_BYTES):
            yield group
            group, size = [], 0
        group.append((taken, notice))
        size += notice.size_bytes
    if group:
        yield group

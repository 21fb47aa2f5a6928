"""Report the verdict on each submitted package to its sender at least once."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Final
from uuid import UUID

import msgspec

from adapters.amqp.context import HubContext
from adapters.amqp.inbox import HubQueueConsumer, ReceivedMessage
from adapters.amqp.outbox import SystemPublisher, to_amqp_error
from adapters.amqp.pending import (
    PENDING_QUEUE,
    PendingSubmission,
    add_pending_submission,
    encode_pending_submission,
    parse_pending_submission,
)
from adapters.amqp.schemas import Accepted, AmqpEvent, Refused
from adapters.amqp.session import run_until_one_ends
from axis.broker.compatibility import AnyChannel
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.publisher import NoticePublisher
from axis.delivery.model.values import Package
from axis.services.deliveries.notices import DatabaseUnavailableError
from axis.services.ledger.signature_wait import SignatureWaiter
from axis.services.packages.submissions import (
    list_outstanding_replies,
    read_acceptance_receipts,
    read_verdicts,
)
from axis.services.packages.waiting import is_stale_refusal

log = logging.getLogger(__name__)

PREFETCH: Final = 2000
POLL_INTERVAL_S: Final = 0.05
_RETRY_DELAY_S: Final = 5.0

#: How long (s) an entry is held before it is moved to the end of the queue.
MAX_HOLD_S: Final = 300.0

#: Submissions pending for longer are also saved in the database, in case RabbitMQ loses its data.
PERSIST_AFTER: Final = timedelta(seconds=5)

#: How long an earlier refusal of the same bytes is ignored while waiting for the new verdict.
_STALE_REFUSAL_WINDOW: Final = timedelta(minutes=1)


@dataclass(slots=True)
class _AwaitedVerdict:
    pending: PendingSubmission
    message: ReceivedMessage
    since: float
    verdict: Package | None = None
    verdict_at: float = 0.0
    receipt: str | None = None
    is_recorded: bool = False
    retry_at: float = 0.0  #: when to publish again after a failure

    @property
    def lacks_receipt(self) -> bool:
        return self.verdict is not None and self.verdict.accepted and self.receipt is None


class VerdictReporter:
    """A task that polls for verdicts on pending submissions and notifies the senders.

    One database query covers all systems.
    """

    def __init__(
        self,
        context: HubContext,
        channel: AnyChannel,
        publisher: NoticePublisher,
        outbox_of: Callable[[str], SystemPublisher | None],
    ) -> None:
        self._context = context
        self._inbox = HubQueueConsumer(channel, PENDING_QUEUE, prefetch=PREFETCH)
        self._publisher = publisher
        self._outbox_of = outbox_of
        self._due: dict[int, _AwaitedVerdict] = {}
        self._has_work = asyncio.Event()
        self._signatures = SignatureWaiter(context.receipts)
        self._reported: list[UUID] = []  #: reported verdicts, to be removed from the database

    async def restore(self) -> None:
        """Reload the pending submissions from the database if RabbitMQ has lost their queue.

        Raises:
            DatabaseUnavailableError, PublishUnconfirmedError: call again.
        """
        if not await self._inbox.is_empty():
            return
        for answer in await asyncio.to_thread(list_outstanding_replies, self._context.engine):
            await add_pending_submission(self._publisher, parse_pending_submission(answer.encode()))

    async def serve(self, stop: asyncio.Event) -> None:
        """Report verdicts until ``stop`` is set.

        Raises:
            BusUnavailableError: the connection is lost; unacknowledged entries are redelivered.
        """
        await run_until_one_ends(
            stop, self._inbox.serve(self._track_submission, stop), self._run_report_loop(stop)
        )

    async def _track_submission(self, message: ReceivedMessage) -> None:
        try:
            pending = parse_pending_submission(message.body)
        except msgspec.MsgspecError:
            log.error(
                "discarded an unreadable record of a pending submission",
                extra={"queue": PENDING_QUEUE},
            )
            await self._inbox.acknowledge(message)
            return
        now = asyncio.get_running_loop().time()
        self._due[message.delivery_tag] = _AwaitedVerdict(
            pending=pending, message=message, since=now
        )
        self._has_work.set()

    async def _run_report_loop(self, stop: asyncio.Event) -> None:
        while not stop.is_set():
            if not self._due and not self._reported:
                self._has_work.clear()
                await self._has_work.wait()
            try:
                await asyncio.to_thread(self._read_verdicts)
            except DatabaseUnavailableError as error:
                log.warning(
                    "could not read validation results; will retry", extra={"code": error.code}
                )
                await asyncio.sleep(1.0)
            await asyncio.gather(*(self._report_one(answer) for answer in list(self._due.values())))
            if any(answer.lacks_receipt for answer in self._due.values()):
                await self._signatures.wait(POLL_INTERVAL_S)
            else:
                await asyncio.sleep(POLL_INTERVAL_S)

    async def _report_one(self, answer: _AwaitedVerdict) -> None:
        """Send a submission's verdict to its sender if the verdict is available.

        A submission that has waited too long is requeued.
        """
        now = asyncio.get_running_loop().time()
        event = self._build_event(answer, now)
        outbox = self._outbox_of(answer.pending.system_id)
        if event is not None and outbox is not None and now >= answer.retry_at:
            try:
                await outbox.publish_event(event, about=answer.pending.about)
            except PublishUnconfirmedError as error:
                answer.retry_at = now + _RETRY_DELAY_S
                log.warning(
                    "could not publish an event to a system's queue",
                    extra={"facts": dict(error.facts)},
                )
            else:
                if self._context.clock() - answer.pending.since > PERSIST_AFTER:
                    self._reported.append(answer.pending.package_id)
                await self._remove(answer)
                return
        if now - answer.since > MAX_HOLD_S:
            await add_pending_submission(self._publisher, answer.pending)
            await self._remove(answer)

    async def _remove(self, answer: _AwaitedVerdict) -> None:
        self._due.pop(answer.message.delivery_tag, None)
        await self._inbox.acknowledge(answer.message)

    def _build_event(self, answer: _AwaitedVerdict, now: float) -> AmqpEvent | None:
        verdict = answer.verdict
        if verdict is None:
            return None
        if verdict.refusal is not None:
            return Refused(
                why=to_amqp_error(verdict.refusal),
                package_id=verdict.id,
                sha256=verdict.digest.hex(),
                size_bytes=verdict.size_bytes,
                decided_at=verdict.decided_at,
            )
        if answer.verdict_at == 0.0:
            answer.verdict_at = now
        receipt_s = self._context.settings.hub.receipt_s
        if answer.receipt is None and now - answer.verdict_at < receipt_s:
            return None
        return Accepted(
            package_id=verdict.id,
            sha256=verdict.digest.hex(),
            size_bytes=verdict.size_bytes,
            decided_at=verdict.decided_at,
            document_id=verdict.document_id,
            sign=verdict.sign,
            receipt=answer.receipt,
            earlier_package_id=verdict.earlier_package_id,
        )

    def _is_stale_refusal(self, answer: _AwaitedVerdict, package: Package) -> bool:
        """Return whether a package was refused before its attachments were uploaded.

        The relay's clock may differ from ours; after a minute the recorded verdict is accepted as
        it is.
        """
        since = answer.pending.since
        return (
            is_stale_refusal(package, since)
            and self._context.clock() - since < _STALE_REFUSAL_WINDOW
        )

    def _is_late(self, answer: _AwaitedVerdict) -> bool:
        pending = answer.pending
        return (
            answer.verdict is None
            and not answer.is_recorded
            and pending.notice is not None
            and self._context.clock() - pending.since > PERSIST_AFTER
        )

    def _read_verdicts(self) -> None:
        """Query the database for the verdicts and receipts of the pending submissions."""
        due = list(self._due.values())
        pending_ids = {answer.pending.package_id for answer in due if answer.verdict is None}
        late = [answer for answer in due if self._is_late(answer)]
        owed = [
            (answer.pending.notice, encode_pending_submission(answer.pending).decode())
            for answer in late
            if answer.pending.notice
        ]
        answered = list(self._reported)
        context = self._context
        packages = read_verdicts(context.engine, pending_ids, owed=owed, answered=answered)
        del self._reported[: len(answered)]
        for answer in late:
            answer.is_recorded = True
        for answer in due:
            package = packages.get(answer.pending.package_id)
            if (
                answer.verdict is None
                and package is not None
                and not self._is_stale_refusal(answer, package)
            ):
                answer.verdict = package
        unsigned = {answer.pending.package_id for answer in due if answer.lacks_receipt}
        if unsigned:
            receipts = read_acceptance_receipts(context.receipts, unsigned)
            for answer in due:
                answer.receipt = answer.receipt or receipts.get(answer.pending.package_id)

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
from aiormq.channel import Channel

from adapters.amqp.context import HubContext
from adapters.amqp.inbox import Inbox, ReceivedMessage
from adapters.amqp.outbox import Outbox, why_of
from adapters.amqp.pending import PENDING_QUEUE, Pending, add_pending, encode_pending, parse_pending
from adapters.amqp.schemas import Accepted, Event, Refused
from adapters.amqp.session import run_until_one_ends
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.publisher import Publisher
from axis.delivery.values import Package
from axis.services.deliveries.notices import DatabaseUnavailableError
from axis.services.packages.submissions import owed_answers, read_receipts, read_verdicts
from axis.services.packages.waiting import may_change

log = logging.getLogger(__name__)

PREFETCH: Final = 2000
LOOK_S: Final = 0.05

#: How long (s) an entry is held before it is moved to the end of the queue.
HELD_MOST_S: Final = 300.0

#: Submissions pending for longer are also saved in the database, in case RabbitMQ loses its data.
RECORDED_AFTER: Final = timedelta(seconds=5)

#: How long an earlier refusal of the same bytes is ignored while waiting for the new verdict.
_NEW_ANSWER: Final = timedelta(minutes=1)


@dataclass(slots=True)
class _DueAnswer:
    pending: Pending
    message: ReceivedMessage
    since: float
    verdict: Package | None = None
    verdict_at: float = 0.0
    receipt: str | None = None
    is_recorded: bool = False


class Verdicts:
    """A task that polls the verdicts of all pending submissions and reports them.

    One database query covers all systems.
    """

    def __init__(
        self,
        context: HubContext,
        channel: Channel,
        publisher: Publisher,
        outbox_of: Callable[[str], Outbox | None],
    ) -> None:
        self._context = context
        self._inbox = Inbox(channel, PENDING_QUEUE, prefetch=PREFETCH)
        self._publisher = publisher
        self._outbox_of = outbox_of
        self._due: dict[int, _DueAnswer] = {}
        self._has_work = asyncio.Event()
        self._reported: list[UUID] = []  #: reported verdicts, to be removed from the database

    async def restore(self) -> None:
        """Reload the pending submissions from the database if RabbitMQ has lost their queue.

        Raises:
            DatabaseUnavailableError, PublishUnconfirmedError: call again.
        """
        if not await self._inbox.is_empty():
            return
        for answer in await asyncio.to_thread(owed_answers, self._context.engine):
            await add_pending(self._publisher, parse_pending(answer.encode()))

    async def serve(self, stop: asyncio.Event) -> None:
        """Report verdicts until ``stop`` is set.

        Raises:
            BusUnavailableError: the connection is lost; unacknowledged entries are redelivered.
        """
        await run_until_one_ends(stop, self._inbox.serve(self._take, stop), self._report(stop))

    async def _take(self, message: ReceivedMessage) -> None:
        try:
            pending = parse_pending(message.body)
        except msgspec.MsgspecError:
            log.error("not an answer that is owed", extra={"queue": PENDING_QUEUE})
            await self._inbox.acknowledge(message)
            return
        now = asyncio.get_running_loop().time()
        self._due[message.delivery_tag] = _DueAnswer(pending=pending, message=message, since=now)
        self._has_work.set()

    async def _report(self, stop: asyncio.Event) -> None:
        while not stop.is_set():
            if not self._due and not self._reported:
                self._has_work.clear()
                await self._has_work.wait()
            try:
                await asyncio.to_thread(self._read_verdicts)
            except DatabaseUnavailableError as error:
                log.warning("verdicts wait", extra={"code": error.code})
                await asyncio.sleep(1.0)
            await asyncio.gather(*(self._report_one(answer) for answer in list(self._due.values())))
            await asyncio.sleep(LOOK_S)

    async def _report_one(self, answer: _DueAnswer) -> None:
        """Report a submission's verdict if available, or requeue it after a long wait."""
        now = asyncio.get_running_loop().time()
        event = self._event(answer, now)
        outbox = self._outbox_of(answer.pending.system_id)
        if event is not None and outbox is not None:
            try:
                await outbox.event(event, about=answer.pending.about)
            except PublishUnconfirmedError as error:
                log.warning("a system takes no events", extra={"facts": dict(error.facts)})
            else:
                if self._context.clock() - answer.pending.since > RECORDED_AFTER:
                    self._reported.append(answer.pending.package_id)
                await self._remove(answer)
                return
        if now - answer.since > HELD_MOST_S:
            await add_pending(self._publisher, answer.pending)
            await self._remove(answer)

    async def _remove(self, answer: _DueAnswer) -> None:
        self._due.pop(answer.message.delivery_tag, None)
        await self._inbox.acknowledge(answer.message)

    def _event(self, answer: _DueAnswer, now: float) -> Event | None:
        verdict = answer.verdict
        if verdict is None:
            return None
        if verdict.refusal is not None:
            return Refused(
                why=why_of(verdict.refusal),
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

    def _is_old(self, answer: _DueAnswer, package: Package) -> bool:
        """Return whether a refusal dates from before the attachments were uploaded.

        The relay's clock may differ from ours; after a minute the recorded verdict is accepted as
        it is.
        """
        since = answer.pending.since
        return may_change(package, since) and self._context.clock() - since < _NEW_ANSWER

    def _is_late(self, answer: _DueAnswer) -> bool:
        pending = answer.pending
        return (
            answer.verdict is None
            and not answer.is_recorded
            and pending.notice is not None
            and self._context.clock() - pending.since > RECORDED_AFTER
        )

    def _read_verdicts(self) -> None:
        """Query the database for the verdicts and receipts of the pending submissions."""
        due = list(self._due.values())
        pending_ids = {answer.pending.package_id for answer in due if answer.verdict is None}
        late = [answer for answer in due if self._is_late(answer)]
        owed = [
            (answer.pending.notice, encode_pending(answer.pending).decode())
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
            if answer.verdict is None and package is not None and not self._is_old(answer, package):
                answer.verdict = package
        unsigned = {
            answer.verdict.id
            for answer in due
            if answer.verdict is not None and answer.verdict.accepted and answer.receipt is None
        }
        if unsigned:
            receipts = read_receipts(context.receipts, unsigned)
            for answer in due:
                answer.receipt = answer.receipt or receipts.get(answer.pending.package_id)

"""Accept the packages that a system publishes, on behalf of that system only."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Final

from adapters.amqp.checks import is_repair, read_submission, require_publisher
from adapters.amqp.context import HubContext
from adapters.amqp.errors import RedeliveryLimitError
from adapters.amqp.inbox import HubQueueConsumer, ReceivedMessage
from adapters.amqp.names import SUBMIT_ROUTING_KEY
from adapters.amqp.outbox import SystemPublisher, to_amqp_error
from adapters.amqp.pending import PendingSubmission, add_pending_submission
from adapters.amqp.schemas import Reference, Refused
from axis.broker.publisher import NoticePublisher
from axis.errors import AxisError, FaultCategory
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.intake import SubmissionTicket, submit_package
from axis.services.packages.peer_headers import NO_PEER_HEADERS, REPAIR_HEADERS, PeerHeaders
from axis.services.packages.submissions import is_uploaded

log = logging.getLogger(__name__)

API_NAME: Final = "amqp"

#: Number of redeliveries after which a message is refused instead of retried.
MAX_REDELIVERIES: Final = 20

_INITIAL_BACKOFF_S: Final = 0.5
_MAX_BACKOFF_S: Final = 15.0


@dataclass(frozen=True, slots=True, kw_only=True)
class IntakeResources:
    """The publisher and backpressure check needed to pass packages to the relay."""

    publisher: NoticePublisher
    backpressure: IntakeBackpressure


class AmqpSubmissionHandler:
    """The handler for the packages that one system submits by AMQP."""

    def __init__(
        self,
        system_id: str,
        context: HubContext,
        intake: IntakeResources,
        inbox: HubQueueConsumer,
        outbox: SystemPublisher,
    ) -> None:
        self._system_id = system_id
        self._account = context.get_account_name(system_id)
        self._context = context
        self._intake = intake
        self._inbox = inbox
        self._outbox = outbox

    async def handle(self, message: ReceivedMessage) -> None:
        """Pass a submitted package to the relay, or refuse it with an error code.

        Raises:
            BusUnavailableError, PublishUnconfirmedError: RabbitMQ redelivers the message.
        """
        since = self._context.clock()
        # 1. Check publisher and form. An invalid message is refused, never requeued.
        try:
            if message.tries >= MAX_REDELIVERIES:
                raise RedeliveryLimitError(tries=message.tries)
            require_publisher(message, self._account)
            submission = read_submission(
                message, inline_bytes=self._context.settings.hub.inline_bytes
            )
            # 2. Store the bytes, publish the notice. After a crash here the message is redelivered;
            #    the same bytes from the same system are the same package.
            headers = REPAIR_HEADERS if is_repair(message) else NO_PEER_HEADERS
            ticket = await self._submit(submission, headers)
        except AxisError as error:
            # After a long outage the sender is asked to retry. Nothing was accepted in that case.
            await self._refuse(message, error)
            return
        # 3. Record the pending submission. The verdict can now be reported without the message.
        pending = PendingSubmission(
            package_id=ticket.package_id,
            system_id=self._system_id,
            about=message.name,
            since=since,
            notice=ticket.notice,
        )
        await add_pending_submission(self._intake.publisher, pending)
        await self._inbox.acknowledge(message)

    async def report_parked(self, message: ReceivedMessage) -> None:
        """Tell the sender if RabbitMQ has removed a submission before the axis could process it.

        Other parked messages are only logged. They are requests, which the system repeats, or
        events and delivery notices that it has rejected.
        """
        reason = str(message.headers.get("x-first-death-reason", "–"))
        log.warning(
            "RabbitMQ has removed a message from a system's queue",
            extra={"system": self._system_id, "key": message.routing_key, "reason": reason},
        )
        if message.routing_key == SUBMIT_ROUTING_KEY:
            why = to_amqp_error(AxisError("amqp.removed", reason=reason[:32]).refusal)
            await self._outbox.publish_event(Refused(why=why), about=message.name)

    async def _refuse(self, message: ReceivedMessage, error: AxisError) -> None:
        if error.fault is FaultCategory.AXIS:
            log.error("a submission failed", extra={"code": error.code, "system": self._system_id})
        await self._outbox.publish_event(
            Refused(why=to_amqp_error(error.refusal)), about=message.name
        )
        await self._inbox.acknowledge(message)

    async def _submit(
        self, submission: bytes | Reference, headers: PeerHeaders
    ) -> SubmissionTicket:
        """Submit a package, retrying for a limited time after temporary errors.

        RabbitMQ requeues a message that is not acknowledged within 30 minutes, and the sender needs
        a response.
        """
        loop = asyncio.get_running_loop()
        until, pause = loop.time() + self._context.settings.hub.held_s, _INITIAL_BACKOFF_S
        while True:
            try:
                return await self._submit_once(submission, headers)
            except AxisError as error:
                if error.fault is not FaultCategory.OUTAGE or loop.time() + pause > until:
                    raise
                log.warning("could not submit a package; will retry", extra={"code": error.code})
            await asyncio.sleep(pause)
            pause = min(pause * 2, _MAX_BACKOFF_S)

    async def _submit_once(
        self, submission: bytes | Reference, headers: PeerHeaders
    ) -> SubmissionTicket:
        if isinstance(submission, Reference):
            pieces = self._stream_body(await asyncio.to_thread(self._resolve_reference, submission))
        else:
            pieces = _yield_single_chunk(submission)
        return await submit_package(
            pieces,
            system_id=self._system_id,
            door=API_NAME,
            peer=headers,
            now=self._context.clock(),
            bodies=self._context.bodies,
            publisher=self._intake.publisher,
            max_bytes=self._context.settings.limits.package_bytes,
            backpressure=self._intake.backpressure,
            awaits_receipt=self._context.settings.hub.receipt_s > 0,
        )

    def _resolve_reference(self, reference: Reference) -> bytes:
        """Check that this system made the referenced upload and return its digest.

        Raises:
            AxisError: ``amqp.reference-unknown``: it uploaded no such bytes, or they were deleted.
        """
        context, digest = self._context, bytes.fromhex(reference.sha256)
        size, now = reference.size_bytes, context.clock()
        if not is_uploaded(context.engine, context.bodies, self._system_id, digest, size, now=now):
            raise AxisError("amqp.reference-unknown", sha256=reference.sha256, size_bytes=size)
        return digest

    async def _stream_body(self, digest: bytes) -> AsyncIterator[bytes]:
        pieces = self._context.bodies.stream(digest)
        while piece := await asyncio.to_thread(next, pieces, b""):
            yield piece


async def _yield_single_chunk(package: bytes) -> AsyncIterator[bytes]:
    yield package

"""Handle a system's AMQP requests to fetch, confirm or refuse a delivery or get a receipt."""

from __future__ import annotations

import asyncio
import logging
from uuid import UUID

from adapters.amqp.checks import read_request, require_publisher
from adapters.amqp.context import HubBatchExecutors, HubContext
from adapters.amqp.errors import RedeliveryLimitError
from adapters.amqp.inbox import HubQueueConsumer, ReceivedMessage
from adapters.amqp.outbox import (
    SystemPublisher,
    has_reply_address,
    require_reply_address,
    to_amqp_error,
)
from adapters.amqp.schemas import (
    AmqpEvent,
    Confirm,
    Done,
    Fetch,
    Proof,
    Receipt,
    Refuse,
    RequestRefused,
)
from adapters.amqp.submissions import MAX_REDELIVERIES
from axis.broker.errors import PublishUnconfirmedError
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryEvent, DeliveryState
from axis.errors import AxisError, FaultCategory
from axis.services.deliveries.errors import BodyCorruptError
from axis.services.deliveries.mailbox_batch import DeliveryBodyRequest, DeliveryStepRequest
from axis.services.deliveries.notices import get_delivery_attachment
from axis.services.packages.submissions import read_acceptance_receipt

log = logging.getLogger(__name__)

_PAUSE_S = 1.0

#: A piece of content and the headers of its response.
_Chunk = tuple[bytes, dict[str, object]]


class AmqpRequestHandler:
    """The handler for one system's AMQP requests."""

    def __init__(
        self,
        system_id: str,
        context: HubContext,
        executors: HubBatchExecutors,
        inbox: HubQueueConsumer,
        outbox: SystemPublisher,
    ) -> None:
        self._system_id = system_id
        self._account = context.get_account_name(system_id)
        self._context = context
        self._executors = executors
        self._inbox = inbox
        self._outbox = outbox

    async def handle(self, message: ReceivedMessage) -> None:
        """Handle one AMQP request idempotently."""
        try:
            if message.tries >= MAX_REDELIVERIES:
                raise RedeliveryLimitError(tries=message.tries)
            require_publisher(message, self._account)
            response = await self._dispatch(message)
        except AxisError as error:
            if error.fault is FaultCategory.OUTAGE and not isinstance(error, RedeliveryLimitError):
                log.warning("could not handle a request; will retry", extra={"code": error.code})
                await asyncio.sleep(_PAUSE_S)
                await self._inbox.requeue(message)
                return
            response = await self._refuse(message, error)
        if isinstance(response, tuple):
            await self._outbox.send_chunk(message, *response)
        elif has_reply_address(message):
            await self._outbox.send_response(message, response)
        await self._inbox.acknowledge(message)

    async def _dispatch(self, message: ReceivedMessage) -> AmqpEvent | _Chunk:
        match read_request(message):
            case Fetch() as fetch:
                return await self._fetch(message, fetch)
            case Confirm(delivery_id=delivery_id):
                delivery = await self._apply_step(delivery_id, DeliveryEvent.CONFIRM)
            case Refuse(delivery_id=delivery_id, reason=reason):
                delivery = await self._apply_step(delivery_id, DeliveryEvent.REFUSE, why=reason)
            case Receipt(package_id=package_id):
                require_reply_address(message)
                facts = self._context.receipts, package_id, self._system_id
                text = await self._executors.signatures.load_signed(
                    lambda: asyncio.to_thread(read_acceptance_receipt, *facts), bool
                )
                return Proof(package_id=package_id, receipt=text)
        return Done(delivery_id=delivery.id, state=delivery.state.value)

    async def _fetch(self, message: ReceivedMessage, fetch: Fetch) -> _Chunk:
        require_reply_address(message)
        # 1. Check that the delivery may be fetched, and find its bytes.
        request = DeliveryBodyRequest(delivery_id=fetch.delivery_id, system_id=self._system_id)
        found = await self._executors.body_requests.submit(request, request.system_id)
        digest, size = found.digest, found.size_bytes
        if fetch.part is not None:
            part = await asyncio.to_thread(
                get_delivery_attachment, self._context.engine, found.delivery, fetch.part
            )
            digest, size = part.digest, part.size_bytes
        if fetch.offset and fetch.offset >= size:
            raise AxisError("amqp.offset", size=size, got=fetch.offset)
        # 2. Read the bytes. The whole body is verified once for all of its chunks and recipients.
        piece = await self._read_chunk(digest, size, fetch.offset)
        # 3. Record the fetch. If the response is lost after this, the system fetches again.
        state, is_download = found.delivery.state, fetch.part is None and not fetch.offset
        if is_download or state not in (DeliveryState.FETCHED, DeliveryState.CONFIRMED):
            await self._apply_step(fetch.delivery_id, DeliveryEvent.FETCH, is_download=is_download)
        headers: dict[str, object] = {
            "delivery_id": str(fetch.delivery_id),
            "package_id": str(found.delivery.package_id),
            "sha256": digest.hex(),
            "size_bytes": size,
            "offset": fetch.offset,
        }
        return piece, headers

    async def _read_chunk(self, digest: bytes, size: int, offset: int) -> bytes:
        content = self._executors.content
        end = min(size, offset + self._context.settings.hub.piece_bytes)
        for _ in range(2):  # the chunk is short if the file has just been replaced
            await content.verify(digest, size)
            chunk = b"".join([piece async for piece in content.stream(digest, offset, end)])
            if len(chunk) == end - offset:
                return chunk
        raise BodyCorruptError(digest=digest.hex(), got="–")

    async def _apply_step(
        self,
        delivery_id: UUID,
        step: DeliveryEvent,
        *,
        why: str | None = None,
        is_download: bool = False,
    ) -> Delivery:
        request = DeliveryStepRequest(
            delivery_id=delivery_id,
            system_id=self._system_id,
            step=step,
            why=why,
            is_download=is_download,
        )
        delivery = await self._executors.step_requests.submit(request, request.system_id)
        self._context.calls.record_step(self._system_id, step, self._context.clock())
        return delivery

    async def _refuse(self, message: ReceivedMessage, error: AxisError) -> RequestRefused:
        """Return the refusal of a request, and publish it as an event if no reply is possible."""
        if error.fault is FaultCategory.AXIS:
            log.error("a request failed", extra={"code": error.code, "system": self._system_id})
        event = RequestRefused(request=message.routing_key[:64], why=to_amqp_error(error.refusal))
        if has_reply_address(message):
            return event
        try:
            await self._outbox.publish_event(event, about=message.name)
        except PublishUnconfirmedError as full:
            # The request had no effect; a system whose event queue is full reads no answer either.
            log.warning(
                "could not publish an event to a system's queue", extra={"facts": dict(full.facts)}
            )
        return event

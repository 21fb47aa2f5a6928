"""Handle a system's AMQP requests to fetch, confirm or refuse a delivery or get a receipt."""

from __future__ import annotations

import asyncio
import logging
from uuid import UUID

from adapters.amqp.checks import demand_user, read_request
from adapters.amqp.context import Executors, HubContext
from adapters.amqp.errors import GivenUpError
from adapters.amqp.inbox import Inbox, ReceivedMessage
from adapters.amqp.outbox import Outbox, demand_reply, has_reply, why_of
from adapters.amqp.schemas import Confirm, Done, Fetch, Proof, Receipt, Refuse, RequestRefused
from adapters.amqp.submissions import TRIES
from axis.broker.errors import PublishUnconfirmedError
from axis.delivery.states import Event as Step
from axis.delivery.states import State
from axis.delivery.values import Delivery
from axis.errors import AxisError, Fault
from axis.services.deliveries.mailbox_batch import BodyRequest, StepRequest
from axis.services.deliveries.notices import find_part
from axis.services.packages.submissions import read_receipt

log = logging.getLogger(__name__)

_PAUSE_S = 1.0


class Requests:
    """The handler for the AMQP requests of one system."""

    def __init__(
        self,
        system_id: str,
        context: HubContext,
        executors: Executors,
        inbox: Inbox,
        outbox: Outbox,
    ) -> None:
        self._system_id = system_id
        self._account = context.account(system_id)
        self._context = context
        self._executors = executors
        self._inbox = inbox
        self._outbox = outbox

    async def handle(self, message: ReceivedMessage) -> None:
        """Handle one AMQP request idempotently."""
        try:
            if message.tries >= TRIES:
                raise GivenUpError(tries=message.tries)
            demand_user(message, self._account)
            await self._do(message)
        except AxisError as error:
            if error.fault is Fault.OUTAGE and not isinstance(error, GivenUpError):
                log.warning("a request waits", extra={"code": error.code})
                await asyncio.sleep(_PAUSE_S)
                await self._inbox.give_back(message)
                return
            await self._refuse(message, error)
        await self._inbox.acknowledge(message)

    async def _do(self, message: ReceivedMessage) -> None:
        match read_request(message):
            case Fetch() as fetch:
                await self._fetch(message, fetch)
            case Confirm(delivery_id=delivery_id):
                await self._take_step(message, delivery_id, Step.CONFIRM)
            case Refuse(delivery_id=delivery_id, reason=reason):
                await self._take_step(message, delivery_id, Step.REFUSE, why=reason)
            case Receipt(package_id=package_id):
                demand_reply(message)
                text = await asyncio.to_thread(
                    read_receipt, self._context.receipts, package_id, self._system_id
                )
                await self._outbox.answer(message, Proof(package_id=package_id, receipt=text))

    async def _fetch(self, message: ReceivedMessage, fetch: Fetch) -> None:
        demand_reply(message)
        # 1. Check that the delivery may be fetched, and find its bytes.
        request = BodyRequest(delivery_id=fetch.delivery_id, system_id=self._system_id)
        found = await self._executors.body_requests.submit(request)
        digest, size = found.digest, found.size_bytes
        if fetch.part is not None:
            part = await asyncio.to_thread(
                find_part, self._context.engine, found.delivery, fetch.part
            )
            digest, size = part.digest, part.size_bytes
        if fetch.offset and fetch.offset >= size:
            raise AxisError("amqp.offset", size=size, got=fetch.offset)
        # 2. Read the bytes. For the first chunk, verify the digest of the whole body.
        piece = await asyncio.to_thread(self._read, digest, fetch.offset)
        # 3. Record the fetch. If the response is lost after this, the system fetches again.
        if found.delivery.state not in (State.FETCHED, State.CONFIRMED):
            await self._step(fetch.delivery_id, Step.FETCH)
        headers = {
            "delivery_id": str(fetch.delivery_id),
            "package_id": str(found.delivery.package_id),
            "sha256": digest.hex(),
            "size_bytes": size,
            "offset": fetch.offset,
        }
        await self._outbox.piece(message, piece, headers)

    def _read(self, digest: bytes, offset: int) -> bytes:
        bodies, max_bytes = self._context.bodies, self._context.settings.hub.piece_bytes
        if offset == 0:
            bodies.check(digest)
        found = bytearray()
        for piece in bodies.stream(digest, start=offset):
            found += piece
            if len(found) >= max_bytes:
                break
        return bytes(found[:max_bytes])

    async def _step(self, delivery_id: UUID, step: Step, *, why: str | None = None) -> Delivery:
        request = StepRequest(
            delivery_id=delivery_id, system_id=self._system_id, step=step, why=why
        )
        delivery = await self._executors.step_requests.submit(request)
        self._context.calls.note_step(self._system_id, step, self._context.clock())
        return delivery

    async def _take_step(
        self, message: ReceivedMessage, delivery_id: UUID, step: Step, *, why: str | None = None
    ) -> None:
        delivery = await self._step(delivery_id, step, why=why)
        if has_reply(message):
            done = Done(delivery_id=delivery.id, state=delivery.state.value)
            await self._outbox.answer(message, done)

    async def _refuse(self, message: ReceivedMessage, error: AxisError) -> None:
        if error.fault is Fault.AXIS:
            log.error("a request failed", extra={"code": error.code, "system": self._system_id})
        event = RequestRefused(request=message.routing_key[:64], why=why_of(error.refusal))
        if has_reply(message):
            await self._outbox.answer(message, event)
            return
        try:
            await self._outbox.event(event, about=message.name)
        except PublishUnconfirmedError as full:
            # The request had no effect; a system whose event queue is full reads no answer either.
            log.warning("a system takes no events", extra={"facts": dict(full.facts)})

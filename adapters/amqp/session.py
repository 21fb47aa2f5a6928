"""Serve one system at the hub through its virtual host, reconnecting after outages."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine

from adapters.amqp.context import HubBatchExecutors, HubContext
from adapters.amqp.forwarder import NoticeForwarder
from adapters.amqp.inbox import HubQueueConsumer, ReceivedMessage
from adapters.amqp.names import REQUESTS_QUEUE, SUBMISSIONS_QUEUE, build_vhost_url
from adapters.amqp.outbox import SystemPublisher
from adapters.amqp.requests import AmqpRequestHandler
from adapters.amqp.submissions import API_NAME, AmqpSubmissionHandler, IntakeResources
from adapters.amqp.topology import declare_account_topology
from axis.broker.compatibility import AnyConnection
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError
from axis.broker.outage import add_jitter, sleep_unless_stopped
from axis.errors import AxisError

log = logging.getLogger(__name__)

_Handler = Callable[[ReceivedMessage], Awaitable[None]]

_INITIAL_BACKOFF_S = 0.5
_MAX_BACKOFF_S = 30.0


class SystemSession:
    """The AMQP hub's session with one registered system.

    An error in one session does not affect the others.
    """

    def __init__(
        self,
        system_id: str,
        context: HubContext,
        intake: IntakeResources,
        executors: HubBatchExecutors,
        inner: AnyConnection,
    ) -> None:
        self.system_id = system_id
        self.outbox: SystemPublisher | None = None  #: None while the system is not served
        self._context = context
        self._intake = intake
        self._executors = executors
        self._inner = inner

    async def run(self, stop: asyncio.Event) -> None:
        """Serve the system until ``stop`` is set or the hub's internal connection is lost."""
        pause_s = _INITIAL_BACKOFF_S
        logged = None  #: the last reason, which is logged once
        while not stop.is_set() and not self._inner.is_closed:
            try:
                await self._serve_connection(stop)
                pause_s, logged = _INITIAL_BACKOFF_S, None
            except AxisError as error:
                if error.refusal != logged:
                    log.warning(
                        "a system's AMQP session is unavailable; will retry",
                        extra={"system": self.system_id, "code": error.code, "facts": error.facts},
                    )
                logged = error.refusal
            except Exception:
                # The boundary: a bug triggered by one system's message must not stop the others.
                # The message is redelivered; after several attempts its sender gets an error.
                log.exception(
                    "a system's AMQP session failed; restarting it",
                    extra={"system": self.system_id},
                )
            await sleep_unless_stopped(stop, add_jitter(pause_s))
            pause_s = min(pause_s * 2, _MAX_BACKOFF_S)

    async def _serve_connection(self, stop: asyncio.Event) -> None:
        context, prefetch = self._context, self._context.settings.hub.prefetch
        vhost = context.get_account_name(self.system_id)
        is_connected = False
        try:
            async with open_connection(
                build_vhost_url(context.settings.amqp.url, vhost),
                name=f"axis hub for {self.system_id}",
            ) as connection:
                is_connected = True
                channel = await open_channel(connection, confirms=True)
                await declare_account_topology(channel)
                timeout_s = context.settings.amqp.publish_timeout_s
                outbox = SystemPublisher(channel, timeout_s=timeout_s, watch=context.watch)
                submitted, requested = [
                    HubQueueConsumer(
                        await open_channel(connection, confirms=False), queue, prefetch=prefetch
                    )
                    for queue in (SUBMISSIONS_QUEUE, REQUESTS_QUEUE)
                ]
                submissions = AmqpSubmissionHandler(
                    self.system_id, context, self._intake, submitted, outbox
                )
                requests = AmqpRequestHandler(
                    self.system_id, context, self._executors, requested, outbox
                )
                forwarder = NoticeForwarder(
                    self.system_id,
                    context,
                    inner=await open_channel(self._inner, confirms=False),
                    outer=await open_channel(connection, confirms=False),
                    outbox=outbox,
                )
                self.outbox = outbox
                await run_until_one_ends(
                    stop,
                    submitted.serve(self._with_activity_tracking(submissions.handle), stop),
                    requested.serve(self._with_activity_tracking(requests.handle), stop),
                    forwarder.serve(stop),
                )
        except BusUnavailableError as error:
            if is_connected:
                raise
            raise AxisError(
                "amqp.account-missing", vhost=vhost, reason=error.facts["reason"]
            ) from error
        finally:
            self.outbox = None

    def _with_activity_tracking(self, handle: _Handler) -> _Handler:
        """Wrap a message handler so that it records when the system was last active."""

        async def note_and_handle(message: ReceivedMessage) -> None:
            self._context.calls.record_request(self.system_id, API_NAME, self._context.clock())
            await handle(message)

        return note_and_handle


async def run_until_one_ends(stop: asyncio.Event, *works: Coroutine[object, object, None]) -> None:
    """Run coroutines concurrently until one of them finishes.

    The others are then stopped, and the first error, if any, is raised.
    """
    tasks = [asyncio.ensure_future(work) for work in works]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        if stop.is_set():
            await asyncio.wait(tasks)
        for task in tasks:
            if task.done():
                task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

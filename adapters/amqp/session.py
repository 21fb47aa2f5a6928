"""Serve one system at the hub through its virtual host, reconnecting after outages."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import aclosing, suppress
from typing import Final

from adapters.amqp.context import HubBatchExecutors, HubContext
from adapters.amqp.forwarder import NoticeForwarder
from adapters.amqp.inbox import HubQueueConsumer, ReceivedMessage
from adapters.amqp.names import PARKED_QUEUE, REQUESTS_QUEUE, SUBMISSIONS_QUEUE, build_vhost_url
from adapters.amqp.outbox import ReplyConnection, SystemPublisher
from adapters.amqp.requests import AmqpRequestHandler
from adapters.amqp.submissions import API_NAME, AmqpSubmissionHandler, IntakeResources
from adapters.amqp.topology import declare_account_topology
from axis.broker.compatibility import AnyConnection
from axis.broker.connection import CONNECTION_ERRORS, open_channel, open_connection
from axis.broker.errors import BusUnavailableError
from axis.broker.outage import add_jitter, sleep_unless_stopped
from axis.errors import AxisError
from axis.services.deliveries.notices import DatabaseUnavailableError
from axis.services.installation.alarms import clear_alarm, raise_alarm

log = logging.getLogger(__name__)

_Handler = Callable[[ReceivedMessage], Awaitable[None]]

_INITIAL_BACKOFF_S = 0.5
_MAX_BACKOFF_S = 30.0

#: The alarm about a session that keeps failing. Its subject is the system's id.
SESSION_ALARM: Final = "amqp.session-failing"
#: The number of consecutive failures that raises the alarm.
MAX_QUIET_FAILURES: Final = 5
#: A session has recovered when it has run for this long, which is longer than a publish may hang.
RECOVERED_AFTER_S: Final = 60.0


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
        self._failures = 0  #: since the session last recovered

    async def run(self, stop: asyncio.Event) -> None:
        """Serve the system until ``stop`` is set or the hub's internal connection is lost."""
        logged = None  #: the last reason, which is logged once
        while not stop.is_set() and not self._inner.is_closed:
            try:
                await self._serve_connection(stop)
            except AxisError as error:
                if error.refusal != logged or not self._failures:
                    log.warning(
                        "a system's AMQP session is unavailable; will retry",
                        extra={"system": self.system_id, "code": error.code, "facts": error.facts},
                    )
                logged = error.refusal
                await self._record_failure(str(error.facts.get("reason", error.code)))
            except Exception as error:
                # The boundary: a bug in one system's session must not stop the others.
                log.exception(
                    "a system's AMQP session failed; restarting it",
                    extra={"system": self.system_id},
                )
                await self._record_failure(type(error).__name__)
            pause_s = min(_INITIAL_BACKOFF_S * 2 ** min(self._failures - 1, 10), _MAX_BACKOFF_S)
            await sleep_unless_stopped(stop, add_jitter(pause_s))

    async def _record_failure(self, reason: str) -> None:
        """Count a failure of the session, and raise the alarm if it keeps failing."""
        self._failures += 1
        if self._failures < MAX_QUIET_FAILURES:
            return
        context, system = self._context, self.system_id
        alarm = AxisError(SESSION_ALARM, system=system, reason=reason)
        with suppress(DatabaseUnavailableError):  # the next failure raises it
            await asyncio.to_thread(
                raise_alarm, context.engine, alarm.refusal, system, now=context.clock()
            )

    async def _watch_health(self, outbox: SystemPublisher, stop: asyncio.Event) -> None:
        """End the alarm when the session has recovered, or raise it while a queue is full."""
        context, may_be_raised = self._context, True  # an earlier hub may have raised it
        while True:
            await sleep_unless_stopped(stop, RECOVERED_AFTER_S)
            if stop.is_set():
                return
            rejection, outbox.rejection = outbox.rejection, None
            if rejection is not None:
                self._failures, may_be_raised = max(self._failures, MAX_QUIET_FAILURES), True
                await self._record_failure(rejection)
            elif may_be_raised:
                self._failures, now = 0, context.clock()
                with suppress(DatabaseUnavailableError):
                    await asyncio.to_thread(
                        clear_alarm, context.engine, SESSION_ALARM, self.system_id, now=now
                    )
                    may_be_raised = False

    async def _serve_connection(self, stop: asyncio.Event) -> None:
        context, prefetch = self._context, self._context.settings.hub.prefetch
        vhost = context.get_account_name(self.system_id)
        url = build_vhost_url(context.settings.amqp.url, vhost)
        name = f"axis hub for {self.system_id}"
        is_connected, inner = False, None
        try:
            async with (
                open_connection(url, name=name) as connection,
                aclosing(ReplyConnection(url, name=f"{name}: replies")) as replies,
            ):
                is_connected = True
                channel = await open_channel(connection, confirms=True)
                await declare_account_topology(channel)
                timeout_s = context.settings.amqp.publish_timeout_s
                outbox = SystemPublisher(
                    channel, timeout_s=timeout_s, watch=context.watch, replies=replies
                )
                submitted, requested, parked = [
                    HubQueueConsumer(
                        await open_channel(connection, confirms=False), queue, prefetch=prefetch
                    )
                    for queue in (SUBMISSIONS_QUEUE, REQUESTS_QUEUE, PARKED_QUEUE)
                ]
                submissions = AmqpSubmissionHandler(
                    self.system_id, context, self._intake, submitted, outbox
                )
                requests = AmqpRequestHandler(
                    self.system_id, context, self._executors, requested, outbox
                )

                async def report_parked(message: ReceivedMessage) -> None:
                    await submissions.report_parked(message)
                    await parked.acknowledge(message)

                inner = await open_channel(self._inner, confirms=False)
                forwarder = NoticeForwarder(
                    self.system_id,
                    context,
                    inner=inner,
                    outer=await open_channel(connection, confirms=False),
                    outbox=outbox,
                )
                self.outbox = outbox
                await run_until_one_ends(
                    stop,
                    submitted.serve(self._guard(submissions.handle, submitted), stop),
                    requested.serve(self._guard(requests.handle, requested), stop),
                    parked.serve(report_parked, stop),
                    forwarder.serve(stop),
                    self._watch_health(outbox, stop),
                )
        except BusUnavailableError as error:
            if is_connected:
                raise
            raise AxisError(
                "amqp.account-missing", vhost=vhost, reason=error.facts["reason"]
            ) from error
        finally:
            self.outbox = None
            if inner is not None:  # its unacknowledged notices return to the axis's queue
                with suppress(*CONNECTION_ERRORS):
                    await inner.close()

    def _guard(self, handle: _Handler, inbox: HubQueueConsumer) -> _Handler:
        """Wrap a handler so that it records the system's activity, and a bug fails one message."""

        async def note_and_handle(message: ReceivedMessage) -> None:
            self._context.calls.record_request(self.system_id, API_NAME, self._context.clock())
            try:
                await handle(message)
            except (AxisError, *CONNECTION_ERRORS):
                raise
            except Exception:  # after several attempts, its sender gets an error
                log.exception("could not handle a message", extra={"system": self.system_id})
                await asyncio.sleep(_INITIAL_BACKOFF_S)
                await inbox.requeue(message)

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

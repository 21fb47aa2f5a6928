"""Run the hub process, which serves the AMQP API to every system that receives by AMQP."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from aio_pika.abc import AbstractConnection

from adapters.amqp.context import THREAD_POOL_SIZE, HubBatchExecutors, HubContext, open_hub_context
from adapters.amqp.outbox import MessageObserver, SystemPublisher, ignore_message
from adapters.amqp.pending import declare_pending_queue
from adapters.amqp.session import SESSION_ALARM, SystemSession
from adapters.amqp.submissions import IntakeResources
from adapters.amqp.verdicts import VerdictReporter
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError
from axis.broker.outage import run_with_reconnect, sleep_unless_stopped
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_topology
from axis.directory.values import ReceiveMethod
from axis.services.deliveries.notices import DatabaseUnavailableError, list_systems_by_method
from axis.services.installation.alarms import clear_other_alarms
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import Settings
from axis.workers.process import run_until_signal

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _RunningSession:
    session: SystemSession
    stop: asyncio.Event
    task: asyncio.Task[None]


@dataclass(slots=True)
class AmqpHub:
    """The AMQP gateway process that runs one session for each connected system.

    Several hubs on different hosts can compete for the same queues.
    """

    context: HubContext
    _served: dict[str, _RunningSession] = field(default_factory=dict)
    _listed: Collection[str] | None = None  #: the systems at the last refresh

    def get_outbox(self, system_id: str) -> SystemPublisher | None:
        """Return the message publisher for a system, or None if it has no active session."""
        served = self._served.get(system_id)
        return served.session.outbox if served else None

    async def run(self, stop: asyncio.Event) -> None:
        """Serve the AMQP API until ``stop`` is set, reconnecting after outages.

        Raises:
            AxisError: with fault AXIS or INPUT, for errors that waiting does not resolve.
        """
        await run_with_reconnect(self._serve_connection, stop)

    async def _serve_connection(self, stop: asyncio.Event) -> None:
        settings = self.context.settings
        async with (
            open_connection(settings.amqp.url, name="axis hub consumer") as consuming,
            open_connection(settings.amqp.url, name="axis hub publisher") as publishing,
        ):
            channel = await open_channel(publishing, confirms=True)
            await declare_topology(channel)
            await declare_pending_queue(channel)
            publisher = NoticePublisher(
                channel,
                window=settings.amqp.publish_window,
                timeout_s=settings.amqp.publish_timeout_s,
            )
            queries = await open_channel(publishing, confirms=False)
            intake = IntakeResources(
                publisher=publisher,
                backpressure=IntakeBackpressure(
                    queries,
                    self.context.bodies.root,
                    settings.intake,
                    ledger=LedgerHealth(self.context.engine, settings),
                ),
            )
            verdicts = VerdictReporter(
                self.context,
                await open_channel(consuming, confirms=False),
                publisher,
                self.get_outbox,
            )
            await verdicts.restore()
            executors = HubBatchExecutors(self.context)
            ended = asyncio.Event()
            reporting = asyncio.create_task(verdicts.serve(ended))
            noting_calls = asyncio.create_task(self.context.calls.run(asyncio.to_thread))
            try:
                while not stop.is_set():
                    await self._update_sessions(consuming, intake, executors)
                    if reporting.done():
                        reporting.result()
                    if any(own.is_closed for own in (consuming, publishing, channel, queries)):
                        raise BusUnavailableError(reason="the hub's main connection was lost")
                    await sleep_unless_stopped(stop, settings.hub.refresh_s)
            finally:
                await self._stop_all()
                ended.set()
                reporting.cancel()
                noting_calls.cancel()
                await asyncio.gather(reporting, noting_calls, return_exceptions=True)

    async def _update_sessions(
        self, inner: AbstractConnection, intake: IntakeResources, executors: HubBatchExecutors
    ) -> None:
        """Start and stop sessions so that each system that uses AMQP has one."""
        try:
            wanted = await asyncio.to_thread(
                list_systems_by_method, self.context.engine, ReceiveMethod.AMQP
            )
            for system_id in self._served.keys() - wanted:
                await self._stop_session(system_id)
            if wanted != self._listed:  # a system that has left has no session to end its alarm
                engine, now = self.context.engine, self.context.clock()
                await asyncio.to_thread(clear_other_alarms, engine, SESSION_ALARM, wanted, now=now)
                self._listed = wanted
        except DatabaseUnavailableError as error:
            log.warning("could not refresh the list of systems", extra={"code": error.code})
            return
        for system_id, served in list(self._served.items()):
            if served.task.done():
                served.task.result()
                del self._served[system_id]
        for system_id in sorted(wanted - self._served.keys()):
            session = SystemSession(system_id, self.context, intake, executors, inner)
            stop = asyncio.Event()
            self._served[system_id] = _RunningSession(
                session, stop, asyncio.create_task(session.run(stop))
            )

    async def _stop_session(self, system_id: str) -> None:
        served = self._served.pop(system_id)
        served.stop.set()
        await asyncio.gather(served.task, return_exceptions=True)

    async def _stop_all(self) -> None:
        for served in self._served.values():
            served.stop.set()
        tasks = [served.task for served in self._served.values()]
        if tasks:
            _, late = await asyncio.wait(tasks, timeout=10)
            for task in late:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        self._served.clear()


def run_hub(settings: Settings, *, watch: MessageObserver = ignore_message) -> None:
    """Run the AMQP hub until the process receives SIGTERM or SIGINT.

    ``watch`` is called for every response and event.
    """
    hub = AmqpHub(open_hub_context(settings, watch=watch))

    async def serve(stop: asyncio.Event) -> None:
        threads = ThreadPoolExecutor(THREAD_POOL_SIZE, thread_name_prefix="hub")
        asyncio.get_running_loop().set_default_executor(threads)
        await hub.run(stop)

    run_until_signal(serve)

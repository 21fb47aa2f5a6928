"""Run the process that forwards packages to peer axes and polls their progress.

Both directions of a link run independently. After an error a direction is retried at growing
intervals of up to a minute; waiting packages stay in the database.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from adapters.client.asynchronous import AsyncClient
from adapters.client.setup import ClientOptions
from adapters.peer.forwarding import PeerForwarder
from adapters.peer.progress import PeerProgressPoller
from axis.broker.outage import sleep_unless_stopped
from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.ledger.entry import EntrySealer
from axis.services.installation.resources import open_body_store, open_database, open_sealer
from axis.services.ledger.signing import get_log_origin
from axis.services.peers.links import DatabaseUnavailableError, list_peers, record_link_status
from axis.settings import Settings
from axis.workers.process import run_until_signal

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.peers import PeerRecord

log = logging.getLogger(__name__)

IDLE_PAUSE_S: Final = 1.0  #: pause between two rounds of an idle link
PEER_REFRESH_INTERVAL_S: Final = 5.0  #: how often the list of peers is reloaded


class LinkDirection(StrEnum):
    """The direction of a peer link (forwarding packages or polling their progress)."""

    ONWARD = "onward"  #: forwards waiting packages
    BACK = "back"  #: queries their progress


class PeerLinkManager:
    """Manages the links between this installation and its peers."""

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        sealer: EntrySealer,
        *,
        clock: Callable[[], datetime] = lambda: datetime.now(UTC),
    ) -> None:
        self._engine = engine
        self._settings = settings
        self._sealer = sealer
        self._clock = clock
        self._bodies = open_body_store(settings)
        self._failures: dict[str, dict[LinkDirection, str]] = {}  #: by system id
        self._status_lock = asyncio.Lock()

    async def run(self, stop: asyncio.Event) -> None:
        """Maintain a link to every peer until ``stop`` is set."""
        running: dict[tuple[PeerRecord, LinkDirection], asyncio.Task[None]] = {}
        try:
            while not stop.is_set():
                try:
                    peers = await asyncio.to_thread(list_peers, self._engine)
                except DatabaseUnavailableError as error:
                    log.warning("waiting for the database", extra={"facts": dict(error.facts)})
                else:
                    known = {
                        (_strip_link_state(peer), way) for peer in peers for way in LinkDirection
                    }
                    for link in running.keys() - known:
                        running.pop(link).cancel()
                    for link in known - running.keys():
                        running[link] = asyncio.create_task(self._run_direction(*link, stop))
                await sleep_unless_stopped(stop, PEER_REFRESH_INTERVAL_S)
        finally:
            for task in running.values():
                task.cancel()
            await asyncio.gather(*running.values(), return_exceptions=True)

    async def run_once(self, peer: PeerRecord) -> int:
        """Forward packages to a peer, poll their progress, and count the updated deliveries.

        Raises:
            AxisError: the link is down or another error occurred; it has been recorded.
        """
        progressed = await asyncio.gather(
            *(self._run_direction_once(peer, way) for way in LinkDirection), return_exceptions=True
        )
        for result in progressed:
            if isinstance(result, BaseException):
                raise result
        return sum(result for result in progressed if isinstance(result, int))

    async def _run_direction_once(self, peer: PeerRecord, way: LinkDirection) -> int:
        now = self._clock()
        try:
            async with self.create_client(peer) as client:
                if way is LinkDirection.BACK:
                    progressed = await self._create_progress_poller(peer).run_once(client)
                else:
                    progressed = await self.create_forwarder(peer).run_once(client)
                    if not progressed:
                        await client.me()  # checks the link even when it is idle
        except DatabaseUnavailableError:
            raise
        except AxisError as error:
            await self._record_link_state(peer, way, str(error), now)
            raise
        await self._record_link_state(peer, way, None, now)
        return progressed

    async def _run_direction(
        self, peer: PeerRecord, way: LinkDirection, stop: asyncio.Event
    ) -> None:
        pause_s = IDLE_PAUSE_S
        while not stop.is_set():
            try:
                progressed = await self._run_direction_once(peer, way)
            except Exception as error:
                pause_s = min(pause_s * 2, self._settings.peer.retry_most_s)
                log.warning(
                    "the link to a peer is down",
                    extra={"peer": peer.system_id, "way": way.value, "why": str(error)},
                    exc_info=None if isinstance(error, AxisError) else error,
                )
            else:
                pause_s = 0.0 if progressed else IDLE_PAUSE_S
            await sleep_unless_stopped(stop, pause_s)
            pause_s = pause_s or IDLE_PAUSE_S

    async def _record_link_state(
        self, peer: PeerRecord, way: LinkDirection, failure: str | None, at: datetime
    ) -> None:
        """Record whether one direction of a peer link is working.

        The link counts as up only if both directions are working.
        """
        failures = self._failures.setdefault(peer.system_id, {})
        # Without the lock, an earlier success could be written after a later failure.
        async with self._status_lock:
            if failure is None:
                failures.pop(way, None)
            else:
                failures[way] = failure
            reason = next(iter(failures.values()), None)
            await asyncio.to_thread(record_link_status, self._engine, peer.system_id, reason, at)

    def create_client(self, peer: PeerRecord) -> AsyncClient:
        """Create an API client for a peer.

        Raises:
            AxisError: ``peer.token-unreadable``: our token cannot be read.
        """
        path = self._settings.path(peer.token_file)
        try:
            token = read_text(path)
        except (OSError, ValueError) as error:
            raise AxisError(
                "peer.token-unreadable", system_id=peer.system_id, path=str(path), reason=str(error)
            ) from error
        options: ClientOptions = {"token": token, "patience_s": self._settings.peer.patience_s}
        if peer.ca_file:
            options["ca"] = Path(peer.ca_file)
        return AsyncClient(peer.url, **options)

    def create_forwarder(self, peer: PeerRecord) -> PeerForwarder:
        """Create the package forwarder for a peer."""
        return PeerForwarder(
            engine=self._engine,
            bodies=self._bodies,
            sealer=self._sealer,
            system_id=peer.system_id,
            origin_of=partial(get_log_origin, self._settings),
            clock=self._clock,
        )

    def _create_progress_poller(self, peer: PeerRecord) -> PeerProgressPoller:
        return PeerProgressPoller(
            engine=self._engine, sealer=self._sealer, system_id=peer.system_id, clock=self._clock
        )


def _strip_link_state(peer: PeerRecord) -> PeerRecord:
    """Return a copy of a peer record with its connection status fields cleared."""
    return replace(peer, answered_at=None, failed_at=None, failure=None)


def run_peer_links(settings: Settings) -> None:
    """Maintain the peer links until the process receives SIGTERM or SIGINT."""
    engine = open_database(settings.database_url)
    try:
        run_until_signal(PeerLinkManager(engine, settings, open_sealer(settings)).run)
    finally:
        engine.dispose()

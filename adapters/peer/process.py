"""Run the process that forwards packages to peer axes and polls their progress.

The directions of a link run independently. After an error a direction is retried at growing
intervals of up to a minute; waiting packages stay in the database.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Final

from adapters.client.asynchronous import AsyncClient
from adapters.client.setup import ClientOptions
from adapters.peer.forwarding import PeerForwarder
from adapters.peer.progress import PeerProgressPoller
from adapters.peer.vxp_receiving import VxpReceiver
from adapters.peer.vxp_sending import VxpSender
from adapters.vxp.client import VxpClient, VxpRefusedError
from axis.broker.outage import sleep_unless_stopped
from axis.errors import AxisError, describe_io_error
from axis.formats.decoding import read_text
from axis.ledger.entry import EntrySealer
from axis.ledger.errors import NotaryBusyError
from axis.services.installation.resources import (
    open_body_store,
    open_sealer,
)
from axis.services.ledger.signing import get_log_origin
from axis.services.packages.intake_connection import IntakeConnection, PackageSubmitter
from axis.services.peers.links import (
    DatabaseUnavailableError,
    hold_link_lock,
    list_peers,
    record_link_status,
)
from axis.services.peers.vxp_held import HeldItem, record_refusal
from axis.services.recovery.revocations import open_watched_database
from axis.settings import Settings
from axis.workers.process import run_until_signal

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.lock import RoleLock
    from axis.store.peers import PeerRecord

log = logging.getLogger(__name__)

IDLE_PAUSE_S: Final = 1.0  #: pause between two rounds of an idle link
PEER_REFRESH_INTERVAL_S: Final = 5.0  #: how often the list of peers is reloaded


class LinkDirection(StrEnum):
    """One of the loops of a peer link."""

    ONWARD = "onward"  #: forwards waiting packages
    BACK = "back"  #: queries their progress
    INCOMING = "incoming"  #: downloads packages, because a VXP server never calls its clients
    OFFICES = "offices"  #: synchronises the office list of a VXP server


def list_directions(peer: PeerRecord) -> list[LinkDirection]:
    """Return the loops that a link needs."""
    return list(LinkDirection) if peer.vxp_system_id else [LinkDirection.ONWARD, LinkDirection.BACK]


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
        """Maintain a link to every peer until ``stop`` is set, unless another process does."""
        while not stop.is_set():
            try:
                with hold_link_lock(self._engine) as lock:
                    await self._run_links(lock, stop)
            except NotaryBusyError:
                pass
            except DatabaseUnavailableError as error:
                log.warning("waiting for the database", extra={"facts": dict(error.facts)})
            await sleep_unless_stopped(stop, IDLE_PAUSE_S)

    async def _run_links(self, lock: RoleLock, stop: asyncio.Event) -> None:
        running: dict[tuple[PeerRecord, LinkDirection], asyncio.Task[None]] = {}
        try:
            while not stop.is_set():
                await asyncio.to_thread(lock.check)
                peers = await asyncio.to_thread(list_peers, self._engine)
                known = {(_strip_link_state(p), way) for p in peers for way in list_directions(p)}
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
            *(self._run_direction_once(peer, way) for way in list_directions(peer)),
            return_exceptions=True,
        )
        for result in progressed:
            if isinstance(result, BaseException):
                raise result
        return sum(result for result in progressed if isinstance(result, int))

    async def _run_direction_once(
        self, peer: PeerRecord, way: LinkDirection, submit: PackageSubmitter | None = None
    ) -> int:
        now = self._clock()
        try:
            if peer.vxp_system_id:
                progressed = await self._run_vxp_once(peer, way, submit)
            else:
                async with self.create_client(peer) as client:
                    if way is LinkDirection.BACK:
                        progressed = await self._create_progress_poller(peer).run_once(client)
                    else:
                        progressed = await self.create_forwarder(peer).run_once(client)
                        if not progressed:
                            await client.me()  # checks the link even when it is idle
        except DatabaseUnavailableError:
            raise
        except Exception as error:
            await self._record_link_state(peer, way, str(error) or type(error).__name__, now)
            raise
        # The other loops of a VXP link may have been idle, which says nothing about the link.
        is_tested = progressed or way is LinkDirection.INCOMING or not peer.vxp_system_id
        if is_tested or way in self._failures.get(peer.system_id, ()):
            await self._record_link_state(peer, way, None, self._clock())
        return progressed

    async def _run_vxp_once(
        self, peer: PeerRecord, way: LinkDirection, submit: PackageSubmitter | None
    ) -> int:
        sender = VxpSender(
            engine=self._engine,
            bodies=self._bodies,
            sealer=self._sealer,
            system_id=peer.system_id,
            package_bytes=self._settings.limits.package_bytes,
            clock=self._clock,
        )
        receiver = VxpReceiver(
            engine=self._engine,
            settings=self._settings,
            system_id=peer.system_id,
            clock=self._clock,
            submit=submit,
            connection_key=sha256(repr(_strip_link_state(peer)).encode()).hexdigest(),
        )
        run = {
            LinkDirection.ONWARD: sender.send_pending,
            LinkDirection.BACK: sender.poll_progress,
            LinkDirection.INCOMING: receiver.receive_pending,
            LinkDirection.OFFICES: receiver.sync_offices_if_due,
        }[way]
        async with create_vxp_client(self._settings, peer) as client:
            return await run(client)

    async def _run_direction(
        self, peer: PeerRecord, way: LinkDirection, stop: asyncio.Event
    ) -> None:
        name = f"axis link {peer.system_id}"
        async with IntakeConnection(self._engine, self._settings, name=name) as intake:
            await self._repeat_rounds(peer, way, intake.submit, stop)

    async def _repeat_rounds(
        self, peer: PeerRecord, way: LinkDirection, submit: PackageSubmitter, stop: asyncio.Event
    ) -> None:
        is_slow = way in {LinkDirection.INCOMING, LinkDirection.OFFICES}
        pause_s = idle_s = self._settings.peer.poll_s if is_slow else IDLE_PAUSE_S
        while not stop.is_set():
            began = time.monotonic()
            try:
                progressed = await self._run_direction_once(peer, way, submit)
            except Exception as error:
                pause_s = min(pause_s * 2, self._settings.peer.retry_most_s)
                log.warning(
                    "the link to a peer is down",
                    extra={"peer": peer.system_id, "way": way.value, "why": str(error)},
                    exc_info=None if isinstance(error, AxisError) else error,
                )
            else:
                # A server that keeps listing what was confirmed must not be polled without a pause.
                left_s = max(0.0, began + idle_s - time.monotonic())
                pause_s = 0.0 if progressed and not is_slow else left_s
            await sleep_unless_stopped(stop, pause_s)
            pause_s = max(pause_s, IDLE_PAUSE_S)

    async def _record_link_state(
        self, peer: PeerRecord, way: LinkDirection, failure: str | None, at: datetime
    ) -> None:
        """Record whether one direction of a peer link is working.

        The link counts as up only if all directions are working.
        """
        failures = self._failures.setdefault(peer.system_id, {})
        # Without the lock, an earlier success could be written after a later failure.
        async with self._status_lock:
            if failure is None:
                failures.pop(way, None)
            else:
                failures[way] = failure
            reason = next(iter(failures.values()), None)
            record = partial(record_link_status, is_vxp=peer.vxp_system_id is not None)
            await asyncio.to_thread(record, self._engine, peer.system_id, reason, at)

    def create_client(self, peer: PeerRecord) -> AsyncClient:
        """Create an API client for a peer.

        Raises:
            AxisError: ``peer.token-unreadable``: our token cannot be read.
        """
        token = _read_credential(self._settings, peer)
        options: ClientOptions = {"token": token, "patience_s": self._settings.peer.patience_s}
        options["proxy"] = _select_proxy(self._settings, peer)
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


def create_vxp_client(settings: Settings, peer: PeerRecord) -> VxpClient:
    """Create the client of a VXP link.

    Raises:
        AxisError: ``peer.token-unreadable``: our secret cannot be read.
    """
    secret = _read_credential(settings, peer).strip().encode()
    return VxpClient(
        peer.url,
        peer.vxp_system_id or "",
        secret,
        ca=peer.ca_file,
        proxy=_select_proxy(settings, peer),
    )


def refuse_held_item(
    engine: sa.Engine, settings: Settings, peer: PeerRecord, item: HeldItem, *, is_reported: bool
) -> None:
    """Give up an incoming package, after reporting ``fail`` to the other axis if that is wanted.

    Raises:
        AxisError: the report was not accepted, and the package is still held.
    """

    async def report() -> None:
        async with create_vxp_client(settings, peer) as client:
            await client.report(item.doc_id, "fail")

    try:
        if is_reported:
            asyncio.run(report())
    except VxpRefusedError as error:
        raise AxisError("peer.report-refused", reason=str(error)) from error
    record_refusal(engine, item, datetime.now(UTC), is_reported=is_reported)


def _select_proxy(settings: Settings, peer: PeerRecord) -> str:
    return settings.peer.proxy or settings.proxy.select(peer.url)


def _read_credential(settings: Settings, peer: PeerRecord) -> str:
    path = settings.path(peer.token_file)
    try:
        return read_text(path)
    except (OSError, ValueError) as error:
        raise AxisError(
            "peer.token-unreadable",
            system_id=peer.system_id,
            path=str(path),
            reason=describe_io_error(error),
        ) from error


def _strip_link_state(peer: PeerRecord) -> PeerRecord:
    """Return a copy of a peer record with its connection status fields cleared."""
    return replace(peer, answered_at=None, failed_at=None, failure=None, office_list=None)


def run_peer_links(settings: Settings) -> None:
    """Maintain the peer links until the process receives SIGTERM or SIGINT."""
    engine = open_watched_database(settings)
    try:
        run_until_signal(PeerLinkManager(engine, settings, open_sealer(settings)).run)
    finally:
        engine.dispose()

"""Run the product's link, relay and scheduler as a province below the simulated national axis."""

from __future__ import annotations

import asyncio
import random
import tempfile
from collections.abc import AsyncIterable, Coroutine, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch
from uuid import uuid4

import httpx

from adapters.peer.vxp_receiving import VxpReceiver
from adapters.peer.vxp_sending import VxpSender
from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.bodies import FaultyBodyStore
from adapters.tools.chaos.model.broker import InMemoryBroker
from adapters.tools.chaos.model.country import START_TIME, SimulatedAxis
from adapters.tools.chaos.model.database import UndoableDatabase
from adapters.tools.chaos.model.fault_injection import FaultInjector
from adapters.tools.chaos.model.loop import SimulatedLoop
from adapters.tools.chaos.model.vxp.national import SimulatedNationalAxis, read_package_name
from adapters.tools.country import ConnectedSystem, populate_directory
from adapters.vxp.client import VxpClient
from axis.services.deliveries.mailbox import list_pending_deliveries
from axis.services.installation.resources import open_sealer
from axis.services.ledger.signing import create_missing_keys
from axis.services.packages.intake import submit_package
from axis.services.peers import vxp_receiving
from axis.services.peers.links import PeerRecord, add_peer
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.trust import save_signature_policy
from axis.trust.material import TrustFolder
from axis.trust.registry import SignaturePolicy

LINK: Final = "vdxp"
#: The offices by code. The first two are always outside, and the third is always local.
OFFICE_LABELS: Final = {
    "000.00.00.G22": "the ministry",
    "000.00.00.G17": "the agency",
    "000.00.01.H41": "the department",
    "000.00.02.H41": "the ward",
    "000.00.03.H41": "the commune",
}
MINISTRY, AGENCY, DEPARTMENT, WARD, COMMUNE = OFFICE_LABELS
LOCAL_SYSTEMS: Final = {DEPARTMENT: "so", WARD: "phuong", COMMUNE: "xa"}
_URL: Final = "http://model.invalid"


@contextmanager
def open_province() -> Iterator[SimulatedProvince]:
    """Create a province whose link submits its downloads to an in-memory broker."""
    with ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="axis-model-")))
        province = SimulatedProvince(home, stack)
        stack.enter_context(patch.object(vxp_receiving, "send_packages", province.submit_downloads))
        stack.enter_context(patch.object(vxp_receiving, "_VERDICT_TIMEOUT_S", 0))
        yield province


class SimulatedProvince:
    """A province whose department and ward have moved to it, and whose commune has not."""

    def __init__(self, home: Path, stack: ExitStack) -> None:
        """Install the axis in ``home``. Its resources are closed with ``stack``."""
        self.injector, settings = FaultInjector(), Settings(home=str(home))
        self._loops = [stack.enter_context(closing(SimulatedLoop())) for _ in range(2)]
        self._thread = stack.enter_context(ThreadPoolExecutor(1))
        create_missing_keys(settings)
        self.axis = SimulatedAxis(
            name="province",
            database=stack.enter_context(closing(UndoableDatabase(self.injector))),
            bodies=FaultyBodyStore(settings.path(settings.bodies.path), self.injector),
            sealer=open_sealer(settings),
            settings=settings,
            trust=TrustFolder(home, home, home),
            offices={},
        )
        engine, at = self.axis.engine, START_TIME - timedelta(days=60)
        rows = [f"{code},{name},provincial" for code, name in OFFICE_LABELS.items()]
        systems = [ConnectedSystem(system_id=s, offices=[]) for s in LOCAL_SYSTEMS.values()]
        populate_directory(engine, "\n".join(["code,name,level", *rows]), systems, now=at)
        peer = PeerRecord(system_id=LINK, url=_URL, token_file=LINK, ca_file=None, added_at=at)
        add_peer(engine, replace(peer, vxp_system_id="h41"), name=LINK, by="model")
        for code in OFFICE_LABELS:
            system = LOCAL_SYSTEMS[code] if code in {DEPARTMENT, WARD} else LINK
            offices.assign_office(self.axis, system, code, now=at)
        with transaction(engine) as connection:
            policy, until = SignaturePolicy.LEGACY_UNSIGNED, START_TIME + timedelta(days=365)
            for system in (LINK, *LOCAL_SYSTEMS.values()):
                save_signature_policy(connection, system, policy, until=until, reason="-", at=at)

    @contextmanager
    def begin_history(self) -> Iterator[None]:
        """Start from the state after the installation, and return to it afterwards."""
        random.seed(0)  # retry delays are random, and must be the same in a replay
        self.now, self.assigned, self.is_relay_running = START_TIME, {DEPARTMENT, WARD}, True
        self.nation = SimulatedNationalAxis(
            clock=self.read_clock,
            agency=AGENCY,
            registered=set(self.assigned),
        )
        self.broker = InMemoryBroker(self.injector)
        self._references = product.create_reference_source(self.axis)
        self.scheduler = replace(product.create_scheduler(self.axis), clock=self.read_clock)
        self.axis.database.create_savepoint()
        try:
            yield
        finally:
            self.axis.database.undo()
            for path in filter(Path.is_file, self.axis.bodies.root.rglob("*")):
                path.unlink()

    def read_clock(self) -> datetime:
        """Return the simulated time, which is later at every call."""
        self.now += timedelta(milliseconds=1)
        return self.now

    def assign(self, code: str) -> None:
        """Assign a local office to the link, or an outside office to its local system."""
        self.assigned ^= {code}
        system = LOCAL_SYSTEMS[code] if code in self.assigned else LINK
        # The product's cache tells changes apart by their rows, which histories must not share.
        offices.assign_office(self.axis, system, code, now=self.now, by=uuid4().hex)

    # --- the relay ---

    def submit(self, code: str, body: bytes) -> None:
        """Submit a package of a local office and run the relay."""
        system = LOCAL_SYSTEMS[code]
        product.submit_to_broker(self.axis, self.broker, body, system, self._run, now=self.now)
        self.run_relay()

    def submit_downloads(
        self,
        _engine: object,
        settings: Settings,
        packages: Sequence[tuple[str, AsyncIterable[bytes]]],
        **options: Any,
    ) -> None:
        """Queue the link's packages, in place of the function that connects to RabbitMQ."""
        publisher: Any = self.broker
        origins = zip(packages, options["headers"], options["relayed"], strict=True)
        for (system_id, chunks), peer, relayed in origins:
            submission = submit_package(
                chunks,
                system_id=system_id,
                door=options["door"],
                peer=peer,
                relayed=relayed,
                now=self.read_clock(),
                bodies=self.axis.bodies,
                publisher=publisher,
                max_bytes=settings.limits.package_bytes,
            )
            self._run(submission)
        if self.is_relay_running:
            self.run_relay()

    def run_relay(self) -> None:
        """Validate the queued packages."""
        try:
            product.process_intake_queues(
                self.axis, self.broker, self._references, self._run, now=self.read_clock()
            )
        finally:
            self.broker.requeue_unacknowledged()

    def _run(self, work: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine in another thread, because the link's loop may be running in this one."""
        return self._thread.submit(_run_to_end, self._loops[1], work).result()

    # --- the link and the offices ---

    def run_link(self, direction: str) -> None:
        """Run one round in which the link ``sends``, ``receives`` or ``polls``.

        Raises:
            AxisError: the national axis, the database or the broker has failed.
        """
        axis, clock = self.axis, self.read_clock
        sender = VxpSender(
            engine=axis.engine,
            bodies=axis.bodies,
            sealer=axis.sealer,
            system_id=LINK,
            package_bytes=axis.settings.limits.package_bytes,
            clock=clock,
        )
        receiver = VxpReceiver(
            engine=axis.engine, settings=axis.settings, system_id=LINK, clock=clock
        )
        client = VxpClient(_URL, "h41", b"model", proxy="none")
        transport = httpx.MockTransport(self.nation.handle_request)
        vars(client)["_http"] = httpx.AsyncClient(transport=transport)
        rounds = {
            "sends": sender.send_pending,
            "receives": receiver.receive_pending,
            "polls": sender.poll_progress,
        }
        _run_to_end(self._loops[0], rounds[direction](client))

    def empty_mailbox(self, code: str) -> list[str]:
        """Fetch and confirm what this axis offers to an office, and return the packages' names."""
        system, names = LOCAL_SYSTEMS[code], []
        for listed in list_pending_deliveries(self.axis.engine, system):
            body = product.fetch_delivery(self.axis, listed.delivery.id, system, self.read_clock())
            product.confirm_delivery(self.axis, listed.delivery.id, system, self.read_clock())
            names.append(read_package_name(body))
        return names


def _run_to_end(loop: SimulatedLoop, work: Coroutine[Any, Any, Any]) -> Any:
    """Run a coroutine, and end the tasks that it leaves behind, as the end of a process does."""
    try:
        return loop.run_until_complete(work)
    finally:
        if tasks := asyncio.all_tasks(loop):
            for task in tasks:
                task.cancel()
            loop.run_until_complete(asyncio.gather(*tasks, return_exceptions=True))

"""Run the product's link, relay and scheduler as a province below the simulated national axis."""

from __future__ import annotations

import asyncio
import json
import random
import tempfile
from collections.abc import AsyncIterable, Callable, Coroutine, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar
from uuid import uuid4

import httpx

from adapters.peer.vxp_receiving import VxpReceiver
from adapters.peer.vxp_sending import VxpSender
from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.bodies import FaultyBodyStore
from adapters.tools.chaos.model.broker import InMemoryBroker
from adapters.tools.chaos.model.country import START_TIME, SimulatedAxis
from adapters.tools.chaos.model.database import UndoableDatabase
from adapters.tools.chaos.model.fault_injection import FaultInjector, InjectedFault, SimulatedCrash
from adapters.tools.chaos.model.loop import SimulatedLoop
from adapters.tools.chaos.model.vxp.national import SimulatedNationalAxis
from adapters.tools.chaos.model.vxp.readers import ProvinceReport, read_package_name, read_report
from adapters.tools.country import ConnectedSystem, populate_directory
from adapters.vxp.client import VxpClient
from axis.errors import AxisError, FaultCategory
from axis.services.deliveries.mailbox import list_pending_deliveries
from axis.services.installation.resources import open_sealer
from axis.services.ledger.signing import create_missing_keys
from axis.services.packages.intake import SubmissionTicket, submit_package
from axis.services.peers import vxp_held
from axis.services.peers.links import PeerRecord, add_peer
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.signature_policies import save_signature_policy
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
_MAX_ROUNDS: Final = 50
_T = TypeVar("_T")

#: A fault of the process, or an operation whose requests fail and whether they are executed first.
LinkFault = InjectedFault | tuple[str, bool] | None


@contextmanager
def open_province(kind: type[SimulatedProvince] | None = None) -> Iterator[SimulatedProvince]:
    """Create a province whose link submits its downloads to an in-memory broker."""
    with ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="axis-model-")))
        yield (kind or SimulatedProvince)(home, stack)


class SimulatedProvince:
    """A province whose department and ward have moved to it, and whose commune has not.

    Histories call the methods that touch the axis through :meth:`perform`.
    """

    def __init__(self, home: Path, stack: ExitStack) -> None:
        """Install the axis in ``home``. Its resources are closed with ``stack``."""
        self.injector, settings = FaultInjector(), Settings(home=str(home))
        self._loop = stack.enter_context(closing(SimulatedLoop()))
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
        self.now, self.assigned, self.is_link_down = START_TIME, {DEPARTMENT, WARD}, False
        rows = [{"code": code, "name": name} for code, name in OFFICE_LABELS.items()]
        self.nation = SimulatedNationalAxis(set(self.assigned), rows, clock=self.read_clock)
        self.restart_processes()
        self.axis.database.create_savepoint()
        try:
            yield
        finally:
            self.axis.database.undo()
            for path in filter(Path.is_file, self.axis.bodies.root.rglob("*")):
                path.unlink()

    def restart_processes(self) -> None:
        """Empty the queues, and the caches of the relay and the scheduler."""
        self.broker = InMemoryBroker(self.injector)
        self._references = product.create_reference_source(self.axis)
        self._scheduler = replace(product.create_scheduler(self.axis), clock=self.read_clock)

    def perform(self, action: Callable[..., _T], *arguments: object) -> _T:
        """Call one of this object's methods. The search replaces this with a cache."""
        return action(*arguments)

    def call_nation(
        self, operation: str, values: Mapping[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Let the national axis execute a request."""
        return self.nation.execute(operation, values, body)

    def read_clock(self) -> datetime:
        """Return the simulated time, which is later at every call."""
        self.now += timedelta(milliseconds=1)
        return self.now

    def read_report(self) -> ProvinceReport:
        """Return what the senders and the operator can read."""
        return read_report(self.axis, self.now)

    def list_inconsistencies(self) -> list[str]:
        """Return the findings of ``axis audit consistency``."""
        return product.list_inconsistencies(self.axis)

    # --- the operator ---

    def assign(self, code: str, system: str) -> None:
        """Assign an office to its local system or to the link."""
        # The product's cache tells changes apart by their rows, which histories must not share.
        offices.assign_office(self.axis, system, code, now=self.now, by=uuid4().hex)

    def retry_held(self) -> None:
        """Do what ``axis peer retry`` does."""
        engine = self.axis.engine
        vxp_held.schedule_retry(engine, vxp_held.list_held_items(engine), self.read_clock())

    def refuse_held(self) -> tuple[str, ...]:
        """Do what ``axis peer refuse`` does for each held package, and return the reported ids."""
        reported = []
        for item in vxp_held.list_held_items(self.axis.engine):
            with suppress(AxisError):
                self._run(self._connect(None).report(item.doc_id, "fail"))
                vxp_held.record_refusal(self.axis.engine, item, self.read_clock())
                reported.append(item.doc_id)
        return tuple(reported)

    # --- the relay and the scheduler ---

    def submit(self, code: str, body: bytes) -> None:
        """Submit a package of a local office and run the relay."""
        system = LOCAL_SYSTEMS[code]
        product.submit_to_broker(self.axis, self.broker, body, system, self._run, now=self.now)
        self._run(self._relay())

    def run_scheduler(self, delay: timedelta) -> None:
        """Let time pass, and run the relay and the scheduler."""
        self.now += delay
        self._run(self._relay())
        self._scheduler.run_round()

    async def _relay(self) -> None:
        batches: list[Coroutine[Any, Any, None]] = []
        now = self.read_clock()
        product.process_intake_queues(
            self.axis, self.broker, self._references, batches.append, now=now
        )
        try:
            for batch in batches:
                await batch
        finally:
            for batch in batches:
                batch.close()
            self.broker.requeue_unacknowledged()

    def _run(self, work: Coroutine[Any, Any, _T]) -> _T:
        """Run a coroutine, and end the tasks that it leaves behind, as a process would."""
        try:
            return self._loop.run_until_complete(work)
        finally:
            if tasks := asyncio.all_tasks(self._loop):
                for task in tasks:
                    task.cancel()
                self._loop.run_until_complete(asyncio.gather(*tasks, return_exceptions=True))

    # --- the link and the offices ---

    def run_link(self, direction: str, fault: LinkFault, is_lost: bool) -> None:
        """Run one round in which the link ``sends``, ``receives``, ``polls`` or ``synchronises``.

        A link that ``drains`` sends until nothing is due, as its process does.
        With ``is_lost``, the relay stands still during the round, and RabbitMQ then loses its data.
        """
        injected = fault if isinstance(fault, InjectedFault) else None
        with self.injector.plan_fault(injected), suppress(SimulatedCrash):
            try:
                self._run(self._run_round(direction, self._connect(fault), has_relay=not is_lost))
            except AxisError as error:
                if error.fault is FaultCategory.AXIS or not (fault or self.is_link_down):
                    raise
        self.axis.database.rollback_open_transaction()
        if is_lost:
            self.broker.drop_all_messages()

    async def _run_round(self, direction: str, client: VxpClient, *, has_relay: bool) -> None:
        axis, clock, limit = self.axis, self.read_clock, self.axis.settings.limits.package_bytes
        publisher: Any = self.broker
        is_queued = asyncio.Event()

        async def submit(pieces: AsyncIterable[bytes], **details: Any) -> SubmissionTicket:
            is_queued.set()
            return await submit_package(
                pieces, bodies=axis.bodies, publisher=publisher, max_bytes=limit, **details
            )

        async def relay() -> None:
            while await is_queued.wait():
                is_queued.clear()
                if has_relay:
                    await self._relay()

        sender = VxpSender(
            engine=axis.engine,
            bodies=axis.bodies,
            sealer=axis.sealer,
            system_id=LINK,
            package_bytes=limit,
            clock=clock,
        )
        receiver = VxpReceiver(
            engine=axis.engine, settings=axis.settings, system_id=LINK, clock=clock, submit=submit
        )

        async def drain(client: VxpClient) -> None:
            for _ in range(_MAX_ROUNDS):
                if not await sender.send_pending(client):
                    return
            raise RuntimeError("the link keeps sending")

        rounds: dict[str, Callable[[VxpClient], Coroutine[Any, Any, object]]] = {
            "sends": sender.send_pending,
            "drains": drain,
            "receives": receiver.receive_pending,
            "polls": sender.poll_progress,
            "synchronises": partial(receiver.sync_offices, by=uuid4().hex, accept_short=True),
        }
        tasks = [asyncio.create_task(rounds[direction](client)), asyncio.create_task(relay())]
        for task in (await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED))[0]:
            task.result()

    def _connect(self, fault: LinkFault) -> VxpClient:
        def handle(request: httpx.Request) -> httpx.Response:
            if self.is_link_down:
                raise httpx.ConnectError("connection refused")
            operation, signed = request.url.path[1:], request.headers["XroadVnpt-sign-header"]
            values = {k.removeprefix("XroadVnpt-"): v for k, v in json.loads(signed).items()}
            failing, is_executed = fault if isinstance(fault, tuple) else ("", True)
            is_failing = operation in failing.split()
            if is_executed or not is_failing:
                status, text = self.call_nation(operation, values, request.content)
            if is_failing:
                raise httpx.ReadError("connection reset")
            return httpx.Response(status, content=text)

        client = VxpClient(_URL, "h41", b"model", proxy="none")
        vars(client)["_http"] = httpx.AsyncClient(transport=httpx.MockTransport(handle))
        return client

    def empty_mailbox(self, code: str, refuses: bool) -> tuple[str, ...]:
        """Let a system confirm or refuse what this axis offers, and return the packages' names."""
        system, names = LOCAL_SYSTEMS[code], []
        answer = product.refuse_delivery if refuses else product.confirm_delivery
        for listed in list_pending_deliveries(self.axis.engine, system):
            body = product.fetch_delivery(self.axis, listed.delivery.id, system, self.read_clock())
            answer(self.axis, listed.delivery.id, system, self.read_clock())
            names.append(read_package_name(body))
        return tuple(names)

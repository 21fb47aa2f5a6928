"""The office agent's folders for the contract test suite.

A folder has no requests: files and the agent's own steps take their place. Where a test case has no
direct equivalent, the method's docstring describes the substitute.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from itertools import count
from typing import ParamSpec, TypeVar
from uuid import UUID, uuid4

import msgspec
from msgspec import structs
from msgspec.structs import replace

from adapters.agent.receiving import InboxReceiver
from adapters.agent.run import OfficeAgent
from adapters.agent.sending import OutboxSender
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.client import Client, Delivery
from adapters.client.errors import ProblemError, UnreachableError
from adapters.client.flows import poll_mailbox
from axis.settings import LimitSettings
from tests.adapters.contract.interface import Door, DoorError, Listed, Outcome, Sent
from tests.support.agent import open_office
from tests.support.gateway import Gateway, gateway_of
from tests.support.installation import Installation
from tests.support.running_axis import Running, notary, prepare_keys

P = ParamSpec("P")
R = TypeVar("R")

#: A job not submitted after this time (s) counts as refused for now.
LATER_S = 2.0
TIMEOUT_S = 30.0
OFFICES = {"vpcp": "000.00.00.G22", "khac": "000.00.00.H14", "nghean": "000.00.00.H41"}


class FolderDoor(Door):
    """Drops files and runs the agents."""

    #: Folders have no delivery ids; the substitute is the answer that the agent itself would get.
    unknown = "delivery.unknown"
    oversize = "http.body-too-large"

    def __init__(self, gateway: Gateway, agents: Mapping[str, OfficeAgent]) -> None:
        self.axis = gateway.axis
        self._agents = agents
        self._turns = {system: threading.Lock() for system in agents}  # one agent per folder
        self._numbers = count(1)
        # Separate threads, because the relay needs the loop's threads while agents wait for it.
        self._threads = ThreadPoolExecutor(16, thread_name_prefix="agents")

    async def _do(self, work: Callable[P, R], *args: P.args, **more: P.kwargs) -> R:
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self._threads, partial(work, *args, **more))

    def close(self) -> None:
        self._threads.shutdown()

    async def submit(self, package: bytes, *, system: str | None = None) -> Sent:
        """Drop a file, and return the agent's result."""
        return await self._do(self._submit, package, system or self.sender)

    async def submit_half(self, package: bytes) -> None:
        """Copy half of a file under a temporary name, as copy programs do; the agent ignores it."""
        await self._do(self._submit_half, package)

    async def mailbox(self, *, system: str | None = None) -> list[Listed]:
        """Let the agent query the mailbox, and return the deliveries that it has not confirmed."""
        return await self._do(self._mailbox, system or self.receiver)

    async def fetch(self, delivery: str, *, system: str | None = None) -> bytes:
        """Let the agent save a delivery to ``inbox``; its connection fails at the confirmation.

        Fetching again means that staff open the saved file again.
        """
        return await self._do(self._fetch, delivery, system or self.receiver)

    async def confirm(self, delivery: str, *, system: str | None = None) -> None:
        """Let the agent confirm, which it does by itself once the connection works.

        An agent cannot be told to confirm twice or too early. The substitute for twice is an agent
        that was killed before it had recorded the confirmation; for too early, the axis's refusal.
        """
        await self._do(self._confirm, delivery, system or self.receiver)

    # --- in threads ---

    def _submit(self, package: bytes, system: str) -> Sent:
        agent, name = self._agents[system], f"{next(self._numbers):03}"
        with self._turns[system], _line(agent) as (spool, client):
            sender = OutboxSender(agent.settings, agent.places, spool, client, lambda: agent.signer)
            part = agent.places.outbox / f"{name}.edxml.part"
            part.write_bytes(package)
            part.rename(part.with_suffix(""))
            later = time.monotonic() + LATER_S
            for number in _rounds():
                sender.run_once(clock=number * 100.0)
                job = next((job for job in spool.list_all(SendJob) if job.name == name), None)
                if job is None:
                    continue
                if job.package_id is not None:
                    return Sent(outcome=Outcome.ACCEPTED, package=job.package_id)
                if job.told is not None and job.state == "done":
                    (folder,) = agent.places.rejected.glob(f"* {name}")
                    told = (folder / "ly-do.txt").read_text(encoding="utf-8-sig")
                    assert job.told.code in told
                    return Sent(outcome=Outcome.REFUSED, code=job.told.code)
                if job.told is not None and time.monotonic() > later:
                    return Sent(outcome=Outcome.LATER, code=job.told.code)
        raise AssertionError("unreachable")

    def _submit_half(self, package: bytes) -> None:
        agent = self._agents[self.sender]
        with self._turns[self.sender], _line(agent) as (spool, client):
            sender = OutboxSender(agent.settings, agent.places, spool, client, lambda: agent.signer)
            rejected = set(agent.places.rejected.iterdir())
            (agent.places.outbox / "half.edxml.part").write_bytes(package[: len(package) // 2])
            assert [sender.run_once(clock=number * 100.0) for number in range(3)] == [0, 0, 0]
            assert set(agent.places.rejected.iterdir()) == rejected

    def _mailbox(self, system: str) -> list[Listed]:
        agent = self._agents[system]
        with self._turns[system], _line(agent) as (spool, client):
            page = client.run(poll_mailbox(None, wait_s=0, limit=100))
            waits = {str(delivery.delivery_id): delivery.address for delivery in page.items}
            # A delivery is either confirmed by the agent or waits at the axis.
            for delivery in spool.list_all(SpooledDelivery):
                assert (delivery.state in ("confirmed", "done")) == (delivery.id not in waits), (
                    delivery
                )
            return [Listed(id=id_, address=address) for id_, address in waits.items()]

    def _fetch(self, delivery: str, system: str) -> bytes:
        agent = self._agents[system]
        with self._turns[system], _line(agent) as (spool, client):
            if spool.find(SpooledDelivery, delivery) is None:
                _demand_own(client, delivery)
                with_broken_line = _Broken(client)
                receiver = _receiver(agent, spool, with_broken_line)
                for _ in _rounds():
                    receiver.run_once()
                    found = spool.find(SpooledDelivery, delivery)
                    if found is not None and found.state == "shown":
                        break
            found = spool.find(SpooledDelivery, delivery)
            assert found is not None
            assert found.target is not None
            return (agent.places.inbox / found.target / "goi-tin.edxml").read_bytes()

    def _confirm(self, delivery: str, system: str) -> None:
        agent = self._agents[system]
        with self._turns[system], _line(agent) as (spool, client):
            found = spool.find(SpooledDelivery, delivery)
            if found is None:
                _asked(client, delivery)
                raise AssertionError("the axis lets be confirmed what was not fetched")
            spool.put(replace(found, state="shown"))
            receiver = _receiver(agent, spool, client)
            for _ in _rounds():
                receiver.run_once()
                found = spool.find(SpooledDelivery, delivery)
                if found is not None and found.state in ("confirmed", "done"):
                    return


class _Broken:
    """A client whose connection fails at the confirmation."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def __getattr__(self, name: str) -> object:
        return getattr(self._client, name)

    def confirm_all(self, *_: object, **__: object) -> None:
        raise UnreachableError(url="", reason="it broke")


def _receiver(agent: OfficeAgent, spool: AgentSpool, client: object) -> InboxReceiver:
    return InboxReceiver(agent.settings, agent.places, spool, client, lambda: agent.signer)


def _demand_own(client: Client, delivery: str) -> None:
    """Raise the axis's answer about a delivery that the agent was never offered."""
    page = client.run(poll_mailbox(None, wait_s=0, limit=100))
    if all(str(waiting.delivery_id) != delivery for waiting in page.items):
        facts = {"delivery_id": delivery, "package_id": str(uuid4()), "address": "-"}
        unknown = msgspec.convert(facts | {"sha256": "-", "size_bytes": 0}, Delivery, strict=False)
        with _as_door():
            client.fetch(unknown)


def _asked(client: Client, delivery: str) -> None:
    with _as_door():
        client.confirm(UUID(delivery))


@contextmanager
def _as_door() -> Iterator[None]:
    try:
        yield
    except ProblemError as error:
        raise DoorError(error.code) from error


@contextmanager
def _line(agent: OfficeAgent) -> Iterator[tuple[AgentSpool, Client]]:
    with agent.open_spool() as spool, agent.create_client(spool, patience_s=0.5) as client:
        yield spool, client


def _rounds() -> Iterator[int]:
    end = time.monotonic() + TIMEOUT_S
    for number in count():
        yield number
        assert time.monotonic() < end, "it does not come to that"
        threading.Event().wait(0.02)


@asynccontextmanager
async def open_folder(axis: Installation, *, package_bytes: int) -> AsyncIterator[Door]:
    """Create an agent for each system's office; ``package_bytes`` is the axis's size limit."""
    axis.settings = structs.replace(
        axis.settings, limits=LimitSettings(package_bytes=package_bytes)
    )
    prepare_keys(axis)
    async with gateway_of(axis) as gateway:
        world = Running(axis=axis, url=gateway.url, tokens=gateway.tokens)
        homes = axis.settings.path("agents")
        agents = {
            system: open_office(homes / system, world, code, system, arrived=False).agent
            for system, code in OFFICES.items()
        }
        door = FolderDoor(gateway, agents)
        try:
            with notary(axis):  # an agent waits for the receipts of what it has received
                yield door
        finally:
            door.close()

"""Connect the demo's systems through folders, with an office agent for each system.

The demo's packages are signed already; the agents have keys but do not need them.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import time
from typing import Final
from uuid import UUID

from adapters.agent.run import OfficeAgent
from adapters.agent.spool import SendJob, SpooledDelivery
from adapters.tools.agents import write_agent_folder
from adapters.tools.country import ConnectedSystem
from adapters.tools.demo.channels import DemoChannel
from adapters.tools.demo.installation import DemoAxis
from axis.errors import FaultCategory, Refusal

#: Final states of a delivery in the spool.
_FINAL_STATES: Final = frozenset({"done", "suspect", "refused", "gone"})
_POLL_INTERVAL_S: Final = 0.05
_TIMEOUT_S: Final = 45.0


class FolderDemoChannel(DemoChannel):
    """A demo channel that exchanges packages through the office agents' folders."""

    async def connect(self) -> None:
        """Wait for the gateway, then create an office agent for each system.

        Each agent acts for the first office of its system.
        """
        # The agents retry quickly until the notary signs each receipt, and warn every time.
        log = logging.getLogger("adapters.agent")
        self.stack.callback(log.setLevel, log.level)
        log.setLevel(logging.ERROR)
        await self.axis.wait_until_ready()
        self._agents = {
            system.system_id: _create_agent(self.axis, system) for system in self.axis.systems
        }
        self._given: set[str] = set()
        self._dropped = 0

    async def send(self, system_id: str, package: bytes) -> bool | Refusal:
        """Send a package through the agent's outbox and return whether it was accepted.

        The folder to which the agent moves the file gives the result. The agent itself refuses a
        file that is not a valid package.
        """
        self._dropped += 1
        name = f"{self._dropped:03}"
        return await asyncio.to_thread(self._send, self._agents[system_id], name, package)

    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Run the agent until it has received ``count`` deliveries, and return them."""
        return await asyncio.to_thread(self._receive, self._agents[system_id], count)

    def _send(self, agent: OfficeAgent, name: str, package: bytes) -> bool | Refusal:
        places = agent.places
        (places.outbox / f"{name}.edxml").write_bytes(package)
        with agent.open_sender() as sender:
            until = time.monotonic() + _TIMEOUT_S
            while time.monotonic() < until:
                sender.run_once()
                if any(path.name.endswith(name) for path in places.sent.iterdir()):
                    return True
                if any(path.name.endswith(name) for path in places.rejected.iterdir()):
                    return _get_agent_refusal(agent, name)
                time.sleep(_POLL_INTERVAL_S)
        raise TimeoutError(f"timed out waiting for {name}.edxml to be sent or rejected")

    def _receive(self, agent: OfficeAgent, count: int) -> list[tuple[UUID, bytes]]:
        taken: list[tuple[UUID, bytes]] = []
        with agent.open_receiver() as receiver, agent.open_spool() as spool:
            until = time.monotonic() + _TIMEOUT_S
            while len(taken) < count:
                if time.monotonic() > until:
                    raise TimeoutError(
                        f"timed out after receiving {len(taken)} of {count} packages"
                    )
                receiver.run_once(wait_s=1.0)
                for delivery in spool.list_all(SpooledDelivery):
                    if delivery.id in self._given or delivery.state not in _FINAL_STATES:
                        continue
                    self._given.add(delivery.id)
                    if delivery.state != "done":
                        raise RuntimeError(f"{delivery.id}: {delivery.told}")
                    body = _read_saved_package(agent, str(delivery.facts["sha256"]))
                    taken.append((UUID(delivery.id), body))
        return taken


def _get_agent_refusal(agent: OfficeAgent, name: str) -> bool | Refusal:
    """Return the agent's reason for refusing a package, or False if the server refused it."""
    with agent.open_spool() as spool:
        job = next(job for job in spool.list_all(SendJob) if job.name == name)
    if job.told is None or job.sha256 is not None:
        return False
    return Refusal(code=job.told.code, fault=FaultCategory.INPUT)


def _create_agent(axis: DemoAxis, system: ConnectedSystem) -> OfficeAgent:
    home = write_agent_folder(
        axis.settings,
        system.system_id,
        system.offices,
        url=axis.url,
        token=axis.tokens[system.system_id],
        files=axis.files[system.offices[0]],
        arrived=False,
        settle_s=0,
        retry_first_s=0.1,
        retry_most_s=1.0,
    )
    return OfficeAgent(home)


def _read_saved_package(agent: OfficeAgent, sha256: str) -> bytes:
    """Read a package from the agent's inbox or sent folder."""
    for folder in (agent.places.inbox, agent.places.sent):
        for path in folder.rglob("*.edxml"):
            body = path.read_bytes()
            if hashlib.sha256(body).hexdigest() == sha256:
                return body
    raise FileNotFoundError(sha256)

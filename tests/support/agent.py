"""An office with an agent, connected to a real axis."""

from __future__ import annotations

import itertools
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.agent.folders import AgentFolders
from adapters.agent.run import OfficeAgent
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.keys import write_key
from axis.trust.pki import KeyKind, issue_certificate
from tests.support.documents import G22, H41
from tests.support.installation import build
from tests.support.running_axis import Running, running

FORM = """
recipients = ["000.00.00.H41"]
number = "7816"
notation = "VPCP-TTĐT"
subject = "V/v thử nghiệm"
signer = "Nguyễn Văn Mẫu"
"""


@dataclass
class Office:
    """The folder of an agent."""

    home: Path
    world: Running
    stack: ExitStack = field(default_factory=ExitStack)

    @property
    def agent(self) -> OfficeAgent:
        return OfficeAgent(self.home)

    def open_spool(self) -> AgentSpool:
        """Open the spool without preparing an agent, which is too costly for a polling loop."""
        state = AgentFolders(self.home).state
        return AgentSpool(state / "spool.db") if state.exists() else self.agent.open_spool()

    def drop(self, name: str, content: bytes | str) -> Path:
        path = self.home / "outbox" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def send(self, *, until: Callable[[], bool], timeout_s: float = 30) -> None:
        """Let the agent send until a condition holds."""
        with self.agent.open_sender() as sender:
            self._until(lambda number: sender.run_once(clock=number * 100.0), until, timeout_s)

    def take(self, *, until: Callable[[], bool], timeout_s: float = 30) -> None:
        """Let the agent receive until a condition holds."""
        with self.agent.open_receiver() as receiver:
            self._until(lambda _: receiver.run_once(wait_s=0), until, timeout_s)

    def _until(
        self, work: Callable[[int], object], until: Callable[[], bool], timeout_s: float
    ) -> None:
        end = time.monotonic() + timeout_s
        for number in itertools.count():
            work(number)
            if until():
                return
            assert time.monotonic() < end, "it does not come to that"
            threading.Event().wait(0.02)

    def names(self, folder: str) -> list[str]:
        return sorted(path.name for path in (self.home / folder).iterdir())

    def only(self, folder: str) -> Path:
        (found,) = (self.home / folder).iterdir()
        return found


def open_office(home: Path, world: Running, code: str, system: str, **more: object) -> Office:
    """Create an agent's folder as enrolment does, with a certificate registered at the axis."""
    (home / "keys").mkdir(parents=True)
    now = datetime.now(UTC)
    key, certificate = issue_certificate(
        world.anchors, name=code, code=code, now=now, kind=KeyKind.P256
    )
    with transaction(world.axis.engine) as connection:
        office = load_directory(connection).find(code, now)
        assert office is not None
        insert_certificate(connection, certificate, at=now)
        insert_certificate_binding(connection, certificate.sha256, office.office_id, valid_from=now)
    write_key(home / "keys/office.key", key)
    (home / "keys/office.pem").write_bytes(certificate.x509.public_bytes(Encoding.PEM))
    (home / "keys/token").write_text(world.tokens[system])
    for name in ("anchors", "intermediates", "crls"):
        shutil.copytree(world.anchors / name, home / "trust" / name)
    (home / "trust/axis.vkey").write_text(world.log_key)
    settings = AgentSettings(
        url=world.url, office=code, settle_s=0, retry_first_s=0.05, retry_most_s=0.2, **more
    )
    text = {key: value for key, value in msgspec.to_builtins(settings).items() if value is not None}
    (home / "agent.toml").write_bytes(msgspec.toml.encode(text))
    agent = OfficeAgent(home)
    agent.places.prepare()
    return Office(home=home, world=world)


def jobs(office: Office) -> list[SendJob]:
    with office.open_spool() as spool:
        return spool.list_all(SendJob)


def is_done(office: Office) -> bool:
    with office.open_spool() as spool:
        found = spool.list_all(SpooledDelivery)
    return bool(found) and all(item.state == "done" for item in found)


def states(office: Office) -> list[str]:
    with office.open_spool() as spool:
        return [delivery.state for delivery in spool.list_all(SpooledDelivery)]


@pytest.fixture
def world(tmp_path: Path, sqlite_engine: sa.Engine, amqp_url: str) -> Iterator[Running]:
    """A small running axis: gateway, relay, notary."""
    home = tmp_path / "axis"
    home.mkdir()
    now = datetime.now(UTC).replace(microsecond=0)
    with running(build(home, sqlite_engine, amqp_url, now=now)) as found:
        yield found


@pytest.fixture
def sender(tmp_path: Path, world: Running) -> Office:
    """The sending office."""
    return open_office(tmp_path / "vpcp", world, G22, "vpcp")


@pytest.fixture
def receiver(tmp_path: Path, world: Running) -> Office:
    """The receiving office."""
    return open_office(tmp_path / "nghean", world, H41, "nghean")

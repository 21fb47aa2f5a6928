"""The upgrade in docs/operate/from-source.md works while documents keep arriving."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime

import msgspec
import pytest

from axis.delivery.model.values import Package
from axis.services.installation.key_files import create_notary_key
from axis.store.engine import open_engine
from axis.store.migrate import upgrade_schema
from tests.support.documents import G22, H41, document, package
from tests.support.installation import Installation, build
from tests.system.manual.machine import CHECKOUT, PATIENCE_S, Machine
from tests.system.manual.pages import blocks

PAGE = CHECKOUT / "docs" / "operate" / "from-source.md"
#: A migration of the next version; it only adds to tables in use.
REVISION = '''\
"""A column that may be empty, and an index."""

import sqlalchemy as sa
from alembic import op

revision = "9999_next"
down_revision = "{head}"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("delivery", sa.Column("note", sa.Text))
    op.create_index("ix_delivery_note", "delivery", ["note"])
'''


@dataclass
class Sender:
    """Sends documents one after the other, each after the answer to the previous one."""

    axis: Installation
    answers: list[Package] = field(default_factory=list)
    stop: threading.Event = field(default_factory=threading.Event)

    def work(self) -> None:
        asyncio.run(self._work())

    async def _work(self) -> None:
        while not self.stop.is_set():
            paper = document(len(self.answers) + 1, to=(H41,))
            signed = self.axis.sign(G22, package(paper))
            ticket = await self.axis.submit(signed, system="vpcp")
            self.answers.append(await self.axis.verdict(ticket.package_id, timeout_s=PATIENCE_S))

    def wait_for_more(self) -> None:
        """Wait until a document that is sent from now on has its answer."""
        enough, end = len(self.answers) + 2, time.monotonic() + PATIENCE_S
        while len(self.answers) < enough:
            assert time.monotonic() < end, "documents go on no more"
            self.stop.wait(0.05)


@contextmanager
def sending(axis: Installation) -> Iterator[Sender]:
    sender = Sender(axis)
    thread = threading.Thread(target=sender.work)
    thread.start()
    try:
        yield sender
    finally:
        sender.stop.set()
        thread.join()


@pytest.mark.slow
def test_documents_are_relayed_without_a_pause_during_an_upgrade(
    machine: Machine, request: pytest.FixtureRequest
) -> None:
    plain = machine.postgresql.database_url("axis")
    engine = open_engine(plain)
    request.addfinalizer(engine.dispose)
    upgrade_schema(engine)
    now = datetime.now(UTC).replace(microsecond=0)
    axis = build(machine.root / "lib", engine, machine.amqp_url, now=now)
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    (machine.root / "etc" / "axis.toml").write_bytes(msgspec.toml.encode(axis.settings))
    machine.install_next(REVISION)
    machine.follow("systemctl start axis@relay\nsystemctl start axis@notary\n")
    with sending(axis) as sender:
        sender.wait_for_more()
        for block in blocks(PAGE, section="Upgrade without an outage"):
            machine.follow(block)
            sender.wait_for_more()
        # A process of the old version refuses to start on the newer schema, and changes nothing.
        machine.follow("systemctl start axis@relay\n")
        assert machine.wait_for("axis@relay") == 3
        assert "store.schema-outdated" in (machine.root / "axis@relay.log").read_text()
        sender.wait_for_more()
    assert {answer.accepted for answer in sender.answers} == {True}
    assert axis.count("delivery") == len(sender.answers)
    assert axis.count("delivery", "state <> 'held'") == len(sender.answers)
    machine.follow("systemctl stop axis-next@relay\nsystemctl stop axis-next@notary\n")
    machine.follow("/opt/axis-next/bin/axis audit consistency\n")

"""An installation with documents that are stuck in many ways, and its console on a real socket.

Gateway and relay run in a thread with their own event loop, because the browser is controlled by
blocking calls. Some documents have malicious subjects.
"""

from __future__ import annotations

import asyncio
import json
import re
import secrets
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from typing import Any
from uuid import UUID

import pyotp
from click.testing import CliRunner
from msgspec import structs

from adapters.gateway.installation import GatewayServices
from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryEvent
from axis.directory.reach import LastSystemActivity
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import DocumentEnvelope
from axis.errors import FaultCategory, Refusal
from axis.services.deliveries.mailbox_batch import DeliveryStepRequest, apply_step_requests
from axis.services.installation.key_files import create_notary_key, write_key_file
from axis.settings import ConsoleSettings
from axis.store.alarms import save_alarm
from axis.store.deliveries import list_package_deliveries
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.systems import save_last_requests
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.access.sealing import KEY_BYTES
from axis.trust.pki import KeyKind, issue_certificate
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.scheduler.indexing import IndexingJob
from cli import axis
from tests.support.attachments import check_all
from tests.support.documents import H14, H41, document, package
from tests.support.gateway import Gateway, gateway_of
from tests.support.installation import SYSTEMS, Installation

UNCONNECTED = "000.09.09.H41"
PHONE = "0238 3 840 001"  #: of the province above it
SCRIPT = "<script>window.hacked=1</script>"
IMAGE = "\"><img src=x onerror=window.hacked=1>'{{7*7}}"
TURNED = "V/v chi \u202egnout\u202c trả \u2066tiền\u2069 lương \u200f2026"


@dataclass
class Person:
    """A user who has an account, a password and an authenticator app."""

    name: str
    password: str
    totp: str

    def code(self) -> str:
        """The code that the authenticator app shows."""
        return pyotp.TOTP(self.totp).now()


@dataclass
class World:
    """The installation, its console, and its documents by name."""

    axis: Installation
    url: str
    installation: GatewayServices
    packages: dict[str, UUID] = field(default_factory=dict)
    people: dict[str, Person] = field(default_factory=dict)

    def deliveries(self, name: str) -> dict[str, Delivery]:
        with transaction(self.axis.engine) as connection:
            found = list_package_deliveries(connection, [self.packages[name]])
        return {delivery.address: delivery for delivery in found}

    def command(self, *words: str) -> list[dict[str, Any]]:
        """Run a command on this installation and return its JSON output."""
        url = self.axis.engine.url.render_as_string(hide_password=False)
        env = {"AXIS_HOME": self.axis.settings.home, "AXIS_DATABASE_URL": url, "LANG": "C"}
        result = CliRunner().invoke(axis, [*words, "--json"], env=env)
        assert result.exit_code == 0, (result.output, result.exception)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def add_person(self, name: str, *words: str) -> Person:
        """Create an account by the command, and reset its last used code."""
        said = self.command("console", "account", "add", name, *words)[0]
        self.people[name] = Person(name=name, password=said["password"], totp=said["totp"])
        return self.people[name]

    def code(self, name: str) -> str:
        """The authenticator's code; each test may use it again, as if hours had passed."""
        from axis.store.console import update_account

        with transaction(self.axis.engine) as connection:
            assert update_account(connection, name, totp_step=None, must_change=False)
        return self.people[name].code()


@contextmanager
def world_of(axis: Installation) -> Iterator[World]:
    """Deliver the documents and run the console."""
    # Tests sign in more often than people do; the limit has its own test.
    settings = axis.settings = structs.replace(
        axis.settings, console=ConsoleSettings(signin_rate="1000/minute")
    )
    write_key_file(settings.path(settings.access.key), secrets.token_bytes(KEY_BYTES))
    create_notary_key(settings.path(settings.notary.key))
    with _serving(axis) as (gateway, loop):
        world = World(axis=axis, url=gateway.url, installation=gateway.installation)
        _carry(world, lambda work: asyncio.run_coroutine_threadsafe(work, loop).result(120))
        _tell(world)
        for name, words in {
            "hoa": ("--role", "operator"),
            "lan": ("--role", "auditor"),
            "minh": ("--role", "viewer", "--office", H14),
        }.items():
            world.add_person(name, *words)
        world.command("office", "contact", H41, "--phone", PHONE, "--by", "test")
        world.command(
            "office",
            "merge",
            "28.22.H17",
            "--into",
            "000.00.00.G17",
            "--on",
            "2026-01-15",
            "--basis",
            "NQ 1676/NQ-UBTVQH15",
            "--by",
            "test",
        )
        yield world


@contextmanager
def _serving(axis: Installation) -> Iterator[tuple[Gateway, asyncio.AbstractEventLoop]]:
    ready, found, done = threading.Event(), [], []

    async def serve() -> None:
        stop = asyncio.Event()
        async with axis.running(), gateway_of(axis, rate="100000/minute") as gateway:
            found.append((gateway, asyncio.get_running_loop(), stop))
            ready.set()
            await stop.wait()

    def run() -> None:
        try:
            asyncio.run(serve())
        finally:
            done.append(True)
            ready.set()

    thread = threading.Thread(target=run)
    thread.start()
    ready.wait(60)
    assert found, "the gateway did not start"
    gateway, loop, stop = found[0]
    try:
        yield gateway, loop
    finally:
        loop.call_soon_threadsafe(stop.set)
        thread.join(60)


def _papers() -> dict[str, tuple[DocumentEnvelope, str]]:
    """The documents, each with the system that sends it."""
    everyone = (H41, H14, UNCONNECTED)
    overdue = format_edxml_date(date(2015, 10, 30))
    of_g22 = document(7816, to=everyone)
    return {
        "known": (
            structs.replace(of_g22, subject="V/v liên thông văn bản điện tử quốc gia năm 2026"),
            "vpcp",
        ),
        "same number": (
            structs.replace(
                document(7816, sender=H14, to=(H41,)), subject="Báo cáo tình hình mưa lũ"
            ),
            "khac",
        ),
        "urgent": (
            structs.replace(
                document(7817, to=(H14,), priority=3), subject="Công điện khẩn ứng phó bão"
            ),
            "vpcp",
        ),
        "script": (structs.replace(document(1, to=(H14,)), subject=SCRIPT), "vpcp"),
        "image": (
            structs.replace(document(2, to=(H14, UNCONNECTED)), subject=IMAGE, due_date=overdue),
            "vpcp",
        ),
        "turned": (structs.replace(document(3, to=(H14,)), subject=TURNED), "vpcp"),
    }


def _signed_pdf(axis: Installation) -> bytes:
    authority, now = axis.settings.path("certs"), datetime.now(UTC)
    seal = issue_certificate(authority, name="Văn phòng Chính phủ", now=now, kind=KeyKind.P256)
    return sign_pdf(create_pdf("Quyết định"), *seal)


def _carry(world: World, run: Any) -> None:
    axis = world.axis
    for name, (paper, system) in _papers().items():
        body = package(paper, _signed_pdf(axis)) if name == "known" else package(paper)
        signed = axis.sign(str(paper.sender.organ_id), body)
        ticket = run(axis.submit(signed, system=system))
        record = run(axis.verdict(ticket.package_id))
        assert record.accepted, record.refusal
        world.packages[name] = ticket.package_id
    unsigned = run(axis.submit(package(document(9, to=(H14,))), system="vpcp"))
    assert not run(axis.verdict(unsigned.package_id)).accepted
    world.packages["refused"] = unsigned.package_id
    body = package(document(10, to=(H14,)))
    written = re.sub(rb"(Date>)(\d{4})/(\d\d)/(\d\d)<", rb"\1\4/\3/\2<", body)
    misdated = run(axis.submit(written, system="vpcp"))
    assert not run(axis.verdict(misdated.package_id)).accepted
    world.packages["misdated"] = misdated.package_id


def _tell(world: World) -> None:
    """Let a receiver confirm, the notary sign and the scheduler count, and raise an alarm."""
    axis, now = world.axis, datetime.now(UTC)
    mine = world.deliveries("known")[H14]
    for step in (DeliveryEvent.FETCH, DeliveryEvent.CONFIRM):
        order = DeliveryStepRequest(delivery_id=mine.id, system_id="khac", step=step, why=None)
        apply_step_requests(axis.engine, axis.sealer, [order], now=now)
    check_all(axis)
    sequence_pending_entries(axis.engine, axis.settings)
    IndexingJob(engine=axis.engine, clock=lambda: now).run_round()
    key = axis.settings.path("certs")
    _, soon = issue_certificate(
        key, name="UBND xã", code=UNCONNECTED, now=now, kind=KeyKind.P256, days=20
    )
    with transaction(axis.engine) as connection:
        office = load_directory(connection).find(UNCONNECTED, now)
        assert office is not None
        insert_certificate(connection, soon, at=now)
        insert_certificate_binding(connection, soon.sha256, office.office_id, valid_from=now)
        refusal = Refusal(
            code="bus.unavailable",
            fault=FaultCategory.OUTAGE,
            facts={"reason": "connection refused"},
        )
        save_alarm(connection, refusal, "rabbitmq", at=now)
        # Without a request, a system with pending deliveries is disconnected after two minutes.
        request = LastSystemActivity(at=now, door="rest")
        save_last_requests(connection, dict.fromkeys(SYSTEMS, request))

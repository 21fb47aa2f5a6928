"""signxml verifies a package before it is accepted, and refuses only an invalid signature."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
import sys
from datetime import timedelta

import msgspec
import pytest

from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.operations.doctor.runner import run_checks
from axis.services.installation.alarms import resolve_alarm
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from axis.trust.sign import sign_package
from axis.trust.values import SignatureShape
from axis.workers.serve.collector import AxisMetricsCollector
from tests.support.batch_axis import World
from tests.support.documents import G22, document, package
from tests.support.paths import CHECKOUT
from tests.support.weak_packages import LINK, add_link

#: A fault that our two verifiers share. It reaches every process that the relay starts.
FAULT = "import axis.trust.algorithms as a\na.is_valid_signature = lambda *_: True\n"


def forge(signed: bytes) -> bytes:
    """Change the signature's value, which no digest covers."""
    at = re.search(rb"SignatureValue>", signed).end() + 8
    return signed[:at] + (b"B" if signed[at] == ord("A") else b"A") + signed[at + 1 :]


def list_alarms(axis) -> list[tuple[str, str]]:
    with transaction(axis.engine) as connection:
        return [(alarm.code, alarm.subject) for alarm in select_alarms(connection)]


@pytest.mark.system
@pytest.mark.parametrize("trust", [{}, {"require_signxml": False, "signxml_every_s": 5.0}])
async def test_a_default_installation_refuses_a_package_that_only_signxml_rejects(
    axis_on_postgresql, tmp_path, trust: dict
) -> None:
    axis, config = axis_on_postgresql, tmp_path / "relay.toml"
    servers = {"database": axis.settings.database, "amqp": axis.settings.amqp}
    config.write_bytes(msgspec.toml.encode({"home": axis.settings.home, "trust": trust} | servers))
    (tmp_path / "sitecustomize.py").write_text(FAULT)
    valid, other = (axis.sign(G22, package(document(number))) for number in (1, 2))
    tickets = await axis.submit_all([valid, forge(other)], system="vpcp")
    command = [sys.executable, CHECKOUT / "cli.py", "--config", config, "relay"]
    paths = os.pathsep.join(map(str, (tmp_path, CHECKOUT)))
    with subprocess.Popen(command, env=os.environ | {"PYTHONPATH": paths}) as relay:  # noqa: ASYNC220
        try:
            accepted, forged = [await axis.verdict(ticket.package_id) for ticket in tickets]
        finally:
            relay.terminate()
            await asyncio.to_thread(relay.wait, 60)
    if trust:  # without signxml, nothing notices the forgery
        assert [(each.accepted, each.signxml) for each in (accepted, forged)] == [
            (True, "skipped")
        ] * 2
        return
    assert (accepted.accepted, accepted.signxml) == (True, "agreed")
    assert (forged.accepted, forged.refusal.code) == (False, "signature.verifiers-disagree")
    assert axis.count("delivery") == 1
    assert list_alarms(axis) == [("signature.verifiers-disagree", str(forged.id))]


def test_a_link_that_allows_unsigned_packages_gets_no_signature_from_a_disagreement(
    axis, monkeypatch
) -> None:
    add_link(axis)
    world = World.open(axis)
    monkeypatch.setattr("axis.trust.verify.is_valid_signature", lambda *_: True)
    (key,) = world.relay(forge(world.sign(document(1))), system=LINK, door=VXP_LINK_DOOR)
    stored = world.package(key)
    assert (stored.weak, stored.certificate) == ("legacy-unsigned", None)
    assert stored.signxml == "disagreed"
    assert list_alarms(axis) == [("signxml.disagreement", str(key))]
    resolve_alarm(world.engine, "signxml.disagreement", str(key), now=world.now)
    assert list_alarms(axis) == []


def test_what_signxml_cannot_check_is_accepted_and_counted_for_a_day(axis) -> None:
    world = World.open(axis)
    page = package(document(2), b"<?xml version='1.0'?><a/>")
    unsupported = sign_package(page, axis.signers[G22], SignatureShape.MANIFEST)
    keys = world.relay(world.sign(document(1)), unsupported, b"<refused/>")
    assert [world.package(key).signxml for key in keys] == ["agreed", "unsupported", None]

    def report(hours: int):
        now = world.now + timedelta(hours=hours)
        (outcome,) = run_checks(axis.settings, ["signxml"], now=lambda: now)
        samples = AxisMetricsCollector(axis.settings, axis.engine, lambda: now).collect()
        metrics = {
            (sample.name, *sample.labels.values()): sample.value
            for family in samples
            for sample in family.samples
            if "signxml" in sample.name
        }
        return dict(outcome.facts), list(outcome.troubles), metrics

    backlog = {("axis_signxml_backlog_seconds",): 0}
    counts = {("axis_signxml_packages", outcome): 1 for outcome in ("agreed", "unsupported")}
    facts = {"agreed": 1, "disagreed": 0, "unchecked": "1 unsupported"}
    assert report(23) == (facts, [], counts | backlog)
    assert report(25) == ({"agreed": 0, "disagreed": 0}, [], backlog)

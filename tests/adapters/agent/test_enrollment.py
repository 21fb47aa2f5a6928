"""Enrolment of an office with one command and an operator's approval."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding
from msgspec import structs

from adapters.agent import enrollment
from adapters.agent.run import OfficeAgent, lock_agent_folder
from adapters.client.errors import ProblemError
from axis.errors import AxisError
from axis.services.ledger.checkpoints import list_latest_checkpoints
from axis.services.systems.enrollment.request import build_proof_payload, verify_enrollment_request
from axis.services.systems.enrollment.steps import offer_enrollment
from axis.store.engine import transaction
from axis.store.tables.access import ACCESS_TOKEN
from axis.trust.keys import write_key
from axis.trust.pki import KeyKind, issue_certificate
from tests.adapters.agent.commands import (
    UNSERVED,
    bundle_of,
    call,
    has_private_mode,
    listed,
    rows,
    wait_until,
)
from tests.support.agent import FORM, Office, is_done, open_office
from tests.support.documents import H41
from tests.support.outgoing_proxy import run_proxy
from tests.support.paths import CHECKOUT
from tests.support.running_axis import Running

pytestmark = pytest.mark.system


def test_an_office_enrols_and_documents_reach_it(
    world: Running, config: Path, tmp_path: Path
) -> None:
    bundle, home = bundle_of(world, config, tmp_path), tmp_path / "xa"
    first = call(None, "agent", "enroll", str(bundle), "--folder", str(home))
    assert isinstance(first.exception, AxisError)
    assert first.exception.code == "agent.waits"
    fingerprint = first.exception.facts["fingerprint"]
    (asked,) = listed(config)
    assert (asked["state"], asked["fingerprint"]) == ("requested", fingerprint)
    wrong = call(config, "enrollment", "approve", asked["id"], "--fingerprint", "0000")
    assert isinstance(wrong.exception, AxisError)
    assert wrong.exception.code == "enrollment.fingerprint"
    words = ("enrollment", "approve", asked["id"], "--fingerprint", str(fingerprint))
    lacking = call(config, *words)
    assert isinstance(lacking.exception, AxisError)
    assert lacking.exception.code == "enrollment.certificate"
    approved = call(config, *words, "--authority", str(world.anchors))
    assert approved.exit_code == 0, approved.output
    again = call(config, *words, "--authority", str(world.anchors))
    assert isinstance(again.exception, AxisError)
    assert again.exception.code == "enrollment.state"
    second = call(None, "agent", "enroll", str(bundle), "--folder", str(home), "--json")
    assert second.exit_code == 0, second.output
    third = call(None, "agent", "enroll", str(bundle), "--folder", str(home))
    assert isinstance(third.exception, AxisError)
    assert third.exception.code == "agent.enrolled"
    assert has_private_mode(home / "keys/office.key")
    assert has_private_mode(home / "keys/token")

    settings = home / "agent.toml"
    settings.write_text(settings.read_text() + "settle_s = 0\n")
    (home / "trust/crls/issuing.crl").write_bytes((world.anchors / "crls/issuing.crl").read_bytes())
    (home / "trust/crls/root.crl").write_bytes((world.anchors / "crls/root.crl").read_bytes())
    with world.client("vpcp") as client:
        client.submit(world.axis.sign("000.00.00.G22", paper_to(UNSERVED)))
    office = Office(home=home, world=world)
    office.take(until=lambda: is_done(office))
    office.drop("báo cáo.pdf", b"%PDF")
    office.drop("báo cáo.toml", FORM)
    office.send(until=lambda: bool(office.names("sent")) and not office.names("outbox"))
    well = call(None, "agent", "doctor", "--folder", str(home), "--json")
    found = {row["check"]: row["outcome"] for row in rows(well)}
    assert found.pop("backup") == "warning"  # no folder has been chosen yet
    assert set(found.values()) == {"ok"}, well.output
    assert well.exit_code == 0


def test_an_office_behind_a_proxy_enrols_and_sends_every_request_through_it(
    world: Running, config: Path, tmp_path: Path
) -> None:
    bundle, home = bundle_of(world, config, tmp_path), tmp_path / "xa"
    with run_proxy() as proxy:
        proxy.needs_password = True
        words = ("agent", "enroll", str(bundle), "--folder", str(home), "--proxy", proxy.login_url)
        fingerprint = call(None, *words).exception.facts["fingerprint"]
        approval = ("--fingerprint", fingerprint, "--authority", str(world.anchors))
        call(config, "enrollment", "approve", listed(config)[0]["id"], *approval)
        assert call(None, *words).exit_code == 0
        assert proxy.requests == [f"POST {world.url}/enroll"] * 2
        wait_until(lambda: list_latest_checkpoints(world.axis.engine))  # the ledger began empty
        doctor = ("agent", "doctor", "--folder", str(home), "--json")
        assert [r["check"] for r in rows(call(None, *doctor)) if r["outcome"] != "ok"] == ["backup"]
        proxy.status = 407
        result = call(None, *doctor)
    failed = {row["check"] for row in rows(result) if row["outcome"] != "ok"}
    assert failed == {"trust", "axis", "clock", "log", "backup"}
    assert (proxy.url in result.output, "s3cr3t" in result.output) == (True, False)


def paper_to(code: str) -> bytes:
    from tests.support.documents import document, package

    return package(document(77, to=(code,)))


def test_the_key_is_on_disk_before_its_certificate_is_requested(
    world: Running, config: Path, tmp_path: Path, syncs
) -> None:
    bundle = enrollment.read_bundle(bundle_of(world, config, tmp_path))
    with pytest.raises(enrollment.ApprovalPendingError):
        enrollment.enroll_office(tmp_path / "xa", bundle)
    (key,) = (tmp_path / "xa").rglob("*.key")
    assert syncs.survives(key, below=tmp_path)


def test_an_office_with_a_certificate_of_its_own_enrols_with_it(
    world: Running, config: Path, tmp_path: Path
) -> None:
    key, certificate = issue_certificate(
        world.anchors, name="xã", code=UNSERVED, now=datetime.now(UTC), kind=KeyKind.RSA2048
    )
    write_key(tmp_path / "own.key", key)
    (tmp_path / "own.pem").write_bytes(certificate.x509.public_bytes(Encoding.PEM))
    bundle = enrollment.read_bundle(bundle_of(world, config, tmp_path))
    own = enrollment.ExistingCredentials(certificate=tmp_path / "own.pem", key=tmp_path / "own.key")
    with pytest.raises(AxisError) as waits:
        enrollment.enroll_office(tmp_path / "xa", bundle, own=own)
    (asked,) = listed(config)
    assert asked["has_certificate"]
    words = ("enrollment", "approve", asked["id"], "--fingerprint")
    assert call(config, *words, str(waits.value.facts["fingerprint"])).exit_code == 0
    enrollment.enroll_office(tmp_path / "xa", bundle, own=own)
    agent = OfficeAgent(tmp_path / "xa")
    assert agent.signer.certificate.sha256 == certificate.sha256


def test_a_code_is_the_first_keys_and_ends(world: Running, config: Path, tmp_path: Path) -> None:
    path = bundle_of(world, config, tmp_path)
    bundle = enrollment.read_bundle(path)
    with pytest.raises(AxisError, match="waits"):
        enrollment.enroll_office(tmp_path / "first", bundle)
    with pytest.raises(ProblemError) as thief:
        enrollment.enroll_office(tmp_path / "second", bundle)
    assert thief.value.code == "enrollment.used"
    with pytest.raises(ProblemError) as guess:
        enrollment.enroll_office(tmp_path / "third", structs.replace(bundle, code="axe_guess"))
    assert guess.value.code == "enrollment.unknown"
    (asked,) = listed(config)
    said = call(config, "enrollment", "reject", asked["id"], "--yes", "--why", "không rõ ai xin")
    assert said.exit_code == 0
    with pytest.raises(ProblemError) as no:
        enrollment.enroll_office(tmp_path / "first", bundle)
    assert no.value.code == "enrollment.rejected"
    assert "không rõ ai xin" in no.value.problem.title
    assert "không rõ ai xin" in no.value.refusal.text("en")  # which the command prints
    path.write_text("[")
    with pytest.raises(AxisError) as broken:
        enrollment.read_bundle(path)
    assert broken.value.code == "agent.bundle"


def test_an_agent_keeps_its_token_whatever_is_lost_and_renews_it(
    world: Running, config: Path, tmp_path: Path
) -> None:
    bundle, home = enrollment.read_bundle(bundle_of(world, config, tmp_path)), tmp_path / "xa"
    with pytest.raises(AxisError) as waits:
        enrollment.enroll_office(home, bundle)
    (asked,) = listed(config)
    approved = call(
        config,
        *("enrollment", "approve", asked["id"], "--authority", str(world.anchors)),
        *("--fingerprint", str(waits.value.facts["fingerprint"])),
    )
    assert "agent-000-09-09-h41" in approved.stderr  # the system that it is let into
    # 1. The answer was lost, and the command is given again.
    enrollment.enroll_office(home, bundle)
    first = (home / "keys/token").read_text()
    (home / "agent.toml").unlink()
    enrollment.enroll_office(home, bundle)
    assert (home / "keys/token").read_text() == first
    # 2. Most of its time is over.
    agent = OfficeAgent(home)
    agent.renew_credentials()
    assert (home / "keys/token").read_text() == first
    with transaction(world.axis.engine) as connection:
        created = datetime.now(UTC) - timedelta(days=300)
        connection.execute(sa.update(ACCESS_TOKEN).values(created_at=created))
        connection.execute(sa.update(ACCESS_TOKEN).values(expires_at=created + timedelta(days=365)))
    agent.renew_credentials()
    assert (home / "keys/token").read_text() != first
    assert has_private_mode(home / "keys/token")
    lasting, end = datetime.now(UTC) + timedelta(days=360), time.monotonic() + 60
    with agent.open_spool() as spool, agent.create_client(spool) as client:
        # The APIs know a token for up to a second as it was.
        while (me := client.me()).expires_at is None or me.expires_at < lasting:
            assert time.monotonic() < end, me
            threading.Event().wait(0.05)
    assert me.system_id == "agent-000-09-09-h41"


@pytest.mark.parametrize(
    "flaw", ["old", "other-key", "other-token", "no-request", "other-method", "no-time"]
)
def test_a_request_that_does_not_prove_its_key_is_refused(
    world: Running, config: Path, tmp_path: Path, flaw: str
) -> None:
    bundle = enrollment.read_bundle(bundle_of(world, config, tmp_path))
    key = enrollment._load_or_create_key(tmp_path / "office.key")
    token = enrollment.load_or_create_token(tmp_path / "token")
    asking = enrollment._build_request_with_csr(key, bundle, token)
    now = datetime.now(UTC)
    match flaw:
        case "old":
            now = datetime(2031, 1, 1, tzinfo=UTC)
        case "other-key":
            other = enrollment._load_or_create_key(tmp_path / "other.key")
            asking["request"] = enrollment._build_request_with_csr(other, bundle, token)["request"]
        case "other-token":
            asking["token_sha256"] = "00" * 32
        case "no-request":
            asking["request"] = "-----BEGIN NOTHING-----"
        case "other-method":
            asking["algorithm"] = "http://www.w3.org/2000/09/xmldsig#rsa-sha1"
        case "no-time":
            asking["at"] = "yesterday"
    with pytest.raises(AxisError) as caught:
        verify_enrollment_request(certificate=None, now=now, **asking)
    assert caught.value.code == "enrollment.request"
    assert build_proof_payload("a", "b").startswith(b"axis enrolment v1\n")


def test_a_bundle_is_for_an_office_that_exists(world: Running) -> None:
    with pytest.raises(AxisError) as caught:
        offer_enrollment(
            world.axis.engine,
            office_code="X99",
            system_id="x",
            by="test",
            now=datetime.now(UTC),
            days=7,
        )
    assert caught.value.code == "office.unknown"


@pytest.mark.slow
def test_an_agent_runs_as_a_process_and_ends_when_it_is_told(
    world: Running, tmp_path: Path
) -> None:
    office = open_office(tmp_path / "nghean", world, H41, "nghean", poll_s=1)
    office.drop("công văn.pdf", b"%PDF")
    office.drop("công văn.toml", FORM.replace(H41, "000.00.00.H14"))
    environment = {k: v for k, v in os.environ.items() if not k.startswith("AXIS_")}
    words = [sys.executable, "cli.py", "agent", "run", "--folder", str(office.home)]
    with world.client("vpcp") as client:
        client.submit(world.axis.sign("000.00.00.G22", paper_to(H41)))
    agent = subprocess.Popen(words, cwd=CHECKOUT, env=environment)
    try:
        wait_until(lambda: bool(office.names("sent")) and bool(office.names("inbox")))
        with pytest.raises(AxisError) as busy:
            office.agent.run(threading.Event())
        assert busy.value.code == "agent.busy"
    finally:
        agent.send_signal(signal.SIGTERM)
    assert agent.wait(120) == (1 if sys.platform == "win32" else 0)  # Windows terminates it


def is_admitted(agent: OfficeAgent) -> bool:
    """Return whether the gateway, which caches tokens for a second, knows the agent's."""
    with suppress(ProblemError), agent.open_spool() as spool, agent.create_client(spool) as client:
        return client.me().system_id == "agent-000-09-09-h41"
    return False


def test_enrolling_again_replaces_the_credentials_and_keeps_the_other_settings(
    world: Running, config: Path, tmp_path: Path
) -> None:
    home, bundle = tmp_path / "xa", bundle_of(world, config, tmp_path)

    def enroll() -> object:
        result = call(None, "agent", "enroll", str(bundle), "--folder", str(home), "--again")
        return getattr(result.exception, "code", result.exit_code)

    def enroll_with_approval() -> OfficeAgent:
        assert enroll() == "agent.waits"
        (asked,) = (row for row in listed(config) if row["state"] == "requested")
        proof = ("--fingerprint", asked["fingerprint"], "--authority", str(world.anchors))
        assert call(config, "enrollment", "approve", asked["id"], *proof).exit_code == 0
        assert enroll() == 0
        return OfficeAgent(home)

    first = enroll_with_approval()
    old_key = first.signer.certificate.spki_sha256
    with (home / "agent.toml").open("a") as file:
        file.write('weak = []\nproxy = "none"\ntoken_file = "keys/usb.token"\n')
        file.write('[pkcs11]\nmodule = "lost.so"\ntoken = "lost"\n')
    bundle.unlink()
    bundle = bundle_of(world, config, tmp_path)
    with lock_agent_folder(first.places):
        assert enroll() == "agent.busy"
    other = structs.replace(enrollment.read_bundle(bundle), office=H41)
    with pytest.raises(AxisError) as refused:
        enrollment.enroll_office(home, other, again=True)
    assert refused.value.code == "agent.enrolled"
    second = enroll_with_approval()
    assert second.settings == structs.replace(first.settings, weak=(), proxy="none")
    assert enroll() == 0  # a repeated command does no harm
    assert second.signer.certificate.spki_sha256 != old_key
    wait_until(lambda: is_admitted(second))


def test_an_enrolled_folder_gets_a_new_key_and_token_only_after_the_approval(
    world: Running, config: Path, tmp_path: Path
) -> None:
    home = tmp_path / "xa"

    def read_credentials() -> list[bytes]:
        return [path.read_bytes() for path in sorted(home.glob("keys/[ot]*"))]

    def enroll_again(own: enrollment.ExistingCredentials | None) -> list[bytes]:
        (home / "agent.toml").unlink(missing_ok=True)
        path = bundle_of(world, config, tmp_path)
        bundle, before = enrollment.read_bundle(path), read_credentials()
        path.unlink()
        with pytest.raises(AxisError, match="waits"):
            enrollment.enroll_office(home, bundle, own=own)
        assert not before or read_credentials() == before
        (asked,) = (row for row in listed(config) if row["state"] == "requested")
        proof = ("--fingerprint", asked["fingerprint"], "--authority", str(world.anchors))
        assert call(config, "enrollment", "approve", asked["id"], *proof).exit_code == 0
        enrollment.enroll_office(home, bundle, own=own)
        agent = OfficeAgent(home)
        wait_until(lambda: is_admitted(agent))
        return [agent.signer.certificate.spki_sha256, (home / "keys/token").read_bytes()]

    key, certificate = issue_certificate(
        world.anchors, name="xã", code=UNSERVED, now=datetime.now(UTC)
    )
    write_key(tmp_path / "own.key", key)
    (tmp_path / "own.pem").write_bytes(certificate.x509.public_bytes(Encoding.PEM))
    own = enrollment.ExistingCredentials(certificate=tmp_path / "own.pem", key=tmp_path / "own.key")
    keys_and_tokens = [*enroll_again(None), *enroll_again(None), *enroll_again(own)]
    assert len(set(keys_and_tokens)) == 6
    assert not list(home.glob("keys/pending-*"))

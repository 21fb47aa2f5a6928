"""An office receives the weak packages that the axis has accepted, and needs no setting for it."""

from __future__ import annotations

import asyncio
import gc
import hashlib
import math
import sys
from datetime import UTC, datetime
from io import BytesIO
from threading import Event

import httpx
import openpyxl
import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.agent.register import DocumentRegister
from adapters.agent.register_backfill import backfill_weaknesses
from adapters.agent.spool import SpooledDelivery
from adapters.agent.vxp_values import to_pending_delivery
from adapters.client import Client
from adapters.client.errors import ProblemError
from adapters.client.flows import get_delivery
from adapters.client.trust import Trust
from adapters.client.verification import fetch_trust_statement, open_delivered_package
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.tables.trust import CERTIFICATE
from axis.store.trust import increment_registry_version
from axis.trust.pki import init_authority, issue_certificate
from axis.trust.sign import sign_package
from axis.trust.values import SignaturePolicy
from tests.adapters.peer.national import LINK, province
from tests.support.agent import Office, open_office, states
from tests.support.documents import G22, H41, document, package
from tests.support.installation import certify
from tests.support.mailbox import serve_offline, sign_in
from tests.support.ports import free_port
from tests.support.running_axis import Running, add_tokens, gateway, notary, prepare_keys
from tests.support.weak_packages import add_link, destroy_signature, post_national, set_policy
from tests.trust.test_legacy import today

__all__ = ["province"]

UNSIGNED, UNREGISTERED, SHA1 = "legacy-unsigned", "legacy-unregistered", "legacy-sha1"
MARKS = {None: [], UNSIGNED: ["chưa ký số"], UNREGISTERED: ["chưa xác minh được bên ký số"]}


def post_every_kind(world: Running) -> dict[str, str | None]:
    """Send a document with each kind of signature. Return the true weaknesses by number."""
    axis, now = world.axis, datetime.now(UTC)
    add_link(axis)
    init_authority(foreign := axis.settings.path("foreign"), now=now)
    unknown = certify(axis.engine, foreign, G22, now=now, register=False)
    unregistered = certify(axis.engine, world.anchors, G22, now=now, register=False)
    revoked = certify(axis.engine, world.anchors, G22, now=now)
    with transaction(axis.engine) as connection:
        is_revoked = CERTIFICATE.c.sha256 == revoked.certificate.sha256
        connection.execute(sa.update(CERTIFICATE).where(is_revoked).values(revoked_at=now))
        increment_registry_version(connection)
    key, old = issue_certificate(foreign, name="old", now=now)
    kinds = {
        "signed": (lambda body: axis.sign(G22, body), None),
        "unsigned": (lambda body: body, UNSIGNED),
        "destroyed": (lambda body: destroy_signature(axis.sign(G22, body)), UNSIGNED),
        "revoked": (lambda body: sign_package(body, revoked), UNSIGNED),
        "unknown": (lambda body: sign_package(body, unknown), UNREGISTERED),
        "unregistered": (lambda body: sign_package(body, unregistered), UNREGISTERED),
        "sha1": (lambda body: today(key, old.der, body=body), UNREGISTERED),
    }
    post_national(axis, *(sign(package(document(name))) for name, (sign, _) in kinds.items()))
    return {name: weak for name, (_, weak) in kinds.items()}


def fetch_all(world: Running, **options: object) -> dict[str, str | None]:
    """Return the weakness of each accepted document, and the exact error of each other one."""
    results = {}
    with world.client("nghean", trust=Trust(anchors=world.anchors, **options)) as client:
        for delivery in client.waiting().items:
            name = delivery.sign.partition("/")[0]
            assert client.run(get_delivery(delivery.delivery_id)).weak == delivery.weak
            try:
                results[name] = client.fetch(delivery).signature.weak
            except AxisError as error:
                results[name] = error.facts.get("problem", error.code)
    return results


def test_a_client_accepts_exactly_what_the_axis_confirms_and_its_settings_allow(world: Running):
    truth = post_every_kind(world)
    set_policy(world.axis, SignaturePolicy.STRICT)  # the packages were accepted before
    assert fetch_all(world) == truth
    assert fetch_all(world, weak=[UNSIGNED, UNREGISTERED, SHA1]) == truth
    refused = "client.weak-refused"
    assert fetch_all(world, weak=[]) == dict.fromkeys(truth, refused) | {"signed": None}
    unverified = {name: refused for name, weak in truth.items() if weak == UNREGISTERED}
    assert fetch_all(world, weak=[UNSIGNED]) == truth | unverified
    assert fetch_all(world, weak=[UNSIGNED, UNREGISTERED]) == truth | {"sha1": refused}
    pinned = fetch_all(world, pins={G22: [world.axis.signers[G22].certificate.sha256]})
    assert pinned.pop("signed") is None
    assert set(pinned.values()) == {"client.unverified", "client.not-pinned"}

    with world.client("nghean") as client:
        setup, deliveries = client.setup, client.waiting().items
        for delivery in deliveries:
            url = f"{world.url}/v1/deliveries/{delivery.delivery_id}/header"
            header = httpx.get(url, headers={"authorization": f"Bearer {setup.token}"}).json()
            assert header["weak"] == truth[delivery.sign.partition("/")[0]]
        forged = package(document("forged"))
        for delivery in deliveries:  # a proxy replaces the package and its announcement
            told = structs.replace(
                delivery, sha256=hashlib.sha256(forged).hexdigest(), weak=UNSIGNED
            )
            flow = open_delivered_package(forged, told, setup.trust, setup.log_key, setup.memory)
            with pytest.raises(AxisError) as caught:
                client.run(flow)
            assert caught.value.code == "signature.missing"
        # It cannot make a strict office refuse a delivery either.
        strict = Trust(anchors=world.anchors, weak=[])
        with pytest.raises(AxisError) as caught:
            client.run(open_delivered_package(forged, told, strict, setup.log_key, setup.memory))
        assert caught.value.facts["problem"] == "client.unverified"
    with world.client("vpcp") as other, pytest.raises(ProblemError):
        other.run(fetch_trust_statement(setup.log_key, delivery="nonsense"))
    with world.client("vpcp") as other:
        about = str(deliveries[0].delivery_id)
        assert other.run(fetch_trust_statement(setup.log_key, delivery=about)) is None


def test_a_client_keeps_no_package_in_memory_after_it_has_been_received(world: Running):
    truth, kept = post_every_kind(world), {}
    with world.client("nghean", trust=Trust(anchors=world.anchors)) as client:
        gc.disable()  # the collector counts objects, so it would let large packages pile up
        try:
            for delivery in client.waiting().items:
                body = client.fetch(delivery).body
                unshared = bytes(len(body))
                others = sys.getrefcount(body) - sys.getrefcount(unshared)
                kept[delivery.sign.partition("/")[0]] = others
        finally:
            gc.enable()
    assert kept == dict.fromkeys(truth, 0)


def count_refused(world: Running) -> int:
    return world.axis.count("delivery", "state = 'refused'")


def make_strict(office: Office) -> None:
    settings = office.home / "agent.toml"
    settings.write_text(f"weak = []\n{settings.read_text()}")


@pytest.mark.slow
async def test_a_refused_national_letter_is_the_operators_duty_and_can_be_delivered_again(
    province, tmp_path
):
    axis = province.axis
    prepare_keys(axis)
    province.nation.post(package(document(1)))
    await province.run_link()
    with notary(axis), gateway(axis, free_port(), relay=False) as url:
        world = Running(axis=axis, url=url, tokens=add_tokens(axis, "nghean"))
        office = open_office(tmp_path / "office", world, H41, "nghean")
        settings = office.home / "agent.toml"
        enrolled = settings.read_text()

        def take(state: str) -> list[str]:
            """Receive the letter, and return the notices that the clerk then sees."""
            office.take(until=lambda: states(office) == [state])
            with serve_offline(office.home), sign_in(office.home) as clerk:
                notices = clerk.page("/incoming").xpath("//*[@id='register']/div[p/strong]")
            return [notice.text_content() for notice in notices]

        for strict in (f"weak = []\n{enrolled}", enrolled.replace("axis = true", "axis = false")):
            settings.write_text(strict)
            (notice,) = await asyncio.to_thread(take, "suspect")
            assert UNSIGNED in notice
            assert UNSIGNED in (office.only("suspect") / "ly-do.txt").read_text("utf-8")
            assert count_refused(world) == 1
            await province.run_link()
            (held,) = await province.read_rows("peer", "held")
            assert held["state"] == "undelivered"
            assert [row["owner"] for row in await province.read_rows("stuck")] == ["operator"]
            await province.call("peer", "retry", LINK)
            await province.run_link(2)
        settings.write_text(enrolled)
        assert await asyncio.to_thread(take, "done") == []
    assert (len(office.names("inbox")), office.names("suspect")) == (1, [])
    await province.run_link()
    assert province.list_held() == []


@pytest.mark.parametrize("fault", ["request lost", "response lost", "crash"])
def test_an_interrupted_refusal_is_completed_and_stays_visible(
    world: Running, receiver: Office, monkeypatch: pytest.MonkeyPatch, fault: str
):
    add_link(world.axis)
    post_national(world.axis, package(document(1)))
    make_strict(receiver)
    refuse = Client.refuse

    def fail_once(*arguments: object) -> None:
        monkeypatch.setattr(Client, "refuse", refuse)
        if fault == "response lost":
            refuse(*arguments)
        raise SystemExit if fault == "crash" else AxisError("client.unreachable", url="", reason="")

    monkeypatch.setattr(Client, "refuse", fail_once)
    if fault == "crash":
        with pytest.raises(SystemExit):
            receiver.take(until=lambda: False)
    receiver.take(until=lambda: count_refused(world) == 1)
    receiver.take(until=lambda: True)  # a restart changes nothing
    assert states(receiver) == ["suspect"]
    assert UNSIGNED in (receiver.only("suspect") / "ly-do.txt").read_text("utf-8")


def test_an_agent_refuses_nothing_that_the_axis_has_not_confirmed(world: Running, receiver: Office):
    truth, key = post_every_kind(world), receiver.home / "trust/axis.vkey"
    settings = receiver.home / "agent.toml"
    enrolled = settings.read_text()
    assert "weak" not in enrolled
    make_strict(receiver)
    other = Settings(home=str(receiver.home / "other"))
    create_notary_key(other.path(other.notary.key))
    key.write_text(str(load_log_signer(other, datetime.now(UTC).year).verifier))
    receiver.take(until=lambda: len(states(receiver)) == len(truth))
    assert count_refused(world) == 0
    with receiver.agent.open_spool() as spool:
        waiting = spool.list_due(SpooledDelivery, ("known",), math.inf)
        assert [each.told.code for each in waiting] == ["certificate.statement-invalid"] * 6
        for each in waiting:  # as an earlier release has left them
            spool.put(structs.replace(each, state="suspect"))
    key.write_text(world.log_key)
    settings.write_text(enrolled)
    receiver.take(until=lambda: states(receiver) == ["done"] * len(truth))
    assert (len(receiver.names("inbox")), receiver.names("suspect")) == (len(truth), [])


def test_the_mailbox_and_its_folders_mark_the_sender_of_each_weak_package(
    world: Running, receiver: Office
):
    marks = {name: MARKS[weak] for name, weak in post_every_kind(world).items()}
    receiver.take(until=lambda: states(receiver) == ["done"] * len(marks))

    def find_marks(text: str) -> list[str]:
        return [mark for (mark,) in filter(None, MARKS.values()) if mark in text]

    with receiver.agent.open_spool() as spool:
        register, deliveries = DocumentRegister(spool), spool.list_all(SpooledDelivery)
        entries = [register.find(delivery.id) for delivery in deliveries]
        for entry in entries:  # as an earlier release has saved them
            register.save_and_link(structs.replace(entry, weak=""))
        backfill_weaknesses(spool, receiver.agent.places, Event())
        assert [register.find(delivery.id) for delivery in deliveries] == entries
    with serve_offline(receiver.home), sign_in(receiver.home) as clerk:
        listing = clerk.page("/incoming")
        for delivery in deliveries:
            expected = marks[delivery.facts["sign"].partition("/")[0]]
            path = f"/incoming/{delivery.id}"
            assert listing.xpath(f"//tr[th/a/@href='{path}']//*[@data-weak]/text()") == expected
            assert clerk.page(path).xpath("//dd/*[@data-weak]/text()") == expected
            note = (receiver.home / "inbox" / delivery.target / "thong-tin.txt").read_text("utf-8")
            assert find_marks(note.splitlines()[0]) == expected
            assert find_marks(to_pending_delivery(delivery).note or "") == expected
            clerk.post(f"{path}/status", code="03").raise_for_status()
        period = {"from": "01/01/2020", "until": f"{datetime.now(VIETNAM_TIMEZONE):%d/%m/%Y}"}
        book = clerk.http.get("/registers/file", params=period).raise_for_status().content
    rows = [str(row) for row in openpyxl.load_workbook(BytesIO(book)).active.values]
    printed = {name: find_marks(row) for name in marks for row in rows if f"'{name}/" in row}
    assert printed == marks


def test_old_refusals_do_not_hide_a_new_one_from_the_clerk(world: Running, receiver: Office):
    add_link(world.axis)
    make_strict(receiver)
    post_national(world.axis, *(package(document(number)) for number in range(20)))
    post_national(world.axis, package(document("latest")))
    receiver.take(until=lambda: count_refused(world) == 21)
    with serve_offline(receiver.home), sign_in(receiver.home) as clerk:
        assert "latest/" in clerk.page("/incoming").text_content()

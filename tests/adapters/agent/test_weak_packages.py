"""An office receives the weak packages that the axis has accepted, and needs no setting for it."""

from __future__ import annotations

import hashlib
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
from adapters.client.errors import ProblemError
from adapters.client.flows import get_delivery
from adapters.client.trust import Trust
from adapters.client.verification import fetch_trust_statement, open_delivered_package
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError
from axis.store.engine import transaction
from axis.store.tables.trust import CERTIFICATE
from axis.store.trust import increment_registry_version
from axis.trust.pki import init_authority, issue_certificate
from axis.trust.sign import sign_package
from axis.trust.values import SignaturePolicy
from tests.support.agent import Office, states
from tests.support.documents import G22, document, package
from tests.support.installation import certify
from tests.support.mailbox import serve_offline, sign_in
from tests.support.running_axis import Running
from tests.support.weak_packages import add_link, destroy_signature, post_national, set_policy
from tests.trust.test_legacy import today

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
    assert fetch_all(world, weak=[UNSIGNED, UNREGISTERED]) == truth | {"sha1": "client.unverified"}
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
    with world.client("vpcp") as other, pytest.raises(ProblemError):
        other.run(fetch_trust_statement(setup.log_key, delivery="nonsense"))
    with world.client("vpcp") as other:
        about = str(deliveries[0].delivery_id)
        assert other.run(fetch_trust_statement(setup.log_key, delivery=about)) is None


def test_an_agent_receives_what_it_had_refused_once_the_setting_is_gone(
    world: Running, receiver: Office
):
    truth, settings = post_every_kind(world), receiver.home / "agent.toml"
    enrolled = settings.read_text()
    assert "weak" not in enrolled
    for strict in (f"weak = []\n{enrolled}", enrolled.replace("axis = true", "axis = false")):
        settings.write_text(strict)
        expected = ["done"] + ["suspect"] * 6
        receiver.take(until=lambda expected=expected: sorted(states(receiver)) == expected)
        with receiver.agent.open_spool() as spool:
            notes = [each.told for each in spool.list_all(SpooledDelivery) if each.told]
        assert not any("axis " in note.hint for note in notes)  # no command for the sender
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

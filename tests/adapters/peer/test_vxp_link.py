"""A province exchanges documents with the national axis over a VXP link."""

from __future__ import annotations

import asyncio
import json
import random
import re
from datetime import UTC, datetime, timedelta
from hashlib import sha256

import pytest
from msgspec import structs

from adapters.client import Trust
from adapters.peer.process import LinkDirection, PeerLinkManager, create_vxp_client
from axis.envelope.values import BusinessInfo, BusinessType, StatusCode
from axis.errors import AxisError
from axis.services.packages import intake_connection
from axis.services.peers.links import list_peers
from axis.settings import LimitSettings
from axis.trust.sign import sign_package
from axis.trust.values import SignatureWeakness
from tests.adapters.peer.national import G17, LINK, province, with_other_settings
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.installation import certify
from tests.support.national_axis import SETTINGS

__all__ = ["province"]

HOUR = timedelta(hours=1)


def digest(body):
    return sha256(body).digest()


def recall(about, to):
    business = BusinessInfo(doc_type=BusinessType.RECALL, document_id=about.document_id)
    return package(structs.replace(document(99, sender=H41, to=to), business=business))


@with_other_settings
async def test_real_packages_cross_in_both_directions_with_the_real_clients_requests(
    province, shared
):
    nation, folder = province.nation, shared / "data/edxml"
    names = (
        "edoc_new",
        "edoc_update",
        "edoc_replacement",
        "edoc_revocation",
        "status_cancellation_13",
    )
    incoming = [(folder / f"{name}.edxml").read_bytes() for name in names]
    for body in incoming:
        nation.post(body)
        await province.run_link()
    assert {copy.status for copy in nation.select(to=H41)} == {"done"}
    arrived = province.list_deliveries(H41) + province.list_deliveries("28.22.H17")
    originals = {digest(copy.body): copy.original for copy in nation.select()}
    assert {originals[key] for key, _ in arrived} == set(incoming)
    assert province.query("select distinct weak from package") == [("legacy-unsigned",)]

    province.allow_weak("nghean")
    letter, older = document(1, sender=H41, to=(G22,)), document(2, to=(H41,))
    outgoing = [package(letter), status(StatusCode.REGISTERED, older, reporter=H41, target=G22)]
    for body in (*outgoing, recall(letter, (G22,))):
        await province.axis.verdict((await province.axis.submit(body, system="nghean")).package_id)
        await province.run_link()
    assert [copy.original for copy in nation.select(to=G22)] == [*outgoing, recall(letter, (G22,))]

    async with create_vxp_client(
        province.axis.settings, list_peers(province.axis.engine)[0]
    ) as client:
        await client.fetch(nation.select(to=H41)[0].id, limit=10**8)
    lines = (shared / "data/vxp/requests.jsonl").read_text().splitlines()
    recorded = {}
    for request in map(json.loads, lines):
        recorded.setdefault((request["method"], request["path"]), dict(request["headers"]))
    assert len({path for _, path, *_ in nation.requests}) == 7
    for method, path, headers, _ in nation.requests:
        real = recorded[method, path]
        names = [name for name in headers if name.startswith("Xroad")]
        assert set(names) <= real.keys()
        assert path != "/sendEdoc" or len(names) == sum(n.startswith("Xroad") for n in real)
        for name in ("Content-Type", "XroadVnpt-version", "XroadVnpt-systemid"):
            assert headers[name] == real[name]
        assert re.fullmatch(r"\d{8}T\d{6}\+0\d{3}", headers["XroadVnpt-timestamp"])


async def test_only_the_link_may_use_an_unknown_signer_and_never_for_a_local_office(province):
    axis, nation, now = province.axis, province.nation, datetime.now(UTC)
    nation.behaviour = SETTINGS["keeps-bytes"]
    stranger = certify(axis.engine, axis.settings.path("certs"), G17, now=now, register=False)
    letters = [sign_package(package(document(n, sender=G17)), stranger) for n in (1, 2, 3)]
    nation.post(letters[0])
    nation.post(letters[1].replace(b"Subject>", b"Subject>x", 1))
    nation.post(package(document(4, sender=H14)))
    await province.run_link(2)
    assert [copy.status for copy in nation.select()] == ["done", "done", "initial"]
    marks = "select weak, certificate is null from package where accepted order by weak"
    assert province.query(marks) == [("legacy-unregistered", False), ("legacy-unsigned", True)]
    leaves = [leaf for (leaf,) in province.query("select leaf from ledger_inbox")]
    assert sum(b'"signature":"signature.digest-mismatch"' in leaf for leaf in leaves) == 1
    assert province.list_held() == ["sender.not-of-system"]
    ticket = await axis.submit(letters[2], system=LINK)
    assert (await axis.verdict(ticket.package_id)).refusal.code == "certificate.unregistered"
    with pytest.raises(AxisError):
        Trust().open(letters[0], at=now)
    lenient = Trust(weak=[SignatureWeakness.UNREGISTERED])
    assert lenient.open(letters[0], at=now)[1].weak is SignatureWeakness.UNREGISTERED

    held = nation.select(status="initial")[0]
    assert "doctor.peer-held" in province.diagnose(HOUR)
    assert held.id in (await asyncio.to_thread(call, axis, "peer", "held")).stdout
    for words, expected in (((), "initial"), (("--yes",), "fail")):
        await asyncio.to_thread(call, axis, "peer", "refuse", LINK, held.id, *words)
        assert held.status == expected
    for link, code in ((LINK, "peer.not-held"), ("other", "peer.not-vxp")):
        assert call(axis, "peer", "refuse", link, "1").exception.code == code
    words = ("peer", "add", LINK, "--url", nation.url, "--token-file", "token")
    for more in ((), ("--protocol", "vxp")):
        assert call(axis, *words, *more).exception.code == "peer.options"


@with_other_settings
async def test_a_package_waits_at_the_national_axis_until_its_problem_is_corrected(province):
    axis, nation = province.axis, province.nation
    await province.run_link()
    province.allow_weak(days=-1)
    axis.settings = structs.replace(axis.settings, limits=LimitSettings(package_bytes=50_000))
    nation.client_offices.add(G17)
    nation.post(package(document(1, sender="G99.1")))
    nation.post(package(document(2), random.Random(1).randbytes(60_000)))
    nation.post(package(document(3, to=(H41, G17))))
    await province.run_link(2)
    assert [copy.status for copy in nation.select()] == ["initial"] * 4
    assert "doctor.peer-policy" in province.diagnose(HOUR)

    province.allow_weak()
    await province.run_link()
    expected = ["peer.not-served", "peer.response-too-large", "sender.unknown-office"]
    assert sorted(province.list_held()) == expected
    nation.offices.append({"code": "G99.1", "name": "Cục Mới"})
    axis.settings = structs.replace(axis.settings, limits=LimitSettings())
    province.assign("khac", G17)
    later = datetime.now(UTC) + timedelta(minutes=11)
    links = PeerLinkManager(axis.engine, axis.settings, axis.sealer, clock=lambda: later)
    await links._run_direction_once(list_peers(axis.engine)[0], LinkDirection.OFFICES)
    await province.run_link(3)
    assert not nation.list_unconfirmed()
    assert (len(province.list_deliveries(H41)), len(province.list_deliveries(G17))) == (3, 1)
    assert province.diagnose() == {"doctor.peer-unlisted"}


@pytest.mark.parametrize(
    ("faults", "copies", "duplicates"),
    [
        ({"sendEdoc": "lose"}, 1, 0),
        ({"sendEdoc": "lose", "getSentEdocList": "page"}, 2, 1),
        ({"sendEdoc": "empty"}, 1, 1),
    ],
)
@with_other_settings
async def test_a_lost_response_is_looked_up_or_recorded(province, faults, copies, duplicates):
    nation, faults_at_first, faults = province.nation, faults, dict(faults)
    nation.fault = lambda operation: faults.pop(operation, None)
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link()
    assert province.query("select code from peer_refusal") == [("peer.no-answer",)]
    assert province.list_outcomes(G22) == [("fetched", "national-unknown")]
    await province.run_link(2)
    if nation.behaviour.sent_list == "missing" and faults_at_first == {"sendEdoc": "lose"}:
        copies, duplicates = 2, 1
    assert len(nation.select()) == copies
    assert province.count_entries("possible-duplicate") == duplicates
    assert province.list_outcomes(G22) == [("fetched", "national-axis")]


@with_other_settings
async def test_a_similar_package_is_never_taken_for_the_lost_one(province):
    nation, older, faults = province.nation, document(1), ["lose", "drop"]
    nation.fault = lambda operation: faults.pop(0) if operation == "sendEdoc" and faults else None
    for code in (StatusCode.ARRIVED, StatusCode.REGISTERED):
        await province.send(status(code, older, reporter=H41, target=G22))
    await province.run_link(3)
    assert len({copy.original for copy in nation.select()}) == 2


@with_other_settings
async def test_an_unknown_error_number_may_have_left_a_copy(province, monkeypatch):
    nation, store = province.nation, province.nation._send_edoc
    failure = {"status": "FAIL", "ErrorCode": "504", "DocId": ""}
    monkeypatch.setattr(nation, "_send_edoc", lambda *given: store(*given) | failure)
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link(2)
    assert len(nation.select()) == (2 if nation.behaviour.sent_list == "missing" else 1)
    assert province.count_entries("possible-duplicate") == len(nation.select()) - 1


@with_other_settings
async def test_statuses_leave_in_order_after_a_failure(province):
    nation, older, faults = province.nation, document(1), ["page"]
    nation.fault = lambda operation: faults.pop() if operation == "sendEdoc" and faults else None
    for code in (StatusCode.ARRIVED, StatusCode.REGISTERED):
        await province.send(status(code, older, reporter=H41, target=G22))
    await province.run_link(3)
    assert [re.search(rb"StatusCode>(\d+)", c.body)[1] for c in nation.select()] == [b"01", b"03"]


@with_other_settings
async def test_a_recall_waits_for_its_document_and_a_later_copy_is_delivered(province, monkeypatch):
    nation, letter, answer = province.nation, document(1, to=(H41,)), province.nation.answer
    business = BusinessInfo(doc_type=BusinessType.RECALL, document_id=letter.document_id)
    withdrawal = package(structs.replace(document(2, to=(H41,)), business=business))
    for body in (package(letter), withdrawal):
        nation.post(body)
    first = nation.select()[0].id
    with monkeypatch.context() as patch:
        patch.setattr(
            nation,
            "answer",
            lambda name, headers, body: (
                (200, b"<html>")
                if headers.get("XroadVnpt-docId") == first
                else answer(name, headers, body)
            ),
        )
        await province.run_link()
    assert sorted(province.list_held()) == ["peer.awaits-earlier", "peer.no-answer"]
    await province.run_link(2)
    original = digest(nation.copies[first].body)
    assert dict(province.list_deliveries(H41))[original] == "recalled"
    nation.post(package(letter))
    nation.select()[-1].at = "2020-01-01 00:00:00"
    await province.run_link()
    assert dict(province.list_deliveries(H41))[original] == "routed"


@with_other_settings
async def test_another_package_with_our_header_is_not_taken_for_ours(province):
    letter = document(1, sender=H41, to=(G22, H14))
    await province.send(package(letter))
    await province.run_link(2)
    province.nation.post(package(letter, b"%PDF-1.4 corrected"))
    await province.run_link(2)
    assert province.list_held() == ["sender.not-of-system"]


@with_other_settings
async def test_an_error_page_means_that_the_link_is_down(province):
    nation, letter = province.nation, document(1, sender=H41, to=(G22, G17))
    nation.fault = lambda _: "page"
    await province.send(package(letter))
    # The directions run concurrently, and the list is not requested once another one has failed.
    (peer,) = list_peers(province.axis.engine)
    await province.links._run_direction_once(peer, LinkDirection.OFFICES)
    await province.run_link()
    assert {"doctor.peer-down", "doctor.peer-offices"} <= province.diagnose(HOUR)
    await province.send(recall(letter, (G17,)))
    nation.fault = lambda _: None
    nation.client_offices.remove(H41)
    await province.run_link()
    assert province.query("select distinct code from peer_refusal") == [("peer.refused",)]
    nation.client_offices.add(H41)
    await province.run_link(2)
    assert len(nation.select(to=G22)) == 1
    assert province.count_entries("possible-copy") >= 1
    assert province.count_entries("possible-duplicate") == 0

    province.axis.settings.path("secret").write_text("wrong")
    with pytest.raises(AxisError) as raised:
        await province.links.run_once(list_peers(province.axis.engine)[0])
    is_hidden = nation.behaviour.refusal_status in {403, 413}
    assert raised.value.code == ("peer.refused" if is_hidden else "peer.unreachable")


@with_other_settings
async def test_statuses_about_documents_from_before_the_move_are_relayed(province):
    nation, sent_before = province.nation, document(1, sender=H41, to=(G22, H14))
    nation.post(status(StatusCode.ASSIGNED, sent_before, reporter=G22, target=H41))
    await province.run_link()
    assert len(province.list_deliveries(H41)) == 1
    local = await province.send(
        status(StatusCode.ARRIVED, sent_before, reporter=H14, target=H41), H14
    )
    assert local.accepted
    today = structs.replace(
        sent_before, document_id=f"{H41},{datetime.now(UTC) + 24 * HOUR:%Y/%m/%d},1/CV"
    )
    local = await province.send(status(StatusCode.ARRIVED, today, reporter=H14, target=H41), H14)
    assert local.refusal.code == "status.unknown-document"


@with_other_settings
async def test_a_message_that_is_not_edxml_is_refused(province):
    await province.send(package(document(1, sender=H41, to=(G22,))))
    province.query("update package set kind = 'task'")
    await province.run_link()
    assert province.list_deliveries(G22)[0][1] == "refused"
    assert any(
        "peer.edxml-only" in str(row) for row in province.query("select opening from ledger_inbox")
    )
    assert not province.nation.select()


async def test_a_link_keeps_one_publisher_and_replaces_it_after_a_loss(province, monkeypatch):
    opened, open_channel = [], intake_connection.open_channel

    async def remember(connection, **options):
        opened.append(connection)
        return await open_channel(connection, **options)

    monkeypatch.setattr(intake_connection, "open_channel", remember)
    link = asyncio.create_task(province.links.run(stop := asyncio.Event()))
    try:
        for number, connections in enumerate((1, 1, 2), 1):
            if connections > len(opened) > 0:
                await opened[0].close()
            province.nation.post(package(document(number, to=(H41,))))
            async with asyncio.timeout(60):
                while province.nation.list_unconfirmed():
                    await asyncio.sleep(0.05)
            assert (len(opened), len(province.list_deliveries(H41))) == (connections, number)
    finally:
        stop.set()
        await link
    assert all(connection.is_closed for connection in opened)

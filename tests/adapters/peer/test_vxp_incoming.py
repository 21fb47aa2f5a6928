"""An incoming package has its effect once, and none is lost without an operator's decision."""

from __future__ import annotations

import asyncio
import itertools
import re
import threading
from datetime import UTC, datetime, timedelta
from hashlib import sha256

import pytest
from msgspec import structs

from adapters.peer import vxp_receiving as receiver
from axis.envelope.values import BusinessInfo, BusinessType, StatusCode
from axis.operations.doctor.peers import check_peers
from axis.operations.doctor.values import CheckContext, CheckFindings, get_problem_subject
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    list_pending_deliveries,
    refuse_delivery,
)
from axis.services.peers import vxp_receiving
from axis.store.engine import transaction
from axis.store.retention import list_purgeable_bodies
from tests.adapters.peer.national import LINK, province, with_other_settings
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.installation import SYSTEM_OF

__all__ = ["province"]


def list_waiting(province, office=H41):
    found = list_pending_deliveries(province.axis.engine, SYSTEM_OF[office])
    return [each.delivery.id for each in found if each.delivery.address == office]


def take(province, office=H41, *, refuses=False):
    """Let an office's system fetch its mailbox, and return the number of packages."""
    axis, waiting = province.axis, list_waiting(province, office)
    for key in waiting:
        given = {"delivery_id": key, "system_id": SYSTEM_OF[office], "now": datetime.now(UTC)}
        fetch_delivery(axis.engine, axis.bodies, axis.sealer, **given)
        if refuses:
            refuse_delivery(axis.engine, axis.sealer, why="disk full", **given)
        else:
            confirm_delivery(axis.engine, axis.sealer, **given)
    return len(waiting)


def count_downloads(nation):
    return sum(path in {"/downloadEdoc", "/getEdoc"} for _, path, *_ in nation.requests)


@with_other_settings
async def test_copies_with_different_bytes_reach_each_office_once(province):
    nation, letter = province.nation, document(1, to=(H41, H14))
    for _ in range(2):
        nation.post(package(letter))
    await province.run_link()
    nation.post(package(letter))
    nation.post(package(letter, b"%PDF-1.4 corrected"))
    await province.run_link(3)
    assert [take(province, office) for office in (H41, H14)] == [2, 2]
    assert {copy.status for copy in nation.select()} == {"done"}
    assert count_downloads(nation) == len(nation.select())


async def test_a_late_first_copy_does_not_reopen_what_an_office_has_refused(province):
    nation = province.nation
    nation.client_offices.remove(H14)
    nation.post(package(document(1, to=(H41, H14))))
    await province.run_link()
    assert (take(province, refuses=True), take(province, H14)) == (1, 0)
    nation.client_offices.add(H14)
    await province.run_link(2)
    assert (take(province), take(province, H14)) == (0, 1)
    assert province.list_held() == ["peer.not-delivered-here"]


@with_other_settings
async def test_an_unacceptable_package_is_kept_until_an_operator_decides(province):
    axis, nation = province.axis, province.nation
    nation.post(b"no XML", like=package(document(1)))
    nation.post(package(document(2, sender="G99.1")))
    broken, unknown = nation.select()
    await province.run_link(4)
    assert [copy.status for copy in nation.select()] == ["initial", "initial"]
    assert "doctor.peer-held" in province.diagnose()
    assert "axis peer held" in (await province.call("stuck")).stderr
    assert count_downloads(nation) == 6
    assert axis.count("package") == 2
    with transaction(axis.engine) as connection:
        later = datetime.now(UTC) + timedelta(days=1)
        assert not list_purgeable_bodies(
            connection, kind=None, accepted=False, before=later, limit=9
        )

    for copy in (broken, unknown):
        await province.call("peer", "refuse", LINK, copy.id, "--yes")
    await province.run_link()
    assert [copy.status for copy in nation.select()] == ["fail", "fail"]
    assert "doctor.peer-held" not in province.diagnose()
    (link,) = await province.read_rows("peer", "status")
    assert (link["held"], link["given_up"]) == (0, 2)
    assert [row["is_kept"] for row in await province.read_rows("peer", "held", "--all")] == [
        True
    ] * 2

    nation.offices.append({"code": "G99.1", "name": "Cục Mới"})
    await province.call("peer", "sync", LINK)
    await province.call("peer", "retry", LINK, unknown.id)
    await province.run_link()
    assert (take(province), unknown.status, broken.status) == (1, "done", "fail")


async def test_a_held_package_arrives_although_the_national_axis_has_dropped_it(province):
    nation = province.nation
    province.allow_weak(days=-1)
    nation.post(package(document(1)))
    await province.run_link()
    nation.copies.clear()
    await province.run_link()
    assert province.list_held() == ["signature.missing"]
    province.allow_weak()
    await province.run_link()
    assert (take(province), province.list_held()) == (1, [])


async def test_a_confirmation_whose_answer_is_lost_leaves_nothing_held(province):
    nation = province.nation
    nation.fault = lambda operation: "lose" if operation == "updateStatus" else None
    nation.post(package(document(1)))
    await province.run_link()
    assert province.list_held() == ["peer.no-answer"]
    nation.copies.clear()
    nation.fault = lambda _: None
    await province.run_link()
    assert (take(province), province.list_held()) == (1, [])


async def test_a_row_without_a_usable_id_is_shown(province):
    province.nation.post(package(document(1)))
    province.nation.select()[0].id = "mã lạ"
    await province.run_link(2)
    (held,) = await province.read_rows("peer", "held")
    assert (held["code"], held["sender"], held["is_kept"]) == ("peer.unusable-id", G22, False)
    refusal = await province.call("peer", "refuse", LINK, held["doc_id"], "--yes")
    assert refusal.exception.code == "peer.report-refused"
    await province.call("peer", "refuse", LINK, held["doc_id"], "--yes", "--no-report")
    await province.run_link()
    assert province.list_held() == []


@with_other_settings
@pytest.mark.parametrize("remedy", ["retry", "refuse", "resend"])
async def test_a_local_failure_is_the_operators_duty_until_it_is_settled(province, remedy):
    nation, letter = province.nation, package(document(1, to=(H41, H14)))
    nation.post(letter)
    await province.run_link()
    assert (take(province, refuses=True), take(province, H14)) == (1, 1)
    await province.run_link(2)
    copy = nation.select(to=H41)[0]
    (held,) = await province.read_rows("peer", "held")
    assert (held["doc_id"], held["state"], held["recipients"]) == (copy.id, "undelivered", H41)
    assert "doctor.peer-undelivered" in province.diagnose(timedelta(days=20))
    assert [row["owner"] for row in await province.read_rows("stuck")] == ["operator"]

    if remedy == "resend":
        nation.post(letter)
    else:
        await province.call("peer", remedy, LINK, copy.id, *["--yes"] * (remedy == "refuse"))
    await province.run_link(2)
    assert (take(province), take(province, H14)) == (remedy != "refuse", 0)
    assert copy.status == ("fail" if remedy == "refuse" else "done")
    assert province.list_held() == []
    assert {row["owner"] for row in await province.read_rows("stuck")} <= {"sender"}
    await province.run_link()
    assert province.axis.count("peer_received_item", "is_watched") == 0


async def test_an_expired_national_letter_is_the_operators_duty(province):
    axis, later = province.axis, datetime.now(UTC) + timedelta(days=100)
    province.nation.post(package(document(1)))
    await province.run_link()
    DeliveryScheduler(
        engine=axis.engine, settings=axis.settings.clock, sealer=axis.sealer, clock=lambda: later
    ).expire_deliveries()
    await province.run_link()
    assert province.list_held() == ["peer.not-delivered-here"]


@with_other_settings
async def test_a_repeated_listing_does_not_bring_a_returned_letter_back(province):
    nation, letter = province.nation, document(1, to=(H41,))
    nation.fault = lambda operation: "drop" if operation == "updateStatus" else None
    nation.post(package(letter))
    await province.run_link()
    assert take(province) == 1
    await province.send(status(StatusCode.REFUSED, letter, reporter=H41, target=G22))
    nation.fault = lambda _: None
    await province.run_link(2)
    assert (nation.select(to=H41)[0].status, take(province), province.list_held()) == (
        "done",
        0,
        [],
    )


async def test_a_resubmission_is_confirmed_only_after_the_relay_has_applied_it(
    province, monkeypatch
):
    nation, letter = province.nation, package(document(1, to=(H41,)))
    nation.post(letter)
    await province.run_link()
    take(province, refuses=True)
    nation.post(letter)
    with monkeypatch.context() as patch:  # as if RabbitMQ had confirmed the notice and lost it
        patch.setattr(
            "axis.broker.publisher.NoticePublisher.publish", lambda *_, **__: asyncio.sleep(0)
        )
        patch.setattr(vxp_receiving, "_VERDICT_TIMEOUT_S", 0)
        await province.run_link()
    assert [copy.status for copy in nation.select()] == ["done", "initial"]
    assert "peer.not-validated" in province.list_held()
    await province.run_link()
    assert ([copy.status for copy in nation.select()], take(province)) == (["done", "done"], 1)


async def test_a_resend_reaches_an_office_that_the_list_names_by_its_other_code(province):
    nation, letter = province.nation, package(document(1, to=(H41,)))
    for refuses in (True, False):
        nation.post(letter)
        nation.select()[-1].to = "H41"
        await province.run_link()
        assert take(province, refuses=refuses) == 1


@pytest.mark.parametrize(
    "loss", ["update peer_send set meaning = null", "delete from peer_send"], ids=["1.0", "restore"]
)
async def test_our_own_package_is_recognised_without_a_recorded_meaning(province, loss):
    nation = province.nation
    nation.client_offices.remove(H14)
    await province.send(package(document(1, sender=H41, to=(G22, H14))))
    nation.unlisted.add(H14)
    await province.run_link()
    province.query(loss)
    nation.client_offices.add(H14)
    await province.run_link()
    assert (nation.select(to=H14)[0].status, take(province, H14)) == ("done", 1)


async def test_our_own_package_is_recognised_without_the_values_that_were_dropped(province):
    letter = package(document(1, sender=H41, to=(G22, H14)))
    letter = re.sub(rb"(?<=Priority>)0", b" 2 ", letter)
    await province.send(re.sub(rb"(PromulgationDate>\d+)/(\d+)/", rb"\1-\2-", letter))
    await province.run_link(2)
    assert (province.nation.select(to=H14)[0].status, take(province, H14)) == ("done", 1)


@pytest.mark.parametrize(
    ("markup", "is_converted"),
    [
        (b"<Boundary>TWF1</Boundary><ContentId>a</ContentId><ContentType>b</ContentType>", False),
        (b"<!-- template --><Vendor>Mau</Vendor>", True),
    ],
)
async def test_what_only_the_governments_library_reads_arrives_and_is_kept(
    province, markup, is_converted
):
    nation, letter = province.nation, package(document(1, to=(H41, H14)))
    body = re.sub(rb"(?=<edXML:edXMLEnvelope)", markup, letter)
    nation.post(body, like=letter)
    await province.run_link()
    assert ({copy.status for copy in nation.select()}, take(province)) == ({"done"}, 1)
    assert province.axis.bodies.read(sha256(body).digest()) == body != letter
    leaves = b"".join(leaf for (leaf,) in province.query("select leaf from ledger_inbox"))
    assert (f'"converted":"{sha256(body).hexdigest()}"'.encode() in leaves) == is_converted
    ((package_id,),) = province.query("select id from package where accepted")
    assert ("converted" in (await province.call("trace", str(package_id))).stdout) == is_converted


async def test_a_damaged_download_is_repeated_until_it_is_whole(province):
    nation, letter = province.nation, package(document(1))
    nation.post(letter[:-200], like=letter)
    await province.run_link(4)
    nation.select()[0].body = letter
    await province.run_link()
    assert (take(province), province.list_held()) == (1, [])


@pytest.mark.parametrize("at", ["2026-03-02 08:00:00", "unknown"])
async def test_a_recall_that_is_listed_before_its_letter_stops_it(province, at):
    nation, letter = province.nation, document(1)
    business = BusinessInfo(doc_type=BusinessType.RECALL, document_id=letter.document_id)
    for envelope in (structs.replace(document(2), business=business), letter):
        nation.post(package(envelope))
        nation.select()[-1].at = at
    await province.run_link()
    assert (
        dict(province.list_deliveries(H41))[sha256(nation.select()[1].body).digest()] == "recalled"
    )


async def test_each_further_trouble_has_an_alert_of_its_own(province):
    axis, subjects = province.axis, []
    for number in (1, 2, 3):
        province.nation.post(package(document(number, sender="G99.1")))
        await province.run_link()
        findings = CheckFindings()
        check_peers(CheckContext(axis.settings, axis.engine, lambda: datetime.now(UTC)), findings)
        subjects.append({(each.code, get_problem_subject(each)) for each in findings.troubles})
    new = [after - before for before, after in itertools.pairwise(subjects)]
    assert new == [
        {("doctor.peer-further-failure", copy.id)} for copy in province.nation.select()[1:]
    ]


async def test_a_link_occupies_one_thread_with_reading_packages(province, monkeypatch):
    read, reading, counts = receiver.read_meaning, [], []
    downloaded = threading.Event()

    def read_after_all_downloads(*args):
        reading.append(1)
        counts.append(len(reading))
        downloaded.wait(60)
        try:
            return read(*args)
        finally:
            reading.pop()

    stream, streamed = receiver.VxpReceiver._stream, []

    async def count_download(*args):
        streamed.append(await stream(*args))
        if len(streamed) == 4:
            downloaded.set()
        return streamed[-1]

    monkeypatch.setattr(receiver, "read_meaning", read_after_all_downloads)
    monkeypatch.setattr(receiver.VxpReceiver, "_stream", count_download)
    for number in range(1, 5):
        province.nation.post(package(document(number, to=(H41,))))
    await province.run_link()
    assert (counts, take(province)) == ([1] * 4, 4)

"""An office moves to this axis or back while its documents are under way. H14 is that office."""

from __future__ import annotations

import itertools
import json
import random
from collections import Counter
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from xml.etree import ElementTree as ET

import pytest
from msgspec import structs

from adapters.peer.process import LinkDirection
from axis.delivery.national import reports
from axis.delivery.transport.states import DeliveryState
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    ReceiverChange,
    ReceiverType,
    StatusCode,
)
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    list_pending_deliveries,
)
from axis.services.peers.links import list_peers
from axis.store.engine import transaction
from axis.store.invariants import INVARIANT_QUERIES, find_invariant_violations
from tests.adapters.peer.national import A80, G17, LINK, province, with_other_settings
from tests.adapters.peer.test_vxp_outcomes import change, read_recipient, read_sent_row
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.installation import SYSTEM_OF
from tests.support.national_axis import RefusalError
from tests.support.restorable_axis import state_gap

__all__ = ["province"]


def name_package(body):
    """Return a package's number, or the code of a status with its document's number."""
    header = ET.fromstring(body).find(".//{*}MessageHeader")
    if code := header.findtext("{*}StatusCode"):
        return f"{code} {header.findtext('{*}ResponseFor/{*}Code').partition('/')[0]}"
    return header.findtext("{*}Code/{*}CodeNumber")


class Scene:
    """The offices and their systems. An office can have a system at each of the two axes."""

    def __init__(self, province):
        self.province, self.nation, self.axis = province, province.nation, province.axis
        self.nation.unlisted |= {H41, H14}
        self.taken = {code: Counter() for code in (H41, H14, G22, G17)}
        self.scheduler = DeliveryScheduler(
            engine=self.axis.engine,
            settings=self.axis.settings.clock,
            sealer=self.axis.sealer,
            clock=lambda: datetime.now(UTC),
        )

    def assign(self, office=H14, *, here):
        self.province.assign(SYSTEM_OF[office] if here else LINK, office)
        self.scheduler.release_deliveries()

    def register(self, office=H14, *, here):
        offices = self.nation.client_offices
        (offices.add if here else offices.discard)(office)

    def move(self, *offices, here):
        for office in offices or (H14,):
            self.assign(office, here=here)
            self.register(office, here=here)

    def collect(self, office=H14):
        """Fetch an office's pending packages at both axes, and count all that it has received."""
        axis, system, taken = self.axis, SYSTEM_OF[office], self.taken[office]
        for listed in list_pending_deliveries(axis.engine, system):
            if listed.delivery.address == office:
                given = {
                    "delivery_id": listed.delivery.id,
                    "system_id": system,
                    "now": datetime.now(UTC),
                }
                _, body = fetch_delivery(axis.engine, axis.bodies, axis.sealer, **given)
                confirm_delivery(axis.engine, axis.sealer, **given)
                taken[name_package(body)] += 1
        if office not in self.nation.client_offices:
            for copy in self.nation.select(to=office, status="initial"):
                copy.status = "done"
                taken[name_package(copy.original)] += 1
        return dict(taken)

    async def settle(self, rounds=2):
        for _ in range(rounds):
            self.scheduler.release_deliveries()
            await self.province.run_link()

    async def send(self, body, sender):
        sent = await self.province.send(body, sender)
        assert sent.accepted, sent.refusal
        return sent

    def list_recorded_duplicates(self):
        """Return the numbers of the packages that the ledger says an office may have twice."""
        numbers = dict(self.province.query("select id::text, sign from package"))
        leaves = self.province.query("select package_id::text, leaf from ledger_inbox")
        return {
            numbers[key].partition("/")[0]
            for key, leaf in leaves
            if json.loads(bytes(leaf)).get("reason") == "possible-duplicate"
        }

    def assert_consistent(self):
        with transaction(self.axis.engine) as connection:
            assert not [n for n in INVARIANT_QUERIES if find_invariant_violations(connection, n)]


@pytest.fixture
def scene(province):
    return Scene(province)


def recall(about, to, number=99):
    return change(about, BusinessType.RECALL, to, number, sender=about.sender.organ_id)


def update(about, to, kind, office):
    receivers = (ReceiverChange(organ_id=office, receiver_type=kind),)
    flags = {"document_info": False, "document_receiver": True, "receivers": receivers}
    return change(about, BusinessType.UPDATE, to, sender=about.sender.organ_id, **flags)


@pytest.mark.slow
@pytest.mark.parametrize(
    "here", [True, pytest.param(False, marks=pytest.mark.slow)], ids=["here", "back"]
)
@pytest.mark.parametrize("first", ["assign", pytest.param("register", marks=pytest.mark.slow)])
@with_other_settings
async def test_each_package_arrives_once_or_its_duplicate_is_recorded(scene, here, first):
    province, numbers, expected = (
        scene.province,
        itertools.count(1),
        {c: set() for c in scene.taken},
    )
    chance = random.Random(f"{here} {first}")
    if here:
        scene.move(here=False)

    async def write():
        lists = [(H41, (H14,)), (H41, (H14, G22)), (G22, (H14,)), (G22, (H41, H14))]
        lists += [] if H14 in scene.nation.client_offices else [(H14, (H41,))]
        for sender, to in chance.sample(lists, len(lists)):
            body = package(document(number := next(numbers), sender=sender, to=to))
            await scene.send(body, H41) if sender == H41 else scene.nation.post(body)
            for office in to:
                expected[office].add(str(number))

    for step in (first, *{"assign", "register"} - {first}, None):
        await write()
        await scene.settle()
        scene.collect()
        await write()
        await scene.settle(1)
        await write()
        if step:
            getattr(scene, step)(here=here)
    for _ in range(3):
        await scene.settle()
        province.let_time_pass()
        received = {office: scene.collect(office) for office in expected}
    assert {office: set(found) for office, found in received.items()} == expected
    twice = {number for found in received.values() for number, n in found.items() if n > 1}
    assert twice <= scene.list_recorded_duplicates()
    assert set(received[H41].values()) == {1}
    assert province.list_held() in ([], ["peer.left-to-other-axis"] * len(province.list_held()))
    assert first == "register" or not province.list_held()
    scene.assert_consistent()


async def test_an_imported_office_is_reached_through_the_link_and_gets_no_old_circular(scene):
    province, commune = scene.province, "000.09.09.H41"
    scene.nation.offices.append({"code": commune, "name": "UBND xã chưa kết nối"})
    scene.nation.post(package(document(1, to=(H41, commune))))
    await scene.send(package(document(2, sender=H41, to=(commune,))), H41)
    await scene.settle()
    assert [name_package(copy.original) for copy in scene.nation.select(to=commune)] == ["1", "2"]
    for copy in scene.nation.select(to=commune):
        copy.status = "done"
    province.assign("khac", commune)
    scene.register(commune, here=True)
    await scene.settle()
    assert province.list_outcomes(commune) == [("confirmed", "reported")]


async def test_a_letter_and_a_status_that_wait_at_the_national_axis_follow_their_office(scene):
    scene.move(here=False)
    scene.nation.post(package(task := document(1, sender=H14, to=(H41,))))
    await scene.settle(1)
    scene.collect(H41)
    await scene.send(status(StatusCode.REGISTERED, task, reporter=H41, target=H14), H41)
    sent = await scene.send(package(document(2, sender=H41, to=(H14,))), H41)
    await scene.settle(1)
    scene.move(here=True)
    await scene.settle()
    assert (await read_recipient(scene.province, sent, H14))["reception"] == "in-transit"
    assert scene.collect() == {"03 1": 1, "2": 1}
    assert (scene.province.list_held(), scene.list_recorded_duplicates()) == ([], set())


@pytest.mark.parametrize("is_recalled_first", [True, False])
async def test_a_letter_that_is_recalled_on_its_way_is_stopped_after_the_move(
    scene, is_recalled_first
):
    scene.move(here=False)
    sent = await scene.send(package(letter := document(1, sender=H41, to=(H14,))), H41)
    await scene.settle(1)
    if not is_recalled_first:
        scene.move(here=True)
    await scene.send(recall(letter, (H14,)), H41)
    await scene.settle(1)
    scene.move(here=True)
    await scene.settle()
    assert scene.collect() == {"99": 1}
    state = await read_recipient(scene.province, sent, H14)
    assert (state["reception"], state["requests"][0]["outcome"]) == ("recalled", "stopped")
    scene.assert_consistent()


async def test_a_letter_that_the_national_axis_refuses_is_delivered_here_after_the_move(scene):
    scene.move(here=False)
    scene.nation.unknown = {H14}
    await scene.send(package(document(1, sender=H41, to=(H14,))), H41)
    await scene.settle(1)
    scene.assign(here=True)
    assert scene.collect() == {"1": 1}


async def test_a_held_circular_and_its_recall_apply_as_soon_as_the_office_is_assigned(scene):
    province = scene.province
    scene.assign(here=False)
    scene.nation.post(package(letter := document(1, to=(H41, H14))))
    await scene.settle(1)
    scene.nation.post(recall(letter, (H41, H14)))
    await scene.settle(1)
    assert province.list_held() == ["peer.not-served"] * 2
    province.query("update peer_held_item set again_at = again_at + interval '10 minutes'")
    scene.assign(here=True)
    await province.links.run_once(list_peers(scene.axis.engine)[0])
    assert (scene.collect(), province.list_held()) == ({"99": 1}, [])


async def test_offices_answer_and_recall_what_they_exchanged_before_the_move(scene):
    nation, commune = scene.nation, "28.22.H17"
    scene.move(H41, H14, here=False)
    known = document(1, sender=H41, to=(commune, H14, G22))
    unknown = document(2, sender=H41, to=(H14, G22))
    nation.post(package(known))
    nation.post(package(unknown))
    await scene.settle(1)
    scene.collect()
    scene.move(H41, H14, here=True)
    for number, task in enumerate((known, unknown), 91):
        await scene.send(status(StatusCode.COMPLETED, task, reporter=H14, target=H41), H14)
        await scene.send(status(StatusCode.RECALL_REQUESTED, task, reporter=H41, target=G22), H41)
        await scene.send(recall(task, (H14, G22), number), H41)
        await scene.send(status(StatusCode.CHANGE_AGREED, task, reporter=H14, target=H41), H14)
    await scene.settle()
    assert set(scene.collect(H41)) == {"06 1", "06 2", "15 1", "15 2"}
    assert scene.collect() == dict.fromkeys(("1", "2", "91", "92"), 1)
    assert scene.collect(G22) == dict.fromkeys(("1", "2", "13 1", "13 2", "91", "92"), 1)


async def test_a_repair_records_the_copy_that_a_lost_move_has_let_in(scene):
    letter = document(1, sender=H41, to=(H14,))
    bodies = package(letter), change(letter, BusinessType.UPDATE, (H14,), 2)
    scene.move(H41, here=False)
    for body in bodies:
        scene.nation.post(body)
    await scene.settle(1)
    state_gap(scene.axis, since=datetime.now(UTC))
    scene.move(H41, here=True)
    for body in bodies:
        await scene.send(body, H41)
    assert scene.list_recorded_duplicates() == {"1", "2"}
    scene.assert_consistent()


async def test_a_status_counts_although_the_earlier_ones_went_through_the_other_axis(scene):
    scene.move(here=False)
    sent = await scene.send(package(task := document(1, sender=H41, to=(H14,))), H41)
    await scene.settle(1)
    scene.collect()
    scene.move(here=True)
    await scene.send(status(StatusCode.COMPLETED, task, reporter=H14, target=H41), H14)
    state = await read_recipient(scene.province, sent, H14)
    assert (state["reception"], state["status_code"]) == ("received", "06")

    await scene.send(package(later := document(2, sender=H41, to=(H14,))), H41)
    await scene.send(package(other := document(3, sender=H41, to=(G22,))), H41)
    scene.collect()
    for about, code in ((later, "status.before-registration"), (other, "status.not-addressed")):
        report = status(StatusCode.COMPLETED, about, reporter=H14, target=H41)
        assert (await scene.province.send(report, H14)).refusal.code == code


async def test_the_link_sends_for_a_local_office_only_until_its_registration_shows(scene):
    nation = scene.nation
    scene.move(here=False)
    nation.post(package(document(1, sender=H14, to=(H41,))))
    scene.assign(here=True)
    nation.post(package(document(2, sender=H14, to=(H41,))))
    scene.register(here=True)
    await scene.send(package(document(3, sender=H14, to=(G22,))), H14)
    # A round uploads and downloads at the same time, and only this upload shows the registration.
    link = list_peers(scene.axis.engine)[0]
    assert await scene.province.links._run_direction_once(link, LinkDirection.ONWARD) == 1
    nation.post(package(document(4, sender=H14, to=(H41,))))
    (late,) = nation.select(number="4/VPCP-TTĐT")
    late.at = f"{datetime.now(UTC) + timedelta(hours=7, minutes=5):%Y-%m-%d %H:%M:%S}"
    await scene.settle()
    assert scene.collect(H41) == {"1": 1, "2": 1}
    assert scene.province.list_held() == ["sender.not-of-system"]


@pytest.mark.parametrize("takes_back", [True, False])
async def test_a_national_letter_is_handed_back_or_stays_the_operators_duty(
    scene, monkeypatch, takes_back
):
    province, nation = scene.province, scene.nation
    nation.post(package(document(1, to=(H41, H14))))
    await scene.settle(1)

    def refuse(*_):
        raise RefusalError("21", "Trang thai khong hop le")

    if not takes_back:
        monkeypatch.setattr(nation, "_update_status", refuse)
    scene.assign(here=False)
    await scene.settle()
    scene.register(here=False)
    await province.call("peer", "retry", LINK)
    await scene.settle()
    assert (scene.collect(), nation.count_uploads()) == ({"1": 1} if takes_back else {}, 0)
    assert province.list_held() == ["peer.left-to-other-axis"] * (not takes_back)
    assert bool(province.diagnose() - {"doctor.peer-unlisted"}) != takes_back
    scene.move(here=True)
    await scene.settle()
    assert (scene.collect(), scene.collect(H41), province.list_held()) == ({"1": 1}, {"1": 1}, [])


async def test_an_upload_that_still_waits_for_an_office_that_moves_back_is_not_repeated(scene):
    scene.register(here=False)
    sent = await scene.send(package(document(1, sender=H41, to=(H14, G22))), H41)
    await scene.settle(1)
    scene.assign(here=False)
    await scene.settle()
    assert (scene.collect(), scene.collect(G22)) == ({"1": 1}, {"1": 1})
    await scene.settle(1)
    assert (await read_recipient(scene.province, sent, H14))["reception"] == "received"


async def test_a_lost_confirmation_before_a_move_back_is_recorded_as_a_duplicate(scene):
    scene.nation.post(package(document(1, to=(H14,))))
    scene.nation.fault = lambda operation: "drop" if operation == "updateStatus" else None
    await scene.settle(1)
    scene.collect()
    scene.move(here=False)
    scene.nation.fault = lambda _: None
    assert scene.collect() == {"1": 2}
    await scene.settle()
    assert (scene.list_recorded_duplicates(), scene.province.list_held()) == ({"1"}, [])


@with_other_settings
@pytest.mark.parametrize("kind", [ReceiverType.ADDED, ReceiverType.REMOVED])
async def test_the_sender_is_told_if_an_update_does_not_reach_a_listed_office(scene, kind):
    province, is_added = scene.province, kind is ReceiverType.ADDED
    letter = document(1, sender=H41, to=(G22,) if is_added else (G22, G17))
    original = await scene.send(package(letter), H41)
    await scene.settle(1)
    scene.collect(G17)
    changed = await scene.send(update(letter, (G22,), kind, G17), H41)
    await scene.settle(3)
    province.let_time_pass()
    await scene.settle(1)
    behaviour = scene.nation.behaviour
    assert ("99" in scene.collect(G17)) == behaviour.obeys_to
    is_missed = not behaviour.obeys_to and behaviour.sent_list != "missing"
    for sent in (changed, original) if is_added else (changed,):
        assert (read_sent_row(province, sent, G17)["receiveStatus"] == "fail") == is_missed
    stuck = {(row["to"], row["owner"]) for row in await province.read_rows("stuck")}
    assert stuck == ({(G17, "sender")} if is_missed else set())
    doubts = province.query("select address, doubt from delivery where doubt is not null")
    assert (G17, "not-named") in doubts  # the sender reads this even without a sent list


@pytest.mark.parametrize("seconds", [1, 16, 29])
def test_the_sent_list_is_read_as_soon_as_it_can_show_a_missed_office(seconds):
    age, waiting = timedelta(seconds=seconds), SimpleNamespace(state=DeliveryState.FETCHED)
    assert age < age + reports._compute_poll_interval(waiting, None, age) <= reports.LISTING_DELAY


async def test_the_trace_of_a_letter_from_before_the_move_finds_its_recall(scene):
    scene.move(H41, here=False)
    scene.nation.post(package(letter := document(1, sender=H41, to=(G22,))))
    scene.move(H41, here=True)
    sent = await scene.send(recall(letter, (G22,)), H41)
    await scene.settle(1)
    for name in (letter.document_id, letter.code.sign):
        assert sent.sign in (await scene.province.call("trace", name)).stdout


async def test_an_office_that_is_added_to_a_letter_from_before_the_move_is_reported(scene):
    scene.move(H41, here=False)
    scene.nation.post(package(letter := document(1, sender=H41, to=(H14, G22))))
    await scene.settle(1)
    scene.move(H41, here=True)
    await scene.send(update(letter, (G17,), ReceiverType.ADDED, G17), H41)
    await scene.settle(3)
    assert (scene.collect(G17), scene.collect(G22)) == ({"99": 1}, {"1": 1})
    stuck = [(row["to"], row["cause"]) for row in await scene.province.read_rows("stuck")]
    assert (stuck, scene.province.list_held()) == ([(G17, "national-missed")], [])


async def test_an_office_whose_copies_are_listed_later_gets_every_file_and_its_removal(scene):
    nation, letter = scene.nation, document(1, to=(H41, H14))
    removal = update(letter, (H41, H14), ReceiverType.REMOVED, H14)
    for body in (package(letter), package(letter, b"%PDF-1.4 corrected"), removal):
        scene.register(here=False)
        nation.post(body)
        await scene.settle(1)
        scene.register(here=True)
        await scene.settle(1)
        scene.collect()
    assert (scene.collect(), scene.province.list_held()) == ({"1": 2, "99": 1}, [])
    await scene.send(status(StatusCode.CHANGE_AGREED, letter, reporter=H14, target=G22), H14)
    assert await scene.province.read_rows("stuck", "--requests", "--to", H14) == []


async def test_an_office_that_has_moved_here_is_asked_about_its_removal(scene):
    scene.move(here=False)
    await scene.send(package(letter := document(1, sender=H41, to=(H14, G22))), H41)
    await scene.settle(1)
    scene.collect()
    scene.move(here=True)
    await scene.send(update(letter, (G22,), ReceiverType.REMOVED, H14), H41)
    await scene.settle(1)
    scene.scheduler.run_round()
    assert (scene.collect(), scene.collect(G22)) == ({"1": 1, "99": 1}, {"1": 1, "99": 1})


async def test_an_office_that_reports_on_a_letter_from_before_its_move_is_a_recipient(scene):
    scene.move(H41, H14, here=False)
    scene.move(G22, here=True)
    scene.nation.post(package(letter := document(1, sender=H41, to=(G22, H14))))
    await scene.settle(1)
    assert scene.collect() == {"1": 1}
    scene.move(H41, H14, here=True)
    await scene.send(status(StatusCode.REGISTERED, letter, reporter=H14, target=H41), H14)
    rows = await scene.province.read_rows("trace", letter.document_id)
    state = next(row["document"] for row in rows if "document" in row)
    shown = {r["addresses"][0]: r["status_code"] for r in state["recipients"]}
    assert (shown, scene.collect()) == ({G22: None, H14: "03"}, {"1": 1})
    scene.assert_consistent()


async def test_a_national_recall_needs_no_answer_here_from_an_office_that_has_moved_back(scene):
    scene.nation.post(package(letter := document(1, to=(H14,))))
    await scene.settle(1)
    scene.collect()
    scene.nation.post(recall(letter, (H14,)))
    await scene.settle(1)
    scene.move(here=False)
    await scene.settle()
    assert scene.collect() == {"1": 1, "99": 1}
    assert await scene.province.read_rows("stuck", "--requests") == []


@pytest.mark.slow
@pytest.mark.parametrize("has_agreed", [False, True])
async def test_an_upload_for_others_is_followed_by_the_recall_again(scene, has_agreed):
    commune = "28.22.H17"
    scene.taken[commune] = Counter()
    sent = await scene.send(package(letter := document(1, sender=H41, to=(H14, commune))), H41)
    if has_agreed:
        scene.collect()
    await scene.send(recall(letter, (H14,)), H41)
    scene.collect()
    agreement = status(StatusCode.CHANGE_AGREED, letter, reporter=H14, target=H41)
    if has_agreed:
        await scene.send(agreement, H14)
    scene.nation.unlisted.add(commune)
    scene.move(H14, commune, here=False)
    await scene.settle(3)
    assert scene.collect(commune) == {"1": 1}
    assert scene.collect() == {"1": 1 + has_agreed, "99": 2}
    assert scene.province.count_entries("possible-duplicate" if has_agreed else "possible-copy")
    scene.nation.post(agreement)
    await scene.settle(3)
    state = await read_recipient(scene.province, sent, H14)
    assert (state["reception"], state["requests"][0]["outcome"]) == ("recalled", "agreed")
    assert scene.collect()["99"] == 2
    scene.assert_consistent()


async def test_an_earlier_letter_is_updated_and_then_recalled_from_another_office(scene):
    scene.move(H41, here=False)
    scene.move(H41, here=True)
    letter = document(1, sender=H41, to=(G22, G17, H14))
    refused = await scene.province.send(update(letter, (G22,), ReceiverType.ADDED, A80))
    assert refused.refusal.code == "change.content-unknown"
    await scene.send(update(letter, (G22,), ReceiverType.REMOVED, G17), H41)
    await scene.send(recall(letter, (H14,), 98), H41)
    await scene.settle()
    scene.province.let_time_pass()
    await scene.settle(1)
    assert scene.collect() == {"98": 1}
    stuck = [(row["to"], row["cause"]) for row in await scene.province.read_rows("stuck")]
    assert stuck == [(G17, "national-missed")]


async def test_the_commands_show_the_recipients_from_before_a_move(scene):
    async def read(*words):
        return " ".join((await scene.province.call(*words)).stdout.split())

    scene.move(H41, here=False)
    scene.nation.post(package(letter := document(1, sender=H41, to=(H14, G22, G17))))
    await scene.settle(1)
    scene.move(H41, here=True)
    await scene.send(update(letter, (H14,), ReceiverType.REMOVED, H14), H41)
    verdict = await read("status", letter.document_id)
    assert "has withdrawn it" in verdict
    assert "further recipients" in verdict
    assert "has no delivery" in await read("status", letter.document_id, "--office", G22)
    await scene.send(recall(letter, (G22,), 98), H41)
    assert G22 in await read("stuck", "--requests", "--document", letter.document_id)
    sent = await scene.send(recall(document(2, sender=H41), (G22,), 97), H41)
    for command in ("status", "trace"):
        assert "This describes a recall" in await read(command, str(sent.id))


@pytest.mark.slow
async def test_a_move_keeps_a_status_and_the_recall_that_awaits_an_answer(scene):
    scene.move(here=False)
    sent = await scene.send(package(letter := document(1, sender=H41, to=(H14, G22))), H41)
    await scene.settle(1)
    scene.nation.post(status(StatusCode.REGISTERED, letter, reporter=H14, target=H41))
    await scene.settle(1)
    await scene.send(recall(letter, (H14,)), H41)
    scene.move(here=True)
    await scene.settle()
    state = await read_recipient(scene.province, sent, H14)
    assert (state["status_code"], state["requests"][0]["outcome"]) == ("03", "pending")
    assert scene.collect() == {"99": 1}  # it has reported the letter, which is recalled


@pytest.mark.slow
async def test_an_added_outside_office_that_gives_back_its_only_version_is_recalled(scene):
    sent = await scene.send(package(letter := document(1, sender=H41, to=(G22,))), H41)
    added = (ReceiverChange(organ_id=G17, receiver_type=ReceiverType.ADDED),)
    info = BusinessInfo(
        doc_type=BusinessType.UPDATE, document_id=letter.document_id, receivers=added
    )
    await scene.send(
        package(structs.replace(document(2, sender=H41, to=(G17,)), business=info)), H41
    )
    await scene.settle()
    scene.province.let_time_pass()
    await scene.settle(1)
    await scene.send(recall(letter, (G17,)), H41)
    await scene.settle(1)
    assert scene.collect(G17) == {"2": 1, "99": 1}
    scene.nation.post(status(StatusCode.CHANGE_AGREED, letter, reporter=G17, target=H41))
    await scene.settle(1)
    assert (await read_recipient(scene.province, sent, G17))["reception"] == "recalled"


async def test_an_office_answers_a_stopped_letter_that_its_former_system_has_fetched(scene):
    scene.move(here=False)
    scene.assign(here=True)
    sent = await scene.send(package(letter := document(1, sender=H41, to=(H14, G22))), H41)
    await scene.settle(1)
    await scene.send(recall(letter, (H14,)), H41)
    assert scene.collect() == {"1": 1, "99": 1}
    for code in (StatusCode.REGISTERED, StatusCode.CHANGE_REFUSED):
        await scene.send(status(code, letter, reporter=H14, target=H41), H14)
    assert (await read_recipient(scene.province, sent, H14))["requests"][0]["outcome"] == "refused"
    scene.assert_consistent()


async def test_a_circular_is_not_resent_to_an_office_that_gave_it_back_after_its_move(scene):
    scene.move(here=False)
    scene.nation.post(package(letter := document(1, to=(H41, H14))))
    await scene.settle(1)
    scene.collect()
    scene.move(here=True)
    scene.nation.post(recall(letter, (H14,)))
    await scene.settle(1)
    scene.collect()
    await scene.send(status(StatusCode.CHANGE_AGREED, letter, reporter=H14, target=G22), H14)
    scene.nation.post(package(letter))
    await scene.settle()
    assert (scene.collect(), scene.province.list_held()) == ({"1": 1, "99": 1}, [])


async def test_a_hand_back_after_a_lost_confirmation_is_recorded_as_a_duplicate(scene):
    scene.nation.post(package(document(1, to=(H14,))))
    scene.nation.fault = lambda operation: "drop" if operation == "updateStatus" else None
    await scene.settle(1)
    scene.move(here=False)
    scene.nation.fault = lambda _: None
    assert scene.collect() == {"1": 1}
    await scene.settle(3)
    assert scene.list_recorded_duplicates() == {"1"}


@pytest.mark.parametrize("sender", [G22, H41])
async def test_a_letter_from_before_the_move_stays_recalled_until_it_is_corrected(scene, sender):
    async def send(body):
        if sender == H41:  # unsigned, because each signature makes another file
            await scene.axis.submit(body, system=SYSTEM_OF[H41])
            await scene.send(package(document(next(numbers), sender=H41, to=(G22,))), H41)
        else:
            scene.nation.post(body)
        await scene.settle(1)
        return scene.collect()

    numbers = itertools.count(10)  # their verdicts show that the relay has passed a resubmission
    scene.province.allow_weak(SYSTEM_OF[H41])
    scene.move(H41, H14, here=False)
    scene.nation.post(package(letter := document(1, sender=sender, to=(H14,))))
    scene.collect()
    scene.move(H41, H14, here=True)
    await send(recall(letter, (H14,)))
    await scene.send(status(StatusCode.CHANGE_AGREED, letter, reporter=H14, target=sender), H14)
    for _ in range(2):
        assert (await send(package(letter)), scene.province.list_held()) == ({"1": 1, "99": 1}, [])
    assert scene.province.count_entries("possible-new-file") == 1
    assert await send(package(letter, b"%PDF-1.4 corrected")) == {"1": 2, "99": 1}
    scene.assert_consistent()

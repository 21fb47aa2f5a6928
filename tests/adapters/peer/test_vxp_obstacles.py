"""One addressee never blocks the others, and what cannot be delivered ends visibly."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from adapters.peer.process import LinkDirection, PeerLinkManager
from adapters.rest.schemas import to_api_recipient
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.envelope.values import BusinessType, ReceiverType, StatusCode
from axis.services.ledger.stops import RESTORE_SOURCE
from axis.services.packages.results import find_verdict
from axis.services.peers.links import list_peers
from axis.store.contradictions import Contradiction, insert_contradiction
from axis.store.engine import transaction
from axis.store.migrate import downgrade_schema, upgrade_schema
from tests.adapters.peer.national import G17, LINK, province, with_other_settings
from tests.adapters.peer.test_vxp_incoming import take
from tests.adapters.peer.test_vxp_moves import update
from tests.adapters.peer.test_vxp_outcomes import change, read_sent_row
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.restorable_axis import state_gap

__all__ = ["province"]

GONE = "G98.19"


async def list_offices(province):
    province.nation.offices += [{"code": f"G98.{n}", "name": f"Cục {n}"} for n in range(1, 20)]
    await province.call("peer", "sync", LINK)


def read_failure(province, sent, address):
    """Return the error code that the sender reads, if the delivery has failed."""
    row = read_sent_row(province, sent, address)
    return row["receiveStatusDesc"].split(": ")[1] if row["receiveStatus"] == "fail" else None


async def test_an_office_is_refused_at_submission_while_it_has_left_the_list(province):
    await list_offices(province)
    assert (await province.send(package(first := document(1, sender=H41, to=(GONE,))))).accepted
    row, letter = province.nation.offices.pop(), package(document(2, sender=H41, to=(G22, GONE)))
    await province.call("peer", "sync", LINK)
    refusal = (await province.send(letter)).refusal
    assert (refusal.code, refusal.facts["address"]) == ("recipient.delisted", GONE)
    assert (await province.send(change(first, BusinessType.RECALL, (GONE,)))).accepted
    province.nation.offices.append(row)
    await province.call("peer", "sync", LINK)
    assert (await province.send(package(document(3, sender=H41, to=(G22, GONE))))).accepted


@with_other_settings
async def test_the_others_get_a_letter_whose_addressee_was_dissolved_or_it_fails(province):
    axis, nation = province.axis, province.nation
    await list_offices(province)
    nation.offices.pop()
    sent = await province.send(package(document(1, sender=H41, to=(G22, GONE, H14))))
    await province.run_link()
    later = datetime.now(UTC) + timedelta(minutes=11)  # a refusal makes the list due
    links = PeerLinkManager(axis.engine, axis.settings, axis.sealer, clock=lambda: later)
    await links._run_direction_once(list_peers(axis.engine)[0], LinkDirection.OFFICES)
    await province.run_link(2)
    is_reached = nation.behaviour.obeys_to or nation.behaviour.skips_unknown
    assert (len(nation.select(to=G22)), take(province, H14)) == (is_reached, 1)
    assert read_failure(province, sent, G22) == (
        None if is_reached else "peer.blocked-by-addressee"
    )
    if not nation.behaviour.skips_unknown:
        assert read_failure(province, sent, GONE) == "recipient.delisted"


@pytest.mark.parametrize(
    "code", ["peer.blocked-by-addressee", "peer.sender-moved", "peer.addressee-refused"]
)
async def test_a_refused_letter_ends_when_no_correction_can_follow(province, code):
    province.nation.unknown = {G17}
    sent = await province.send(package(document(1, sender=H41, to=(G22, G17))))
    await province.run_link()
    assert read_failure(province, sent, G22) is None
    if code == "peer.sender-moved":
        province.assign(LINK, H41)
        province.nation.client_offices.remove(H41)
    elif code == "peer.addressee-refused":
        province.query("update delivery set routed_at = routed_at - interval '25 hours'")
    else:
        await province.call("give-up", "--office", G17, "--why", "giải thể", "--yes")
    await province.run_link()
    assert read_failure(province, sent, G22) == code


def list_numbers(province, office):
    return [copy.number.partition("/")[0] for copy in province.nation.select(to=office)]


async def test_a_corrected_letter_waits_for_the_recall_that_precedes_it(province):
    letter, faults = document(1, sender=H41, to=(G22,)), ["drop"]
    await province.send(package(letter))
    await province.run_link()
    province.nation.fault = lambda name: faults.pop() if name == "sendEdoc" and faults else None
    await province.send(change(letter, BusinessType.RECALL, (G22,)))
    await province.send(package(letter, b"%PDF-1.4 corrected"))
    await province.run_link(3)
    assert list_numbers(province, G22) == ["1", "99", "1"]


@pytest.mark.parametrize("kind", [BusinessType.UPDATE, BusinessType.RECALL])
async def test_a_recall_does_not_wait_for_a_change_that_another_office_blocks(province, kind):
    await province.send(package(letter := document(1, sender=H41, to=(G22, G17))))
    await province.run_link()
    province.nation.unknown = {G17}
    await province.send(change(letter, kind, (G22, G17), 98, document_info=True))
    await province.run_link()
    await province.send(change(letter, BusinessType.RECALL, (G22,)))
    await province.run_link()
    assert list_numbers(province, G22) == ["1", "99"]


async def test_a_refused_status_13_delays_nothing_for_another_office(province):
    await province.send(package(letter := document(1, sender=H41, to=(G22, G17))))
    await province.run_link()
    province.nation.unknown = {G17}
    await province.send(status(StatusCode.RECALL_REQUESTED, letter, reporter=H41, target=G17))
    await province.run_link()
    province.query("update peer_refusal set again_at = again_at + interval '30 minutes'")
    await province.send(status(StatusCode.RECALL_REQUESTED, letter, reporter=H41, target=G22))
    await province.links.run_once(list_peers(province.axis.engine)[0])
    assert [copy.kind for copy in province.nation.select(to=G22)] == ["edoc", "status"]


@pytest.mark.parametrize("is_restored", [False, True])
async def test_a_recall_from_a_refused_addressee_ends_the_wait_of_the_others(province, is_restored):
    province.nation.unknown = {G17}
    sent = await province.send(package(letter := document(1, sender=H41, to=(G22, G17))))
    await province.run_link()
    if is_restored:
        state_gap(province.axis, since=datetime.now(UTC))
    await province.send(change(letter, BusinessType.RECALL, (G17,)))
    await province.run_link(2)
    assert read_failure(province, sent, G22) == "peer.addressee-refused"


async def test_a_letter_that_is_cancelled_after_its_handover_is_still_followed(province):
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link()
    await province.call("give-up", "--office", G22, "--why", "gửi nhầm", "--yes")
    await province.run_link()
    assert province.query("select state, doubt from delivery") == [
        ("undeliverable", "possible-copy")
    ]
    province.nation.select()[0].status = "done"
    await province.run_link()
    assert province.list_outcomes(G22) == [("confirmed", "reported")]


async def test_nothing_is_uploaded_while_a_restore_keeps_senders_from_recalling_it(province):
    await province.send(package(document(1, sender=H41, to=(G22,))))
    now = datetime.now(UTC)
    with transaction(province.axis.engine) as connection:
        stop = Contradiction(now.year + 1, 0, RESTORE_SOURCE, None, None, now, now.year, 0)
        insert_contradiction(connection, stop)
    await province.run_link()
    assert province.nation.count_uploads() == 0
    province.query("delete from ledger_contradiction")
    await province.run_link()
    assert province.nation.count_uploads() == 1


async def test_a_corrected_letter_waits_for_a_postponed_status_13(province):
    letter, faults = document(1, sender=H41, to=(G22,)), ["drop"]
    await province.send(package(letter))
    await province.run_link()
    province.nation.fault = lambda name: faults.pop() if name == "sendEdoc" and faults else None
    await province.send(status(StatusCode.RECALL_REQUESTED, letter, reporter=H41, target=G22))
    await province.run_link()
    province.query("update peer_refusal set again_at = again_at + interval '30 minutes'")
    await province.send(package(letter, b"%PDF-1.4 corrected"))
    await province.links.run_once(list_peers(province.axis.engine)[0])
    await province.run_link(2)
    assert [copy.kind for copy in province.nation.select()] == ["edoc", "status", "edoc"]


async def test_an_unanswered_recall_is_repeated_after_an_upload_for_an_added_office(province):
    await province.send(package(letter := document(1, sender=H41, to=(G22, H14))))
    await province.run_link()
    await province.send(change(letter, BusinessType.RECALL, (G22,), 98))
    await province.run_link()
    await province.send(update(letter, (G17,), ReceiverType.ADDED, G17))
    await province.run_link(5)
    assert list_numbers(province, G22) == ["1", "98", "1", "98"]


async def test_a_cancelled_national_letter_stays_listed_until_its_sender_is_told(province):
    province.nation.post(package(document(1, to=(H41, H14))))
    await province.run_link()
    await province.call("give-up", "--sender", G22, "--why", "tệp độc hại", "--yes")
    province.query("update delivery set ended_at = ended_at - interval '20 days'")
    await province.run_link()
    for office, duties in ((H41, {H41, H14}), (H14, {H14})):
        rows = await province.read_rows("stuck")
        assert {(row["to"], row["owner"]) for row in rows} == {(c, "operator") for c in duties}
        await province.call(
            "peer", "refuse", LINK, province.nation.select(to=office)[0].id, "--yes"
        )
    assert {copy.status for copy in province.nation.select()} == {"fail"}
    assert await province.read_rows("stuck") == []


async def test_the_sender_reads_a_doubt_in_every_api(province):
    faults = ["drop"]
    province.nation.fault = lambda name: faults.pop() if name == "sendEdoc" and faults else None
    sent = await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link(2)
    (delivery,), text = (
        find_verdict(province.axis.engine, sent.id).deliveries,
        DELIVERY_DOUBTS["possible-duplicate"],
    )
    assert to_api_recipient(delivery).doubt == "possible-duplicate"
    assert text.vi in read_sent_row(province, sent, G22)["receiveStatusDesc"]
    province.nation.select()[0].status = "done"
    await province.run_link()
    for command in ("trace", "status"):
        assert text.en in " ".join((await province.call(command, str(sent.id))).stdout.split())


@pytest.mark.fresh_database
async def test_the_records_of_release_1_1_keep_their_meaning(province):
    nation = province.nation
    await list_offices(province)
    for number, sender in enumerate((G22, "G99.1", "G99.1"), 1):
        nation.post(package(document(number, sender=sender, to=(H41,))))
    await province.run_link()
    take(province, refuses=True)
    await province.call("peer", "refuse", LINK, nation.select()[2].id, "--yes")
    await province.run_link()
    before = await province.read_rows("peer", "held", "--all")
    province.query("update peer_received_item set is_settled = reported_at is not null")
    downgrade_schema(province.axis.engine, "0048_cancelled_withdrawals")
    upgrade_schema(province.axis.engine)
    await province.run_link()
    after = await province.read_rows("peer", "held", "--all")
    assert sorted(map(str, after)) == sorted(map(str, before))

    nation.offices[-1] = {"code": "G99.1", "name": "Cục Mới"}
    await province.call("peer", "sync", LINK)
    await province.call("peer", "retry", LINK)
    await province.run_link()
    assert (take(province), [c.status for c in nation.select()]) == (2, ["done", "done", "fail"])
    sent = await province.send(package(document(4, sender=H41, to=(GONE,))))
    assert sent.refusal.code == "recipient.delisted"

"""Each delivery over a VXP link has one true outcome, which every reader names alike."""

from __future__ import annotations

import asyncio
import itertools
import json
from datetime import UTC, datetime, timedelta
from functools import partial

import pytest
from msgspec import structs

from adapters.vxp.axis_backend import _verdict_to_sent_package
from adapters.vxp.sending import _build_recipient_fields
from axis.delivery.transport.causes import LINK_CAUSES
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    ReceiverChange,
    ReceiverType,
    StatusCode,
)
from axis.envelope.writer import describe_attachment, encode_package
from axis.services.attachments.storage import record_stored_attachment
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.documents.history import find_failure_reasons
from axis.services.packages.results import find_verdict
from axis.services.peers.links import list_peers
from axis.services.status.outcome import OUTCOME_LABELS
from axis.store.engine import transaction
from axis.store.invariants import INVARIANT_QUERIES, find_invariant_violations
from axis.store.migrate import downgrade_schema, upgrade_schema
from axis.trust.sign import sign_package
from axis.trust.values import SignatureShape
from tests.adapters.peer.national import (
    A80,
    G17,
    LINK,
    SYSTEM_OF,
    province,
    with_other_settings,
)
from tests.adapters.peer.test_unsigned_marks import verify_evidence
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.traffic import build_archive

__all__ = ["province"]


def change(about, kind, to, number=99, sender=H41, **business):
    info = BusinessInfo(doc_type=kind, document_id=about.document_id, **business)
    envelope = document(number, sender=sender, to=to)
    return encode_package(structs.replace(envelope, business=info, manifest=(), attachments=()), {})


def read_sent_row(province, sent, address):
    """Return the row that the sender's eOffice system reads in its sent list."""
    verdict = find_verdict(province.axis.engine, sent.id)
    reasons = find_failure_reasons(province.axis.engine, verdict.deliveries)
    recipients = _verdict_to_sent_package(verdict, reasons).recipients
    request = type("Request", (), {"format_id": staticmethod(str)})
    return _build_recipient_fields(request, next(r for r in recipients if r.address == address))


async def read_recipient(province, sent, address):
    rows = await province.read_rows("trace", str(sent.id))
    (state,) = [row["document"] for row in rows if "document" in row]
    return next(each for each in state["recipients"] if address in each["addresses"])


async def assert_outcome(province, sent, address, cause, *, word, stuck_on=None):
    """Compare the readers with the outcome. ``stuck_on`` is the party that must act at once."""
    name = LINK_CAUSES[cause]
    assert province.list_outcomes(address)[0][1] == cause
    row = read_sent_row(province, sent, address)
    assert row["receiveStatus"] == word
    assert row["receiveStatusDesc"].lower().startswith(name.vi.lower())
    trace = (await province.call("trace", str(sent.id))).stdout
    assert name.en in trace.partition("\n\n")[0]
    assert not [line for line in trace.splitlines() if address in line and "fetched" in line]
    stuck = [row for row in await province.read_rows("stuck") if row["to"] == address]
    assert [(row["cause"], row["owner"]) for row in stuck] == [(cause, stuck_on)] * bool(stuck_on)
    assert all(row["why"].startswith(name.en) for row in stuck)
    with transaction(province.axis.engine) as connection:
        assert not [
            name for name in INVARIANT_QUERIES if find_invariant_violations(connection, name)
        ]


@pytest.mark.slow
@with_other_settings
async def test_a_letter_passes_an_outage_and_a_refusal_and_arrives_once(province):
    nation, letter = province.nation, document(1, sender=H41, to=(G22, H14))
    sent = await province.send(package(letter))
    check = partial(assert_outcome, province, sent, G22)
    await check("national-waiting", word="initial")

    nation.fault = lambda _: "page"
    await province.run_link()
    await check("national-waiting", word="initial", stuck_on="operator")

    nation.fault = lambda _: None
    nation.client_offices.remove(H41)
    await province.run_link()
    await check("national-refused", word="initial", stuck_on="operator")
    assert "doctor.peer-refused" in province.diagnose()
    number = {403: "HTTP 403", 413: "HTTP 413"}.get(nation.behaviour.refusal_status, "19")
    assert number in read_sent_row(province, sent, G22)["receiveStatusDesc"]
    entries = province.axis.count("ledger_inbox")
    await province.run_link()
    assert (nation.count_uploads(), province.axis.count("ledger_inbox")) == (2, entries)

    nation.client_offices.add(H41)
    await province.run_link(2)
    await check("national-axis", word="processing")
    assert "doctor.peer-refused" not in province.diagnose()
    assert [copy.status for copy in nation.select()] == ["initial", "done"]
    assert len(province.list_deliveries(H14)) == 1

    nation.select(to=G22)[0].status = "done"
    await province.run_link()
    if nation.behaviour.sent_list != "guide":
        await check("national-axis", word="processing")
        nation.post(status(StatusCode.ARRIVED, letter, reporter=G22, target=H41))
        await province.run_link()
    is_listed = nation.behaviour.sent_list == "guide"
    await check("reported" if is_listed else "reported-by-recipient", word="done")
    assert province.count_entries("possible-duplicate") == 0
    assert (province.list_held(), nation.list_unconfirmed()) == ([], [])


@with_other_settings
async def test_an_unknown_recipient_is_never_shown_as_reached(province):
    nation = province.nation
    nation.unknown = {G17}
    sent = await province.send(package(document(1, sender=H41, to=(G22, G17))))
    await province.run_link()
    province.let_time_pass()
    await province.run_link()
    check = partial(assert_outcome, province, sent, G17)
    if nation.behaviour.skips_unknown:
        await check("national-missed", word="fail", stuck_on="sender")
        assert province.list_outcomes(G22) == [("fetched", "national-axis")]
    else:
        await check("national-refused", word="initial", stuck_on="operator")


async def test_a_refused_letter_is_recalled_here_or_released_at_once(province):
    nation, first = province.nation, document(1, sender=H41, to=(G22,))
    nation.unknown = {G22, G17}
    for body in (package(first), package(document(2, sender=H41, to=(G17,)))):
        await province.send(body)
    await province.run_link()
    await province.send(change(first, BusinessType.RECALL, (G22,)))
    assert province.list_outcomes(G22)[0] == ("recalled", "recalled")
    nation.unknown = set()
    await province.call("release", "--cause", "national-refused", "--why", "registered", "--yes")
    assert province.list_outcomes(G17) == [("routed", "national-waiting")]
    await province.links.run_once(list_peers(province.axis.engine)[0])
    assert [copy.number[0] for copy in nation.select(to=G17)] == ["2"]
    assert not [copy for copy in nation.select(to=G22) if copy.number.startswith("1/")]


@pytest.mark.slow_after(3)
@pytest.mark.parametrize(
    ("status_code", "body", "cause"),
    [
        (400, {"status": "FAIL", "ErrorCode": "22"}, "national-invalid"),
        (500, {"status": "FAIL", "ErrorCode": "18"}, "national-refused"),
        (400, {"status": "FAIL", "ErrorCode": "99"}, "national-refused"),
        (200, {"status": "FAIL", "ErrorCode": "-1"}, "national-refused"),
        (502, {"status": "FAIL", "ErrorCode": "-1"}, "national-unknown"),
        (404, {"status": 404}, "national-refused"),
        (413, "too large", "national-refused"),
        (429, "slow down", "national-waiting"),
        (200, {"status": "FAIL", "ErrorCode": "20"}, "national-unknown"),
        (504, "timeout", "national-unknown"),
    ],
)
async def test_only_a_doubtful_answer_records_a_duplicate(province, status_code, body, cause):
    nation, answer = province.nation, province.nation.answer
    refusal = status_code, json.dumps(body).encode()
    nation.answer = lambda name, *rest: refusal if name == "sendEdoc" else answer(name, *rest)
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link(2)
    assert province.list_outcomes(G22)[0][1] == cause
    assert province.count_entries("possible-duplicate") == (cause == "national-unknown")
    assert [row["cause"] for row in await province.read_rows("stuck")] == [cause]


async def test_a_refusal_after_a_lost_answer_leaves_the_outcome_unknown(province):
    nation, faults = province.nation, ["drop"]
    nation.fault = lambda operation: faults.pop() if operation == "sendEdoc" and faults else None
    nation.unknown = {G22}
    sent = await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link(4)
    await assert_outcome(
        province, sent, G22, "national-unknown", word="initial", stuck_on="operator"
    )
    assert province.count_entries("possible-duplicate") == 1


@pytest.mark.parametrize(
    ("dropped", "overdue"),
    [({"sendEdoc"}, "doctor.peer-refused"), ({"downloadEdoc", "getEdoc"}, "doctor.peer-held")],
)
async def test_a_package_that_an_outage_interrupts_is_no_second_problem(province, dropped, overdue):
    nation, hour = province.nation, timedelta(hours=1)
    nation.fault = lambda name: "drop" if name in dropped else None
    nation.post(package(document(2, sender=G22, to=(H41,))))
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link()
    nation.fault = lambda _: "page"
    await province.run_link()
    assert province.diagnose(hour) - {"doctor.peer-unlisted"} == {"doctor.peer-down"}

    province.query("update peer set failed_at = failed_at + interval '30 minutes'")
    assert overdue in province.diagnose(hour)  # it was overdue before the outage began


@pytest.mark.parametrize("fault", ["drop", "lose"])
async def test_a_row_without_number_and_subject_matches_only_for_its_recipient(province, fault):
    nation, faults = province.nation, [fault]
    nation.post(package(document(9, sender=H41, to=(G17,))), is_from_client=True)  # not by the link

    def hide_details(operation):
        for copy in nation.select():
            copy.number = copy.subject = ""
        return faults.pop() if operation == "sendEdoc" and faults else None

    nation.fault = hide_details
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link(4)
    (copy,) = nation.select(to=G22)
    assert province.query("select doc_id from peer_send") == [(copy.sent_id,)]


async def test_search_calls_a_recall_a_request_until_the_recipient_agrees(province):
    letter = document(1, sender=H41, to=(G22,))
    sent = await province.send(package(letter))
    await province.run_link()
    await province.send(change(letter, BusinessType.RECALL, (G22,)))
    await province.run_link()
    (pending,) = await province.read_rows("search", str(sent.id))
    province.nation.post(status(StatusCode.CHANGE_AGREED, letter, reporter=G22, target=H41))
    await province.run_link()
    (agreed,) = await province.read_rows("search", str(sent.id))
    assert pending["outcome"] == agreed["outcome"] == "recalled"
    assert pending["progress"] != agreed["progress"] == OUTCOME_LABELS["recalled"].en


async def test_a_status_outweighs_a_reported_failure_and_a_recall_is_still_sent(province):
    nation, letter = province.nation, document(1, sender=H41, to=(G22, G17, A80))
    sent = await province.send(package(letter))
    await province.run_link()
    for copy in nation.select():
        copy.status = "fail"
    await province.run_link()
    await assert_outcome(province, sent, G22, "national-failure", word="fail", stuck_on="sender")
    nation.post(status(StatusCode.REGISTERED, letter, reporter=G22, target=H41))
    nation.select(to=A80)[0].status = "done"
    await province.run_link()
    await assert_outcome(province, sent, G22, "reported-by-recipient", word="done")
    assert province.list_outcomes(A80) == [("confirmed", "reported")]
    await province.send(change(letter, BusinessType.RECALL, (G17,)))
    (request,) = (await read_recipient(province, sent, G17))["requests"]
    assert request["outcome"] == "pending"


async def test_a_failure_that_is_reported_after_the_receipt_reaches_the_sender(province):
    sent = await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link()
    for word, cause in (("done", "reported"), ("fail", "national-failure"), ("done", "reported")):
        province.nation.select()[0].status = word
        await province.run_link()
        await assert_outcome(
            province, sent, G22, cause, word=word, stuck_on="sender" * (word == "fail")
        )


@with_other_settings
async def test_an_office_that_gets_a_recalled_letter_anyway_gets_the_recall_afterwards(province):
    nation, letter = province.nation, document(1, sender=H41, to=(G22, G17))
    sent = await province.send(package(letter))
    await province.send(change(letter, BusinessType.RECALL, (G17,)))
    await province.run_link()
    assert nation.count_uploads() == 1
    await province.run_link(2)
    numbers = [copy.number.partition("/")[0] for copy in nation.select(to=G17)]
    assert numbers == (["99"] if nation.behaviour.obeys_to else ["1", "99"])
    if nation.behaviour.sent_list == "missing":
        nation.post(status(StatusCode.REGISTERED, letter, reporter=G17, target=H41))
        await province.run_link()
    (request,) = (await read_recipient(province, sent, G17))["requests"]
    assert request["outcome"] == ("stopped" if nation.behaviour.obeys_to else "pending")
    nation.post(status(StatusCode.CHANGE_AGREED, letter, reporter=G17, target=H41))
    await province.run_link()
    assert (await read_recipient(province, sent, G17))["reception"] == "recalled"


@pytest.mark.slow
async def test_the_furthest_national_status_counts_in_any_order(province):
    nation, orders = province.nation, list(itertools.permutations(("01", "02", "04", "06"), 2))
    letters = [document(n, sender=H41, to=(G22,)) for n in range(1, len(orders) + 1)]
    sent = [await province.send(package(letter)) for letter in letters]
    await province.run_link()
    for step in (0, 1):
        for letter, order in zip(letters, orders, strict=True):
            nation.post(status(StatusCode(order[step]), letter, reporter=G22, target=H41))
        await province.run_link()
    found = dict(
        province.query(f"select package_id, status_code from delivery where address = '{G22}'")
    )
    assert [found[each.id] for each in sent] == [max(order) for order in orders]
    assert len(province.list_deliveries(H41)) == 2 * len(orders)
    state = await read_recipient(province, sent[orders.index(("01", "06"))], G22)
    assert (state["reception"], state["status_code"]) == ("received", "06")


@pytest.mark.slow
@with_other_settings
@pytest.mark.parametrize("is_status_first", [True, False])
async def test_an_added_office_with_only_the_update_does_not_have_the_letter(
    province, is_status_first
):
    nation, letter = province.nation, document(1, sender=H41, to=(G22,))
    sent = await province.send(package(letter))
    await province.run_link()
    added = (ReceiverChange(organ_id=G17, receiver_type=ReceiverType.ADDED),)
    flags = {"document_info": False, "document_receiver": True, "receivers": added}
    assert (await province.send(change(letter, BusinessType.UPDATE, (G22, G17), **flags))).accepted
    await province.run_link(3)
    if not is_status_first:
        province.let_time_pass()
        await province.run_link()
    nation.post(status(StatusCode.REGISTERED, letter, reporter=G17, target=H41))
    await province.run_link(2)
    has_letter = any(copy.number.startswith("1/") for copy in nation.select(to=G17))
    assert has_letter == nation.behaviour.obeys_to
    assert ((await read_recipient(province, sent, G17))["reception"] == "received") == has_letter
    province.let_time_pass()
    await province.run_link()
    missed = "in-transit" if nation.behaviour.sent_list == "missing" else "failed"
    reception = (await read_recipient(province, sent, G17))["reception"]
    assert reception == ("received" if has_letter else missed)


async def test_a_letter_that_is_never_reported_expires_as_such(province):
    axis, later = province.axis, datetime.now(UTC) + timedelta(days=100)
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link()
    scheduler = DeliveryScheduler(
        engine=axis.engine, settings=axis.settings.clock, sealer=axis.sealer, clock=lambda: later
    )
    scheduler.expire_deliveries()
    assert province.list_outcomes(G22) == [("expired", "national-unconfirmed")]


async def test_a_local_group_beside_an_outside_office_is_refused_at_submission(province):
    await province.call("group", "set", "nhom.xa", "--name", "Các xã", "--member", H14)
    await province.call("group", "set", "nhom.bo", "--name", "Các bộ", "--member", G22)
    for number, to in enumerate([("nhom.xa", G22), ("nhom.bo",)], 1):
        refusal = (await province.send(package(document(number, sender=H41, to=to)))).refusal
        assert (refusal.code, refusal.facts["group"]) == ("recipient.local-group", to[0])
    assert (await province.send(package(document(3, sender=H41, to=("nhom.xa",))))).accepted


@pytest.mark.parametrize("is_detached", [False, True])
async def test_a_file_that_the_national_axis_damages_is_refused_at_submission(
    province, is_detached
):
    axis, pair = province.axis, build_archive(a=b"1", b=b"2")

    async def send(number, name, content, to):
        reference, _ = describe_attachment("1", name, content, content_type="application/zip")
        envelope = structs.replace(document(number, sender=H41, to=to), manifest=(reference,))
        if not is_detached:
            return await province.send(package(envelope, content))
        stored, system = axis.bodies.put(content), SYSTEM_OF[H41]
        record_stored_attachment(axis.engine, system, stored, {}, datetime.now(UTC))
        unsigned, apart = encode_package(envelope), {"1": stored.digest}
        signed = sign_package(unsigned, axis.signers[H41], SignatureShape.MANIFEST, apart=apart)
        return await axis.verdict((await axis.submit(signed, system=system)).package_id)

    refusal = (await send(1, "HoSo.ZIP", pair, (H14, G22))).refusal
    assert (refusal.code, refusal.facts["name"]) == ("peer.attachment-at-risk", "HoSo.ZIP")
    assert (await send(2, "HoSo.ZIP", pair, (H14,))).accepted
    assert (await send(3, "HoSo.zip", pair, (G22,))).accepted
    assert (await send(4, "a.xlsx", build_archive(x=pair), (G22,))).accepted


@pytest.mark.parametrize(
    "count", [520, pytest.param(3321, marks=[pytest.mark.system, pytest.mark.slow])]
)
async def test_a_circular_is_one_upload(province, count):
    nation, codes = province.nation, [f"G98.{n}" for n in range(1, count + 1)]
    nation.offices += [{"code": code, "name": f"Cơ quan {code}"} for code in codes]
    await province.call("peer", "sync", LINK)
    await province.send(package(document(1, sender=H41, to=(G22,))))
    assert (await province.send(package(document(2, sender=H41, to=codes)))).accepted
    await province.run_link()
    for copy in nation.select():
        copy.status = "done"
    await province.run_link()
    assert (nation.count_uploads(), len(nation.select())) == (2, count + 1)
    assert province.axis.count("delivery", "state = 'confirmed'") == count + 1
    assert (
        province.count_entries("possible-duplicate") + province.count_entries("possible-copy") == 0
    )


async def send_with_each_outcome(province):
    """Send one letter that is handed over, one without an answer, and one that is refused."""
    nation, letters = (
        province.nation,
        [document(n, sender=H41, to=(to,)) for n, to in enumerate((G22, G17, A80), 1)],
    )
    nation.unknown = {A80}
    await province.send(package(letters[0]))
    await province.send(package(letters[2]))
    await province.run_link()
    nation.fault = lambda operation: "drop" if operation == "sendEdoc" else None
    await province.send(package(letters[1]))
    province.query("update peer_refusal set again_at = again_at + interval '30 minutes'")
    await province.links.run_once(list_peers(province.axis.engine)[0])
    return zip(letters, ("national-axis", "national-unknown", "national-refused"), strict=True)


async def test_evidence_names_the_outcome_in_its_statement_and_from_its_receipts(province):
    for letter, cause in await send_with_each_outcome(province):
        province.axis.settings.path("evidence.zip").unlink(missing_ok=True)
        text, _ = await asyncio.to_thread(verify_evidence, province.axis, letter.document_id)
        assert text.count(LINK_CAUSES[cause].en) == 2
        assert "fetched" not in text


@pytest.mark.fresh_database
async def test_the_open_deliveries_of_release_1_0_get_their_outcomes(province):
    await send_with_each_outcome(province)
    province.query("update delivery set state = 'fetched', fetched_at = routed_at")
    downgrade_schema(province.axis.engine, "0039_ledger_keys")
    assert province.query("select distinct held_reason from delivery") == [(None,)]
    upgrade_schema(province.axis.engine)
    found = [province.list_outcomes(code)[0][1] for code in (G22, G17, A80)]
    assert found == ["national-axis", "national-unknown", "national-waiting"]
    province.nation.fault = lambda _: None
    await province.run_link()
    found = [province.list_outcomes(code)[0][1] for code in (G22, G17, A80)]
    assert found == ["national-axis", "national-axis", "national-refused"]

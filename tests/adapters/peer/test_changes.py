"""Updates and redirections that concern an office at another axis."""

from datetime import UTC, datetime
from uuid import uuid4

import pytest
from msgspec import structs

from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryState, OperatorAction
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    StatusCode,
)
from axis.envelope.writer import encode_package
from axis.ledger.events import LedgerEvent
from axis.services.deliveries.actions import apply_operator_action
from tests.adapters.peer.actions import assign, outcomes, recall, refusals, take
from tests.adapters.peer.axes import PROVINCE, ask_now, delivery, entries, facts, letter, send
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.restorable_axis import state_gap

G17 = "000.00.00.G17"


def update(axis, code, kind, *, to, has_attachments=True):
    business = BusinessInfo(
        doc_type=BusinessType.UPDATE,
        document_id=document(1).document_id,
        receivers=(ReceiverChange(organ_id=code, receiver_type=kind),),
    )
    envelope = structs.replace(document(2, to=to), business=business)
    bare = structs.replace(envelope, manifest=(), attachments=())
    body = package(envelope) if has_attachments else encode_package(bare, {})
    return axis.installation.sign(G22, body)


def redirect(axis, delivery_id, to):
    return apply_operator_action(
        axis.installation.engine,
        axis.installation.sealer,
        ActionRequest(act=OperatorAction.REDIRECT, who="operator", why="wrong office", to=to),
        [delivery_id],
        chosen={},
        act_id=uuid4(),
        now=datetime.now(UTC),
    )


def open_at_province(nation):
    ask_now(nation)
    nation.link()
    return nation.count("delivery", f"system_id = '{PROVINCE}' and state in ('routed', 'fetched')")


@pytest.mark.slow
@pytest.mark.parametrize("to", [(H14,), (H14, H41)])
def test_added_office_gets_the_document_although_its_axis_never_had_it(pair, to):
    nation, province = pair
    original = letter(nation, to=(H14,))
    first = send(nation, original)
    adds = update(nation, H41, ReceiverType.ADDED, to=to, has_attachments=False)
    send(nation, adds)
    nation.link()
    nation.link()
    assert take(province) == [original, adds]
    assert open_at_province(nation) == 0
    assert delivery(nation, first).state is DeliveryState.CONFIRMED
    assert refusals(nation) == []


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("to", [(H14,), (H14, H41)])
def test_both_axes_give_an_added_office_the_same_version(pair, to):
    nation, province = pair
    assign(nation, PROVINCE, G17)
    assign(province, "nghean", G17)
    original = letter(nation, to=(H14, H41))
    first = send(nation, original)
    nation.link()
    assert take(province) == [original]
    adds = update(nation, G17, ReceiverType.ADDED, to=to, has_attachments=False)
    send(nation, adds)
    nation.link()
    nation.link()
    assert sorted(take(province)) == sorted([original, *[adds] * len(to)])
    assert open_at_province(nation) == 0
    assert delivery(nation, first, G17).state is DeliveryState.CONFIRMED


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("has_it", [False, True])
def test_removed_office_at_another_axis_is_asked_or_gets_nothing(pair, has_it):
    nation, province = pair
    first = send(nation, letter(nation, to=(H14, H41)))
    nation.link()
    if has_it:
        take(province)
    removes = update(nation, H41, ReceiverType.REMOVED, to=(H14,))
    second = send(nation, removes)
    nation.link()
    assert take(province) == ([removes] if has_it else [])
    assert open_at_province(nation) == 0
    assert delivery(nation, first).state is (
        DeliveryState.CONFIRMED if has_it else DeliveryState.RECALLED
    )
    assert sorted(outcomes(nation, second)) == ["pending", "pending" if has_it else "stopped"]


def add_office_at_province(nation):
    send(nation, letter(nation, to=(H14,)))
    sent = send(nation, update(nation, H41, ReceiverType.ADDED, to=(H14,)))
    nation.link()
    nation.link()
    return sent


def take_back(nation, about):
    request = status(StatusCode.RECALL_REQUESTED, about, reporter=G22, target=H41)
    return send(nation, nation.installation.sign(G22, request))


@pytest.mark.slow
@pytest.mark.parametrize("ask", [recall, take_back])
def test_recall_of_the_original_stops_all_versions_for_an_added_office(pair, ask):
    nation, province = pair
    added = add_office_at_province(nation)
    asked = ask(nation, document(1))
    nation.link()
    take(province)
    assert open_at_province(nation) == 0
    assert delivery(nation, added).state is DeliveryState.RECALLED
    assert outcomes(nation, asked) == ["stopped"] * 2


@pytest.mark.slow
@pytest.mark.parametrize("ask", [recall, take_back])
def test_added_office_answers_a_recall_of_the_original(pair, ask):
    nation, province = pair
    add_office_at_province(nation)
    take(province)
    asked = ask(nation, document(1))
    nation.link()
    agrees = status(StatusCode.CHANGE_AGREED, document(1), reporter=H41, target=G22)
    send(province, province.installation.sign(H41, agrees), system="nghean")
    province.link()
    assert outcomes(nation, asked) == ["agreed"] * 2


@pytest.mark.slow
def test_replacement_follows_the_document_to_an_added_office(pair):
    nation, province = pair
    add_office_at_province(nation)
    take(province)
    replaced = ReplacementInfo(document_id=document(1).document_id)
    business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=(replaced,))
    envelope = structs.replace(document(3, to=(H14,)), business=business)
    replacement = nation.installation.sign(G22, package(envelope))
    send(nation, replacement)
    nation.link()
    assert take(province) == [replacement]


def test_redirection_to_an_office_at_another_axis_is_refused(pair):
    nation, _ = pair
    sent = send(nation, letter(nation, to=(H14,)))
    done = redirect(nation, delivery(nation, sent, H14).id, H41)
    assert [refusal.code for _, refusal in done.refused] == ["dispatch.other-axis"]
    assert delivery(nation, sent, H14).state is DeliveryState.ROUTED


@pytest.mark.slow
@pytest.mark.parametrize("is_polled", [False, True])
def test_office_that_the_other_operator_chose_reports_to_the_sender(pair, is_polled):
    nation, province = pair
    assign(nation, PROVINCE, H14)
    assign(province, "nghean", H14)
    sent = send(nation, letter(nation, to=(H41,)))
    nation.link()
    with province.running.client("nghean") as receiver:
        (waits,) = receiver.mailbox(wait_s=1, forever=False)
    assert not redirect(province, waits.delivery_id, H14).refused
    take(province)
    if is_polled:
        open_at_province(nation)
    registered = status(StatusCode.REGISTERED, document(1), reporter=H14, target=G22)
    send(province, nation.installation.sign(H14, registered), system="nghean")
    province.link()
    assert (refusals(province), open_at_province(nation)) == ([], 0)
    assert delivery(nation, sent).state is DeliveryState.REDIRECTED
    holder = delivery(nation, sent, H14)
    assert (holder.state, holder.status_code) == (DeliveryState.CONFIRMED, "03")


@pytest.mark.slow
def test_office_that_has_moved_to_the_other_axis_finishes_and_returns_earlier_documents(pair):
    nation, province = pair
    sent = send(nation, letter(nation, to=(H14,)))
    with nation.running.client("khac") as receiver:
        for waits in receiver.mailbox(wait_s=1, forever=False):
            receiver.fetch(waits)
            receiver.confirm(waits)
    assign(nation, PROVINCE, H14)
    assign(province, "nghean", H14)

    def report(code):
        data = status(code, document(1), reporter=H14, target=G22)
        send(province, nation.installation.sign(H14, data), system="nghean")
        province.link()

    report(StatusCode.REGISTERED)
    assert delivery(nation, sent, H14).status_code == "03"
    request = status(StatusCode.RECALL_REQUESTED, document(1), reporter=G22, target=H14)
    asked = send(nation, nation.installation.sign(G22, request))
    nation.link()
    assert len(take(province)) == 1
    report(StatusCode.CHANGE_AGREED)
    assert outcomes(nation, asked) == ["agreed"]


@pytest.mark.slow
def test_restored_axes_pass_on_repairs_and_unknown_outcomes(axes):
    nation, province = axes
    for axis in axes:
        state_gap(axis.installation, since=datetime.now(UTC))
    with nation.at_work(), province.at_work():
        original = letter(nation)
        first = send(nation, original)
        nation.link()
        with province.running.client("nghean") as receiver:
            (forwarded,) = receiver.waiting().items
        (acceptance,) = entries(province, forwarded, LedgerEvent.SUBMISSION_ACCEPTANCE)
        assert facts(acceptance)["repair"] == 1
        second = recall(nation, document(1))
        nation.link()
        assert original not in take(province)
        assert open_at_province(nation) == 0
        assert outcomes(nation, second) == ["unknown"]
        assert delivery(nation, first).held_reason == "reception-unknown"
        send(nation, original)
        nation.link()
        assert take(province) == [original]

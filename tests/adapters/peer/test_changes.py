"""Updates and redirections that concern an office at another axis."""

from datetime import UTC, datetime
from uuid import uuid4

import pytest
from msgspec import structs

from axis.delivery.operator_actions import ActionRequest, OperatorAction
from axis.delivery.states import DeliveryState
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    StatusCode,
)
from axis.services.deliveries.actions import apply_operator_action
from tests.adapters.peer.actions import assign, outcomes, recall, refusals, take
from tests.adapters.peer.axes import PROVINCE, ask_now, delivery, letter, send
from tests.support.documents import G22, H14, H41, document, package, status

pytestmark = pytest.mark.system

G17 = "000.00.00.G17"


def update(axis, code, kind, *, to):
    business = BusinessInfo(
        doc_type=BusinessType.UPDATE,
        document_id=document(1).document_id,
        receivers=(ReceiverChange(organ_id=code, receiver_type=kind),),
    )
    envelope = structs.replace(document(2, to=to), business=business)
    return axis.installation.sign(G22, package(envelope))


def open_at_province(nation):
    ask_now(nation)
    nation.link()
    return nation.count("delivery", f"system_id = '{PROVINCE}' and state in ('routed', 'fetched')")


@pytest.mark.parametrize("to", [(H14,), (H14, H41)])
def test_added_office_gets_the_update_if_its_axis_never_had_the_document(pair, to):
    nation, province = pair
    send(nation, letter(nation, to=(H14,)))
    adds = update(nation, H41, ReceiverType.ADDED, to=to)
    sent = send(nation, adds)
    nation.link()
    assert take(province) == [adds]
    assert open_at_province(nation) == 0
    assert delivery(nation, sent).state is DeliveryState.CONFIRMED
    assert refusals(nation) == []


@pytest.mark.parametrize(("to", "gets_original"), [((H14,), False), ((H14, H41), True)])
def test_both_axes_give_an_added_office_the_same_version(pair, to, gets_original):
    nation, province = pair
    assign(nation, PROVINCE, G17)
    assign(province, "nghean", G17)
    original = letter(nation, to=(H14, H41))
    first = send(nation, original)
    nation.link()
    assert take(province) == [original]
    adds = update(nation, G17, ReceiverType.ADDED, to=to)
    second = send(nation, adds)
    nation.link()
    assert sorted(take(province)) == sorted([adds, original] if gets_original else [adds])
    assert open_at_province(nation) == 0
    assert (
        delivery(nation, first if gets_original else second, G17).state is DeliveryState.CONFIRMED
    )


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
    return sent


def take_back(nation, about):
    request = status(StatusCode.RECALL_REQUESTED, about, reporter=G22, target=H41)
    return send(nation, nation.installation.sign(G22, request))


@pytest.mark.parametrize("ask", [recall, take_back])
def test_recall_of_the_original_stops_the_update_at_an_axis_that_has_only_that(pair, ask):
    nation, province = pair
    added = add_office_at_province(nation)
    asked = ask(nation, document(1))
    nation.link()
    take(province)
    assert open_at_province(nation) == 0
    assert delivery(nation, added).state is DeliveryState.RECALLED
    assert outcomes(nation, asked) == ["stopped"]


@pytest.mark.parametrize("ask", [recall, take_back])
def test_office_that_got_only_the_update_answers_a_recall_of_the_original(pair, ask):
    nation, province = pair
    add_office_at_province(nation)
    take(province)
    asked = ask(nation, document(1))
    nation.link()
    agrees = status(StatusCode.CHANGE_AGREED, document(1), reporter=H41, target=G22)
    send(province, province.installation.sign(H41, agrees), system="nghean")
    province.link()
    assert outcomes(nation, asked) == ["agreed"]


def test_replacement_follows_the_update_to_an_axis_that_has_only_that(pair):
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
    done = apply_operator_action(
        nation.installation.engine,
        nation.installation.sealer,
        ActionRequest(act=OperatorAction.REDIRECT, who="operator", why="wrong office", to=H41),
        [delivery(nation, sent, H14).id],
        chosen={},
        act_id=uuid4(),
        now=datetime.now(UTC),
    )
    assert [refusal.code for _, refusal in done.refused] == ["dispatch.other-axis"]
    assert delivery(nation, sent, H14).state is DeliveryState.ROUTED

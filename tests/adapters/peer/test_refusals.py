"""Packages that another axis refuses or has lost, and their effect on all others."""

from __future__ import annotations

import asyncio
import itertools
import threading
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from uuid import uuid4

import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.client import ProblemError
from adapters.client.problem import ProblemDetails
from adapters.client.values import Submission
from adapters.peer import forwarding
from adapters.peer.process import PeerLinkManager
from adapters.peer.refusals import is_permanent_peer_refusal
from axis.delivery.transport.causes import ResponsibleParty
from axis.delivery.transport.states import DeliveryState
from axis.errors import AxisError
from axis.ledger.events import LedgerEvent
from axis.services.deliveries.unconfirmed import explain_unconfirmed_deliveries
from axis.store.engine import transaction
from axis.store.ledger import find_entry_by_id
from axis.store.peers import find_peer_refusals, save_peer
from axis.store.trust import mark_certificate_revoked
from tests.adapters.peer.actions import assign, outcomes, recall, refusals, take
from tests.adapters.peer.axes import (
    NATION,
    PROVINCE,
    Axis,
    ask_now,
    delivery,
    entries,
    facts,
    letter,
    send,
    some_time_ago,
)
from tests.support.documents import G22, H14, H41, document, package
from tests.support.running_axis import gateway, notary, proxy_without_axis


def send_again_now(axis: Axis) -> None:
    with transaction(axis.installation.engine) as connection:
        connection.execute(sa.text("update peer_refusal set again_at = refused_at"))


@pytest.mark.slow
def test_a_404_that_is_not_an_axis_ends_nothing(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    sent = send(nation, letter(nation))
    assert nation.link() == 1
    there = nation.peer
    with proxy_without_axis() as url:
        with transaction(nation.installation.engine) as connection:
            save_peer(connection, replace(there, url=url))
        ask_now(nation)
        with pytest.raises(ProblemError):
            nation.link()
    assert delivery(nation, sent).state is DeliveryState.FETCHED
    assert nation.peer.failed_at is not None
    with transaction(nation.installation.engine) as connection:
        save_peer(connection, there)
    take(province)
    ask_now(nation)
    assert nation.link() == 1
    assert delivery(nation, sent).state is DeliveryState.CONFIRMED


@pytest.mark.slow
def test_what_the_other_axis_has_lost_is_sent_again(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    paper = letter(nation)
    sent = send(nation, paper)
    assert nation.link() == 1
    with transaction(nation.installation.engine) as connection:  # as after an older backup
        connection.execute(sa.text("update peer_relay set package_id = :id"), {"id": str(uuid4())})
    ask_now(nation)
    assert nation.link() == 0
    assert delivery(nation, sent).state is DeliveryState.FETCHED
    assert refusals(nation) == ["package.unknown"]
    send_again_now(nation)
    assert nation.link() == 1
    assert province.count("package") == 1
    assert take(province) == [paper]
    ask_now(nation)
    assert nation.link() == 1
    assert delivery(nation, sent).state is DeliveryState.CONFIRMED


@pytest.mark.slow
def test_a_package_too_large_there_is_refused_and_hinders_no_other(axes: tuple[Axis, Axis]) -> None:
    nation, province = axes
    settings = province.installation.settings
    limits = structs.replace(settings.limits, package_bytes=100_000)
    province.installation.settings = structs.replace(settings, limits=limits)
    with nation.at_work(), province.at_work():
        first = send(nation, letter(nation, 1))
        assert nation.link() == 1
        take(province)
        large = send(nation, nation.installation.sign(G22, package(document(2), b"%" * 200_000)))
        second = send(nation, letter(nation, 3))
        ask_now(nation)
        assert nation.link() == 3
    assert delivery(nation, first).state is DeliveryState.CONFIRMED
    assert delivery(nation, second).state is DeliveryState.FETCHED
    refused = delivery(nation, large)
    assert (refused.state, refused.held_reason) == (DeliveryState.REFUSED, "refused-by-system")
    assert nation.peer.failed_at is None


def test_what_a_person_can_put_right_there_waits_with_its_reason(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    certificate = nation.installation.signers[G22].certificate
    with transaction(province.installation.engine) as connection:
        mark_certificate_revoked(connection, certificate.sha256, at=some_time_ago(), reason="test")
    sent = send(nation, letter(nation))
    assert nation.link() == 0
    assert nation.peer.failed_at is None
    waits = delivery(nation, sent)
    assert waits.state is DeliveryState.FETCHED
    engine = nation.installation.engine
    why = explain_unconfirmed_deliveries(engine, [waits], now=datetime.now(UTC), lang="en")[
        waits.id
    ]
    assert "certificate.revoked" in why.text
    assert why.owner is ResponsibleParty.OPERATOR
    # Recalled meanwhile, it is stopped here: the office there never received it.
    recall(nation, document(1))
    nation.link()
    assert delivery(nation, sent).state is DeliveryState.RECALLED
    assert outcomes(nation, sent) == ["stopped"]


@pytest.mark.slow
def test_what_was_put_right_there_is_delivered(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    assign(province, "vpcp", G22)
    paper = letter(nation)
    sent = send(nation, paper)
    assert nation.link() == 0
    assert refusals(nation) == ["sender.not-of-system"]
    assign(province, NATION, G22)
    send_again_now(nation)
    assert nation.link() == 1
    assert take(province) == [paper]
    ask_now(nation)
    assert nation.link() == 1
    assert delivery(nation, sent).state is DeliveryState.CONFIRMED


@pytest.mark.slow
def test_a_recall_that_stops_the_document_there_stops_it_here(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    sent = send(nation, letter(nation))
    assert nation.link() == 1
    recall(nation, document(1))
    assert outcomes(nation, sent) == ["pending"]
    assert nation.link() == 1
    ask_now(nation)
    assert nation.link() == 1
    ended = delivery(nation, sent)
    assert (ended.state, ended.held_reason) == (DeliveryState.RECALLED, "recalled")
    assert outcomes(nation, sent) == ["stopped"]
    assert province.count("delivery", "state = 'recalled'") == 1


def test_a_recall_never_overtakes_its_document_on_the_link(axes: tuple[Axis, Axis]) -> None:
    nation, province = axes
    with nation.at_work():
        sent = send(nation, letter(nation))
        with transaction(nation.installation.engine) as connection:  # fetched; connection broke
            connection.execute(
                sa.text("update delivery set state = 'fetched', fetched_at = routed_at")
            )
        recall(nation, document(1))
        with province.at_work():
            assert nation.link() == 1
            assert province.count("package") == 1
            assert nation.link() == 1
            assert take(province) != [nation.installation.bodies.read(bytes.fromhex(sent.sha256))]
    assert province.count("delivery", "state = 'recalled'") == 1


def test_a_package_whose_bytes_are_gone_hinders_no_other(pair: tuple[Axis, Axis]) -> None:
    nation, _ = pair
    broken, whole = (send(nation, letter(nation, number)) for number in (1, 2))
    nation.installation.bodies.remove(bytes.fromhex(broken.sha256))
    assert nation.link() == 1
    assert delivery(nation, whole).state is DeliveryState.FETCHED
    assert refusals(nation) == ["body.missing"]


@pytest.mark.slow
def test_an_office_that_neither_axis_takes_for_its_own_waits(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    assign(nation, PROVINCE, H14)
    sent = send(nation, letter(nation, to=(H41, H14)))
    assert nation.link() == 2
    assert province.count("delivery") == 1
    take(province)
    ask_now(nation)
    assert nation.link() == 1
    assert delivery(nation, sent, H41).state is DeliveryState.CONFIRMED
    waits = delivery(nation, sent, H14)
    assert waits.state is DeliveryState.FETCHED
    with transaction(nation.installation.engine) as connection:
        (refused,) = find_peer_refusals(connection, [waits]).values()
    assert refused.code == "peer.not-delivered-there"


@pytest.mark.slow
def test_a_retry_reaches_an_office_that_was_added_and_reopens_nothing(
    pair: tuple[Axis, Axis],
) -> None:
    nation, province = pair
    assign(nation, PROVINCE, H14)
    sent = send(nation, letter(nation, to=(H41, H14)))
    nation.link()
    recall(nation, document(1))
    ask_now(nation)
    nation.link()
    assert province.count("delivery", "state = 'recalled'") == 1
    assign(province, "nghean", H14)
    send_again_now(nation)
    nation.link()
    assert province.count("delivery", "state = 'recalled'") == 1
    take(province)
    ask_now(nation)
    nation.link()
    assert delivery(nation, sent, H41).state is DeliveryState.RECALLED
    assert delivery(nation, sent, H14).state is DeliveryState.CONFIRMED


@pytest.mark.slow
def test_a_package_without_a_verdict_is_sent_again_later(
    axes: tuple[Axis, Axis], monkeypatch: pytest.MonkeyPatch
) -> None:
    nation, province = axes
    monkeypatch.setattr(forwarding, "VERDICT_TIMEOUT_S", 1.0)
    with nation.at_work(), notary(province.installation):
        sent = send(nation, letter(nation))
        with gateway(province.installation, province.port, relay=False):
            assert nation.link() == 0
            assert refusals(nation) == ["peer.not-judged"]
            recall(nation, document(1))  # it may have arrived: neither stopped here nor overtaken
            assert nation.link() == 0
            assert delivery(nation, sent).state is DeliveryState.FETCHED
        assert nation.count("peer_refusal", "tries = 1") == 1
        with gateway(province.installation, province.port):
            send_again_now(nation)
            assert nation.link() == 1
            assert nation.link() == 1
            ask_now(nation)
            assert nation.link() == 1
    assert delivery(nation, sent).state is DeliveryState.RECALLED


def test_the_entry_of_an_old_year_is_cited_from_its_own_log(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    sent = send(nation, letter(nation))
    (submitted,) = entries(nation, sent, LedgerEvent.SUBMISSION_ACCEPTANCE)
    engine = nation.installation.engine

    def is_placed() -> bool:
        with transaction(engine) as connection:
            return find_entry_by_id(connection, submitted.entry_id) is not None

    until(is_placed)
    now = datetime.now(UTC)
    links = PeerLinkManager(
        engine,
        nation.installation.settings,
        nation.installation.sealer,
        clock=lambda: now.replace(year=now.year + 1, day=1),
    )
    assert asyncio.run(links.run_once(nation.peer)) == 1
    with province.running.client("nghean") as receiver:
        (waits,) = receiver.mailbox(wait_s=1, forever=False)
    there = Submission(package_id=waits.package_id, state="accepted", sha256=waits.sha256)
    (accepted,) = entries(province, there, LedgerEvent.SUBMISSION_ACCEPTANCE)
    assert facts(accepted)["relayed"] == f"truc.gov.vn/log/{now.year} {submitted.entry_id}"


def until(is_so: Callable[[], bool]) -> None:
    for _ in itertools.repeat(None, 1500):
        if is_so():
            return
        threading.Event().wait(0.02)
    raise AssertionError("it does not come to that")


@pytest.mark.parametrize(
    ("status", "code", "final"),
    [
        (422, "schema.missing-element", True),
        (422, "signature.digest-mismatch", True),
        (422, "attachment.not-base64", True),
        (413, "http.body-too-large", True),
        (422, "attachment.missing", False),
        (422, "certificate.expired", False),
        (422, "certificate.unregistered", False),
        (422, "recipient.unknown", False),
        (422, "policy.denied", False),
        (422, "order.revision-early", False),
        (422, "a-code.of-a-newer-axis", False),
        (413, "", False),  # a proxy's own limit
        (422, "", False),
    ],
)
def test_only_bytes_that_are_at_fault_are_refused_for_good(
    status: int, code: str, final: bool
) -> None:
    assert (
        is_permanent_peer_refusal(ProblemError(ProblemDetails(status=status, code=code))) is final
    )
    assert not is_permanent_peer_refusal(AxisError())

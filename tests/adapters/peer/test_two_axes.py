"""Documents and statuses between offices of two axes, over a link that can be down."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa

from adapters.client import ProblemError, UnreachableError
from adapters.client.values import Submission
from adapters.peer import forwarding
from axis.delivery.transport.states import DeliveryState
from axis.envelope.values import StatusCode
from axis.ledger.events import LedgerEvent
from axis.services.peers.forwarding import list_packages_to_forward
from axis.store.engine import transaction
from axis.store.peers import ForwardingBundle
from tests.adapters.peer.axes import PROVINCE, Axis, ask_now, delivery, entries, facts, letter, send
from tests.support.documents import H14, H41


def test_a_document_goes_over_unchanged_and_both_ledgers_cite_each_other(
    pair: tuple[Axis, Axis],
) -> None:
    nation, province = pair
    paper = letter(nation, to=(H41, H14))
    sent = send(nation, paper)
    assert nation.link() == 1
    # There: only the office that it serves, and exactly the signed bytes.
    assert province.count("delivery") == 1
    with province.running.client("nghean") as receiver:
        (waits,) = receiver.mailbox(wait_s=1, forever=False)
        assert receiver.fetch(waits).body == paper
        there = Submission(package_id=waits.package_id, state="accepted", sha256=waits.sha256)
        assert delivery(nation, sent).state is DeliveryState.FETCHED
        receiver.confirm(waits)
    # Here: confirmed by the office itself, not by the other axis.
    ask_now(nation)
    assert nation.link() == 1
    assert delivery(nation, sent).state is DeliveryState.CONFIRMED
    assert delivery(nation, sent, H14).state is DeliveryState.ROUTED
    # Each ledger names the other's entry.
    (relayed,) = entries(nation, sent, LedgerEvent.RELAY_ACCEPTANCE)
    (accepted,) = entries(province, there, LedgerEvent.SUBMISSION_ACCEPTANCE)
    year = datetime.now(UTC).year
    assert facts(relayed)["relayed"] == f"truc.tinh.vn/log/{year} {accepted.entry_id}"
    (submitted,) = entries(nation, sent, LedgerEvent.SUBMISSION_ACCEPTANCE)
    assert facts(accepted)["relayed"] == f"truc.gov.vn/log/{year} {submitted.entry_id}"


@pytest.mark.slow
def test_statuses_come_back_in_order_over_the_other_link(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    codes = [StatusCode(code) for code in ("01", "03", "04", "05", "06")]
    sent = send(nation, letter(nation))
    nation.link()
    signer = province.installation.signers[H41]
    with province.running.client("nghean", signer=signer) as receiver:
        (waits,) = receiver.mailbox(wait_s=1, forever=False)
        received = receiver.fetch(waits)
        receiver.confirm(waits)
        for code in codes:
            assert receiver.report(received, code).state == "accepted"
    assert province.link() == len(codes)
    with nation.running.client("vpcp") as sender:
        news = [sender.fetch(waits).envelope for waits in sender.mailbox(wait_s=5, forever=False)]
    assert [status.status_code for status in news] == codes
    assert delivery(nation, sent).status_code == "06"


def test_a_link_that_is_down_keeps_everything_until_it_is_up(axes: tuple[Axis, Axis]) -> None:
    nation, province = axes
    with nation.at_work():
        sent = [send(nation, letter(nation, number)) for number in (1, 2, 3)]
        with pytest.raises(UnreachableError):
            nation.link()
        assert nation.peer.failed_at is not None
        with province.at_work():
            assert nation.link() == 3
            assert nation.peer.failed_at is None
    assert province.count("delivery") == 3
    assert {delivery(nation, document).state for document in sent} == {DeliveryState.FETCHED}


def test_an_answer_that_was_lost_doubles_nothing(
    pair: tuple[Axis, Axis], monkeypatch: pytest.MonkeyPatch
) -> None:
    nation, province = pair

    class DiedError(BaseException):
        pass

    def die(*_: object, **__: object) -> None:
        raise DiedError

    sent = send(nation, letter(nation))
    with monkeypatch.context() as patch:
        patch.setattr(forwarding, "record_peer_acceptance", die)
        with pytest.raises(DiedError):
            nation.link()
    assert nation.count("peer_relay") == 0
    assert nation.link() == 1
    assert (province.count("package"), province.count("delivery")) == (1, 1)
    assert len(entries(nation, sent, LedgerEvent.RELAY_ACCEPTANCE)) == 1
    assert nation.link() == 0


def test_what_was_recalled_before_it_went_on_never_goes(axes: tuple[Axis, Axis]) -> None:
    nation, province = axes
    with nation.at_work():
        sent = send(nation, letter(nation))
        engine, sealer = nation.installation.engine, nation.installation.sealer
        (bundle,) = list_packages_to_forward(engine, sealer, PROVINCE, now=datetime.now(UTC))
        with transaction(engine) as connection:
            connection.execute(sa.text("update delivery set state = 'recalled', ended_at = now()"))
        with province.at_work():
            assert asyncio.run(send_on(nation, bundle)) == 0
    assert province.count("package") == 0
    assert delivery(nation, sent).state is DeliveryState.RECALLED


def test_nothing_goes_back_or_on_to_a_third_axis(pair: tuple[Axis, Axis]) -> None:
    nation, province = pair
    # An axis that forwards packages for its own offices, as in a loop.
    paper = letter(nation, to=(H14,))
    token = Path(nation.peer.token_file).read_text().strip()
    with (
        province.running.client("vpcp", token=token) as link,
        pytest.raises(ProblemError) as caught,
    ):
        link.submit(paper)
    assert caught.value.problem.code == "recipient.not-here"
    assert province.count("delivery") == 0


async def send_on(axis: Axis, bundle: ForwardingBundle) -> int:
    links = axis.links
    async with links.create_client(axis.peer) as client:
        return await links.create_forwarder(axis.peer).send(client, bundle, "truc.tinh.vn/log")

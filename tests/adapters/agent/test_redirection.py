"""Documents addressed to another office that are ours according to the ledger."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from uuid import UUID, uuid4

import pytest
from msgspec import structs

from adapters.agent.spool import SendJob
from adapters.client.redirection import find_proven_redirection
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import OperatorAction
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, to_micros
from axis.envelope.values import BusinessInfo, BusinessType, ReceiverChange, ReceiverType
from axis.ledger.entry import LedgerLeaf
from axis.ledger.events import LedgerEvent
from axis.ledger.receipt import VerifiedReceipt
from axis.services.deliveries.actions import apply_operator_action
from axis.store.directory_changes import update_directory
from tests.support.agent import Office, is_done, jobs, open_office
from tests.support.documents import G22, H14, H41, document, package
from tests.support.running_axis import Running

G17 = "000.00.00.G17"


def send(sender: Office, to: str, number: int) -> SendJob:
    sender.drop(f"{number}.edxml", package(document(number, to=(to,))))
    sender.send(until=lambda: len(sender.names("sent")) == 1 and not sender.names("outbox"))
    return next(job for job in jobs(sender) if job.name == str(number))


def note_in(folder: Path) -> str:
    lines = (folder / "thong-tin.txt").read_text(encoding="utf-8-sig").splitlines()
    return next(line for line in lines if line.startswith("LƯU Ý"))


def all_sent(office: Office) -> Callable[[], bool]:
    return lambda: all(job.state == "done" for job in jobs(office))


def test_what_an_administrator_redirects_to_us_is_shown_with_a_note(
    tmp_path: Path, world: Running, sender: Office, receiver: Office
) -> None:
    other = open_office(tmp_path / "khac", world, H14, "khac")
    send(sender, H41, 7)
    axis = world.axis
    with sender.world.client("vpcp") as client:
        (sent,) = client.sent()
    first = sent.recipients[0].delivery_id
    order = ActionRequest(act=OperatorAction.REDIRECT, who="an", why="gửi nhầm, QĐ 12", to=H14)
    done = apply_operator_action(
        axis.engine,
        axis.sealer,
        order,
        [first],
        chosen={},
        act_id=uuid4(),
        now=datetime.now(UTC),
    )
    assert not done.refused

    other.take(until=lambda: is_done(other))
    came = other.only("inbox")
    assert not other.names("suspect")
    assert all(part in note_in(came) for part in (H41, H14, "chuyển", "gửi nhầm, QĐ 12"))
    assert len(list(came.glob("*ConsignmentRedirected.tlog-proof"))) == 1
    # Status 01 is sent in our own name, and the axis accepts it.
    other.send(until=all_sent(other))
    assert [(job.name, job.told) for job in jobs(other)] == [("01", None)]

    recall = BusinessInfo(doc_type=BusinessType.RECALL, document_id=document(7).document_id)
    send_change(world, recall)
    other.take(until=lambda: len(other.names("inbox") + other.names("suspect")) == 2)
    assert not other.names("suspect")


def send_change(world: Running, business: BusinessInfo) -> None:
    change = structs.replace(document(99, to=(H41,)), business=business)
    with world.client("vpcp") as client:
        client.submit(world.axis.sign(G22, package(change)))


def test_document_to_which_an_update_adds_us_is_shown_with_a_note(
    tmp_path: Path, world: Running, sender: Office
) -> None:
    other = open_office(tmp_path / "khac", world, H14, "khac")
    send(sender, H41, 7)
    added = (ReceiverChange(organ_id=H14, receiver_type=ReceiverType.ADDED),)
    send_change(
        world,
        BusinessInfo(
            doc_type=BusinessType.UPDATE, document_id=document(7).document_id, receivers=added
        ),
    )
    # The office gets the original, and also the update because it has an attachment.
    other.take(
        until=lambda: len(other.names("inbox") + other.names("suspect")) == 2 and is_done(other)
    )
    assert not other.names("suspect")
    original, update = (other.home / "inbox" / name for name in sorted(other.names("inbox")))
    assert H14 in note_in(original)
    assert document(7).document_id in note_in(update)
    other.send(until=all_sent(other))
    assert [(job.name, job.told) for job in jobs(other)] == [("01", None)] * 2


def test_what_is_for_the_office_that_ours_succeeds_is_shown_with_a_note(
    tmp_path: Path, world: Running, sender: Office
) -> None:
    now = datetime.now(UTC)
    merged = OfficeReorganisation(
        kind=SuccessionKind.MERGE,
        old=(G17,),
        new=(SuccessorOffice(code=H14),),
        at=to_micros(now),
        legal_basis="QĐ 1",
    )
    update_directory(
        world.axis.engine,
        lambda directory: plan_reorganisation(directory, [merged], source="test"),
        kind="merge",
        by="test",
        at=now,
    )
    successor = open_office(tmp_path / "khac", world, H14, "khac")
    send(sender, G17, 8)
    successor.take(until=lambda: is_done(successor))
    came = successor.only("inbox")
    assert not successor.names("suspect")
    assert all(part in note_in(came) for part in (G17, H14, "nhận văn bản thay cho"))
    successor.send(until=all_sent(successor))
    assert [(job.name, job.told) for job in jobs(successor)] == [("01", None)]


ADDRESSED, TO, SERVED = "H1", "H2", "H3"
DELIVERY = UUID(int=1)


def entry(event: LedgerEvent, delivery: int, **values: str) -> VerifiedReceipt:
    leaf = LedgerLeaf(event=event.value, id="-", time="2026-11-22T00:00:00.000Z", v=1)
    return VerifiedReceipt(
        leaf=leaf,
        values={"delivery": str(UUID(int=delivery)), **values},
        index=0,
        signed=None,  # type: ignore[arg-type]
    )


REDIRECTED = entry(LedgerEvent.CONSIGNMENT_REDIRECTED, 2, to=ADDRESSED, served=TO, who="an")
AGAIN = entry(LedgerEvent.CONSIGNMENT_REDIRECTED, 3, to=TO, served=SERVED, who="an")
HEIR = entry(LedgerEvent.CONTENT_CONSIGNMENT, 1, to=ADDRESSED, served=SERVED)


@pytest.mark.parametrize(
    ("address", "receipts", "written"),
    [
        (ADDRESSED, [HEIR], ADDRESSED),
        (TO, [REDIRECTED], ADDRESSED),
        (SERVED, [AGAIN, REDIRECTED], ADDRESSED),
        # A redirection is missing, is about another delivery, or leads in a circle.
        (ADDRESSED, [], None),
        (ADDRESSED, [entry(LedgerEvent.CONTENT_CONSIGNMENT, 9, to=ADDRESSED, served=SERVED)], None),
        (ADDRESSED, [entry(LedgerEvent.CONTENT_CONSIGNMENT, 1, to=ADDRESSED, served="H9")], None),
        (SERVED, [AGAIN], None),
        (TO, [entry(LedgerEvent.CONSIGNMENT_REDIRECTED, 2, to=TO, served=TO, who="an")], None),
        (TO, [entry(LedgerEvent.CONTENT_CONSIGNMENT, 1, to=ADDRESSED, served=TO)], None),
    ],
)
def test_only_a_way_that_the_ledger_has_step_by_step_counts(
    address: str, receipts: list[VerifiedReceipt], written: str | None
) -> None:
    offices = {TO, SERVED}
    found = find_proven_redirection(
        receipts, delivery_id=DELIVERY, address=address, named=[ADDRESSED], offices=offices
    )
    assert (found.written if found else None) == written

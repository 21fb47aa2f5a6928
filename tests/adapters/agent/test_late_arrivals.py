"""A package that is verified late does not undo the packages that the sender sent after it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, date, datetime
from hashlib import sha256

import pytest
from msgspec.structs import replace

from adapters.agent.outbox import is_generated_by_agent
from adapters.agent.run import OfficeAgent
from adapters.agent.spool import SpooledDelivery
from adapters.agent.web.progress import derive_recall_state, find_due_date
from adapters.client import Client, Delivery, Received
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import BusinessType, StatusCode
from axis.errors import AxisError
from tests.adapters.agent.exchanges import build_change, list_entries, receive, report, sign, submit
from tests.support.agent import Office, states
from tests.support.documents import G22, H41, document, package, status


@contextmanager
def distrust(office: Office, *packages: bytes) -> Iterator[None]:
    """Send packages that fail verification until the block ends."""
    fetch, digests = Client.fetch, {sha256(each).hexdigest() for each in packages}

    def verify(client: Client, delivery: Delivery, **options) -> Received:
        received = fetch(client, delivery, **options)
        if delivery.sha256 in digests:
            raise AxisError("signature.verifiers-disagree")
        return received

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Client, "fetch", verify)
        deliver(office, *packages)
        yield


def deliver(office: Office, *packages: bytes) -> None:
    count = len(states(office)) + len([submit(office.world, each) for each in packages])
    office.take(until=lambda: sum(s in ("done", "suspect") for s in states(office)) == count)


def read_recalls(office: Office) -> list[str]:
    with office.open_spool() as spool:
        return [derive_recall_state(spool, e) for e in list_entries(office) if e.is_document]


def regenerate(office: Office) -> bytes:
    return office.world.axis.sign(G22, package(document(), b"%PDF-1.4 corrected"))


def test_an_agreed_recall_marks_the_late_letter_but_not_its_correction(world, receiver):
    with distrust(receiver, sign(world, document())):
        deliver(receiver, sign(world, build_change(BusinessType.RECALL)))
        report(receiver, receiver.only("inbox"), "15")
        deliver(receiver, regenerate(receiver))
    (folder,) = receive(receiver, 3)
    assert read_recalls(receiver) == ["", "recalled"]
    (warning,) = receiver.home.glob("inbox/*/CANH-BAO.txt")
    assert (folder / "thong-tin.txt").read_bytes().startswith(warning.read_bytes())
    assert is_generated_by_agent(warning)


def test_late_changes_undo_neither_a_later_update_nor_a_correction(world, receiver):
    update = replace(build_change(BusinessType.UPDATE), manifest=())
    days = [date(2099, 1, day) for day in (1, 2)]
    first, second = (sign(world, replace(update, due_date=format_edxml_date(d))) for d in days)
    with distrust(receiver, sign(world, document()), first):
        deliver(receiver, second)
        with distrust(receiver, sign(world, build_change(BusinessType.RECALL))):
            deliver(receiver, regenerate(receiver))
    deliver(receiver)
    assert read_recalls(receiver) == ["", "recall-pending"]
    with receiver.open_spool() as spool:
        assert find_due_date(spool, list_entries(receiver)[-1]) == days[1]


@pytest.mark.parametrize("answer", ["agreed", pytest.param("declined", marks=pytest.mark.system)])
def test_an_eoffice_gets_status_13_again_after_the_late_letter(world, receiver, answer):
    agent = OfficeAgent(receiver.home, listen="127.0.0.1:1")  # no server is started

    def take_offers(state: str = "agreed") -> list[str | None]:
        with agent.open_receiver() as inbox, agent.open_spool() as spool:
            inbox.run_once()
            offers = spool.list_due(SpooledDelivery, ("offered",), float("inf"))
            for each in offers:
                assert (agent.places.bytes / each.facts["sha256"]).exists()
                spool.put(replace(each, state=state, given_at=datetime.now(UTC).isoformat()))
            inbox.settle()
        return [each.facts["status_code"] for each in offers]

    recall = status(StatusCode.RECALL_REQUESTED, document(), reporter=G22, target=H41)
    with distrust(receiver, sign(world, document())):
        submit(world, world.axis.sign(G22, recall))
        assert take_offers(answer) == ["13"]
    submit(world, regenerate(receiver))
    assert [take_offers() for _ in range(3)] == [[None, None], ["13", None], []]
    assert read_recalls(receiver) == ["recall-pending", ""]

"""An office's use of the client library with a real gateway, relay and notary."""

from __future__ import annotations

import hashlib
import inspect
import threading
import time
from datetime import UTC, datetime
from pathlib import Path

import httpx
import pytest

from adapters.client import AsyncClient, Client, Delivery, ProblemError, Trust, UnreachableError
from adapters.client.asynchronous import AsyncClient as Async
from adapters.client.statuses import build_status_package
from axis.envelope.values import DocumentEnvelope, StatusCode, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.events import LedgerEvent
from axis.ledger.note import parse_verifier_key
from axis.ledger.receipt import verify_receipt, verify_receipt_body
from axis.trust.values import SignatureWeakness
from tests.adapters.client.packages import receipts_of, signed
from tests.support.detached_attachments import apart
from tests.support.documents import G22, H14, H41, document, package
from tests.support.mergers import merge
from tests.support.ports import REFUSING
from tests.support.running_axis import Running


def test_a_document_goes_and_its_status_comes_back(world: Running) -> None:
    with world.client("vpcp") as sender:
        sent = sender.submit(signed(world))
        assert (sent.state, [recipient.address for recipient in sent.recipients]) == (
            "accepted",
            [H41],
        )

        with world.client("nghean", signer=world.axis.signers[H41]) as receiver:
            (delivery,) = receiver.mailbox(wait_s=1, forever=False)
            received = receiver.fetch(delivery)
            assert received.body == signed_bytes(world, sent.sha256)
            assert isinstance(received.envelope, DocumentEnvelope)
            receiver.confirm(delivery)
            assert not receiver.waiting().items
            told = receiver.report(received, StatusCode.ARRIVED, description="Đã đến")
            assert told.state == "accepted"

        (news,) = sender.mailbox(wait_s=5, forever=False)
        status = sender.fetch(news).envelope
        assert isinstance(status, StatusEnvelope)
        assert status.status_code is StatusCode.ARRIVED
        sender.confirm(news)
        (known,) = sender.sent()
        assert (known.recipients[0].state, known.recipients[0].status_code) == ("confirmed", "01")


@pytest.mark.slow
def test_a_successor_reports_by_its_own_code_or_by_the_one_in_the_document(world: Running) -> None:
    merge(world.axis)  # H41 into H14
    signer = world.axis.signers[H14]
    with world.client("vpcp") as sender:
        sender.submit(signed(world))
        with world.client("khac", signer=signer) as receiver:
            (delivery,) = receiver.mailbox(wait_s=1, forever=False)
            received = receiver.fetch(delivery)
            receiver.confirm(delivery)
            assert receiver.report(received, StatusCode.ARRIVED).state == "accepted"
            now = datetime.now(UTC)
            old = build_status_package(
                received.envelope, "03", reporter=H41, signer=signer, now=now
            )
            assert receiver.submit(old).state == "accepted"
        news = [sender.fetch(item).envelope for item in sender.mailbox(wait_s=5, forever=False)]
        assert {(status.sender.organ_id, status.status_code) for status in news} == {
            (H14, StatusCode.ARRIVED),
            (H41, StatusCode.REGISTERED),
        }
        (known,) = sender.sent()
        assert (known.recipients[0].address, known.recipients[0].status_code) == (H41, "03")


def signed_bytes(world: Running, sha256: str) -> bytes:
    return world.axis.bodies.read(bytes.fromhex(sha256))


async def test_the_asynchronous_client_does_the_same(world: Running) -> None:
    words = {"trust": Trust(anchors=world.anchors), "log_key": world.log_key}
    async with AsyncClient(world.url, token=world.tokens["vpcp"], **words) as sender:
        sent = await sender.submit(signed(world))
        assert sent.state == "accepted"
        assert [submission.package_id async for submission in sender.sent()] == [sent.package_id]
    async with AsyncClient(world.url, token=world.tokens["nghean"], **words) as receiver:
        async for delivery in receiver.mailbox(wait_s=1, attachments=True):
            received = await receiver.fetch(delivery)
            await receiver.confirm(delivery)
            break
        assert received.delivery.package_id == sent.package_id
        assert tuple(await receiver.attachments(received)) == delivery.attachments
        (result,) = await receiver.confirm_all([delivery], receipts=True, wait_s=5)
        receipts = await receiver.receipts(result, body=received.body, wait_s=30)
        assert [each.event for each in receipts] == [each.event for each in result.receipts.items]


def test_both_clients_have_the_same_words() -> None:
    def words(of: type) -> dict[str, list[str]]:
        return {
            name: list(inspect.signature(method).parameters)
            for name, method in vars(of).items()
            if not name.startswith("_") and callable(method)
        }

    assert words(Client) == words(Async)


def test_a_refusal_says_all_that_is_wrong_in_the_callers_language(world: Running) -> None:
    broken = signed(world).replace(b"Subject>", b"Subjekt>")
    with (
        world.client("vpcp", lang="vi") as sender,
        pytest.raises(ProblemError) as caught,
    ):
        sender.submit(broken)
    problem = caught.value.problem
    assert problem.status == 422
    assert caught.value.code == problem.code
    assert problem.errors


def test_the_same_bytes_again_are_no_news(world: Running, tmp_path: Path) -> None:
    file = tmp_path / "van-ban.edxml"
    file.write_bytes(signed(world))
    with world.client("vpcp") as sender:
        assert sender.submit(file).package_id == sender.submit(file).package_id
        assert len(list(sender.sent())) == 1


def test_a_key_protects_who_signs_anew(world: Running) -> None:
    with world.client("vpcp") as sender:
        sender.submit(signed(world, 1), key="cong-van-1")
        with pytest.raises(ProblemError) as caught:
            sender.submit(signed(world, 2), key="cong-van-1")
    assert caught.value.code == "http.key-reused"


@pytest.mark.parametrize("size", [1000, 9 * 1024 * 1024])
def test_attachments_go_apart_and_come_apart(world: Running, tmp_path: Path, size: int) -> None:
    content = hashlib.sha256(str(size).encode()).digest() * (size // 32)
    file = tmp_path / "phụ lục.bin"
    file.write_bytes(content)
    paper = apart(world.axis, {"phụ lục.bin": content})
    with world.client("vpcp", memory=tmp_path / "memory") as sender:
        assert sender.submit(paper, parts=[file]).state == "accepted"
    with world.client("nghean") as receiver:
        (delivery,) = receiver.waiting().items
        received = receiver.fetch(delivery, folder=tmp_path / "parts")
        assert received.parts["1"].read_bytes() == content


def test_receipts_are_verified_together_with_the_package(world: Running, tmp_path: Path) -> None:
    paper = signed(world)
    with world.client("vpcp", memory=tmp_path / "memory") as sender:
        sent = sender.submit(paper)
        receipts = receipts_of(sender, sent, body=paper)
        assert [receipt.event for receipt in receipts][:1] == [LedgerEvent.SUBMISSION_ACCEPTANCE]
        kept = sender.checkpoint()
        sender.submit(signed(world, 2))
        assert sender.checkpoint().size >= kept.size
        with pytest.raises(AxisError) as caught:
            receipts_of(sender, sent, body=b"another")
        assert caught.value.code == "ledger.body-mismatch"


def test_the_answer_to_a_submission_has_its_signed_receipts_if_they_are_preferred(
    world: Running,
) -> None:
    paper = signed(world)
    ask = {
        "authorization": f"Bearer {world.tokens['vpcp']}",
        "content-type": "application/vnd.edxml+xml",
        "prefer": "receipts",
    }
    answer = httpx.post(f"{world.url}/v1/packages", content=paper, headers=ask, trust_env=False)
    assert (answer.status_code, answer.headers["preference-applied"]) == (201, "receipts")
    receipts = answer.json()["receipts"]
    assert receipts["count"] == 2
    key = parse_verifier_key(world.log_key)
    verified = [verify_receipt(step["receipt"].encode(), key) for step in receipts["items"]]
    verify_receipt_body(verified[0], paper)
    assert verified[1].values["to"] == H41
    # The same bytes again have them at once. Asked for again, they are the same, and nobody else's.
    resent = httpx.post(f"{world.url}/v1/packages", content=paper, headers=ask, trust_env=False)
    assert resent.json()["receipts"]["count"] == 2
    path = answer.json()["links"]["receipts"]
    again = httpx.get(f"{world.url}{path}", headers=ask, trust_env=False)
    assert [step["entry_id"] for step in again.json()["items"]] == [
        step["entry_id"] for step in receipts["items"]
    ]
    ask["authorization"] = f"Bearer {world.tokens['nghean']}"
    refused = httpx.get(f"{world.url}{path}", headers=ask, trust_env=False)
    assert (refused.status_code, refused.json()["code"]) == (404, "package.unknown")


def test_a_receiver_gets_receipts_of_what_it_confirmed(world: Running) -> None:
    with world.client("vpcp") as sender, world.client("nghean") as receiver:
        sender.submit(signed(world))
        (delivery,) = receiver.waiting().items
        received = receiver.fetch(delivery)
        receiver.confirm(delivery)
        events = [receipt.event for receipt in receipts_of(receiver, received)]
        assert LedgerEvent.CONTENT_HANDOVER in events


def test_only_the_pinned_certificate_speaks_for_a_sender(world: Running) -> None:
    other = Trust(pins={G22: [bytes(32)]})
    right = Trust(pins={G22: [world.axis.signers[G22].certificate.sha256.hex()]})
    with world.client("vpcp") as sender:
        sender.submit(signed(world))
    with world.client("nghean", trust=other) as receiver:
        (delivery,) = receiver.waiting().items
        with pytest.raises(AxisError, match=r"^client\.not-pinned:") as caught:
            receiver.fetch(delivery)
        assert caught.value.code == "client.not-pinned"
    with world.client("nghean", trust=right) as receiver:
        assert receiver.fetch(delivery).signature.weak is None
    with (
        world.client("nghean", trust=Trust()) as receiver,
        pytest.raises(AxisError, match=r"^client\.no-trust:") as nobody,
    ):
        receiver.fetch(delivery)
    assert nobody.value.code == "client.no-trust"


def test_what_is_weak_is_let_in_only_by_name(world: Running) -> None:
    delivery_of_unsigned = package(document(1))
    trust = Trust(anchors=world.anchors)
    with world.client("vpcp") as sender:
        sender.submit(signed(world))
    with world.client("nghean") as receiver:
        (delivery,) = receiver.waiting().items
    with pytest.raises(AxisError) as caught:
        trust.verify(delivery_of_unsigned, delivery, at=delivery.routed_at)
    assert caught.value.code == "signature.missing"
    weak = Trust(weak=[SignatureWeakness.UNSIGNED])
    _, signature = weak.verify(delivery_of_unsigned, delivery, at=delivery.routed_at)
    assert signature.weak is SignatureWeakness.UNSIGNED


def test_offices_are_found_and_followed(world: Running) -> None:
    with world.client("vpcp") as client:
        assert client.me().system_id == "vpcp"
        found = client.search("nghe an")
        assert [office["code"] for office in found] == [H41]
        assert client.office(H41)["office"]["code"] == H41
        (page,) = client.offices()
        assert len(page.items) == 7
        (changes,) = client.offices(page.version)
        assert changes.items == []


def test_a_delivery_can_be_refused(world: Running) -> None:
    with world.client("vpcp") as sender, world.client("nghean") as receiver:
        sent = sender.submit(signed(world))
        (delivery,) = receiver.waiting().items
        receiver.refuse(delivery, "không mở được tệp")
        assert sender.verdict(sent.package_id).recipients[0].state == "refused"
        (answer,) = receiver.confirm_all([delivery])
        assert answer.refusal is not None
        assert answer.refusal.code == "delivery.over"


def test_a_client_says_what_it_lacks(world: Running) -> None:
    with pytest.raises(AxisError, match=r"^client\.plain-http:") as plain:
        Client("http://truc.example.vn", token="axt_x")
    assert plain.value.code == "client.plain-http"
    with (
        world.client("nghean", log_key=None) as receiver,
        pytest.raises(AxisError, match=r"^client\.no-log-key:") as log,
    ):
        receiver.checkpoint()
    assert log.value.code == "client.no-log-key"
    with world.client("vpcp") as sender:
        sender.submit(signed(world))
    with world.client("nghean") as receiver:
        (delivery,) = receiver.waiting().items
        received = receiver.fetch(delivery)
        with pytest.raises(AxisError, match=r"^client\.no-signer:") as signer:
            receiver.report(received, "01")
    assert signer.value.code == "client.no-signer"
    with (
        Client(f"http://127.0.0.1:{REFUSING}", token="axt_x", patience_s=0.1) as lost,
        pytest.raises(UnreachableError) as gone,
    ):
        lost.me()
    assert gone.value.code == "client.unreachable"


def test_a_delivery_that_its_sender_did_not_address_is_not_given_out(world: Running) -> None:
    with world.client("vpcp") as sender:
        sender.submit(signed(world))
    with world.client("nghean") as receiver:
        (delivery,) = receiver.waiting().items
        misled = replace_struct(delivery, address="000.00.00.H14")
        assert refusal_of(receiver, misled).code == "client.not-addressed"
    ours = Trust(anchors=world.anchors, offices=["000.00.00.H14"])
    with world.client("nghean", trust=ours) as receiver:
        assert refusal_of(receiver, delivery).code == "client.not-ours"


def refusal_of(receiver: Client, delivery: Delivery) -> AxisError:
    """Return why a delivery cannot be fetched, once its ledger entries are signed."""
    end = time.monotonic() + 120
    while True:
        with pytest.raises(AxisError) as caught:
            receiver.fetch(delivery)
        if caught.value.code != "client.receipt-pending":
            return caught.value
        assert time.monotonic() < end
        threading.Event().wait(0.05)


def replace_struct(value: object, **changes: object) -> object:
    from msgspec import structs

    return structs.replace(value, **changes)

"""The AMQP API with a real RabbitMQ, a real relay and client systems."""

from __future__ import annotations

import asyncio
import json
import struct
import threading
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from itertools import product
from types import SimpleNamespace
from uuid import UUID, uuid4

import aio_pika
import pytest
from msgspec import structs

from adapters.amqp.names import (
    EVENTS_QUEUE,
    IN_EXCHANGE,
    PARKED_QUEUE,
    REQUESTS_QUEUE,
    SUBMISSIONS_QUEUE,
    build_vhost_url,
    get_deliveries_queue,
)
from adapters.amqp.pending import PENDING_QUEUE
from adapters.amqp.provision import BrokerAccountSpec, apply_steps, plan_account
from adapters.amqp.schemas import Done, Reference
from adapters.amqp.submissions import MAX_REDELIVERIES, AmqpSubmissionHandler
from adapters.gateway.calls import SystemActivityRecorder
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import INTAKE_QUEUE
from axis.delivery.transport.lanes import PriorityLane
from axis.directory.values import ReceiveMethod
from axis.envelope.values import StatusCode
from axis.ledger.receipt import verify_receipt, verify_receipt_body
from axis.services.attachments.storage import store_attachment
from axis.services.deliveries.notification import publish_notices
from axis.services.installation.alarms import list_alarms
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.services.packages.pending import PackageResubmitter
from axis.services.systems.registry import update_system
from axis.store.engine import transaction
from axis.store.notifications import list_pending_notifications
from axis.store.packages import find_package
from axis.store.systems import list_last_requests
from axis.workers.notary.process import run_notary
from tests.adapters.amqp.returning import return_until
from tests.support.amqp import Door, add_account, remove_account, serving
from tests.support.amqp_properties import ODD_VALUES, encode_table, encoding_as
from tests.support.detached_attachments import apart, bring
from tests.support.documents import G22, H14, H41, document, package, status

#: An id that does not exist.
NOBODY = "0e4f6c1a-0000-4000-8000-000000000000"


async def test_a_package_goes_from_system_to_system_byte_for_byte(door: Door):
    paper = document(to=(H41, H14))
    signed = door.axis.sign(G22, package(paper))
    async with (
        door.serving(),
        door.system("vpcp") as sender,
        door.system("nghean") as receiver,
        door.system("khac") as other,
    ):
        name = await sender.submit(signed)
        event, message = await sender.event()
        assert (event["type"], message.correlation_id) == ("accepted", name)
        assert event["sha256"] == sha256(signed).hexdigest()
        for system, address in ((receiver, H41), (other, H14)):
            delivery, told = await system.delivery()
            assert (delivery["address"], delivery["kind"]) == (address, "document")
            assert told.message_id == delivery["delivery_id"]
            assert await system.fetch(delivery) == signed
            done = await system.ask("confirm", delivery_id=delivery["delivery_id"])
            assert json.loads(done.body)["state"] == "confirmed"
            await told.ack()
            again = await system.ask("confirm", delivery_id=delivery["delivery_id"])
            assert again.type == "done"
        code = status(StatusCode.ARRIVED, paper, reporter=H41, target=G22)
        await receiver.submit(door.axis.sign(H41, code))
        back, _ = await sender.delivery()
        assert (back["kind"], back["status_code"]) == ("status", "01")


async def test_the_same_package_again_is_answered_again_and_delivered_once(door: Door):
    signed = door.axis.sign(G22, package(document()))
    async with door.serving(), door.system("vpcp") as sender, door.system("nghean") as receiver:
        names = [await sender.submit(signed), await sender.submit(signed)]
        events = [await sender.event() for _ in names]
        assert sorted(m.correlation_id for _, m in events) == sorted(names)
        assert len({event["package_id"] for event, _ in events}) == 1
        await receiver.delivery()
        assert door.axis.count("delivery") == 1


async def test_a_repair_leaves_a_recall_in_force(door: Door):
    request = status(StatusCode.RECALL_REQUESTED, document(), reporter=G22, target=H41)
    letter, recall, last = (
        door.axis.sign(G22, body) for body in (package(document()), request, package(document(2)))
    )
    async with door.serving(), door.system("vpcp") as sender:
        # A known package is answered at once, so the last one shows that the relay has caught up.
        for signed, repair in (letter, False), (recall, False), (letter, True), (last, False):
            await sender.submit(signed, headers={"repair": repair})
            assert (await sender.event())[0]["type"] == "accepted"
    assert door.axis.count("delivery", "state = 'recalled'") == 1


async def test_a_refusal_names_code_place_and_next_step_in_both_languages(door: Door):
    async with door.serving(), door.system("vpcp") as sender:
        signed = door.axis.sign(G22, package(document()))
        name = await sender.submit(signed[: len(signed) // 2])
        event, message = await sender.event()
    assert (event["type"], message.correlation_id) == ("refused", name)
    assert event["why"]["code"] == "envelope.truncated"
    assert event["why"]["text"].keys() == event["why"]["hint"].keys() == {"en", "vi"}
    assert event["package_id"]


#: Routing key, body, properties, and the code of the refusal.
NO_MESSAGES = [
    ("submit", b"<x/>", {"user_id": None}, "amqp.user-missing"),
    ("submit", b"", {}, "amqp.empty"),
    ("submit", b"x" * 200_001, {}, "amqp.inline-too-large"),
    ("submit", b"<x/>", {"content_type": "text/plain"}, "amqp.content-type"),
    ("submit", b"<x/>", {"content_type": None}, "amqp.content-type"),
    ("submit", b"\x1f\x8b", {"content_encoding": "gzip"}, "amqp.content-type"),
    ("submit", b"<x/>", {"headers": {"sha256": "00" * 32}}, "amqp.digest-mismatch"),
    ("submit", b"{}", {"content_type": "application/json"}, "amqp.unreadable"),
    ("submit", b"\xff\xfe", {"content_type": "application/json"}, "amqp.unreadable"),
    ("request.fetch", b"[", {"content_type": "application/json"}, "amqp.unreadable"),
    ("request.confirm", b"{}", {}, "amqp.content-type"),
    (
        "request.fetch",
        json.dumps({"delivery_id": NOBODY}).encode(),
        {"content_type": "application/json"},
        "amqp.reply-missing",
    ),
    (
        "request.fetch",
        json.dumps({"delivery_id": NOBODY}).encode(),
        {"content_type": "application/json", "reply_to": "axis.submissions"},
        "amqp.reply-missing",
    ),
    (
        "request.confirm",
        json.dumps({"delivery_id": NOBODY, "dleivery": 1}).encode(),
        {"content_type": "application/json"},
        "amqp.unreadable",
    ),
    (
        "submit",
        json.dumps({"sha256": "00" * 32, "size_bytes": 1}).encode(),
        {"content_type": "application/json"},
        "amqp.reference-unknown",
    ),
]


async def test_what_is_no_message_of_the_door_is_refused_once_and_not_kept(door: Door):
    async with door.serving(), door.system("vpcp") as sender:
        for key, body, properties, code in NO_MESSAGES:
            name = await sender.publish(key, body, **properties)
            event, message = await sender.event()
            assert (event["why"]["code"], message.correlation_id) == (code, name)
        await until_empty(door, "vpcp")
        assert door.axis.count("package") == 0


async def test_a_package_too_large_for_a_message_is_brought_before_and_named(door: Door):
    content = b"%PDF-1.4 " + b"x" * 300_000
    signed = door.axis.sign(G22, package(document(), content))
    await store_attachment(
        _pieces(signed),
        system_id="vpcp",
        engine=door.axis.engine,
        bodies=door.axis.bodies,
        settings=door.axis.settings.parts,
        now=datetime.now(UTC),
    )
    said = json.dumps({"sha256": sha256(signed).hexdigest(), "size_bytes": len(signed)}).encode()
    async with door.serving(), door.system("vpcp") as sender, door.system("nghean") as receiver:
        await sender.submit(signed)
        assert (await sender.event())[0]["why"]["code"] == "amqp.inline-too-large"
        await sender.submit(said, content_type="application/json")
        assert (await sender.event())[0]["type"] == "accepted"
        delivery, _ = await receiver.delivery()
        assert await receiver.fetch(delivery) == signed
        # Another system's upload cannot be referenced, even with its digest.
        await receiver.submit(said, content_type="application/json")
        assert (await receiver.event())[0]["why"]["code"] == "amqp.reference-unknown"


async def test_attachments_that_travel_apart_are_told_of_and_fetched(door: Door):
    files = {"phụ lục 1.pdf": b"%PDF one" * 5000, "phụ lục 2.pdf": b""}
    signed = apart(door.axis, files, to=(H41,))
    async with door.serving(), door.system("vpcp") as sender, door.system("nghean") as receiver:
        await sender.submit(signed)
        assert (await sender.event())[0]["why"]["code"] == "attachment.missing"
        await bring(door.axis, *files.values())
        await sender.submit(signed)  # the same package, now that its attachments are there
        assert (await sender.event())[0]["type"] == "accepted"
        delivery, _ = await receiver.delivery()
        assert await receiver.fetch(delivery) == signed
        assert [part["name"] for part in delivery["parts"]] == list(files)
        for part, content in zip(delivery["parts"], files.values(), strict=True):
            got = b""
            while len(got) < part["size_bytes"]:
                piece = await receiver.ask(
                    "fetch",
                    delivery_id=delivery["delivery_id"],
                    part=part["content_id"],
                    offset=len(got),
                )
                got += piece.body
            assert got == content
            assert sha256(got).hexdigest() == part["sha256"]
        lost = await receiver.ask("fetch", delivery_id=delivery["delivery_id"], part="none")
        assert json.loads(lost.body)["why"]["code"] == "part.unknown"


async def _pieces(body: bytes) -> AsyncIterator[bytes]:
    yield body


async def test_a_header_that_claims_another_sender_changes_nothing(door: Door):
    signed = door.axis.sign(G22, package(document()))
    async with door.serving(), door.system("khac") as other:
        await other.submit(signed, headers={"system_id": "vpcp", "user": door.account("vpcp")})
        event, _ = await other.event()
    assert event["why"]["code"] == "sender.not-of-system"
    with transaction(door.axis.engine) as connection:
        found = find_package(connection, UUID(event["package_id"]))
    assert found is not None
    assert found.system_id == "khac"


async def test_a_delivery_of_another_system_is_unknown(door: Door):
    signed = door.axis.sign(G22, package(document()))
    async with (
        door.serving(),
        door.system("vpcp") as sender,
        door.system("nghean") as receiver,
        door.system("khac") as other,
    ):
        await sender.submit(signed)
        delivery, _ = await receiver.delivery()
        for request, more in (("fetch", {}), ("confirm", {}), ("refuse", {"reason": "x"})):
            answer = await other.ask(request, delivery_id=delivery["delivery_id"], **more)
            unknown = await other.ask(request, delivery_id=str(uuid4()), **more)
            codes = {json.loads(reply.body)["why"]["code"] for reply in (answer, unknown)}
            assert codes == {"delivery.unknown"}


async def test_a_system_that_cannot_take_a_delivery_refuses_it_with_a_reason(door: Door):
    signed = door.axis.sign(G22, package(document()))
    async with door.serving(), door.system("vpcp") as sender, door.system("nghean") as receiver:
        await sender.submit(signed)
        delivery, told = await receiver.delivery()
        done = await receiver.ask("refuse", delivery_id=delivery["delivery_id"], reason="hỏng")
        assert json.loads(done.body)["state"] == "refused"
        await told.ack()
        answer = await receiver.ask("confirm", delivery_id=delivery["delivery_id"])
        assert json.loads(answer.body)["why"]["code"] == "delivery.over"


@pytest.mark.parametrize("size", [100, 100_000])
async def test_content_is_verified_once_for_all_recipients_and_again_if_damaged(
    door: Door, size, monkeypatch
):
    signed = door.axis.sign(G22, package(document(to=(H41, H14)), bytes(size)))
    hashed = []
    async with (
        door.serving(),
        door.system("vpcp") as sender,
        door.system("nghean") as first,
        door.system("khac") as second,
    ):
        await sender.submit(signed)
        deliveries = [(system, (await system.delivery())[0]) for system in (first, second)]
        counting = SimpleNamespace(sha256=lambda *data: hashed.append(data) or sha256(*data))
        monkeypatch.setattr("axis.store.bodies.disk.hashlib", counting)
        for system, delivery in deliveries:
            assert await system.fetch(delivery) == signed
        assert hashed.count((signed,)) == 1
        path, key = (
            door.axis.bodies.get_local_path(sha256(signed).digest()),
            delivery["delivery_id"],
        )
        for damaged, offset in product((signed[:-1] + b"?", signed[:9]), (0, len(signed) - 1)):
            path.write_bytes(damaged)
            answer = await second.ask("fetch", delivery_id=key, offset=offset)
            assert json.loads(answer.body)["why"]["code"] == "body.corrupt"


async def test_a_piece_beyond_the_end_is_refused(door: Door):
    signed = door.axis.sign(G22, package(document()))
    async with door.serving(), door.system("vpcp") as sender, door.system("nghean") as receiver:
        await sender.submit(signed)
        delivery, _ = await receiver.delivery()
        answer = await receiver.ask(
            "fetch", delivery_id=delivery["delivery_id"], offset=len(signed)
        )
        assert json.loads(answer.body)["why"]["code"] == "amqp.offset"


async def test_a_system_that_polls_gets_each_notice_once(door: Door):
    lane, url = PriorityLane.NORMAL, door.axis.settings.amqp.url
    async with (
        door.serving(),
        door.system("vpcp") as sender,
        await aio_pika.connect(door.url("nghean")) as receiver,
        await aio_pika.connect(url) as inside,
        asyncio.timeout(120),
    ):
        queue = await (await receiver.channel()).get_queue(get_deliveries_queue(lane), ensure=False)
        packages = []
        for count in (1, 2, 3):
            await sender.submit(door.axis.sign(G22, package(document(count))))
            packages.append((await sender.event())[0]["package_id"])
            while (await queue.declare()).message_count < count:
                await asyncio.sleep(0.05)
            # The scheduler repeats the notices of a system that has not answered for hours.
            with transaction(door.axis.engine) as connection:
                due = list_pending_notifications(connection, packages=list(map(UUID, packages)))
            publisher = NoticePublisher(await inside.channel(), window=9, timeout_s=60)
            assert await publish_notices(publisher, "nghean", due) == [None] * count
        polled = [json.loads((await queue.get(timeout=None)).body) for _ in packages]
    assert [notice["package_id"] for notice in polled] == packages


async def test_a_message_that_came_back_too_often_is_given_up(door: Door):
    async with door.system("vpcp") as sender:
        name = await sender.submit(b"<x/>")
        await return_until(door, "vpcp", MAX_REDELIVERIES)
    async with door.serving(), door.system("vpcp") as sender:
        event, message = await sender.event()
        assert (event["why"]["code"], event["why"]["fault"]) == ("amqp.given-up", "outage")
        assert message.correlation_id == name
        await until_empty(door, "vpcp")


async def test_a_bug_that_a_message_meets_affects_no_other_message(
    door: Door, monkeypatch: pytest.MonkeyPatch
):
    signed = door.axis.sign(G22, package(document()))

    def broken(self: AmqpSubmissionHandler, said: Reference) -> None:
        raise ZeroDivisionError

    monkeypatch.setattr(AmqpSubmissionHandler, "_resolve_reference", broken)
    monkeypatch.setattr("adapters.amqp.submissions.MAX_REDELIVERIES", 2)
    said = json.dumps({"sha256": "00" * 32, "size_bytes": 1}).encode()
    async with door.serving() as hub, door.system("khac") as odd, door.system("vpcp") as sender:
        await odd.submit(b"")
        await odd.event()
        outbox = hub.get_outbox("khac")
        await odd.submit(said, content_type="application/json")
        await sender.submit(signed)
        assert (await sender.event())[0]["type"] == "accepted"
        assert (await odd.event())[0]["why"]["code"] == "amqp.given-up"
        assert hub.get_outbox("khac") is outbox  # the session has not been restarted


@pytest.mark.slow
async def test_odd_properties_affect_only_their_own_message(door: Door):
    signed = door.axis.sign(G22, package(document()))
    digest = sha256(signed).hexdigest().encode()
    before_1970 = struct.pack(">q", -150_000_000)
    born = encode_table({b"born": b"T" + before_1970, b"\xff": b"t\x01"})
    cases = [
        ({"headers": born}, None),
        ({"timestamp": before_1970, "app_id": b"\x02\xd0\xe0"}, None),
        ({"delivery_mode": b"\x02", "priority": b"\xff"}, None),
        ({"content_type": b"\x19application/vnd.edxml+xml"}, None),
        ({"headers": encode_table({b"sha256": b"T" + before_1970})}, "amqp.header-undecodable"),
        ({"correlation_id": b"\xff" + b"\xd0" * 255}, "amqp.header-undecodable"),
        ({"headers": encode_table({b"x-delivery-count": b"B\x63"})}, None),
        ({"headers": encode_table({b"sha256": b"x\0\0\0\x40" + digest})}, None),
        ({}, None),
    ]
    async with door.serving(), door.system("vpcp") as sender:
        for number, (encoded, code) in enumerate(cases):
            with encoding_as(encoded):
                names = {name: ODD_VALUES[name] for name in encoded.keys() & ODD_VALUES}
                await sender.submit(signed, message_id=str(number), **names)
            event, message = await sender.event()
            assert event.get("why", {}).get("code") == code
            assert message.correlation_id == (
                "?" * 255 if "correlation_id" in encoded else str(number)
            )


async def test_a_malformed_reply_address_does_not_end_the_session(door: Door):
    """RabbitMQ 3 closes the connection that publishes to this address."""
    options = {"content_type": "application/json", "reply_to": "amq.rabbitmq.reply-to.g2d.abc"}
    door.axis.settings = structs.replace(
        door.axis.settings, hub=structs.replace(door.axis.settings.hub, prefetch=1)
    )  # so that no other reply shares that connection at the time
    async with serving(door.axis) as hub, door.system("vpcp") as sender:
        await sender.ask("receipt", package_id=NOBODY)
        outbox = hub.get_outbox("vpcp")
        for _ in range(3):
            await sender.publish("request.fetch", b"{}", **options)
        assert (await sender.ask("receipt", package_id=NOBODY)).type == "request-refused"
        assert hub.get_outbox("vpcp") is outbox


async def test_a_deleted_event_queue_returns_and_a_full_one_is_an_alarm(door: Door, monkeypatch):
    monkeypatch.setattr("adapters.amqp.session.RECOVERED_AFTER_S", 0.2)
    url = build_vhost_url(door.axis.settings.amqp.url, door.account("vpcp"))
    async with serving(door.axis) as hub, await aio_pika.connect(url) as admin:
        channel, event = await admin.channel(), Done(delivery_id=uuid4(), state="confirmed")
        async with asyncio.timeout(120):
            while (outbox := hub.get_outbox("vpcp")) is None:
                await asyncio.sleep(0.05)
            await channel.queue_delete(EVENTS_QUEUE)
            await outbox.publish_event(event, about="kept")
            queue = await channel.get_queue(EVENTS_QUEUE)
            assert (await queue.get(timeout=None)).correlation_id == "kept"
            full = {"x-max-length": 0, "x-overflow": "reject-publish"}
            queue = await channel.declare_queue(exclusive=True, arguments=full)
            await queue.bind("axis.out", "event")
            with pytest.raises(PublishUnconfirmedError):
                await outbox.publish_event(event, about="rejected")
            while not list_alarms(door.axis.engine, now=datetime.now(UTC), over=True)[0]:
                await asyncio.sleep(0.05)


async def test_the_sender_of_an_expired_submission_is_told(door: Door):
    url = build_vhost_url(door.axis.settings.amqp.url, door.account("vpcp"))
    async with (
        door.system("vpcp") as sender,
        await aio_pika.connect(url) as admin,
        asyncio.timeout(120),
    ):
        name = await sender.submit(b"<x/>", expiration=0.001)
        parked = await (await admin.channel()).get_queue(PARKED_QUEUE, ensure=False)
        while not (await parked.declare()).message_count:
            await asyncio.sleep(0.05)
        async with door.serving():
            event, message = await sender.event()
    assert (event["why"]["code"], message.correlation_id) == ("amqp.removed", name)


@pytest.mark.parametrize("remedy", ["repair", "leave"])
async def test_a_failing_session_is_an_alarm_until_it_is_over(door: Door, monkeypatch, remedy):
    monkeypatch.setattr("adapters.amqp.session._INITIAL_BACKOFF_S", 0.01)
    monkeypatch.setattr("adapters.amqp.session.RECOVERED_AFTER_S", 0.2)
    engine, now = door.axis.engine, datetime.now(UTC)

    async def until_alarms(*expected: tuple[str, str]) -> None:
        while [(a.code, a.subject) for a, _ in list_alarms(engine, now=now)[0]] != list(expected):
            await asyncio.sleep(0.05)

    door.management.delete(f"/permissions/{door.account('khac')}/{door.management.user}")
    async with serving(door.axis), asyncio.timeout(120):
        await until_alarms(("amqp.session-failing", "khac"))
        if remedy == "repair":
            spec = BrokerAccountSpec(name=door.account("khac"), axis_user=door.management.user)
            apply_steps(door.management, plan_account(door.management, spec))
        else:
            update_system(engine, "khac", receives_by=ReceiveMethod.POLL, by="test", now=now)
        await until_alarms()


async def test_a_hub_that_was_stopped_in_between_still_answers(door: Door):
    signed = door.axis.sign(G22, package(document()))
    async with door.system("vpcp") as sender:
        name = await sender.submit(signed)  # no hub is running yet
        async with door.serving():
            event, message = await sender.event()
        assert (event["type"], message.correlation_id) == ("accepted", name)


async def test_a_system_that_only_consumes_its_queue_counts_as_heard(door: Door):
    def heard(calls: SystemActivityRecorder) -> set[str]:
        calls.flush()
        with transaction(door.axis.engine) as connection:
            return set(list_last_requests(connection))

    async with door.system("khac"), door.serving() as hub, asyncio.timeout(60):
        while heard(hub.context.calls) != {"khac"}:
            await asyncio.sleep(0.05)


async def test_an_answer_is_owed_also_when_the_queue_of_it_is_lost(
    door: Door, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr("adapters.amqp.verdicts.PERSIST_AFTER", timedelta(0))
    axis, signed = door.axis, door.axis.sign(G22, package(document()))

    async def until_owed(count: int) -> None:
        async with asyncio.timeout(120):
            while axis.count("unjudged_package") != count:
                await asyncio.sleep(0.05)

    async with door.system("vpcp") as sender:
        async with serving(axis):  # without a relay
            name = await sender.submit(signed)
            await until_owed(1)
        async with open_connection(axis.settings.amqp.url, name="test") as connection:
            channel = await open_channel(connection, confirms=False)
            for queue in (PENDING_QUEUE, INTAKE_QUEUE):
                await channel.queue_delete(queue)
        async with door.serving():
            clock = PackageResubmitter(
                engine=axis.engine, amqp=axis.settings.amqp, clock=lambda: datetime.now(UTC)
            )
            assert await clock.run_round() == 1
            event, message = await sender.event()
            assert (event["type"], message.correlation_id) == ("accepted", name)
            await until_owed(0)


async def until_empty(door: Door, system_id: str) -> None:
    """Wait until a system's queues for submissions and requests are empty."""
    url = build_vhost_url(door.axis.settings.amqp.url, door.account(system_id))
    async with open_connection(url, name="test") as connection, asyncio.timeout(120):
        channel = await open_channel(connection, confirms=False)
        for queue in (SUBMISSIONS_QUEUE, REQUESTS_QUEUE):
            while (await channel.queue_declare(queue, passive=True)).message_count:
                await asyncio.sleep(0.05)


async def test_an_acceptance_brings_its_receipt_which_verifies_offline(door: Door):
    settings = structs.replace(
        door.axis.settings, hub=structs.replace(door.axis.settings.hub, receipt_s=20.0)
    )
    door.axis.settings = settings
    create_notary_key(settings.path(settings.notary.key))
    signed = door.axis.sign(G22, package(document()))
    stop = threading.Event()
    notary = asyncio.to_thread(run_notary, door.axis.engine, settings, stop)
    async with door.serving(), door.system("vpcp") as sender:
        signing = asyncio.ensure_future(notary)
        try:
            await sender.submit(signed)
            event, _ = await sender.event()
            asked = await sender.ask("receipt", package_id=event["package_id"])
        finally:
            stop.set()
            await signing
    key = load_log_signer(settings, datetime.now(UTC).year).verifier
    for text in (event["receipt"], json.loads(asked.body)["receipt"]):
        verified = verify_receipt(text.encode(), key)
        verify_receipt_body(verified, signed, [verified])


async def test_what_others_put_into_a_systems_queue_is_not_in_its_name(door: Door):
    """A RabbitMQ administrator can publish to any queue, but not as the system."""
    admin = door.management.user
    url = build_vhost_url(door.axis.settings.amqp.url, door.account("vpcp"))
    async with door.serving(), door.system("vpcp") as sender:
        connection = await aio_pika.connect(url)
        async with connection:
            exchange = await (await connection.channel()).get_exchange(IN_EXCHANGE, ensure=False)
            message = aio_pika.Message(
                b"<x/>", message_id="foreign", user_id=admin, content_type="application/xml"
            )
            await exchange.publish(message, routing_key="submit")
        event, told = await sender.event()
    assert (event["why"]["code"], told.correlation_id) == ("amqp.user-foreign", "foreign")
    assert door.axis.count("package") == 0


@pytest.mark.slow
async def test_a_system_without_an_account_keeps_nobody_else_waiting(
    door: Door, caplog: pytest.LogCaptureFixture
):
    await asyncio.to_thread(remove_account, door, "khac")
    signed = door.axis.sign(G22, package(document()))
    async with door.serving(), door.system("vpcp") as sender:
        await sender.submit(signed)
        assert (await sender.event())[0]["type"] == "accepted"
        async with asyncio.timeout(120):
            while not (
                told := [
                    record
                    for record in caplog.records
                    if getattr(record, "code", "") == "amqp.account-missing"
                ]
            ):
                await asyncio.sleep(0.05)
        assert " object at 0x" not in vars(told[0])["facts"]["reason"]
        # It is served as soon as it has an account.
        await asyncio.to_thread(add_account, door, "khac")
        async with door.system("khac") as late:
            await late.submit(b"<x/>")
            assert (await late.event())[0]["type"] == "refused"

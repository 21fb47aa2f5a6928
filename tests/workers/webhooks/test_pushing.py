"""Webhook notices reach an endpoint at least once, and go to no other address."""

from __future__ import annotations

import asyncio
import json
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from uuid import UUID

import pytest
from http_message_signatures import HTTPMessageSignaturesException, InvalidSignature

from adapters import processes as adapter_processes
from axis.errors import AxisError
from axis.services.systems.webhooks.addresses import validate_webhook_url
from axis.services.systems.webhooks.keys import encode_public_key_pem, read_webhook_key
from axis.services.systems.webhooks.notice import (
    WebhookNotification,
    compute_webhook_key_id,
    sign_notification,
)
from axis.services.systems.webhooks.transport import is_address_allowed, parse_networks
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.webhooks import list_webhook_health
from axis.workers.serve.processes import get_on_demand_targets, get_process_targets
from axis.workers.webhooks import listen
from axis.workers.webhooks.listen import WebhookQueueListener
from axis.workers.webhooks.process import WebhookSender
from tests.support.forks import Fork
from tests.support.webhook_endpoint import verified_by_the_page
from tests.workers.webhooks.conftest import Pushed
from tests.workers.webhooks.crashing import POINTS


@asynccontextmanager
async def courier(pushed: Pushed) -> AsyncIterator[WebhookSender]:
    settings = pushed.axis.settings
    key = read_webhook_key(settings.path(settings.courier.key))
    at_work, stop = WebhookSender(pushed.axis.engine, settings, key), asyncio.Event()
    task = asyncio.create_task(at_work.run(stop))
    try:
        yield at_work
    finally:
        stop.set()
        await task


async def until(condition: Callable[[], bool], timeout_s: float = 60) -> None:
    async with asyncio.timeout(timeout_s):
        while not condition():
            await asyncio.sleep(0.02)


def failures(pushed: Pushed) -> int:
    with transaction(pushed.axis.engine) as connection:
        found = list_webhook_health(connection).get("khac")
    return found.failures if found else 0


async def test_a_system_is_told_of_what_waits_and_verifies_it_by_the_page(pushed: Pushed) -> None:
    settings = pushed.axis.settings
    public = read_webhook_key(settings.path(settings.courier.key)).public_key()
    key_id = compute_webhook_key_id(public.public_bytes_raw())
    pushed.endpoint.keys = {key_id: encode_public_key_pem(public).encode()}
    tested = await asyncio.to_thread(pushed.call, "system", "webhook", "test", "khac", "--json")
    assert json.loads(tested.stdout)["status"] == 204
    assert pushed.endpoint.notices.pop()["type"] == "test"
    await pushed.send(3)
    async with courier(pushed):
        await until(lambda: set(pushed.endpoint.told()) == pushed.deliveries())
    assert pushed.endpoint.refused == []
    assert len(pushed.endpoint.told()) == 3
    assert "subject" not in json.dumps(pushed.endpoint.notices)
    shown = json.loads(pushed.call("system", "webhook", "show", "khac", "--json").stdout)
    assert (shown["waiting"], shown["told"], shown["key_id"]) == (0, 3, key_id)


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("way", ["500", "die", "hang", "redirect", "404"])
async def test_an_endpoint_that_fails_is_told_later(pushed: Pushed, way: str) -> None:
    pushed.set(timeout_s=1)
    pushed.endpoint.ways = [way, way, "ok"]
    await pushed.send(2)
    async with courier(pushed):
        await until(lambda: set(pushed.endpoint.told()) == pushed.deliveries())
        await until(lambda: failures(pushed) == 0)
    assert pushed.endpoint.asked >= 3


async def test_an_endpoint_that_stays_away_is_tried_with_one_delivery(pushed: Pushed) -> None:
    pushed.endpoint.ways = ["503"]
    await pushed.send(5)
    async with courier(pushed):
        await until(lambda: failures(pushed) >= 4)
        pushed.endpoint.ways = ["ok"]
        await until(lambda: set(pushed.endpoint.told()) == pushed.deliveries())
    assert len(pushed.endpoint.notices[0]["deliveries"]) == 1


async def test_a_hanging_endpoint_keeps_no_other_waiting(pushed: Pushed) -> None:
    """The courier goes on with its rounds while one push hangs."""
    pushed.set(timeout_s=120)
    pushed.endpoint.ways = ["hang", "ok"]
    await pushed.send(1)
    async with courier(pushed) as at_work:
        await until(lambda: pushed.endpoint.asked == 1)
        async with asyncio.timeout(60):
            await at_work.run_round()
        pushed.endpoint.released.set()
        await until(lambda: set(pushed.endpoint.told()) == pushed.deliveries())


async def test_what_is_not_confirmed_is_told_again_by_command(pushed: Pushed) -> None:
    await pushed.send(2)
    async with courier(pushed):
        await until(lambda: len(pushed.endpoint.told()) == 2)
        result = await asyncio.to_thread(
            pushed.call, "system", "webhook", "replay", "khac", "--json"
        )
        assert json.loads(result.stdout)["deliveries"] == 2
        await until(lambda: len(pushed.endpoint.told()) == 4)
    assert set(pushed.endpoint.told()) == pushed.deliveries()


async def test_nothing_goes_to_an_address_inside(pushed: Pushed) -> None:
    pushed.set(allow=())
    await pushed.send(1)
    async with courier(pushed):
        await until(lambda: failures(pushed) >= 1)
    assert pushed.endpoint.asked == 0
    tested = await asyncio.to_thread(pushed.call, "system", "webhook", "test", "khac")
    assert isinstance(tested.exception, AxisError)
    assert tested.exception.code == "webhook.address"


async def test_an_endpoint_whose_certificate_is_not_believed_gets_nothing(pushed: Pushed) -> None:
    pushed.set(ca="")
    tested = await asyncio.to_thread(pushed.call, "system", "webhook", "test", "khac")
    assert isinstance(tested.exception, AxisError)
    assert tested.exception.code == "webhook.failed"
    assert pushed.endpoint.asked == 0


@pytest.mark.system
@pytest.mark.parametrize(
    ("engine", "point"),
    [*(("postgresql", point) for point in POINTS), ("sqlite", "claimed"), ("sqlite", "pushed")],
    indirect=["engine"],
)
async def test_a_courier_killed_at_a_step_tells_at_least_once(pushed: Pushed, point: str) -> None:
    await pushed.send(4)
    fork = Fork("tests.workers.webhooks.crashing", point, AXIS_CONFIG=str(pushed.config))
    assert await asyncio.to_thread(fork.wait) == -signal.SIGKILL
    async with courier(pushed):
        await until(lambda: set(pushed.endpoint.told()) == pushed.deliveries())


async def test_two_couriers_tell_once(pushed: Pushed) -> None:
    pushed.set(lease_s=30)
    await pushed.send(6)
    async with courier(pushed), courier(pushed):
        await until(lambda: set(pushed.endpoint.told()) == pushed.deliveries())
    assert len(pushed.endpoint.told()) == 6


async def test_a_webhook_that_was_removed_is_told_nothing(pushed: Pushed) -> None:
    assert set(get_on_demand_targets(pushed.axis.settings, adapter_processes)) == {"courier"}
    assert "courier" in get_process_targets(pushed.axis.settings, adapter_processes)
    await pushed.send(1)
    assert (
        await asyncio.to_thread(pushed.call, "system", "webhook", "remove", "khac", "--yes")
    ).exit_code == 0
    assert not get_on_demand_targets(pushed.axis.settings, adapter_processes)
    result = await asyncio.to_thread(pushed.call, "courier", "--once")
    assert result.exit_code == 0
    assert pushed.endpoint.asked == 0
    shown = pushed.call("system", "webhook", "show", "khac")
    assert isinstance(shown.exception, AxisError)
    assert shown.exception.code == "webhook.unknown"


def test_only_systems_that_receive_so_get_a_webhook(pushed: Pushed) -> None:
    refused = pushed.call("system", "webhook", "set", "vpcp", "https://x.example/axis")
    assert isinstance(refused.exception, AxisError)
    assert refused.exception.code == "webhook.way"


@pytest.mark.parametrize(
    "url",
    [
        "http://x.example/axis",
        "https://user:secret@x.example/",
        "https://x.example/#part",
        "https:///axis",
        "https://x.example/a b",
        "https://x.example:0/",
        "https://x.example:99999/",
        "https://[::1/",
        "ftp://x.example/",
        "https://x.example/\r\nX: 1",
        "https://x.example/" + "a" * 3000,
    ],
)
def test_an_address_that_is_none_is_refused(url: str) -> None:
    with pytest.raises(AxisError) as caught:
        validate_webhook_url(url)
    assert caught.value.code == "webhook.url"


@pytest.mark.parametrize(
    ("address", "is_public"),
    [
        ("8.8.8.8", True),
        ("2001:4860:4860::8888", True),
        ("127.0.0.1", False),
        ("10.1.2.3", False),
        ("172.16.0.1", False),
        ("192.168.1.1", False),
        ("169.254.169.254", False),
        ("100.64.0.1", False),
        ("0.0.0.0", False),
        ("224.0.0.1", False),
        ("255.255.255.255", False),
        ("::1", False),
        ("::", False),
        ("fe80::1", False),
        ("fc00::1", False),
        ("ff02::1", False),
        ("::ffff:10.0.0.1", False),
        ("::ffff:127.0.0.1", False),
        ("64:ff9b::a00:1", False),
        ("2002:a00:1::1", False),
    ],
)
def test_only_public_addresses_are_pushed_to(address: str, is_public: bool) -> None:
    assert is_address_allowed(address, ()) is is_public
    assert is_address_allowed("10.1.2.3", parse_networks(["10.0.0.0/8"]))
    assert not is_address_allowed("10.1.2.3", parse_networks(["10.2.0.0/16"]))


@pytest.mark.parametrize("flaw", ["none", "body", "url", "tag", "key", "old"])
def test_a_notice_that_was_changed_does_not_verify(pushed: Pushed, flaw: str) -> None:
    settings = pushed.axis.settings
    key = read_webhook_key(settings.path(settings.courier.key))
    public = key.public_key()
    now = datetime(2020, 1, 1, tzinfo=UTC) if flaw == "old" else datetime.now(UTC)
    notice = WebhookNotification(
        notice_id=UUID(int=1),
        type="test",
        system_id="khac",
        sent_at=now,
        deliveries=[],
    )
    made = sign_notification(notice, "https://x.example/axis", key, now=now)
    keys = {
        compute_webhook_key_id(public.public_bytes_raw()): encode_public_key_pem(public).encode()
    }
    url, body, headers = made.url, made.body, dict(made.headers)
    if flaw == "body":
        body = body.replace(b"khac", b"khab")
    if flaw == "url":
        url = "https://other.example/axis"
    if flaw == "tag":
        headers["Signature-Input"] = headers["Signature-Input"].replace("axis-notice", "another")
    if flaw == "key":
        keys = {"0" * 16: next(iter(keys.values()))}
    verified = verified_by_the_page(keys)
    if flaw == "none":
        assert verified("POST", url, headers, body) == body
        return
    with pytest.raises((InvalidSignature, HTTPMessageSignaturesException)):
        verified("POST", url, headers, body)


async def test_while_the_database_is_away_no_message_is_given_back(
    pushed: Pushed, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(listen, "_RETRY_DELAY_S", 0.01)
    await pushed.send(3)
    axis, tries, tags = pushed.axis, 0, set()
    real_write, real_acknowledge = (
        WebhookQueueListener.record_notifications,
        WebhookQueueListener.acknowledge,
    )

    def write_down(self, *args) -> None:
        nonlocal tries
        tries += 1
        if tries < 50:
            raise DatabaseUnavailableError(reason="away")
        real_write(self, *args)

    async def acknowledge(self, consumer, batch) -> None:
        tags.update((taken.delivery_tag, taken.redelivered, taken.tries) for taken in batch)
        await real_acknowledge(self, consumer, batch)

    monkeypatch.setattr(WebhookQueueListener, "record_notifications", write_down)
    monkeypatch.setattr(WebhookQueueListener, "acknowledge", acknowledge)
    listener, stop = (
        WebhookQueueListener(axis.settings, axis.engine, lambda: datetime.now(UTC)),
        asyncio.Event(),
    )
    listener.follow(["khac"])
    task = asyncio.create_task(listener.run(stop))
    async with asyncio.timeout(60):
        while len(tags) < 3:
            await asyncio.sleep(0.02)
    task.cancel()
    assert {(redelivered, tries) for _, redelivered, tries in tags} == {(False, 0)}

"""Connect the vendor's system to the practice axis through one of its APIs."""

from __future__ import annotations

import asyncio
import time
from datetime import UTC, datetime
from typing import Final
from urllib.parse import unquote, urlsplit

from adapters.amqp.management import Management
from adapters.amqp.names import deliveries_queue, url_of
from adapters.amqp.provision import Account, apply_steps, new_password, plan_account
from adapters.amqp.topology import declare_queues
from adapters.tools.ready.practice import BY, SYSTEM, Api, PracticeAxis
from adapters.tools.ready.recorder import calls_since
from adapters.tools.ready.stage import is_failed
from axis.broker.connection import connected, open_channel
from axis.broker.management import management_url
from axis.broker.topology import account_of
from axis.delivery.lanes import Lane
from axis.directory.values import ReceivesBy
from axis.errors import AxisError
from axis.services.installation.key_files import write_key_file
from axis.services.systems.registry import set_system
from axis.services.systems.webhooks.endpoints import find_webhook, remove_webhook, set_webhook
from axis.services.systems.webhooks.keys import public_pem, read_courier_key
from axis.workers.webhooks.process import push_test

_LOOK_S: Final = 0.2
_ASK_S: Final = 2.0  #: between RabbitMQ queries or test notifications
_WAYS: Final = {Api.AMQP: ReceivesBy.AMQP, Api.WEBHOOK: ReceivesBy.WEBHOOK}


def connect_system(axis: PracticeAxis, api: Api, *, endpoint: str = "") -> None:
    """Configure the API that the vendor's system uses, before the practice axis starts.

    Args:
        axis: the practice axis.
        api: the API.
        endpoint: the system's webhook URL. No other address is called.

    Raises:
        AxisError: ``webhook.url``: the address is not allowed.
        AxisError: ``amqp.management``: the RabbitMQ account cannot be created.
    """
    now = datetime.now(UTC)
    axis.api = api
    axis.allow_unsigned(allowed=api is Api.VXP)
    remove_webhook(axis.engine, SYSTEM)
    way = _WAYS.get(api, ReceivesBy.POLL)
    set_system(axis.engine, SYSTEM, receives_by=way, by=BY, now=now)
    if api is Api.AMQP:
        _create_account(axis)
    elif api is Api.WEBHOOK:
        set_webhook(axis.engine, SYSTEM, endpoint, by=BY, now=now)
        key = read_courier_key(axis.settings.path(axis.settings.courier.key))
        (axis.connect / "webhook.pem").write_text(public_pem(key.public_key()))


async def wait_for_system(axis: PracticeAxis, since: float, within_s: float) -> None:
    """Wait until the vendor's system sends a request, consumes or accepts a test webhook.

    Raises:
        AxisError: ``ready.no-call``: no system has sent a request with valid credentials.
        AxisError: ``webhook.failed``, ``webhook.address``: the webhook rejects the notification.
    """
    until = time.monotonic() + within_s
    while True:
        try:
            await _look(axis, since)
        except AxisError as error:
            if time.monotonic() >= until or error.code == "webhook.address":
                raise
            await asyncio.sleep(_ASK_S if axis.api in _WAYS else _LOOK_S)
        else:
            return


async def _look(axis: PracticeAxis, since: float) -> None:
    if axis.api is Api.WEBHOOK:
        webhook = await asyncio.to_thread(find_webhook, axis.engine, SYSTEM)
        await push_test(axis.engine, axis.settings, webhook)
    elif axis.api is Api.AMQP:
        if not await _has_consumer(axis):
            raise AxisError("ready.no-call", url=account_url(axis), last="–")
    else:
        calls = calls_since(axis.settings, since)
        if not any(call.status and not is_failed(call) for call in calls):
            last = f"{calls[-1].request} → {calls[-1].status} {calls[-1].answer}" if calls else "–"
            raise AxisError("ready.no-call", url=axis.url, last=last)


def account_url(axis: PracticeAxis) -> str:
    """Return the AMQP URL of the system's account, without its password."""
    name = account_of(SYSTEM, axis.settings.hub.prefix)
    parts = urlsplit(axis.settings.amqp.url)
    return f"{parts.scheme}://{name}@{parts.hostname}:{parts.port or 5672}/{name}"


def _create_account(axis: PracticeAxis) -> None:
    """Create the system's RabbitMQ account, with the same password in every run."""
    file = axis.connect / "password"
    if not file.exists():
        write_key_file(file, new_password().encode())
    settings = axis.settings
    account = Account(
        name=account_of(SYSTEM, settings.hub.prefix),
        axis_user=unquote(urlsplit(settings.amqp.url).username or "guest"),
        password=file.read_text(encoding="ascii"),
    )
    with Management(settings.hub.management or management_url(settings.amqp.url)) as management:
        apply_steps(management, plan_account(management, account))
    asyncio.run(declare_queues(settings.amqp.url, account.name))


async def _has_consumer(axis: PracticeAxis) -> bool:
    """Return whether the system consumes its deliveries."""
    settings = axis.settings
    url = url_of(settings.amqp.url, account_of(SYSTEM, settings.hub.prefix))
    async with connected(url, name="axis ready") as connection:
        channel = await open_channel(connection, confirms=False)
        queue = await channel.queue_declare(deliveries_queue(Lane.NORMAL), passive=True)
        return bool(queue.consumer_count)

"""Connect the vendor's system to the practice axis through one of its APIs."""

from __future__ import annotations

import asyncio
import time
from datetime import UTC, datetime
from typing import Final
from urllib.parse import quote, unquote, urlsplit

from adapters.amqp import names
from adapters.amqp.management import RabbitManagementClient
from adapters.amqp.provision import BrokerAccountSpec, apply_steps, generate_password, plan_account
from adapters.amqp.topology import declare_queues
from adapters.tools.ready.practice import PRACTICE_ACTOR, VENDOR_SYSTEM, PracticeAxis, VendorApi
from adapters.tools.ready.recorder import read_requests_since
from adapters.tools.ready.stage import is_failed_request
from axis.broker.management import build_management_url
from axis.broker.topology import get_amqp_account_name
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.services.installation.key_files import write_key_file
from axis.services.systems.registry import update_system
from axis.services.systems.webhooks.endpoints import find_webhook, remove_webhook, set_webhook
from axis.services.systems.webhooks.keys import encode_public_key_pem, read_webhook_key
from axis.settings import Settings
from axis.workers.webhooks.process import send_test_notification

_POLL_INTERVAL_S: Final = 0.2
_PROBE_INTERVAL_S: Final = 2.0  #: between RabbitMQ queries or test notifications
_RECEIVE_METHOD_BY_API: Final = {
    VendorApi.AMQP: ReceiveMethod.AMQP,
    VendorApi.WEBHOOK: ReceiveMethod.WEBHOOK,
}


def configure_vendor_system(axis: PracticeAxis, api: VendorApi, *, endpoint: str = "") -> None:
    """Select the API for the vendor's system before the trial installation starts.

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
    axis.allow_unsigned(allowed=api is VendorApi.VXP)
    remove_webhook(axis.engine, VENDOR_SYSTEM)
    way = _RECEIVE_METHOD_BY_API.get(api, ReceiveMethod.POLL)
    update_system(axis.engine, VENDOR_SYSTEM, receives_by=way, by=PRACTICE_ACTOR, now=now)
    if api is VendorApi.AMQP:
        _create_account(axis)
    elif api is VendorApi.WEBHOOK:
        set_webhook(axis.engine, VENDOR_SYSTEM, endpoint, by=PRACTICE_ACTOR, now=now)
        key = read_webhook_key(axis.settings.path(axis.settings.courier.key))
        (axis.connect / "webhook.pem").write_text(encode_public_key_pem(key.public_key()))


async def wait_for_system(axis: PracticeAxis, since: float, within_s: float) -> None:
    """Wait until the vendor's system connects to the trial installation.

    Raises:
        AxisError: ``ready.no-call``: no system has sent a request with valid credentials.
        AxisError: ``webhook.failed``, ``webhook.address``: the webhook rejects the notification.
    """
    until = time.monotonic() + within_s
    while True:
        try:
            await _check_connection(axis, since)
        except AxisError as error:
            if time.monotonic() >= until or error.code == "webhook.address":
                raise
            await asyncio.sleep(
                _PROBE_INTERVAL_S if axis.api in _RECEIVE_METHOD_BY_API else _POLL_INTERVAL_S
            )
        else:
            return


async def _check_connection(axis: PracticeAxis, since: float) -> None:
    if axis.api is VendorApi.WEBHOOK:
        webhook = await asyncio.to_thread(find_webhook, axis.engine, VENDOR_SYSTEM)
        await send_test_notification(axis.engine, axis.settings, webhook)
    elif axis.api is VendorApi.AMQP:
        if not await asyncio.to_thread(_is_connected, axis):
            raise AxisError("ready.no-call", url=build_account_url(axis), last="–")
    else:
        calls = read_requests_since(axis.settings, since)
        if not any(call.status and not is_failed_request(call) for call in calls):
            last = f"{calls[-1].request} → {calls[-1].status} {calls[-1].answer}" if calls else "–"
            raise AxisError("ready.no-call", url=axis.url, last=last)


def build_account_url(axis: PracticeAxis) -> str:
    """Return the AMQP URL for the vendor's system, without the password."""
    name = get_amqp_account_name(VENDOR_SYSTEM, axis.settings.hub.prefix)
    return names.build_account_url(axis.settings.amqp.url, name)


def _create_account(axis: PracticeAxis) -> None:
    """Create a RabbitMQ account for the vendor's system.

    The password stays the same between runs.
    """
    file = axis.connect / "password"
    if not file.exists():
        write_key_file(file, generate_password().encode())
    settings = axis.settings
    account = BrokerAccountSpec(
        name=get_amqp_account_name(VENDOR_SYSTEM, settings.hub.prefix),
        axis_user=unquote(urlsplit(settings.amqp.url).username or "guest"),
        password=file.read_text(encoding="ascii"),
    )
    with _open_management(settings) as management:
        apply_steps(management, plan_account(management, account))
    asyncio.run(declare_queues(settings.amqp.url, account.name))


def _is_connected(axis: PracticeAxis) -> bool:
    """Return whether the vendor's system has a connection, on which it may consume or poll."""
    name = get_amqp_account_name(VENDOR_SYSTEM, axis.settings.hub.prefix)
    with _open_management(axis.settings) as management:
        return bool(management.get(f"/connections/username/{quote(name, safe='')}"))


def _open_management(settings: Settings) -> RabbitManagementClient:
    return RabbitManagementClient(
        settings.hub.management or build_management_url(settings.amqp.url)
    )

"""Receive a system's deliveries through the AMQP hub, as an eOffice system does."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from contextlib import suppress
from typing import Final
from urllib.parse import urlsplit
from uuid import UUID

import aio_pika
from aio_pika.abc import AbstractIncomingMessage

from adapters.tools.amqp_client import DemoAmqpClient

#: A request without a response after this time is repeated on a new connection.
_RESPONSE_TIMEOUT_S: Final = 5.0


async def receive_through_hub(
    url: str, register: Callable[[UUID, bytes], None], stop: asyncio.Event
) -> None:
    """Fetch, register and confirm deliveries from one RabbitMQ node until ``stop`` is set.

    Raises:
        OSError, TimeoutError: the node or the hub is unavailable; connect again.
    """
    connection = await aio_pika.connect(url, timeout=_RESPONSE_TIMEOUT_S)
    try:
        async with asyncio.timeout(_RESPONSE_TIMEOUT_S):
            channel = await connection.channel()
            client = DemoAmqpClient(urlsplit(url).username or "", channel)
            await client.open()
        while not stop.is_set():
            if channel.is_closed:
                raise ConnectionError("the channel was closed")
            if client.deliveries.empty():
                await asyncio.sleep(0.1)
                continue
            async with asyncio.timeout(_RESPONSE_TIMEOUT_S):
                await _receive(client, client.deliveries.get_nowait(), register)
    finally:
        with suppress(Exception):
            await asyncio.wait_for(connection.close(), 1)


async def _receive(
    client: DemoAmqpClient, notice: AbstractIncomingMessage, register: Callable[[UUID, bytes], None]
) -> None:
    delivery = json.loads(notice.body)
    delivery_id, body = delivery["delivery_id"], b""
    while len(body) < delivery["size_bytes"]:
        piece = await client.send_request("fetch", delivery_id=delivery_id, offset=len(body))
        if piece.type != "piece":
            _raise_unless_finished(piece)
            break
        body += piece.body
    else:
        register(UUID(delivery_id), body)
        _raise_unless_finished(await client.send_request("confirm", delivery_id=delivery_id))
    await notice.ack()


def _raise_unless_finished(response: AbstractIncomingMessage) -> None:
    """Raise if a request was refused, unless the delivery had already ended."""
    refusal = json.loads(response.body).get("why")
    if refusal is not None and refusal["code"] != "delivery.over":
        raise ConnectionError(refusal["code"])

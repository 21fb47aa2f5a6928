"""Submit packages over one connection to RabbitMQ, for a process that serves no API."""

from __future__ import annotations

from collections.abc import AsyncIterable, Awaitable, Callable
from contextlib import AsyncExitStack
from functools import partial
from typing import Any, Self

import sqlalchemy as sa
from aio_pika.abc import AbstractChannel

from axis.broker.connection import open_channel, open_connection
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_topology
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.intake import SubmissionTicket, submit_package
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import Settings
from axis.store.bodies import open_configured_body_store

#: :func:`submit_package`, without the arguments that belong to the installation.
PackageSubmitter = Callable[..., Awaitable[SubmissionTicket]]


class IntakeConnection:
    """A publisher that connects for its first package, and again after an error."""

    def __init__(self, engine: sa.Engine, settings: Settings, *, name: str) -> None:
        self._engine, self._settings, self._name = engine, settings, name
        self._stack = AsyncExitStack()
        self._open: tuple[AbstractChannel, PackageSubmitter] | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._open = None
        await self._stack.aclose()

    async def submit(self, pieces: AsyncIterable[bytes], **details: Any) -> SubmissionTicket:
        """Call :func:`submit_package`. Only one call may run at a time.

        Raises:
            AxisError: as that function does, or because RabbitMQ cannot be reached.
        """
        current, self._open = self._open, None
        async with self._stack as stack:  # an error closes the connection
            if current is None or current[0].is_closed:
                await stack.aclose()
                current = await self._connect(stack)
            ticket = await current[1](pieces, **details)
            self._stack, self._open = stack.pop_all(), current
        return ticket

    async def _connect(self, stack: AsyncExitStack) -> tuple[AbstractChannel, PackageSubmitter]:
        settings, bodies = self._settings, open_configured_body_store(self._settings)
        opening = open_connection(settings.amqp.url, name=self._name)
        channel = await open_channel(await stack.enter_async_context(opening), confirms=True)
        await declare_topology(channel)
        ledger = LedgerHealth(self._engine, settings)
        return channel, partial(
            submit_package,
            bodies=bodies,
            publisher=NoticePublisher(channel, window=1, timeout_s=settings.amqp.publish_timeout_s),
            max_bytes=settings.limits.package_bytes,
            backpressure=IntakeBackpressure(channel, bodies.root, settings.intake, ledger=ledger),
        )

"""Define the interface of the protocols over which the demo exchanges documents."""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import AsyncExitStack
from typing import ClassVar, Self
from uuid import UUID

from adapters.tools.demo.installation import DemoAxis
from axis.errors import Refusal


class DemoChannel(ABC):
    """A protocol over which the demo's systems send and receive documents.

    Enter it as a context manager once the axis is running.
    """

    by_amqp: ClassVar[bool] = False  #: whether all systems receive by AMQP, from their own accounts

    def __init__(self, axis: DemoAxis) -> None:
        """Create the records that the channel needs before the server starts."""
        self.axis = axis
        self.stack = AsyncExitStack()  #: closed when the demo ends

    async def __aenter__(self) -> Self:
        await self.connect()
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.stack.aclose()

    @abstractmethod
    async def connect(self) -> None:
        """Connect all systems."""

    @abstractmethod
    async def send(self, system_id: str, package: bytes) -> bool | Refusal:
        """Send a package on behalf of a system and return whether it was accepted.

        A :class:`Refusal` means that the client side refused it and the axis never received it.
        """

    @abstractmethod
    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Receive and confirm ``count`` deliveries, and return their ids and bodies."""

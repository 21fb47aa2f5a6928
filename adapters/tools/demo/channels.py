"""The common form of the protocols by which the demo can send and receive documents."""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import AsyncExitStack
from typing import ClassVar, Self
from uuid import UUID

from adapters.tools.demo.installation import DemoAxis
from axis.errors import Refusal


class DemoChannel(ABC):
    """A protocol by which the demo's systems use the axis; enter it when the axis runs."""

    by_amqp: ClassVar[bool] = False  #: whether all systems receive by AMQP, from their own accounts

    def __init__(self, axis: DemoAxis) -> None:
        """Create what the axis must know before it starts."""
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
        """Send a package as a system; return whether the axis accepted it.

        A :class:`Refusal` means that the client side refused it and the axis never received it.
        """

    @abstractmethod
    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Receive and confirm ``count`` deliveries as a system; return their ids and bytes."""

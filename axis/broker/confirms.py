"""Collect RabbitMQ's publisher confirms for many messages, to await them together."""

from __future__ import annotations

import asyncio
from typing import Any, Final


class _Unconfirmed:
    """A sentinel for a message that RabbitMQ has neither confirmed nor rejected yet."""


_UNCONFIRMED: Final = _Unconfirmed()


class ConfirmWindow:
    """A set of published messages whose publisher confirms are awaited together."""

    __slots__ = ("_outcomes", "_remaining", "ends", "slots")

    def __init__(self, size: int) -> None:
        """Create a window that awaits ``size`` publisher confirms."""
        self._outcomes: list[BaseException | _Unconfirmed | None] = [_UNCONFIRMED] * size
        self._remaining = size
        self.slots = [ConfirmSlot(self, index) for index in range(size)]
        self.ends: asyncio.Future[None] | None = None  #: done when every slot has a result

    @property
    def failures(self) -> list[BaseException | None]:
        """The publish errors in message order, with None for each confirmed message."""
        return [
            TimeoutError("timed out waiting for confirmation")
            if isinstance(answer, _Unconfirmed)
            else answer
            for answer in self._outcomes
        ]

    def is_pending(self, place: int) -> bool:
        """Return whether a message is still waiting for its publisher confirm."""
        return isinstance(self._outcomes[place], _Unconfirmed)

    def set_outcome(self, place: int, failure: BaseException | None) -> None:
        """Set the result of one published message, unless it already has a result."""
        if not self.is_pending(place):
            return
        self._outcomes[place] = failure
        self._remaining -= 1
        if self._remaining == 0 and self.ends is not None and not self.ends.done():
            self.ends.set_result(None)

    def fail_pending(self, failure: BaseException) -> None:
        """Mark every unconfirmed message as failed with the given error."""
        self.ends = None
        for index in range(len(self._outcomes)):
            self.set_outcome(index, failure)


class ConfirmSlot:
    """A future-like object that receives the publisher confirm for one message."""

    __slots__ = ("_index", "_window")

    def __init__(self, window: ConfirmWindow, place: int) -> None:
        self._window = window
        self._index = place

    def done(self) -> bool:
        """Return whether the message has been confirmed or has failed."""
        return not self._window.is_pending(self._index)

    def cancelled(self) -> bool:
        """Return whether the result is already set.

        The AMQP library then ignores later results.
        """
        return self.done()

    def set_result(self, _: Any) -> None:
        """Record that RabbitMQ confirmed the message."""
        self._window.set_outcome(self._index, None)

    def set_exception(self, failure: BaseException) -> None:
        """Record that RabbitMQ rejected the message or returned it as unroutable."""
        self._window.set_outcome(self._index, failure)

"""Collect RabbitMQ's publisher confirms for many messages, to await them together."""

from __future__ import annotations

import asyncio
from typing import Any, Final


class _Waits:
    """A sentinel for a message that RabbitMQ has neither confirmed nor rejected yet."""


_WAITS: Final = _Waits()


class Window:
    """A set of published messages whose publisher confirms are awaited together."""

    __slots__ = ("_answers", "_left", "ends", "slots")

    def __init__(self, size: int) -> None:
        """Create a window that awaits ``size`` publisher confirms."""
        self._answers: list[BaseException | _Waits | None] = [_WAITS] * size
        self._left = size
        self.slots = [Slot(self, index) for index in range(size)]
        self.ends: asyncio.Future[None] | None = None  #: done when every slot has a result

    @property
    def failures(self) -> list[BaseException | None]:
        """The error of each message in order, or None for a message that was confirmed."""
        return [
            TimeoutError("no answer") if isinstance(answer, _Waits) else answer
            for answer in self._answers
        ]

    def waits(self, place: int) -> bool:
        """Return whether a message is still waiting for its publisher confirm."""
        return isinstance(self._answers[place], _Waits)

    def answer(self, place: int, failure: BaseException | None) -> None:
        """Set the result of one published message, unless it already has a result."""
        if not self.waits(place):
            return
        self._answers[place] = failure
        self._left -= 1
        if self._left == 0 and self.ends is not None and not self.ends.done():
            self.ends.set_result(None)

    def give_up(self, failure: BaseException) -> None:
        """Stop waiting and fail every unconfirmed message with ``failure``."""
        self.ends = None
        for index in range(len(self._answers)):
            self.answer(index, failure)


class Slot:
    """A future-like object on which the AMQP library sets one message's publisher confirm."""

    __slots__ = ("_place", "_window")

    def __init__(self, window: Window, place: int) -> None:
        self._window = window
        self._place = place

    def done(self) -> bool:
        """Return whether the message has been confirmed or has failed."""
        return not self._window.waits(self._place)

    def cancelled(self) -> bool:
        """Return True once the result is set, so that the library ignores later results."""
        return self.done()

    def set_result(self, _: Any) -> None:
        """Record that RabbitMQ confirmed the message."""
        self._window.answer(self._place, None)

    def set_exception(self, failure: BaseException) -> None:
        """Record that RabbitMQ rejected the message or returned it as unroutable."""
        self._window.answer(self._place, failure)

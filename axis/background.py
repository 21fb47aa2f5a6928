"""Call a function that may hang, without letting unfinished calls accumulate."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Generic, TypeVar

T = TypeVar("T")


class BackgroundCall(Generic[T]):
    """A repeated call that runs in at most one thread at a time.

    Python cannot end a thread, so a call that has timed out keeps its thread and its connections.
    Until it returns, later callers share its result instead of starting another one. The thread is
    a daemon, so that it does not keep the process alive.
    """

    def __init__(self, name: str) -> None:
        self._name = name
        self._lock = threading.Lock()
        self._result: Future[T] | None = None
        self._started_at = 0.0

    @property
    def elapsed_s(self) -> float:
        """The time since the latest call started."""
        return time.monotonic() - self._started_at

    def start(self, function: Callable[[], T]) -> Future[T]:
        """Start ``function`` unless a call is running, and return the running call's result."""
        with self._lock:
            if self._result is None or self._result.done():
                result: Future[T] = Future()
                threading.Thread(
                    target=_store_result, args=(function, result), name=self._name, daemon=True
                ).start()
                self._result, self._started_at = result, time.monotonic()
            return self._result

    def run(self, function: Callable[[], T], *, timeout_s: float) -> T:
        """Start or join a call, and return its result or raise its exception.

        Raises:
            TimeoutError: the call has been running for ``timeout_s``. The time counts from the
                start of the call, so no caller waits for a call that is already overdue.
        """
        return self.start(function).result(max(0.0, timeout_s - self.elapsed_s))


def _store_result(function: Callable[[], T], result: Future[T]) -> None:
    try:
        result.set_result(function())
    except BaseException as error:  # raised again in the callers' threads
        result.set_exception(error)

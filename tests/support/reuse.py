"""Lend a database or a virtual host to one test after another, and fail a test that spoils it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

import pytest


class Resettable(Protocol):
    url: str

    def reset(self) -> list[str]: ...

    def close(self) -> None: ...


class Lender:
    """Creates a resource on first use, and again after a test has changed it for good.

    Args:
        marker: the marker with which a test gets a resource of its own.
        create: creates a resource and returns its URL.
        remove: removes the resource at a URL.
        reuse: records the initial state of the resource at a URL.
    """

    def __init__(
        self,
        marker: str,
        *,
        create: Callable[[], str],
        remove: Callable[[str], object],
        reuse: Callable[[str], Resettable],
    ) -> None:
        self._marker, self._create, self._remove, self._reuse = marker, create, remove, reuse
        self._idle: list[Resettable] = []

    def lend(self, test: pytest.Item):
        """Provide a URL. System tests start their own processes, so they always get a new one."""
        is_fresh = test.get_closest_marker(self._marker) or test.get_closest_marker("system")
        return self.lend_fresh() if is_fresh else self.lend_reused()

    @contextmanager
    def lend_fresh(self) -> Iterator[str]:
        url = self._create()
        yield url
        self._remove(url)

    @contextmanager
    def lend_reused(self) -> Iterator[str]:
        resource = self._idle.pop() if self._idle else self._reuse(self._create())
        yield resource.url
        changes = ["a state that could not be reset"]
        try:
            changes = resource.reset()
        finally:
            if changes:
                resource.close()
                self._remove(resource.url)
            else:
                self._idle.append(resource)
        if changes:
            pytest.fail(
                f"The test left shared state behind: {'; '.join(changes[:10])}. Close what it"
                f" opens, or mark it with @pytest.mark.{self._marker}.",
                pytrace=False,
            )

    def close(self) -> None:
        while self._idle:
            self._idle.pop().close()

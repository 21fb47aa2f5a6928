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
        """Provide a URL. System tests start processes of the axis, so they get a new one."""
        markers = {marker.name for marker in test.iter_markers()}
        is_fresh = markers & {self._marker, "slow"} or markers & {"system", "browser"} == {"system"}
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

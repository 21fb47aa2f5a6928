"""Detect commits that wait for a synchronous backup or standby, and work without that wait."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress

import sqlalchemy as sa

from axis.errors import AxisError
from axis.store.checks import are_commits_blocked
from axis.store.engine import (
    close_after_use,
    open_read_connection,
    open_read_only_engine,
    use_local_commits,
)


@contextmanager
def open_commit_check(url: str) -> Iterator[Callable[[], bool]]:
    """Yield a check for blocked commits. It has its own connection, because they fill the pool."""
    engine = open_read_only_engine(url)

    def check() -> bool:
        with suppress(AxisError), open_read_connection(engine) as connection:
            return are_commits_blocked(connection)
        return False  # an unavailable database has an error of its own

    with close_after_use(engine):
        yield check


def use_unblocked_engine(engine: sa.Engine, pool_size: int) -> AbstractContextManager[sa.Engine]:
    """Open an engine that waits neither for a standby, nor long for a blocked commit's locks."""
    return use_local_commits(engine, pool_size=pool_size, lock_timeout="2s")

"""A lock across machines, so that only one notary and one scheduler are active.

PostgreSQL: an advisory lock in its own session, which the server releases when the process dies.
SQLite: a lock on a file next to the database, which the kernel releases when the process dies.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, TypeVar
from urllib.parse import unquote

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.ledger.errors import NotaryBusyError
from axis.store.engine import (
    build_unavailable_error,
    open_pooled_connection,
    open_read_connection,
    transaction,
)

T = TypeVar("T")

_ADVISORY_KEYS: Final = {
    "notary": 0x61786973_6E6F7461,  #: "axisnota"
    "clock": 0x61786973_636C6F63,  #: "axiscloc"
    "init": 0x61786973_696E6974,  #: "axisinit"
    "peers": 0x61786973_70656572,  #: "axispeer"
    "portal": 0x61786973_706F7274,  #: "axisport"
}


class RoleLock:
    """A lock that lets only one process act in a given role.

    The lock is lost if the database connection is lost.
    """

    def __init__(self, engine: sa.Engine, connection: sa.Connection | None) -> None:
        self._engine = engine
        self._connection = connection

    def check(self) -> None:
        """Check that the lock is still held.

        Raises:
            DatabaseUnavailableError: the session with the lock was closed.
        """
        if self._connection is not None:
            self.run_query(lambda connection: connection.exec_driver_sql("select 1"))

    def run_query(self, query: Callable[[sa.Connection], T]) -> T:
        """Run a query in the database session that holds the lock.

        A successful query also confirms that the lock is still held.

        Raises:
            DatabaseUnavailableError: the session was closed.
        """
        if self._connection is None:
            with open_read_connection(self._engine) as connection:
                return query(connection)
        try:
            return query(self._connection)
        except DBAPIError as error:
            raise build_unavailable_error(self._engine, error) from error


@contextmanager
def hold_role_lock(engine: sa.Engine, office: str = "notary") -> Iterator[RoleLock]:
    """Hold the lock for a process role while the ``with`` block runs.

    The role is ``notary``, ``clock`` (the scheduler), ``init``, ``peers`` or ``portal``.

    Raises:
        NotaryBusyError: another process or thread holds the lock.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if engine.dialect.name == "postgresql":
        with _hold_advisory_lock(engine, _ADVISORY_KEYS[office]) as lock:
            yield lock
    else:
        with _hold_file_lock(get_lock_file_path(engine, office)):
            yield RoleLock(engine, None)


def is_role_lock_held(engine: sa.Engine, office: str) -> bool:
    """Return whether any process holds the lock for a given role.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    if engine.dialect.name != "postgresql":
        try:
            with _hold_file_lock(get_lock_file_path(engine, office)):
                return False
        except NotaryBusyError:
            return True
        except OSError:
            return False  # the folder does not exist, so no process ever held the lock
    with transaction(engine) as connection:
        return bool(
            connection.scalar(
                sa.text(
                    "select count(*) from pg_locks where locktype = 'advisory' and granted"
                    " and objsubid = 1 and (classid::bigint << 32 | objid::bigint) = :key"
                    " and database = (select oid from pg_database"
                    "  where datname = current_database())"
                ),
                {"key": _ADVISORY_KEYS[office]},
            )
        )


def find_lock_holder_address(engine: sa.Engine, office: str) -> str | None:
    """Return the address of the PostgreSQL client that holds a role lock, or None.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        address: str | None = connection.scalar(
            sa.text(
                "select host(client_addr) from pg_locks join pg_stat_activity using (pid)"
                " where locktype = 'advisory' and granted and objsubid = 1"
                " and (classid::bigint << 32 | objid::bigint) = :key"
            ),
            {"key": _ADVISORY_KEYS[office]},
        )
    return address


def get_lock_file_path(engine: sa.Engine, role: str) -> Path:
    """Return the file beside an SQLite database that the process in a role locks."""
    name = (engine.url.database or "").removeprefix("file:").partition("?")[0]
    return Path(f"{unquote(name)}.{role}")


@contextmanager
def _hold_advisory_lock(engine: sa.Engine, number: int) -> Iterator[RoleLock]:
    try:
        connection = open_pooled_connection(engine).execution_options(isolation_level="AUTOCOMMIT")
    except DBAPIError as error:
        raise build_unavailable_error(engine, error) from error
    try:
        key = {"key": number}
        if not connection.scalar(sa.text("select pg_try_advisory_lock(:key)"), key):
            raise NotaryBusyError
        try:
            yield RoleLock(engine, connection)
        finally:
            if not connection.invalidated:
                connection.execute(sa.text("select pg_advisory_unlock(:key)"), key)
    except DBAPIError as error:
        raise build_unavailable_error(engine, error) from error
    finally:
        connection.close()


@contextmanager
def _hold_file_lock(path: Path) -> Iterator[None]:
    import fcntl  # missing on Windows, where the agent imports this module

    handle = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise NotaryBusyError from error
        yield
    finally:
        os.close(handle)

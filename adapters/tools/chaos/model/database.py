"""An in-memory database that can be rolled back to a savepoint, even past commits.

The product begins and commits transactions as usual. Here each is a savepoint within one
transaction that never ends, so that undoing committed changes takes microseconds.
"""

from __future__ import annotations

import sqlite3
from typing import Any

import sqlalchemy as sa
from sqlalchemy.pool import StaticPool

from adapters.tools.chaos.model.fault_injection import FaultInjector, InjectionPoint
from axis.store.tables import METADATA

TableRows = dict[str, tuple[tuple[Any, ...], ...]]
_SELECT_USED_TABLES = " union all ".join(
    f"""select '{name}' where exists (select 1 from "{name}")"""  # noqa: S608
    for name in METADATA.tables
)


class _SavepointConnection(sqlite3.Connection):
    """The single SQLite connection to a simulated database.

    Only one thread runs at a time, so all of them can use it.
    """

    injector: FaultInjector
    is_busy = False

    def begin(self) -> None:
        self.injector.count_database_step(InjectionPoint.BEGIN)
        if self.is_busy:
            raise AssertionError("a transaction was started inside another transaction")
        self.execute("savepoint work")
        self.is_busy = True

    def commit(self) -> None:
        if self.is_busy:
            self.injector.count_database_step(InjectionPoint.COMMIT)
            self.is_busy = False
            self.execute("release work")
            self.injector.count_database_step(InjectionPoint.COMMITTED)

    def rollback(self) -> None:
        if self.is_busy:
            self.is_busy = False
            self.execute("rollback to work")
            self.execute("release work")

    def close(self) -> None:
        """Ignore the request to close the connection.

        The connection must stay open when SQLAlchemy closes it after a simulated crash.
        """


class UndoableDatabase:
    """An in-memory database whose commits can be undone.

    It uses the current schema.
    """

    def __init__(self, injector: FaultInjector) -> None:
        """Create the tables.

        ``injector`` can inject faults when a transaction begins and ends.
        """
        self._connection = sqlite3.connect(
            ":memory:",
            isolation_level=None,
            check_same_thread=False,
            factory=_SavepointConnection,
            cached_statements=1000,
        )
        self._connection.injector, self._is_deferred = injector, False
        self._connection.execute("pragma foreign_keys=on")
        self._connection.execute("begin")
        self.engine = sa.create_engine(
            "sqlite://", creator=lambda: self._connection, poolclass=StaticPool
        )
        sa.event.listen(self.engine, "begin", self._begin)
        with self.engine.begin() as connection:
            METADATA.create_all(connection)

    def _begin(self, _connection: Any) -> None:
        try:
            self._connection.begin()
        except sqlite3.OperationalError as error:
            raise sa.exc.OperationalError("begin", None, error) from error

    def rollback_open_transaction(self) -> None:
        """Roll back the transaction that a crashed process left open."""
        self._connection.rollback()

    def create_savepoint(self) -> None:
        """Create a savepoint.

        Savepoints are undone in last-in, first-out order.
        """
        self._connection.execute("savepoint mark")

    def undo(self) -> None:
        """Roll back to the latest savepoint and release it."""
        self._connection.execute("rollback to mark")
        self._connection.execute("release mark")

    def read_rows(self) -> TableRows:
        """Return the rows of all tables that have any."""
        run = self._connection.execute
        names = [name for (name,) in run(_SELECT_USED_TABLES)]
        return {name: tuple(run(f'select * from "{name}"')) for name in names}  # noqa: S608

    def replace_rows(self, current: TableRows, wanted: TableRows) -> None:
        """Turn one result of :meth:`read_rows` into another."""
        if not self._is_deferred:  # setting this again would discard all prepared statements
            self._connection.execute("pragma defer_foreign_keys=on")
            self._is_deferred = True
        for name in current.keys() | wanted.keys():
            if (rows := wanted.get(name, ())) != current.get(name):
                marks = ",".join("?" * len(METADATA.tables[name].c))
                self._connection.execute(f'delete from "{name}"')  # noqa: S608
                self._connection.executemany(f'insert into "{name}" values ({marks})', rows)  # noqa: S608

    @property
    def changes(self) -> int:
        """The total number of row changes since the database was created."""
        return self._connection.total_changes

    def close(self) -> None:
        """Close the connection, which deletes the database."""
        self.engine.dispose()
        sqlite3.Connection.close(self._connection)

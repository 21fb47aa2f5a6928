"""Connect to the database and ensure that commits are durable.

SQLite: write-ahead log with ``synchronous=FULL`` and one writer at a time (``BEGIN IMMEDIATE``).
PostgreSQL: ``synchronous_commit`` and ``fsync`` must be on; a server without them is refused.
An error about a missing table or column is reported as an outdated schema.
"""

from __future__ import annotations

import os
import re
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cache
from importlib.resources import files
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError, OperationalError

from axis.errors import AxisError
from axis.store.bulk import driver_errors
from axis.store.errors import DatabaseUnavailableError, SchemaOutdatedError
from axis.store.tables.directory import DIRECTORY_VERSION
from axis.store.tables.trust import TRUST_VERSION
from axis.store.tables.types import TYPE_CHANGE
from axis.trust.file_modes import close_to_others

#: A connection that has been idle for this long is checked before its next use.
RESTED_S: Final = 1.0
_USED_AT: Final = "axis used at"
_CREATING: Final = threading.Lock()


def open_engine(url: str, *, pool_size: int = 5) -> sa.Engine:
    """Create a lazily connecting engine for ``sqlite:///FILE`` or ``postgresql+psycopg://…``.

    The most recently used connection is reused first, because it has prepared the usual statements.
    An idle connection is checked before use. Errors are logged, so they show no parameter values.
    """
    if url.startswith("sqlite"):
        path = url.removeprefix("sqlite:///")
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        engine = sa.create_engine(
            url,
            hide_parameters=True,
            connect_args={"timeout": 60, "check_same_thread": False},
        )
        sa.event.listen(engine, "do_connect", lambda *_: _keep_private(path))
        sa.event.listen(engine, "connect", _prepare_sqlite)
        sa.event.listen(engine, "begin", _begin_immediate)
        return engine
    engine = sa.create_engine(
        url,
        hide_parameters=True,
        pool_size=pool_size,
        max_overflow=pool_size,
        pool_use_lifo=True,
    )
    _check_rested(engine)
    return engine


def _check_rested(engine: sa.Engine) -> None:
    """Check idle connections on checkout, and replace them if they are broken.

    This avoids a round trip in every transaction.
    """

    def check(connection: Any, record: Any, _proxy: object) -> None:
        used_at = record.info.get(_USED_AT)
        if used_at is None or time.monotonic() - used_at < RESTED_S:
            return
        try:
            engine.dialect.do_ping(connection)
        except driver_errors() as error:
            raise sa.exc.InvalidatePoolError from error

    def note(_connection: object, record: Any) -> None:
        record.info[_USED_AT] = time.monotonic()

    sa.event.listen(engine, "checkout", check)
    sa.event.listen(engine, "checkin", note)


def open_reader(url: str, *, answer_s: float = 4.0) -> sa.Engine:
    """Return a read-only engine with short time-outs, for monitoring.

    It does not create a missing SQLite file, and never blocks writers.
    """
    if url.startswith("sqlite"):
        path = Path(url.removeprefix("sqlite:///")).absolute()
        engine = sa.create_engine(
            f"sqlite:///file:{quote(str(path))}?mode=ro&uri=true",
            hide_parameters=True,
            connect_args={"timeout": answer_s, "check_same_thread": False},
        )
        sa.event.listen(engine, "connect", _prepare_sqlite_reader)
        return engine
    options = f"-c default_transaction_read_only=on -c statement_timeout={int(answer_s * 1000)}"
    return sa.create_engine(
        url,
        hide_parameters=True,
        pool_size=8,
        connect_args={"connect_timeout": max(2, int(answer_s)), "options": options},
    )


@contextmanager
def transaction(engine: sa.Engine) -> Iterator[sa.Connection]:
    """Run the block in a transaction, which is durable when the block has ended.

    Raises:
        DatabaseUnavailableError: the database cannot be reached, or the connection was lost. It is
            unknown whether the transaction took effect, so the caller repeats the work (all work is
            idempotent).
        SchemaOutdatedError: the schema does not match this version.
    """
    try:
        with engine.begin() as connection:
            yield connection
    except DBAPIError as error:
        _explain(engine, error)
        raise


@contextmanager
def reading(engine: sa.Engine) -> Iterator[sa.Connection]:
    """Open a connection for read queries that do not need a consistent snapshot.

    On PostgreSQL it is in autocommit mode: without begin and commit, a query is one round trip.

    Raises:
        DatabaseUnavailableError: the database cannot be reached, or the connection was lost.
        SchemaOutdatedError: the schema does not match this version.
    """
    if engine.dialect.name != "postgresql":
        with transaction(engine) as connection:
            yield connection
        return
    try:
        with engine.connect() as opened:
            yield opened.execution_options(isolation_level="AUTOCOMMIT")
    except DBAPIError as error:
        _explain(engine, error)
        raise


def check_durability(engine: sa.Engine) -> None:
    """Raise an error if the database is configured so that it could lose a commit.

    Raises:
        AxisError: ``store.unsafe``: PostgreSQL's ``fsync``, ``full_page_writes`` or
            ``synchronous_commit`` is off (globally or for this user), or SQLite does not sync.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        for setting, value in durability(connection).items():
            if value in UNSAFE.get(setting, ()):
                raise AxisError("store.unsafe", setting=setting, got=value)


def durability(connection: sa.Connection) -> dict[str, str]:
    """Return the current settings that decide whether a commit survives a power failure."""
    if connection.dialect.name != "postgresql":
        names = ("synchronous", "journal_mode", "foreign_keys")
        return {name: str(connection.scalar(sa.text(f"pragma {name}"))) for name in names}
    names = ("fsync", "full_page_writes", "synchronous_commit")
    return {name: str(connection.scalar(sa.text(f"show {name}"))) for name in names}


#: PostgreSQL's SQLSTATE codes for a missing table and a missing column.
_NOT_THERE: Final = frozenset({"42P01", "42703"})


def _explain(engine: sa.Engine, error: DBAPIError) -> None:
    """Raise a specific error for a database driver error, or return if none applies.

    Raises:
        SchemaOutdatedError: a table or column is missing because the schema has another revision.
        DatabaseUnavailableError: the database cannot be reached, or the connection was lost.
    """
    text = str(error.orig).strip()
    is_missing = getattr(error.orig, "sqlstate", None) in _NOT_THERE or text.startswith(
        ("no such table", "no such column")
    )
    if is_missing:
        refuse_other_revision(engine, error)
        return
    if isinstance(error, OperationalError) or error.connection_invalidated:
        raise DatabaseUnavailableError(reason=text) from error


def _keep_private(path: str) -> None:
    """Create or restrict the SQLite database files so that only the owner can read them.

    SQLite gives its auxiliary files the mode of the database file.
    """
    with _CREATING, suppress(OSError):  # SQLite then reports the problem
        # Never open a database that may be in use: closing any descriptor of a file releases all
        # POSIX locks of this process on it, and another process then deletes the write-ahead log.
        if not Path(path).exists():
            os.close(os.open(path, os.O_RDWR | os.O_CREAT, 0o600))
        for file in (Path(path), Path(f"{path}-wal"), Path(f"{path}-shm")):
            close_to_others(file)


def _prepare_sqlite(connection: Any, _record: object) -> None:
    connection.isolation_level = None  # transactions are begun by _begin_immediate
    for pragma in ("journal_mode=WAL", "synchronous=FULL", "foreign_keys=ON", "busy_timeout=60000"):
        connection.execute(f"pragma {pragma}")


def _prepare_sqlite_reader(connection: Any, _record: object) -> None:
    connection.isolation_level = None
    connection.execute("pragma query_only=ON")
    connection.execute("pragma synchronous=FULL")


def _begin_immediate(connection: sa.Connection) -> None:
    connection.exec_driver_sql("begin immediate")


#: Setting → the values with which the axis refuses to work.
UNSAFE: Final[Mapping[str, frozenset[str]]] = {
    "fsync": frozenset({"off"}),
    "full_page_writes": frozenset({"off"}),
    "synchronous_commit": frozenset({"off"}),
    "synchronous": frozenset({"0", "1"}),  # SQLite: off, normal
    "journal_mode": frozenset({"off", "memory"}),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Right:
    """The role membership and superuser status of a database user."""

    user: str  #: the user who connected, even if another role was set since
    has_role: bool
    is_superuser: bool


def right_of(connection: sa.Connection, role: str) -> Right:
    """Return whether the user of this connection has ``role``; SQLite has no roles."""
    if connection.dialect.name != "postgresql":
        return Right(user="", has_role=False, is_superuser=False)
    row = connection.execute(
        sa.text(
            "select session_user::text as name, u.rolsuper,"
            " coalesce(pg_has_role(session_user, r.oid, 'member'), false) as has"
            " from pg_roles u left join pg_roles r on r.rolname = :role"
            " where u.rolname = session_user"
        ),
        {"role": role},
    ).one()
    return Right(user=row.name, has_role=row.has, is_superuser=row.rolsuper)


#: Built once, because it runs many times a second.
_VERSIONS: Final = sa.select(
    sa.select(DIRECTORY_VERSION.c.version).scalar_subquery(),
    sa.select(TRUST_VERSION.c.version).scalar_subquery(),
    sa.select(TYPE_CHANGE.c.version).scalar_subquery(),
)


def reference_versions(connection: sa.Connection) -> tuple[int, int, int]:
    """Return the versions of the directory, certificates and message types (0 if empty)."""
    directory, registry, types = connection.execute(_VERSIONS).one()
    return directory or 0, registry or 0, types or 0


#: The lines with which a migration declares its revisions; alembic requires them.
_SAYS: Final = re.compile(
    r"^(revision|down_revision)(?:: [^=]+)? = [\"']([\w.-]+)[\"']", re.MULTILINE
)
#: Alembic's own table.
_VERSION: Final = sa.table("alembic_version", sa.column("version_num"))


@cache
def head_revision() -> str:
    """Return the latest migration revision, which this version of the software requires."""
    declared: dict[str, set[str]] = {"revision": set(), "down_revision": set()}
    for file in files("migrations").joinpath("versions").iterdir():
        if file.name.endswith(".py"):
            for name, revision in _SAYS.findall(file.read_text(encoding="utf-8")):
                declared[name].add(revision)
    heads = declared["revision"] - declared["down_revision"]
    return heads.pop() if len(heads) == 1 else "empty"


def current_revision(connection: sa.Connection) -> str | None:
    """Return the revision of the schema; None if the database is empty."""
    if not sa.inspect(connection).has_table(_VERSION.name):
        return None
    revision: str | None = connection.scalar(sa.select(_VERSION.c.version_num))
    return revision


def refuse_other_revision(engine: sa.Engine, error: BaseException) -> None:
    """Raise an error if a schema revision mismatch explains a missing table or column.

    If this function returns, ``error`` is caused by a bug in the axis.

    Raises:
        SchemaOutdatedError: the schema has another revision.
    """
    try:
        with engine.connect() as connection:
            got = current_revision(connection) or "empty"
    except DBAPIError:
        return  # the database is unavailable now; the caller raises the first error
    if got != (expected := head_revision()):
        raise SchemaOutdatedError(got=got, expected=expected) from error

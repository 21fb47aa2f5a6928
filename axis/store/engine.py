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
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from functools import cache
from importlib.resources import files
from pathlib import Path
from socket import gaierror
from typing import Any, Final
from urllib.parse import quote

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError, OperationalError

from axis.errors import AxisError, describe_io_error
from axis.outages import end_outage, find_connection_problem
from axis.store.bulk import get_driver_error_class
from axis.store.errors import DatabaseUnavailableError, SchemaOutdatedError
from axis.store.review import ACTIVE_GUARD, guard_transaction
from axis.trust.file_modes import restrict_to_owner

#: A connection that has been idle for this long is checked before its next use.
IDLE_CHECK_AFTER_S: Final = 1.0
_LAST_USED_KEY: Final = "axis used at"
#: With these, PostgreSQL ends the session of a machine that has vanished within about 12 seconds,
#: and releases its locks. With the operating system's defaults, that takes two hours.
_DEAD_CLIENT_PARAMETERS: Final = {
    "tcp_keepalives_idle": "5",
    "tcp_keepalives_interval": "2",
    "tcp_keepalives_count": "3",
    "tcp_user_timeout": "12000",
}
#: With these, a process that awaits the answer of a vanished server gives up after a minute instead
#: of two hours, and sooner if it is connecting. The same parameters in the URL take precedence.
_DEAD_SERVER_PARAMETERS: Final = {
    "connect_timeout": "15",
    "keepalives_idle": "30",
    "keepalives_interval": "10",
    "keepalives_count": "3",
}
#: The maximum number of connections of a read-only engine.
READ_ONLY_POOL_SIZE: Final = 8
_FILE_CREATION_LOCK: Final = threading.Lock()


def parse_database_url(url: str) -> sa.URL:
    """Return the parts of a database URL. PostgreSQL's driver is psycopg unless one is named.

    Raises:
        AxisError: ``settings.invalid``: SQLAlchemy could not connect with it.
    """
    try:
        parsed = sa.make_url(url)
        if parsed.drivername == "postgresql":  # SQLAlchemy 2.0 would choose psycopg2
            parsed = parsed.set(drivername="postgresql+psycopg")
        parsed.get_dialect()().create_connect_args(parsed)
        if parsed.host and not parsed.host.startswith("/"):
            parsed.host.encode("idna")  # as the resolver will
    except (ValueError, sa.exc.ArgumentError):
        raise _build_url_error() from None
    if not 0 <= (parsed.port or 0) <= 65535:
        raise _build_url_error()
    return parsed


def _build_url_error() -> AxisError:
    """Describe a malformed URL without the library's message, which can quote a password."""
    return AxisError(
        "settings.invalid",
        source="[database] url or [audit] database_url",
        reason="use sqlite:///FILE, or postgresql://HOST:PORT/DATABASE with libpq's options only",
    )


def open_engine(url: str, *, pool_size: int = 5) -> sa.Engine:
    """Create an SQLAlchemy engine that connects to SQLite or PostgreSQL on first use.

    ``url`` is ``sqlite:///FILE`` or ``postgresql://…``. The most recently used connection is
    reused first, because it has prepared the usual statements. An idle connection is checked
    before use. Errors omit parameter values because they are logged.
    """
    if url.startswith("sqlite"):
        path = url.removeprefix("sqlite:///")
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        engine = sa.create_engine(
            parse_database_url(url),
            hide_parameters=True,
            connect_args={"timeout": 60, "check_same_thread": False},
        )
        sa.event.listen(engine, "do_connect", lambda *_: _restrict_file_permissions(path))
        sa.event.listen(engine, "connect", _prepare_sqlite)
        sa.event.listen(engine, "begin", _begin_immediate)
        return engine
    return _open_postgresql(url, {}, pool_size=pool_size, max_overflow=pool_size)


@contextmanager
def use_local_commits(
    engine: sa.Engine, *, pool_size: int = 1, **parameters: str
) -> Iterator[sa.Engine]:
    """Yield an engine for the same database whose commits do not wait for a standby or backup."""
    if engine.dialect.name != "postgresql":
        yield engine
        return
    url = engine.url.render_as_string(hide_password=False)
    local = _open_postgresql(
        url, {"synchronous_commit": "local", **parameters}, pool_size=pool_size
    )
    with close_after_use(local):
        yield local


@contextmanager
def close_after_use(engine: sa.Engine) -> Iterator[None]:
    """Dispose of an engine after a block, and close the connections that threads return later."""
    closed = threading.Event()
    sa.event.listen(engine, "checkin", lambda _, record: closed.is_set() and record.invalidate())
    try:
        yield
    finally:
        closed.set()
        engine.dispose()


def _open_postgresql(url: str, parameters: Mapping[str, str], **options: Any) -> sa.Engine:
    """Create an engine whose sessions have the given parameters, and notice a vanished peer."""
    parsed = parse_database_url(url)
    engine = sa.create_engine(parsed, hide_parameters=True, pool_use_lifo=True, **options)

    def add_keepalives(_dialect: object, _record: object, _args: object, given: Any) -> None:
        if "service" not in given:  # a service file has its own
            given.update(_DEAD_SERVER_PARAMETERS | given)

    def explain_invalid_options(context: sa.engine.ExceptionContext) -> None:
        is_connecting = context.connection is None
        if is_connecting and isinstance(context.sqlalchemy_exception, sa.exc.ProgrammingError):
            raise _build_url_error()

    sa.event.listen(engine, "do_connect", add_keepalives)
    sa.event.listen(engine, "handle_error", explain_invalid_options)
    sa.event.listen(engine, "connect", lambda *_: end_outage("PostgreSQL"))
    _install_idle_check(engine)
    _set_session_parameters(engine, {**_DEAD_CLIENT_PARAMETERS, **parameters})
    return engine


def _set_session_parameters(engine: sa.Engine, parameters: Mapping[str, str]) -> None:
    """Set parameters in each new PostgreSQL session.

    They are not sent as startup options, which would replace those in the URL. A session that is
    read-only from the start would also be rejected by ``target_session_attrs=read-write``.
    """
    statement = "select " + ", ".join("set_config(%s, %s, false)" for _ in parameters)
    values = [text for pair in parameters.items() for text in pair]

    def prepare(connection: Any, _record: object) -> None:
        connection.execute(statement, values)
        connection.commit()

    sa.event.listen(engine, "connect", prepare)


def _install_idle_check(engine: sa.Engine) -> None:
    """Check idle connections on checkout, and replace them if they are broken.

    This avoids a round trip in every transaction.
    """

    def check(connection: Any, record: Any, _proxy: object) -> None:
        used_at = record.info.get(_LAST_USED_KEY)
        if used_at is None or time.monotonic() - used_at < IDLE_CHECK_AFTER_S:
            return
        try:
            engine.dialect.do_ping(connection)
        except get_driver_error_class() as error:
            raise sa.exc.InvalidatePoolError from error

    def note(_connection: object, record: Any) -> None:
        record.info[_LAST_USED_KEY] = time.monotonic()

    sa.event.listen(engine, "checkout", check)
    sa.event.listen(engine, "checkin", note)


def open_read_only_engine(url: str, *, answer_s: float = 4.0) -> sa.Engine:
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
    limits = {"default_transaction_read_only": "on", "statement_timeout": f"{answer_s * 1000:.0f}"}
    return _open_postgresql(
        url,
        limits,
        pool_size=READ_ONLY_POOL_SIZE,
        max_overflow=0,
        connect_args={"connect_timeout": max(2, int(answer_s))},
    )


def open_pooled_connection(engine: sa.Engine) -> sa.Connection:
    """Take a connection from the engine's pool. The caller translates the driver's errors.

    Raises:
        DatabaseUnavailableError: earlier queries have kept all of the pool's connections for 30 s.
    """
    try:
        return engine.connect()
    except sa.exc.TimeoutError as error:
        raise DatabaseUnavailableError(reason="earlier queries have not been answered") from error


@contextmanager
def transaction(engine: sa.Engine) -> Iterator[sa.Connection]:
    """Run a block in a transaction and commit it durably on exit.

    Raises:
        DatabaseUnavailableError: the database cannot be reached, or the connection was lost. It is
            unknown whether the transaction took effect, so the caller repeats the work (all work is
            idempotent).
        AxisError: ``admin.unreviewed``: the active guard has not allowed a write.
        SchemaOutdatedError: the schema does not match this version.
    """
    try:
        with open_pooled_connection(engine) as connection, connection.begin():
            guard = ACTIVE_GUARD.get()
            with guard_transaction(connection, guard) if guard else nullcontext():
                yield connection
    except DBAPIError as error:
        _translate_database_error(engine, error)
        raise


@contextmanager
def open_read_connection(engine: sa.Engine) -> Iterator[sa.Connection]:
    """Open a connection for read queries that do not need a consistent snapshot.

    It is in autocommit mode: a query is one round trip, and never waits for SQLite's one writer.

    Raises:
        DatabaseUnavailableError: the database cannot be reached, or the connection was lost.
        SchemaOutdatedError: the schema does not match this version.
    """
    mode = {"is_unlocked": True} if engine.name == "sqlite" else {"isolation_level": "AUTOCOMMIT"}
    try:
        with open_pooled_connection(engine) as opened:
            yield opened.execution_options(**mode)
    except DBAPIError as error:
        _translate_database_error(engine, error)
        raise


def read_transaction(engine: sa.Engine) -> AbstractContextManager[sa.Connection]:
    """Open a transaction for long reads. On SQLite it takes no lock, so that writers go on."""
    return open_read_connection(engine) if engine.name == "sqlite" else transaction(engine)


@contextmanager
def read_snapshot(engine: sa.Engine) -> Iterator[sa.Connection]:
    """Open a transaction whose queries all see the same state, and that blocks no writer."""
    with read_transaction(engine) as connection:
        if engine.name != "sqlite":
            connection.exec_driver_sql("set transaction isolation level repeatable read")
            yield connection
            return
        connection.exec_driver_sql("savepoint snapshot")
        try:
            yield connection
        finally:
            connection.exec_driver_sql("release snapshot")


def require_durability(engine: sa.Engine) -> None:
    """Raise an error if the database is configured so that it could lose a commit.

    Raises:
        AxisError: ``store.unsafe``: PostgreSQL's ``fsync``, ``full_page_writes`` or
            ``synchronous_commit`` is off (globally or for this user), or SQLite does not sync.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        for setting, value in select_durability_settings(connection).items():
            if value in UNSAFE_SETTING_VALUES.get(setting, ()):
                raise AxisError("store.unsafe", setting=setting, got=value)


def select_durability_settings(connection: sa.Connection) -> dict[str, str]:
    """Return the current settings that decide whether a commit survives a power failure."""
    if connection.dialect.name != "postgresql":
        names = ("synchronous", "journal_mode", "foreign_keys")
        return {name: str(connection.scalar(sa.text(f"pragma {name}"))) for name in names}
    names = ("fsync", "full_page_writes", "synchronous_commit")
    return {name: str(connection.scalar(sa.text(f"show {name}"))) for name in names}


#: PostgreSQL's SQLSTATE codes for a missing table and a missing column.
_MISSING_OBJECT_SQLSTATES: Final = frozenset({"42P01", "42703"})


def _translate_database_error(engine: sa.Engine, error: DBAPIError) -> None:
    """Raise the application error that corresponds to a database driver error, if any.

    Raises:
        SchemaOutdatedError: a table or column is missing because the schema has another revision.
        DatabaseUnavailableError: the database cannot be reached, or the connection was lost.
    """
    text = str(error.orig).strip()
    is_missing = getattr(
        error.orig, "sqlstate", None
    ) in _MISSING_OBJECT_SQLSTATES or text.startswith(("no such table", "no such column"))
    if is_missing:
        raise_if_schema_outdated(engine, error)
        return
    if text == "file is not a database":
        raise DatabaseUnavailableError(reason="the file is not an SQLite database") from error
    if isinstance(error, OperationalError) or error.connection_invalidated:
        raise build_unavailable_error(engine, error) from error


def list_database_servers(url: sa.URL) -> list[tuple[str, str]]:
    """Return the host and port of each server in a PostgreSQL URL, including those in its query."""
    _, given = url.get_dialect()().create_connect_args(url)
    hosts = str(given.get("host") or "").split(",")
    ports = str(given.get("port") or "").split(",")
    ports = ports if ports[1:] else ports * len(hosts)
    return [(host, port or "5432") for host, port in zip(hosts, ports, strict=False)]


def build_unavailable_error(engine: sa.Engine, error: DBAPIError) -> DatabaseUnavailableError:
    """Convert a driver error. A failure to connect also names the address and has a remedy."""
    reason, url = describe_database_error(error), engine.url
    if not re.match("connection (failed|is bad|timeout)|failed to resolve", str(error.orig)):
        return DatabaseUnavailableError(reason=reason)
    hosts = [f"{host or 'localhost'}:{port}" for host, port in list_database_servers(url)]
    return DatabaseUnavailableError(
        problem=find_connection_problem(reason, "store.not-running"),
        server="PostgreSQL",
        setting="[database] url",
        address=",".join(url.normalized_query.get("service") or hosts).rpartition("@")[2],
        reason=reason,
    )


def describe_database_error(error: DBAPIError) -> str:
    """Return the reason why the database is unavailable, in the server's words if it has any."""
    text = str(error.orig).strip()
    if text.startswith(("failed to resolve", "connection timeout")):
        return describe_io_error(gaierror() if text.startswith("failed") else TimeoutError())
    is_refused = text.count("Connection refused") >= max(1, text.count("connection to server"))
    return describe_io_error(ConnectionRefusedError()) if is_refused else text


def _restrict_file_permissions(path: str) -> None:
    """Make the SQLite database files readable only by their owner, creating them if needed.

    SQLite gives its auxiliary files the mode of the database file.
    """
    with _FILE_CREATION_LOCK, suppress(OSError):  # SQLite then reports the problem
        # Never open a database that may be in use: closing any descriptor of a file releases all
        # POSIX locks of this process on it, and another process then deletes the write-ahead log.
        if not Path(path).exists():
            os.close(os.open(path, os.O_RDWR | os.O_CREAT, 0o600))
        for file in (Path(path), Path(f"{path}-wal"), Path(f"{path}-shm")):
            restrict_to_owner(file)


def _prepare_sqlite(connection: Any, _record: object) -> None:
    connection.isolation_level = None  # transactions are begun by _begin_immediate
    for pragma in ("journal_mode=WAL", "synchronous=FULL", "foreign_keys=ON", "busy_timeout=60000"):
        connection.execute(f"pragma {pragma}")


def _prepare_sqlite_reader(connection: Any, _record: object) -> None:
    connection.isolation_level = None
    connection.execute("pragma query_only=ON")
    connection.execute("pragma cache_size=-256")  # KiB; each scan would fill the default of 2 MB
    connection.execute("pragma synchronous=FULL")


def _begin_immediate(connection: sa.Connection) -> None:
    if not connection.get_execution_options().get("is_unlocked"):
        connection.exec_driver_sql("begin immediate")


#: Setting → the values with which the axis refuses to work.
UNSAFE_SETTING_VALUES: Final[Mapping[str, frozenset[str]]] = {
    "fsync": frozenset({"off"}),
    "full_page_writes": frozenset({"off"}),
    "synchronous_commit": frozenset({"off"}),
    "synchronous": frozenset({"0", "1"}),  # SQLite: off, normal
    "journal_mode": frozenset({"off", "memory"}),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RoleMembership:
    """The role membership and superuser status of a database user."""

    user: str  #: the user who connected, even if another role was set since
    has_role: bool
    is_superuser: bool


def select_role_membership(connection: sa.Connection, role: str) -> RoleMembership:
    """Return whether the connected user has a given database role.

    SQLite has no roles.
    """
    if connection.dialect.name != "postgresql":
        return RoleMembership(user="", has_role=False, is_superuser=False)
    row = connection.execute(
        sa.text(
            "select session_user::text as name, u.rolsuper,"
            " coalesce(pg_has_role(session_user, r.oid, 'member'), false) as has"
            " from pg_roles u left join pg_roles r on r.rolname = :role"
            " where u.rolname = session_user"
        ),
        {"role": role},
    ).one()
    return RoleMembership(user=row.name, has_role=row.has, is_superuser=row.rolsuper)


#: The lines with which a migration declares its revisions; alembic requires them.
_REVISION_PATTERN: Final = re.compile(
    r"^(revision|down_revision)(?:: [^=]+)? = [\"']([\w.-]+)[\"']", re.MULTILINE
)
#: Alembic's own table.
_VERSION: Final = sa.table("alembic_version", sa.column("version_num"))


@cache
def get_head_revision() -> str:
    """Return the latest schema revision, which is the one that this release requires."""
    declared: dict[str, set[str]] = {"revision": set(), "down_revision": set()}
    for file in files("migrations").joinpath("versions").iterdir():
        if file.name.endswith(".py"):
            for name, revision in _REVISION_PATTERN.findall(file.read_text(encoding="utf-8")):
                declared[name].add(revision)
    heads = declared["revision"] - declared["down_revision"]
    return heads.pop() if len(heads) == 1 else "empty"


def select_current_revision(connection: sa.Connection) -> str | None:
    """Return the database's schema revision, or None if the database is empty."""
    if not sa.inspect(connection).has_table(_VERSION.name):
        return None
    revision: str | None = connection.scalar(sa.select(_VERSION.c.version_num))
    return revision


def raise_if_schema_outdated(engine: sa.Engine, error: BaseException) -> None:
    """Raise an error if a table or column is missing because the schema is out of date.

    If this function returns, ``error`` is caused by a bug in the axis.

    Raises:
        SchemaOutdatedError: the schema has another revision.
    """
    try:
        with open_pooled_connection(engine) as connection:
            got = select_current_revision(connection) or "empty"
    except (DBAPIError, DatabaseUnavailableError):
        return  # the database is unavailable now; the caller raises the first error
    if got != (expected := get_head_revision()):
        raise SchemaOutdatedError(got=got, expected=expected) from error

"""Open the database, the body store and the ledger sealer of an installation."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.settings import Settings
from axis.store.engine import (
    close_after_use,
    get_head_revision,
    open_engine,
    open_read_connection,
    require_durability,
)
from axis.store.migrate import check_schema_revision, upgrade_schema

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.settings import Settings
    from axis.store.bodies.store import BodyStore

__all__ = [
    "check_database",
    "close_after_use",
    "open_body_store",
    "open_checked_database",
    "open_database",
    "open_sealer",
    "open_sealer_if_readable",
    "ping_database",
    "upgrade_database",
]


def open_body_store(settings: Settings) -> BodyStore:
    """Open the configured storage for package and attachment content.

    Raises:
        AxisError: it cannot be opened.
    """
    from axis.store.bodies import opening  # most commands need no bodies

    return opening.open_configured_body_store(settings)


def open_database(url: str) -> sa.Engine:
    """Create a database engine for a URL.

    The engine connects on first use.
    """
    return open_engine(url)


@contextmanager
def use_database(url: str) -> Iterator[sa.Engine]:
    """Yield a database engine, and close its connections afterwards."""
    with close_after_use(engine := open_engine(url)):
        yield engine


def open_checked_database(settings: Settings, *, pool_size: int = 5) -> sa.Engine:
    """Open the configured database and check its schema version and durability settings.

    Processes that issue receipts need these checks.

    Args:
        settings: the settings of the installation.
        pool_size: the number of connections that stay open.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
        DatabaseUnavailableError: the database cannot be reached.
    """
    engine = open_engine(settings.database_url, pool_size=pool_size)
    check_database(engine)
    return engine


def check_database(engine: sa.Engine) -> str:
    """Check the database's schema and durability settings, and return the schema revision.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
        DatabaseUnavailableError: the database cannot be reached.
    """
    check_schema_revision(engine)
    require_durability(engine)
    return get_head_revision()


def ping_database(engine: sa.Engine) -> None:
    """Run one short query to check that the database is reachable and initialised.

    Raises:
        DatabaseUnavailableError: the query fails.
    """
    with open_read_connection(engine) as connection:
        connection.exec_driver_sql("select 1 from alembic_version")


def upgrade_database(engine: sa.Engine) -> str:
    """Create or migrate the database tables, and return the schema revision.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    return upgrade_schema(engine)


def open_sealer_if_readable(settings: Settings) -> EntrySealer | None:
    """Return the ledger's ``EntrySealer``, or None if its key is missing or unreadable."""
    try:
        return open_sealer(settings)
    except AxisError:
        return None


def open_sealer(settings: Settings) -> EntrySealer:
    """Load the salt key and return the ``EntrySealer`` that encodes ledger entries.

    Raises:
        AxisError: ``ledger.key-unreadable``: the salt key is missing; ``axis notary init`` makes
            one.
        AxisError: ``ledger.key-open``: users other than its owner can read it.
        AxisError: ``ledger.salt-key``: it is too short.
    """
    from axis.services.installation.key_files import read_key_file

    return EntrySealer(read_key_file(settings.path(settings.notary.salt_key)))


def get_console_url(settings: Settings) -> str:
    """Return the public URL of the web console."""
    gateway = settings.gateway
    if gateway.url:
        return f"{gateway.url.rstrip('/')}/console"
    host = f"[{gateway.host}]" if ":" in gateway.host else gateway.host
    scheme = "https" if gateway.tls_certificate else "http"
    return f"{scheme}://{host}:{gateway.port}/console"


@contextmanager
def open_audit_database(settings: Settings, engine: sa.Engine) -> Iterator[sa.Engine]:
    """Yield the database with the auditors' login, or ``engine`` if the settings name none."""
    if not settings.audit.database_url:
        yield engine
        return
    with use_database(settings.audit_database_url) as auditing:
        yield auditing

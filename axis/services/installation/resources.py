"""Opens what an installation works with: the database, the body store, the ledger's sealer."""

from __future__ import annotations

from typing import TYPE_CHECKING

from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.settings import Settings
from axis.store.engine import check_durability, head_revision, open_engine, reading
from axis.store.migrate import check, upgrade

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.settings import Settings
    from axis.store.bodies.store import Bodies

__all__ = [
    "check_database",
    "open_bodies",
    "open_checked_database",
    "open_database",
    "open_sealer",
    "open_sealer_if_readable",
    "ping_database",
    "upgrade_database",
]


def open_bodies(settings: Settings) -> Bodies:
    """Return the body store of the settings.

    Raises:
        AxisError: it cannot be opened.
    """
    from axis.store.bodies import opening  # most commands need no contents

    return opening.open_bodies(settings)


def open_database(url: str) -> sa.Engine:
    """Return the database of a URL; nothing connects to it before its first use."""
    return open_engine(url)


def open_checked_database(settings: Settings, *, pool_size: int = 5) -> sa.Engine:
    """Open the database of the settings for a process that gives receipts.

    Args:
        settings: of the installation.
        pool_size: connections that stay open.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
        DatabaseUnavailableError: the database cannot be reached.
    """
    engine = open_engine(settings.database_url, pool_size=pool_size)
    check_database(engine)
    return engine


def check_database(engine: sa.Engine) -> str:
    """Check that a commit is durable and the schema is of this version; return its revision.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
        DatabaseUnavailableError: the database cannot be reached.
    """
    check(engine)
    check_durability(engine)
    return head_revision()


def ping_database(engine: sa.Engine) -> None:
    """Check that the database answers and has a schema, with one short query.

    Raises:
        DatabaseUnavailableError: it does not.
    """
    with reading(engine) as connection:
        connection.exec_driver_sql("select 1 from alembic_version")


def upgrade_database(engine: sa.Engine) -> str:
    """Create the tables, or bring them to this version; return the revision.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    return upgrade(engine)


def open_sealer_if_readable(settings: Settings) -> Sealer | None:
    """Return the sealer, or None where this account may not read its key or there is none."""
    try:
        return open_sealer(settings)
    except AxisError:
        return None


def open_sealer(settings: Settings) -> Sealer:
    """Return the sealer that makes the ledger entries of this installation.

    Raises:
        AxisError: ``ledger.key-unreadable``: the salt key is missing; ``axis notary init`` makes
            one.
        AxisError: ``ledger.key-open``: others than its owner may read it.
        AxisError: ``ledger.salt-key``: it is too short.
    """
    from axis.services.installation.key_files import read_key_file

    return Sealer(read_key_file(settings.path(settings.notary.salt_key)))


def console_url(settings: Settings) -> str:
    """Return the URL of the web console for people."""
    gateway = settings.gateway
    if gateway.url:
        return f"{gateway.url.rstrip('/')}/console"
    host = f"[{gateway.host}]" if ":" in gateway.host else gateway.host
    scheme = "https" if gateway.tls_certificate else "http"
    return f"{scheme}://{host}:{gateway.port}/console"

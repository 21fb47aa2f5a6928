"""Migrate the database schema, and check that it has the required revision.

Every process checks the revision when it starts. Alembic, which takes a tenth of a second to
import, is imported only to change or compare the schema.
"""

from __future__ import annotations

import time
from importlib.resources import as_file, files
from typing import TYPE_CHECKING, Any, Final

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.store.engine import get_head_revision, select_current_revision, transaction
from axis.store.errors import SchemaOutdatedError

if TYPE_CHECKING:
    from alembic.config import Config

#: Shorter than PostgreSQL's ``deadlock_timeout``, so that a request is never chosen as the victim.
_LOCK_TIMEOUT_MS: Final = 250
_MAX_ATTEMPTS: Final = 240
_LOCK_CONFLICTS: Final = frozenset({"55P03", "40P01"})  # SQLSTATE of a timeout and of a deadlock
#: Only the previous release uses these columns, so the next one can drop them.
_OBSOLETE_COLUMNS: Final = frozenset({("document_search", "offices")})


def upgrade_schema(engine: sa.Engine, revision: str = "head") -> str:
    """Migrate the schema to ``revision`` in one transaction, and return the new revision.

    On PostgreSQL, it first locks all tables, because a migration that needs a stronger lock later
    would deadlock with running processes. If it cannot get the locks at once, it gives way and
    starts again.

    Raises:
        DatabaseUnavailableError: the database cannot be reached, or a table stays locked.
        SchemaOutdatedError: a later release has migrated the database.
    """
    from alembic import command

    attempt, contended = 0, list[str]()
    while True:
        attempt += 1
        with transaction(engine) as connection:
            current, head = select_current_revision(connection) or "", get_head_revision()
            if current[:4].isdigit() and current[:4] > head[:4]:
                raise SchemaOutdatedError(problem="store.schema-newer", got=current, expected=head)
            is_due = current != (head if revision == "head" else revision)
            try:
                if is_due and connection.dialect.name == "postgresql":
                    _lock_tables(connection, contended)
                command.upgrade(_build_alembic_config(connection), revision)
                return select_current_revision(connection) or "empty"
            except DBAPIError as error:
                is_locked = getattr(error.orig, "sqlstate", None) in _LOCK_CONFLICTS
                if not is_locked or attempt == _MAX_ATTEMPTS:
                    raise
                connection.rollback()
        time.sleep(_LOCK_TIMEOUT_MS / 1000)


def _lock_tables(connection: sa.Connection, contended: list[str]) -> None:
    """Lock the axis's tables, first those that have made an earlier attempt give way.

    The transaction that held such a table was waiting for another one, which was locked already.
    """
    from axis.store.tables import METADATA

    names = sorted(METADATA.tables.keys() & sa.inspect(connection).get_table_names())
    connection.exec_driver_sql(f"set local lock_timeout = {_LOCK_TIMEOUT_MS}")
    for name in dict.fromkeys((*reversed(contended), *names)):
        contended.append(name)
        connection.exec_driver_sql(f'lock table "{name}" in access exclusive mode')
        contended.pop()


def downgrade_schema(engine: sa.Engine, revision: str) -> None:
    """Migrate the schema back to ``revision``.

    This is only used to test the migrations.
    """
    from alembic import command

    with transaction(engine) as connection:
        command.downgrade(_build_alembic_config(connection), revision)


def check_schema_revision(engine: sa.Engine) -> None:
    """Check that the database schema is at the revision that this release requires.

    Raises:
        SchemaOutdatedError: the schema is older or newer.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        got = select_current_revision(connection) or "empty"
    expected = get_head_revision()
    if got != expected:
        raise SchemaOutdatedError(got=got, expected=expected)


def find_schema_differences(engine: sa.Engine) -> list[Any]:
    """Compare the database schema with the table definitions.

    The differences are returned as Alembic operations.
    """
    from alembic.autogenerate import compare_metadata
    from alembic.migration import MigrationContext

    from axis.store.tables import METADATA

    with transaction(engine) as connection:

        def is_ours(schema_item: Any, name: object, kind: str, *_: object) -> bool:
            """Skip obsolete columns, and indexes that only another database dialect has."""
            if kind == "column":
                return (schema_item.table.name, name) not in _OBSOLETE_COLUMNS
            only = schema_item.info.get("only") if kind == "index" else None
            return only in (None, connection.dialect.name)

        context = MigrationContext.configure(
            connection, opts={"compare_type": True, "include_object": is_ours}
        )
        return list(compare_metadata(context, METADATA))


def _build_alembic_config(connection: sa.Connection | None) -> Config:
    from alembic.config import Config

    config = Config()
    with as_file(files("migrations").joinpath("env.py")) as entry:
        config.set_main_option("script_location", str(entry.parent))
    config.attributes["connection"] = connection
    return config

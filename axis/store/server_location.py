"""Ask PostgreSQL where it runs, as far as it tells an unprivileged user."""

from __future__ import annotations

import sqlalchemy as sa


def select_local_server_settings(connection: sa.Connection) -> dict[str, str]:
    """Return ``cluster_name`` and, if visible, ``data_directory``. A remote server has neither."""
    query = sa.text(
        "select name, setting from pg_settings where name in ('cluster_name', 'data_directory')"
        " and (inet_server_addr() is not distinct from inet_client_addr()"
        "  or inet_server_addr() << '127.0.0.0/8')"
    )
    return {row.name: row.setting for row in connection.execute(query)}

"""Copies what one installation has in its database and its trust folder into others.

It takes a tenth of the time that is needed to build an installation from nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import sqlalchemy as sa

from axis.store.bulk import insert_rows
from axis.store.engine import transaction
from axis.store.tables import METADATA
from axis.trust.sign import Signer

Rows = Mapping[str, Sequence[Mapping[str, Any]]]


@dataclass(frozen=True)
class Template:
    """An installation as it was at ``made_at``."""

    made_at: datetime
    rows: Rows  #: of each table that differs from a new database
    files: Mapping[Path, tuple[int, bytes | None]]  #: path → mode and content; None for a folder
    signers: Mapping[str, Signer]

    def write(self, folder: Path, engine: sa.Engine, now: datetime) -> None:
        """Write everything into a new database and folder, as if it had been built at ``now``."""
        for path, (mode, content) in self.files.items():
            target = folder / path
            if content is None:
                target.mkdir(parents=True, exist_ok=True)
            else:
                target.write_bytes(content)
            target.chmod(mode)
        with transaction(engine) as connection:
            for table in METADATA.sorted_tables:
                if table.name in self.rows:
                    connection.execute(sa.delete(table))  # a new database has version 0 of each
                    insert_rows(connection, table, self._at(now, self.rows[table.name]))

    def _at(self, now: datetime, rows: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
        return [
            {name: now if value == self.made_at else value for name, value in row.items()}
            for row in rows
        ]


def read_rows(engine: sa.Engine) -> Rows:
    """Return the rows of all tables that have some, without the ids that the database chooses."""
    found = {}
    with transaction(engine) as connection:
        for table in METADATA.sorted_tables:
            columns = [column for column in table.c if column is not table.autoincrement_column]
            rows = connection.execute(sa.select(*columns)).mappings().all()
            if rows:
                found[table.name] = [dict(row) for row in rows]
    return found


def read_files(folder: Path) -> dict[Path, tuple[int, bytes | None]]:
    """Return mode and content of all files and folders under ``folder``, and of itself."""
    return {
        path.relative_to(folder): (
            path.stat().st_mode & 0o777,
            None if path.is_dir() else path.read_bytes(),
        )
        for path in [folder, *sorted(folder.rglob("*"))]
    }

"""Keep what an administrator has entered in the console, where every process can read it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import sqlalchemy as sa

from axis.durable import create_folder, write_durably
from axis.errors import AxisError, describe_io_error
from axis.services.installation.resources import open_sealer
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.records import select_record, upsert_record


def load_record(engine: sa.Engine, name: str) -> dict[str, Any]:
    """Return a record, which is empty if it has never been saved."""
    with transaction(engine) as connection:
        return select_record(connection, name)


def save_record(engine: sa.Engine, name: str, value: Mapping[str, Any]) -> None:
    """Insert or replace a record."""
    with transaction(engine) as connection:
        upsert_record(connection, name, value)


def name_secret_file(settings: Settings, purpose: str, content: bytes) -> Path:
    """Return a path in the home that differs for each content, and reveals nothing about it."""
    sealer = open_sealer(settings)
    parts = (sealer.digest(part, size=8).hex() for part in (purpose.encode(), content))
    return settings.path("secrets").resolve() / ".".join(parts)


@contextmanager
def replace_secret_file(path: Path, content: bytes) -> Iterator[None]:
    """Write a file for a block that starts to use it, and then delete its predecessors.

    Raises:
        AxisError: ``ledger.key-unreadable``: the file cannot be written.
    """
    try:
        create_folder(path.parent, mode=0o700)
        write_durably(path, content, mode=0o600)
    except OSError as error:
        reason = describe_io_error(error)
        raise AxisError("ledger.key-unreadable", path=str(path), reason=reason) from error
    yield
    for earlier in set(path.parent.glob(f"{path.stem}.*")) - {path}:
        earlier.unlink(missing_ok=True)

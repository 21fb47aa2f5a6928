"""Detect that the database is older than a checkpoint that this machine has seen."""

from __future__ import annotations

from pathlib import Path

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.checkpoint import parse_checkpoint
from axis.services.ledger.signing import get_signer_state_folder
from axis.settings import Settings
from axis.store.engine import open_read_connection
from axis.store.ledger import find_log_size


def find_rollback(engine: sa.Engine, settings: Settings) -> AxisError | None:
    """Return the error ``notary.rolled-back`` if the database lacks entries that were signed.

    The signatures are not verified, because most processes cannot read the signing key. The notary
    verifies them, and reports a checkpoint file that is damaged.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    # The files are read first, because an entry is in the database before it is signed.
    files = [
        *((path.name, path) for path in get_signer_state_folder(settings).glob("[0-9]*")),
        *(
            (path.parent.name, path)
            for path in settings.path(settings.notary.tiles).glob("[0-9]*/checkpoint")
        ),
    ]
    signed = [(int(log), _read_size(path), path) for log, path in files if log.isdigit()]
    if not signed:
        return None
    log, expected, path = max(signed)
    with open_read_connection(engine) as connection:
        size = find_log_size(connection, log) or 0
    if size >= expected:
        return None
    return AxisError("notary.rolled-back", expected=expected, got=size, where=str(path))


def _read_size(path: Path) -> int:
    try:
        return parse_checkpoint(path.read_text("utf-8").partition("\n\n")[0] + "\n").size
    except (OSError, UnicodeError, AxisError):
        return 0

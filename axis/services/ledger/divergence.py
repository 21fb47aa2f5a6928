"""Remember that the backup has a history which this machine lacks.

The record is a file, because in synchronous mode nothing can be committed while the backup refuses
the write-ahead log. It stops the axis until a restore removes it, or until a gap covers it.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.ledger.stops import find_first_open_log
from axis.settings import Settings
from axis.structs import prepare_struct_type

#: The file in the home. ``axis-wal.service`` knows this name too.
DIVERGENCE_RECORD: Final = ".backup-diverged"


class Divergence(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a comparison that has found another history in the backup."""

    path: str  #: the backup folder
    found_at: str  #: as a file name
    log: int  #: the log in which the backup's history ends
    common: tuple[int, int]  #: the log and size up to which both histories certainly agree
    notes: tuple[str, ...]  #: the backup's checkpoints that the database contradicts
    accepted: int  #: the packages that this machine has accepted since it went back in time
    own_entries: int  #: the entries that it has signed after ``common``
    other_entries: int  #: the same for the backup, without those that only its WAL has

    @property
    def error(self) -> AxisError:
        """The reason for the stop. A restore is the remedy if it loses no package."""
        if not self.accepted:
            return AxisError("notary.backup-ahead", path=self.path)
        return AxisError(
            "notary.backup-forked", path=self.path, own=self.own_entries, other=self.other_entries
        )

    def is_covered(self, connection: sa.Connection) -> bool:
        """Return whether the administrators have stated a gap since."""
        return self.log < find_first_open_log(connection)


def read_divergence(settings: Settings) -> Divergence | None:
    """Return the record, if there is one."""
    with suppress(FileNotFoundError, PermissionError):
        content = settings.path(DIVERGENCE_RECORD).read_bytes()
        found: Divergence = msgspec.json.decode(content, type=prepare_struct_type(Divergence))
        return found
    return None


def find_open_divergence(connection: sa.Connection, settings: Settings) -> Divergence | None:
    """Return the record if it stops the axis."""
    found = read_divergence(settings)
    return None if found is None or found.is_covered(connection) else found

"""Publish the active notary's checkpoints and tiles on a standby machine.

Every machine with a notary thus has the tiles from which its gateway builds receipts. It also has
the last checkpoint, so after a takeover the new notary does not contradict it, even if the database
was rolled back meanwhile. A standby signs nothing.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import sqlalchemy as sa

from axis.durable import create_folder
from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.handover import is_handover_line
from axis.services.ledger.signing import get_tile_folder, has_signing_key, load_ledger_key
from axis.settings import Settings
from axis.store.checkpoints import (
    find_last_checkpoint,
    list_final_checkpoints,
    select_cosigned_note,
)
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log
from axis.workers.notary.building import MerkleTreeBuilder

_MAX_CLAIM_WAIT_S: Final = 2.0


@contextmanager
def claim_tile_folders(settings: Settings, *, is_active: bool) -> Iterator[bool]:
    """Keep a standby from writing beside an active notary on a shared disk.

    Yield whether the claim has succeeded. An active notary waits only briefly for a standby's
    round, and not at all for a predecessor, because either may be frozen.
    """
    import fcntl  # missing on Windows

    create_folder(root := settings.path(settings.notary.tiles))
    with (root / ".lock").open("a+b") as file:

        def try_lock() -> bool:
            try:
                fcntl.flock(file, (fcntl.LOCK_SH if is_active else fcntl.LOCK_EX) | fcntl.LOCK_NB)
            except OSError as error:  # a file system without locks must not stop the ledger
                return not isinstance(error, BlockingIOError)
            return True

        until = time.monotonic() + (_MAX_CLAIM_WAIT_S if is_active else 0)
        while not (is_claimed := try_lock()) and time.monotonic() < until:
            time.sleep(0.05)
        yield is_claimed


class StandbyNotary:
    """A standby notary that copies the newest log from the database to the local folder."""

    def __init__(self, engine: sa.Engine, settings: Settings) -> None:
        self._engine = engine
        self._settings = settings
        self._builder: tuple[int, MerkleTreeBuilder] | None = None

    def run_round(self) -> int:
        """Publish the newly signed ledger entries, and return how many there were.

        Raises:
            DatabaseUnavailableError: the next round catches up.
            AxisError: ``notary.rewritten``: the database does not give the signed root.
            AxisError: ``ledger.tile-conflict``: a different tile was published here before.
            AxisError: a checkpoint is not signed by our key.
        """
        if not has_signing_key(self._settings):
            return 0
        with claim_tile_folders(self._settings, is_active=False) as is_claimed:
            return self._publish_newest() if is_claimed else 0

    def _publish_newest(self) -> int:
        with transaction(self._engine) as connection:
            log = find_latest_log(connection)
            signed = find_last_checkpoint(connection, log) if log is not None else None
            whole = select_cosigned_note(connection, signed) if signed else ""
        if log is None or signed is None:
            return 0
        # 1. Skip what this folder already has.
        folder, verifier = (
            get_tile_folder(self._settings, log),
            load_ledger_key(self._engine, self._settings, log),
        )
        note = folder.read_checkpoint()
        published = verify_checkpoint(note, verifier).checkpoint if note is not None else None
        before = published.size if published is not None else 0
        if before >= signed.size:
            return 0
        verify_checkpoint(signed.note, verifier)
        # 2. Write the tiles. After a crash here, the correct tiles are found and kept.
        if self._builder is None or self._builder[0] != log:
            builder = MerkleTreeBuilder(self._engine, log=log, folder=folder)
            builder.restore(before, published.root if published is not None else None)
            self._builder = (log, builder)
        builder = self._builder[1]
        builder.grow(signed.size)
        if builder.root != signed.root:
            raise AxisError("notary.rewritten", size=signed.size, where="database")
        # 3. Write the checkpoint. From here on, this machine detects if a later one contradicts it.
        folder.advance_checkpoint(whole)
        if _count_handovers(whole) != _count_handovers(note or ""):
            publish_closed_logs(self._engine, self._settings, log)
        return signed.size - before


def _count_handovers(note: str) -> int:
    return sum(map(is_handover_line, note.splitlines()))


def publish_closed_logs(engine: sa.Engine, settings: Settings, current: int) -> None:
    """Add the signatures of later keys to the published final checkpoints of earlier years."""
    with transaction(engine) as connection:
        finals = [each for each in list_final_checkpoints(connection) if each.log < current]
        notes = {each.log: select_cosigned_note(connection, each) for each in finals}
    for log, note in notes.items():
        folder = get_tile_folder(settings, log)
        published = folder.read_checkpoint() or ""
        if published != note and published.partition("\n\n")[0] == note.partition("\n\n")[0]:
            folder.write_checkpoint(note)

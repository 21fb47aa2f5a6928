"""Export a log's tiles to another folder, for auditors."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path

import sqlalchemy as sa

from axis.durable import write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.gap import GapStatement
from axis.ledger.note import VerifierKey
from axis.ledger.tiles import LedgerTile, iter_new_tiles
from axis.services.ledger.gaps import select_gaps
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.tilesource import TileSource
from axis.settings import Settings
from axis.store.engine import open_read_connection

_BATCH_SIZE = 64


def export_tiles(
    source: TileSource,
    target: TileFolder,
    key: VerifierKey,
    *,
    log: int,
    progress: Callable[[int, int], None] = lambda done, size: None,
) -> Checkpoint:
    """Export a log's tiles up to its latest checkpoint, skipping files that already exist.

    After an interruption, run it again to continue. The checkpoint is written last, so a folder
    with a checkpoint always contains all of its tiles.

    Raises:
        AxisError: ``ledger.no-checkpoint``: the source has no checkpoint yet.
        AxisError: ``ledger.note-signature``: the checkpoint is not signed by the log.
        AxisError: ``ledger.export-other-log``: the target holds another log.
        AxisError: ``ledger.tile-missing``: a tile is missing at the source.
        AxisError: ``ledger.tile-conflict``: the target has a file with the same name and different
            content.
    """
    note = source.read_checkpoint()
    if note is None:
        raise AxisError("ledger.no-checkpoint", log=log)
    checkpoint = verify_checkpoint(note, key.for_note(note)).checkpoint
    if (found := (target.read_checkpoint() or note).partition("\n")[0]) != checkpoint.origin:
        raise AxisError(
            "ledger.export-other-log", path=str(target.path), found=found, origin=checkpoint.origin
        )
    done = 0
    total = sum(1 for _ in iter_new_tiles(checkpoint.size))
    for batch in _batch_tiles(iter_new_tiles(checkpoint.size)):
        missing = [tile for tile in batch if not (target.path / tile.path).exists()]
        target.write([(tile, source.read(tile)) for tile in missing])
        done += len(batch)
        progress(done, total)
    target.write_checkpoint(note)
    return checkpoint


def export_gaps(engine: sa.Engine, settings: Settings, folder: Path) -> list[GapStatement]:
    """Write the receipt of each gap's statement into an export, and return the gaps."""
    with open_read_connection(engine) as connection:
        gaps = select_gaps(connection)
    for receipt in ReceiptSource(engine, settings).iter_receipts(entry for _, entry in gaps):
        if receipt.proof is not None:
            write_durably(
                folder / f"gap-{receipt.entry.log}.tlog-proof", str(receipt.proof).encode()
            )
    return [gap for gap, _ in gaps]


def _batch_tiles(tiles: Iterator[LedgerTile]) -> Iterator[list[LedgerTile]]:
    while batch := list(islice(tiles, _BATCH_SIZE)):
        yield batch

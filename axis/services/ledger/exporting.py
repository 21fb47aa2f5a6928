"""Export a log's tiles to a folder or a ZIP file, for auditors."""

from __future__ import annotations

import re
import zipfile
from collections.abc import Callable, Iterator, Mapping
from itertools import islice
from pathlib import Path

import sqlalchemy as sa

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint, verify_checkpoint
from axis.ledger.gap import GapStatement
from axis.ledger.locate import TrustedTiles
from axis.ledger.merkle import build_consistency_proof, verify_consistency
from axis.ledger.note import VerifierKey
from axis.ledger.tiles import LedgerTile, TileNodes, TileReader, iter_new_tiles
from axis.services.ledger.gaps import list_gaps
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.tilesource import CopiedTileFolder, TileSource, ZipTileSource
from axis.settings import Settings
from axis.store.engine import open_read_connection
from axis.store.recovery import select_gaps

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
        AxisError: ``ledger.export-conflict``: the source does not extend the target's copy.
        AxisError: ``ledger.tile-missing``: a tile is missing at the source.
        AxisError: ``ledger.tile-conflict``: the target has a file with the same name and different
            content.
    """
    note, checkpoint, read = _verify_source(source, key, log, target)
    done = 0
    total = sum(1 for _ in iter_new_tiles(checkpoint.size))
    for batch in _batch_tiles(iter_new_tiles(checkpoint.size)):
        missing = [tile for tile in batch if not (target.path / tile.path).exists()]
        target.write([(tile, read(tile)) for tile in missing])
        done += len(batch)
        progress(done, total)
    for name, content in _read_gap_receipts(source).items():
        if not (target.path / name).exists():
            write_durably(target.path / name, content)
    target.write_checkpoint(note)
    return checkpoint


def export_zip(
    source: TileSource,
    path: Path,
    key: VerifierKey,
    gap_receipts: Mapping[str, bytes],
    *,
    log: int,
    progress: Callable[[int, int], None],
) -> Checkpoint:
    """Export a log like :func:`export_tiles`, but as a ZIP file that appears only when complete."""
    target = ZipTileSource(path) if zipfile.is_zipfile(path) else None
    if path.exists() and path.stat().st_size and not (target and target.read_checkpoint()):
        raise AxisError("ledger.export-other-file", path=str(path))
    note, checkpoint, read = _verify_source(source, key, log, target)
    gap_receipts = {**_read_gap_receipts(source), **_read_gap_receipts(target), **gap_receipts}
    total = sum(1 for _ in iter_new_tiles(checkpoint.size))
    with (
        open_durably(path) as file,
        zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive,
    ):
        for name, content in {"checkpoint": note.encode(), **gap_receipts}.items():
            archive.writestr(name, content)
        for done, tile in enumerate(iter_new_tiles(checkpoint.size), 1):
            archive.writestr(tile.path, read(tile))
            progress(done, total)
    return checkpoint


def export_gaps(engine: sa.Engine, settings: Settings, folder: Path) -> list[GapStatement]:
    """Write the receipt of each gap's statement into an export, and return the gaps."""
    for name, content in load_gap_receipts(engine, settings).items():
        write_durably(folder / name, content)
    return list_gaps(engine)


def load_gap_receipts(engine: sa.Engine, settings: Settings) -> dict[str, bytes]:
    """Return the receipt of each signed gap statement, by its file name in an export."""
    with open_read_connection(engine) as connection:
        entries = [entry for _, entry in select_gaps(connection)]
    return {
        f"gap-{receipt.entry.log}.tlog-proof": str(receipt.proof).encode()
        for receipt in ReceiptSource(engine, settings).iter_receipts(entries)
        if receipt.proof is not None
    }


def _verify_source(
    source: TileSource, key: VerifierKey, log: int, target: TileFolder | ZipTileSource | None
) -> tuple[str, Checkpoint, TileReader]:
    """Return the source's note, checkpoint and tiles, which must extend any copy in the target.

    A first copy takes the tiles unverified, so that it can preserve a damaged log as evidence.
    """
    note = source.read_checkpoint()
    if note is None:
        raise AxisError("ledger.no-checkpoint", log=log)
    checkpoint = verify_checkpoint(note, key.for_note(note)).checkpoint
    origin = checkpoint.origin
    if target is None or not (kept := target.read_checkpoint()):
        return note, checkpoint, source.read
    if (found := kept.partition("\n")[0]) != origin:
        raise AxisError(
            "ledger.export-other-log", path=str(target.path), found=found, origin=origin
        )
    # The copy's checkpoint may be the only evidence of a fork or a rollback.
    old, size = parse_checkpoint(kept.partition("\n\n")[0] + "\n"), checkpoint.size
    try:
        proof = build_consistency_proof(TileNodes(source.read, size), old.size, size)
        verify_consistency(old.size, size, proof, old.root, checkpoint.root)
    except AxisError as error:
        if error.code != "ledger.not-consistent":
            raise
        raise AxisError(
            "ledger.export-conflict", path=str(target.path), old=old.size, new=size
        ) from error
    return note, checkpoint, TrustedTiles(source.read, size, checkpoint.root).read


def _read_gap_receipts(source: TileSource | None) -> dict[str, bytes]:
    if not isinstance(source, CopiedTileFolder | ZipTileSource):
        return {}
    # Other names from a ZIP file could lead out of the target.
    pattern = re.compile(r"gap-[0-9]{4}\.tlog-proof")
    return {name: content for name, content in source.iter_gap_files() if pattern.fullmatch(name)}


def _batch_tiles(tiles: Iterator[LedgerTile]) -> Iterator[list[LedgerTile]]:
    while batch := list(islice(tiles, _BATCH_SIZE)):
        yield batch

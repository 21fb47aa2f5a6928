"""Export the tiles of the ledger to a folder or a ZIP file, for auditors."""

from __future__ import annotations

import re
import zipfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path

import sqlalchemy as sa

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint, verify_checkpoint
from axis.ledger.gap import GapStatement
from axis.ledger.locate import TrustedTiles
from axis.ledger.logs import parse_log_number
from axis.ledger.merkle import build_consistency_proof, verify_consistency
from axis.ledger.note import VerifierKey
from axis.ledger.tiles import LedgerTile, TileNodes, TileReader, iter_new_tiles
from axis.services.ledger.checkpoints import list_latest_checkpoints
from axis.services.ledger.gaps import list_gaps
from axis.services.ledger.log_tiles import open_log_tiles
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.tilesource import (
    CopiedTileFolder,
    TileSource,
    ZipTileSource,
    open_copied_logs,
)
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
    ((note, checkpoint, read),) = _verify_sources([source], key, log, target.path, [target])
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
    earlier: Sequence[TileSource] = (),
) -> Checkpoint:
    """Export a log like :func:`export_tiles`, but as a ZIP file that appears only when complete.

    Each log in ``earlier`` gets a folder. An existing file must have no log that is not exported.
    """
    kept = list(open_copied_logs(str(path)).values()) if zipfile.is_zipfile(path) else []
    if path.exists() and path.stat().st_size and not (kept and kept[0].read_checkpoint()):
        raise AxisError("ledger.export-other-file", path=str(path))
    logs = _verify_sources([source, *earlier], key, log, path, kept)
    found = {n: c for each in (source, *kept) for n, c in _read_gap_receipts(each).items()}
    done, total = 0, sum(1 for _, checkpoint, _ in logs for _ in iter_new_tiles(checkpoint.size))
    with (
        open_durably(path) as file,
        zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive,
    ):
        for name, content in {**found, **gap_receipts}.items():
            archive.writestr(name, content)
        for place, (note, checkpoint, read) in enumerate(logs):
            folder = f"{parse_log_number(checkpoint.origin)}/" if place else ""
            archive.writestr(f"{folder}checkpoint", note)
            for tile in iter_new_tiles(checkpoint.size):
                archive.writestr(folder + tile.path, read(tile))
                progress(done := done + 1, total)
    return logs[0][1]


def open_all_logs(engine: sa.Engine, settings: Settings) -> list[TileSource]:
    """Return the signed logs of this installation, newest first."""
    return [open_log_tiles(engine, settings, each.log) for each in list_latest_checkpoints(engine)]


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


def _verify_sources(
    sources: Sequence[TileSource],
    key: VerifierKey,
    log: int,
    path: Path,
    copies: Sequence[TileSource],
) -> list[tuple[str, Checkpoint, TileReader]]:
    """Return each source's note, checkpoint and tiles. They must extend all copies in ``path``.

    A first copy takes the tiles unverified, so that it can preserve a damaged log as evidence.
    """
    logs: dict[str, tuple[str, Checkpoint, TileReader]] = {}
    for source in sources:
        note = source.read_checkpoint()
        if note is None:
            raise AxisError("ledger.no-checkpoint", log=log)
        checkpoint = verify_checkpoint(note, key.for_note(note)).checkpoint
        logs.setdefault(checkpoint.origin, (note, checkpoint, source.read))
    for kept in filter(None, (each.read_checkpoint() for each in copies)):
        if (found := kept.partition("\n")[0]) not in logs:
            origin = next(iter(logs))
            raise AxisError("ledger.export-other-log", path=str(path), found=found, origin=origin)
        # The copy's checkpoint may be the only evidence of a fork or a rollback.
        note, checkpoint, read = logs[found]
        old, size = parse_checkpoint(kept.partition("\n\n")[0] + "\n"), checkpoint.size
        try:
            proof = build_consistency_proof(TileNodes(read, size), old.size, size)
            verify_consistency(old.size, size, proof, old.root, checkpoint.root)
        except AxisError as error:
            if error.code != "ledger.not-consistent":
                raise
            raise AxisError(
                "ledger.export-conflict", path=str(path), old=old.size, new=size
            ) from error
        logs[found] = note, checkpoint, TrustedTiles(read, size, checkpoint.root).read
    return list(logs.values())


def _read_gap_receipts(source: TileSource) -> dict[str, bytes]:
    if not isinstance(source, CopiedTileFolder | ZipTileSource):
        return {}
    # Other names from a ZIP file could lead out of the target.
    pattern = re.compile(r"gap-[0-9]{4}\.tlog-proof")
    return {name: content for name, content in source.iter_gap_files() if pattern.fullmatch(name)}


def _batch_tiles(tiles: Iterator[LedgerTile]) -> Iterator[list[LedgerTile]]:
    while batch := list(islice(tiles, _BATCH_SIZE)):
        yield batch

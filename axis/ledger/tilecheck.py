"""Verify all entries and tiles of an exported log against its signed root, offline.

Auditors run this on a folder of tiles. It reports each wrong file, and also each wrong entry if the
tiles can still be trusted.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint
from axis.ledger.locate import TrustedTiles
from axis.ledger.merkle import build_tree_levels, compute_root_hash, hash_leaf
from axis.ledger.tiles import (
    TILE_HEIGHT,
    TILE_WIDTH,
    LedgerTile,
    TileNodes,
    TileReader,
    is_tile_published,
    parse_bundle,
)


class InvalidExportFile(NamedTuple):
    """An exported ledger file that does not match the signed root hash."""

    path: str
    entry: int | None = None  #: index of the wrong entry in it, if known


def check_exported_tiles(
    tiles: TileReader, checkpoint: Checkpoint, progress: Callable[[int], None] = lambda done: None
) -> Iterator[InvalidExportFile]:
    """Yield each exported ledger file that is missing or does not match the checkpoint."""
    size = checkpoint.size
    if size == 0:
        return
    trusted = TrustedTiles(tiles, size, checkpoint.root)
    rows: list[list[bytes]] = [[]]
    # 1. The entries, and the tiles of their hashes.
    for number in range(-(-size // TILE_WIDTH)):
        width = min(size - number * TILE_WIDTH, TILE_WIDTH)
        hashes = _hash_bundle_entries(tiles, LedgerTile(None, number, width))
        trusted_hashes = trusted.get_hashes(0, number)
        if hashes is None:
            yield InvalidExportFile(LedgerTile(None, number, width).path)
        elif trusted_hashes is not None:
            for place, (actual, expected) in enumerate(zip(hashes, trusted_hashes, strict=True)):
                if actual != expected:
                    yield InvalidExportFile(
                        LedgerTile(None, number, width).path, number * TILE_WIDTH + place
                    )
        elif width == TILE_WIDTH:
            expected_root = trusted.get_tile_root(number)
            if expected_root is not None and build_tree_levels(hashes)[-1][0] != expected_root:
                yield InvalidExportFile(LedgerTile(None, number, width).path)
        # Continue upwards with the correct hashes: from the tile if trusted, else from the entries.
        rows[0].append(_compute_root_or_empty(trusted_hashes or hashes, width))
        progress(number * TILE_WIDTH + width)
        if not is_tile_published(tiles, LedgerTile(0, number, width), trusted_hashes or hashes):
            yield InvalidExportFile(LedgerTile(0, number, width).path)
    # 2. The upper tiles, each from the hashes below it.
    yield from _check_upper_tiles(tiles, size, rows[0])
    # 3. The root.
    if not _has_matching_root(tiles, checkpoint):
        yield InvalidExportFile("checkpoint")


def _check_upper_tiles(
    tiles: TileReader, size: int, below: list[bytes]
) -> Iterator[InvalidExportFile]:
    level = 1
    while size >> TILE_HEIGHT * level:
        count = size >> TILE_HEIGHT * level
        above = []
        for number in range(-(-count // TILE_WIDTH)):
            width = min(count - number * TILE_WIDTH, TILE_WIDTH)
            expected = below[number * TILE_WIDTH : number * TILE_WIDTH + width]
            if not is_tile_published(tiles, LedgerTile(level, number, width), expected):
                yield InvalidExportFile(LedgerTile(level, number, width).path)
            above.append(_compute_root_or_empty(expected, width))
        below, level = above, level + 1


def _has_matching_root(tiles: TileReader, checkpoint: Checkpoint) -> bool:
    try:
        return (
            compute_root_hash(TileNodes(tiles, checkpoint.size), checkpoint.size) == checkpoint.root
        )
    except AxisError:
        return False


def _hash_bundle_entries(tiles: TileReader, bundle: LedgerTile) -> list[bytes] | None:
    try:
        return [hash_leaf(entry) for entry in parse_bundle(tiles(bundle), bundle.width)]
    except AxisError:
        return None


def _compute_root_or_empty(hashes: list[bytes] | None, width: int) -> bytes:
    return build_tree_levels(hashes)[-1][0] if hashes is not None and width == TILE_WIDTH else b""

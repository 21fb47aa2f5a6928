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
from axis.ledger.merkle import leaf_hash, levels_of, root_hash
from axis.ledger.tiles import HEIGHT, WIDTH, Tile, TileNodes, Tiles, is_published, parse_bundle


class WrongFile(NamedTuple):
    """A file of an export that does not match the signed root."""

    path: str
    entry: int | None = None  #: index of the wrong entry in it, if known


def examine_tiles(
    tiles: Tiles, checkpoint: Checkpoint, progress: Callable[[int], None] = lambda done: None
) -> Iterator[WrongFile]:
    """Yield each file of a ledger export that is missing or does not match the checkpoint."""
    size = checkpoint.size
    if size == 0:
        return
    trusted = TrustedTiles(tiles, size, checkpoint.root)
    rows: list[list[bytes]] = [[]]
    # 1. The entries, and the tiles of their hashes.
    for number in range(-(-size // WIDTH)):
        width = min(size - number * WIDTH, WIDTH)
        hashes = _hashes_of_bundle(tiles, Tile(None, number, width))
        trusted_hashes = trusted.hashes(0, number)
        if hashes is None:
            yield WrongFile(Tile(None, number, width).path)
        elif trusted_hashes is not None:
            for place, (actual, expected) in enumerate(zip(hashes, trusted_hashes, strict=True)):
                if actual != expected:
                    yield WrongFile(Tile(None, number, width).path, number * WIDTH + place)
        elif width == WIDTH:
            expected_root = trusted.root_of_tile(number)
            if expected_root is not None and levels_of(hashes)[-1][0] != expected_root:
                yield WrongFile(Tile(None, number, width).path)
        # Continue upwards with the correct hashes: from the tile if trusted, else from the entries.
        rows[0].append(_root_or_empty(trusted_hashes or hashes, width))
        progress(number * WIDTH + width)
        if not is_published(tiles, Tile(0, number, width), trusted_hashes or hashes):
            yield WrongFile(Tile(0, number, width).path)
    # 2. The upper tiles, each from the hashes below it.
    yield from _examine_upper(tiles, size, rows[0])
    # 3. The root.
    if not _gives_root(tiles, checkpoint):
        yield WrongFile("checkpoint")


def _examine_upper(tiles: Tiles, size: int, below: list[bytes]) -> Iterator[WrongFile]:
    level = 1
    while size >> HEIGHT * level:
        count = size >> HEIGHT * level
        above = []
        for number in range(-(-count // WIDTH)):
            width = min(count - number * WIDTH, WIDTH)
            expected = below[number * WIDTH : number * WIDTH + width]
            if not is_published(tiles, Tile(level, number, width), expected):
                yield WrongFile(Tile(level, number, width).path)
            above.append(_root_or_empty(expected, width))
        below, level = above, level + 1


def _gives_root(tiles: Tiles, checkpoint: Checkpoint) -> bool:
    try:
        return root_hash(TileNodes(tiles, checkpoint.size), checkpoint.size) == checkpoint.root
    except AxisError:
        return False


def _hashes_of_bundle(tiles: Tiles, bundle: Tile) -> list[bytes] | None:
    try:
        return [leaf_hash(entry) for entry in parse_bundle(tiles(bundle), bundle.width)]
    except AxisError:
        return None


def _root_or_empty(hashes: list[bytes] | None, width: int) -> bytes:
    return levels_of(hashes)[-1][0] if hashes is not None and width == WIDTH else b""

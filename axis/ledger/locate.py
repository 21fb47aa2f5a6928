"""Use verified tiles to find the ledger rows that do not match the signed root.

A tile is trusted if its hash is in the tile above it, and so on up to the signed root; such a tile
cannot be forged. Rows are then compared with trusted tiles.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from axis.errors import AxisError
from axis.ledger.merkle import levels_of, root_hash
from axis.ledger.row_check import Finding, Wrong
from axis.ledger.tiles import HEIGHT, WIDTH, Tile, TileNodes, Tiles, is_published, split_tile


class TrustedTiles:
    """The tiles of a log of ``size`` entries that match the signed ``root``."""

    def __init__(self, tiles: Tiles, size: int, root: bytes) -> None:
        self._tiles = tiles
        self._size = size
        self._known: dict[tuple[int, int], list[bytes] | None] = {}
        try:
            self._top = root_hash(TileNodes(tiles, size), size) == root
        except AxisError:
            self._top = False

    def hashes(self, level: int, number: int) -> list[bytes] | None:
        """Return the hashes of a tile, or None if it does not match the root."""
        key = (level, number)
        if key not in self._known:
            self._known[key] = self._verified_hashes(level, number)
        return self._known[key]

    def _verified_hashes(self, level: int, number: int) -> list[bytes] | None:
        width = min((self._size >> HEIGHT * level) - number * WIDTH, WIDTH)
        tile = Tile(level, number, width)
        try:
            hashes = split_tile(tile, self._tiles(tile))
        except AxisError:
            return None
        if width < WIDTH:  # right edge: checked together against the root
            return hashes if self._top else None
        above = self.hashes(level + 1, number // WIDTH)
        if above is None or above[number % WIDTH] != levels_of(hashes)[-1][0]:
            return None
        return hashes

    def root_of_tile(self, number: int) -> bytes | None:
        """Return the hash that the full level-0 tile ``number`` must have, if known."""
        above = self.hashes(1, number // WIDTH)
        return None if above is None else above[number % WIDTH]


@dataclass(frozen=True, slots=True)
class TileVerdict:
    """The result of comparing ledger rows with the published tiles."""

    located: list[Finding]  #: findings that apply if the rows do not match the signed root
    shown: list[Finding]  #: findings that apply if the rows match it: invalid tiles
    #: root hashes of the full tiles, from the rows; None if a row is missing
    roots: list[bytes | None]


def locate(
    trusted: TrustedTiles, tiles: Tiles, start: int, hashes: Sequence[bytes | None]
) -> TileVerdict:
    """Compare the leaf hashes of ledger rows with the published tiles.

    The first hash belongs to the index ``start``, which must be a multiple of 256.

    Returns:
        The rows that differ from the signed ones, the tiles that cannot be trusted, and, if only
            the hash of a tile is known and its rows do not match, the range of these rows.
    """
    comparison = TileVerdict([], [], [])
    for low in range(0, len(hashes), WIDTH):
        part = hashes[low : low + WIDTH]
        first = start + low
        root = _root_of_tile(part)
        if len(part) == WIDTH:
            comparison.roots.append(root)
        matches_tile = is_published(tiles, Tile(0, first // WIDTH, len(part)), part)
        if not matches_tile:
            comparison.shown.append(Finding(first, Wrong.TILE, first + len(part)))
        # Rows that give the signed hash of their tile are correct.
        if matches_tile and root is not None and root == trusted.root_of_tile(first // WIDTH):
            continue
        comparison.located.extend(_in_tile(trusted, first, part, root))
    return comparison


def _in_tile(
    trusted: TrustedTiles, first: int, part: Sequence[bytes | None], root: bytes | None
) -> Iterator[Finding]:
    trusted_hashes = trusted.hashes(0, first // WIDTH)
    if trusted_hashes is not None:
        for place, (row, tile) in enumerate(zip(part, trusted_hashes, strict=True)):
            if row is not None and row != tile:
                yield Finding(first + place, Wrong.LEAF)
        return
    yield Finding(first, Wrong.TILE, first + len(part))
    expected_root = trusted.root_of_tile(first // WIDTH) if root is not None else None
    if expected_root is not None and root != expected_root:
        yield Finding(first, Wrong.UNSIGNED, first + WIDTH)


def _root_of_tile(part: Sequence[bytes | None]) -> bytes | None:
    """Return the root hash of a tile's rows, or None if the tile is partial or lacks a row."""
    whole = [digest for digest in part if digest is not None]
    return levels_of(whole)[-1][0] if len(whole) == WIDTH else None


def root_of_parts(tile_roots: Sequence[bytes], rest: Sequence[bytes], size: int) -> bytes:
    """Compute the Merkle root from the hashes of full tiles and the remaining leaf hashes."""
    below = levels_of(rest)
    above = levels_of(tile_roots)
    start = len(tile_roots) * WIDTH

    def nodes(level: int, index: int) -> bytes:
        if level >= HEIGHT:
            return above[level - HEIGHT][index]
        return below[level][index - (start >> level)]

    return root_hash(nodes, size)

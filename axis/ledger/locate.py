"""Use verified tiles to find the ledger rows that do not match the signed root.

A tile is trusted if its hash is in the tile above it, and so on up to the signed root; such a tile
cannot be forged. Rows are then compared with trusted tiles.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from axis.errors import AxisError
from axis.ledger.merkle import build_tree_levels, compute_root_hash, hash_leaf
from axis.ledger.row_check import LedgerFinding, LedgerFindingKind
from axis.ledger.tiles import (
    TILE_HEIGHT,
    TILE_WIDTH,
    LedgerTile,
    TileNodes,
    TileReader,
    is_tile_published,
    parse_bundle,
    split_tile,
)


class TrustedTiles:
    """A tile reader that verifies each tile against the log's signed root hash."""

    def __init__(self, tiles: TileReader, size: int, root: bytes) -> None:
        self._tiles = tiles
        self._size = size
        self._known: dict[tuple[int, int], list[bytes] | None] = {}
        try:
            self._top = compute_root_hash(TileNodes(tiles, size), size) == root
        except AxisError:
            self._top = False

    def get_hashes(self, level: int, number: int) -> list[bytes] | None:
        """Return a tile's hashes, or None if the tile does not match the signed root hash."""
        key = (level, number)
        if key not in self._known:
            self._known[key] = self._load_verified_hashes(level, number)
        return self._known[key]

    def _load_verified_hashes(self, level: int, number: int) -> list[bytes] | None:
        width = min((self._size >> TILE_HEIGHT * level) - number * TILE_WIDTH, TILE_WIDTH)
        tile = LedgerTile(level, number, width)
        try:
            hashes = split_tile(tile, self._tiles(tile))
        except AxisError:
            return None
        if width < TILE_WIDTH:  # right edge: checked together against the root
            return hashes if self._top else None
        return hashes if self._matches_parent(level, number, hashes) else None

    def _matches_parent(self, level: int, number: int, hashes: list[bytes]) -> bool:
        above = self.get_hashes(level + 1, number // TILE_WIDTH)
        return above is not None and above[number % TILE_WIDTH] == build_tree_levels(hashes)[-1][0]

    def read(self, tile: LedgerTile) -> bytes:
        """Return a tile or an entry bundle of the signed tree.

        Raises:
            AxisError: it is malformed, or does not match the root (``ledger.tile-unverified``).
        """
        content, level = self._tiles(tile), tile.level or 0
        if tile.level is None:
            hashes = [hash_leaf(entry) for entry in parse_bundle(content, tile.width)]
        else:
            hashes = split_tile(tile, content)
        if tile.width < TILE_WIDTH:
            is_signed = hashes == self.get_hashes(level, tile.number)
        else:
            is_signed = self._matches_parent(level, tile.number, hashes)
        if not is_signed:
            raise AxisError("ledger.tile-unverified", path=tile.path)
        return content

    def get_tile_root(self, number: int) -> bytes | None:
        """Return the expected root hash of a full level-0 tile, or None if it is unknown."""
        above = self.get_hashes(1, number // TILE_WIDTH)
        return None if above is None else above[number % TILE_WIDTH]


@dataclass(frozen=True, slots=True)
class TileComparison:
    """The result of comparing ledger rows with the published tiles."""

    located: list[LedgerFinding]  #: findings that apply if the rows do not match the signed root
    shown: list[LedgerFinding]  #: findings that apply if the rows match it: invalid tiles
    #: root hashes of the full tiles, from the rows; None if a row is missing
    roots: list[bytes | None]


def locate_mismatches(
    trusted: TrustedTiles, tiles: TileReader, start: int, hashes: Sequence[bytes | None]
) -> TileComparison:
    """Compare the leaf hashes of ledger rows with the published tiles.

    The first hash belongs to the index ``start``, which must be a multiple of 256.

    Returns:
        The rows that differ from the signed ones, the tiles that cannot be trusted, and, if only
            the hash of a tile is known and its rows do not match, the range of these rows.
    """
    comparison = TileComparison([], [], [])
    for low in range(0, len(hashes), TILE_WIDTH):
        part = hashes[low : low + TILE_WIDTH]
        first = start + low
        root = _compute_tile_root(part)
        if len(part) == TILE_WIDTH:
            comparison.roots.append(root)
        matches_tile = is_tile_published(tiles, LedgerTile(0, first // TILE_WIDTH, len(part)), part)
        if not matches_tile:
            comparison.shown.append(LedgerFinding(first, LedgerFindingKind.TILE, first + len(part)))
        # Rows that give the signed hash of their tile are correct.
        if matches_tile and root is not None and root == trusted.get_tile_root(first // TILE_WIDTH):
            continue
        comparison.located.extend(_find_tile_mismatches(trusted, first, part, root))
    return comparison


def _find_tile_mismatches(
    trusted: TrustedTiles, first: int, part: Sequence[bytes | None], root: bytes | None
) -> Iterator[LedgerFinding]:
    trusted_hashes = trusted.get_hashes(0, first // TILE_WIDTH)
    if trusted_hashes is not None:
        for place, (row, tile) in enumerate(zip(part, trusted_hashes, strict=True)):
            if row is not None and row != tile:
                yield LedgerFinding(first + place, LedgerFindingKind.LEAF)
        return
    yield LedgerFinding(first, LedgerFindingKind.TILE, first + len(part))
    expected_root = trusted.get_tile_root(first // TILE_WIDTH) if root is not None else None
    if expected_root is not None and root != expected_root:
        yield LedgerFinding(first, LedgerFindingKind.UNSIGNED, first + TILE_WIDTH)


def _compute_tile_root(part: Sequence[bytes | None]) -> bytes | None:
    """Return the root hash of a tile, or None if any of its leaf hashes is missing."""
    whole = [digest for digest in part if digest is not None]
    return build_tree_levels(whole)[-1][0] if len(whole) == TILE_WIDTH else None


def compute_root_from_tiles(tile_roots: Sequence[bytes], rest: Sequence[bytes], size: int) -> bytes:
    """Compute the Merkle root from the hashes of full tiles and the remaining leaf hashes."""
    below = build_tree_levels(rest)
    above = build_tree_levels(tile_roots)
    start = len(tile_roots) * TILE_WIDTH

    def nodes(level: int, index: int) -> bytes:
        if level >= TILE_HEIGHT:
            return above[level - TILE_HEIGHT][index]
        return below[level][index - (start >> level)]

    return compute_root_hash(nodes, size)

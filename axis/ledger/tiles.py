"""Implement the paths and contents of log tiles (C2SP tlog-tiles).

A tile contains up to 256 hashes of one level: tile ``n`` of level ``l`` has the nodes at tree level
``8 * l`` from ``256 * n`` on. Full tiles never change, and partial ones have their width in the
name, so a file never has to be modified. Entry bundles contain the entries themselves in the same
way.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from copy import copy
from functools import lru_cache, partial
from typing import Final, NamedTuple

from axis.errors import AxisError
from axis.ledger.merkle import HASH_BYTES, build_tree_levels

TILE_WIDTH: Final = 256
TILE_HEIGHT: Final = 8  #: tree levels per tile
_LENGTH_BYTES: Final = 2
_TILE_PATH: Final = r"tile/(?:entries|(\d))/((?:x\d{3}/){0,6}\d{3})(?:\.p/(\d{1,3}))?"


class LedgerTile(NamedTuple):
    """The coordinates of a tile, or of an entry bundle if ``level`` is None."""

    level: int | None
    number: int  #: its index within the level
    width: int = TILE_WIDTH  #: number of hashes or entries, 1 to 256

    @property
    def path(self) -> str:
        """The path of the tile, such as ``tile/0/x001/x234/067.p/5``."""
        level = "entries" if self.level is None else str(self.level)
        partial = "" if self.width == TILE_WIDTH else f".p/{self.width}"
        return f"tile/{level}/{_format_tile_index(self.number)}{partial}"

    @property
    def min_log_size(self) -> int:
        """The number of entries that a log needs to have this tile."""
        return (self.number * TILE_WIDTH + self.width) << TILE_HEIGHT * (self.level or 0)


#: Returns the bytes of a tile; raises its own error if the tile does not exist.
TileReader = Callable[[LedgerTile], bytes]


def parse_tile_path(path: str) -> LedgerTile | None:
    """Return the tile that has exactly this path, or None if there is none."""
    if not (parts := re.fullmatch(_TILE_PATH, path)):
        return None
    level, number = int(parts[1]) if parts[1] else None, int(re.sub(r"\D", "", parts[2]))
    tile = LedgerTile(level, number, int(parts[3] or TILE_WIDTH))
    return tile if tile.path == path and 0 < tile.width <= TILE_WIDTH else None


def iter_new_tiles(size: int, old: int = 0) -> Iterator[LedgerTile]:
    """Yield the tiles and entry bundles added as a log grows from ``old`` to ``size``.

    Bundles come first, then level by level, so that everything below an existing tile exists too.
    """
    yield from _iter_level_tiles(None, old, size)
    level = 0
    while size:
        yield from _iter_level_tiles(level, old, size)
        level, old, size = level + 1, old // TILE_WIDTH, size // TILE_WIDTH


def encode_bundle(entries: Sequence[bytes]) -> bytes:
    """Encode ledger entries as an entry bundle.

    Each entry is prefixed with its length as a 16-bit big-endian integer.
    """
    parts = []
    for entry in entries:
        parts.append(len(entry).to_bytes(_LENGTH_BYTES))
        parts.append(entry)
    return b"".join(parts)


def parse_bundle(bundle: bytes, width: int) -> list[bytes]:
    """Parse an entry bundle.

    Raises:
        AxisError: ``ledger.bundle-malformed``: there are not exactly ``width`` entries, or one is
            truncated.
    """
    entries: list[bytes] = []
    at = 0
    while at < len(bundle):
        start = at + _LENGTH_BYTES
        at = start + int.from_bytes(bundle[at:start])
        if at > len(bundle) or start > len(bundle):
            raise AxisError("ledger.bundle-malformed", expected=width, got=len(entries))
        entries.append(bundle[start:at])
    if len(entries) != width:
        raise AxisError("ledger.bundle-malformed", expected=width, got=len(entries))
    return entries


def split_tile(tile: LedgerTile, content: bytes) -> list[bytes]:
    """Split the content of a tile into its hashes.

    Raises:
        AxisError: ``ledger.tile-malformed``: the number of hashes differs from the width in its
            name.
    """
    if len(content) != tile.width * HASH_BYTES:
        raise AxisError(
            "ledger.tile-malformed",
            path=tile.path,
            expected=tile.width * HASH_BYTES,
            got=len(content),
        )
    return [content[at : at + HASH_BYTES] for at in range(0, len(content), HASH_BYTES)]


def is_tile_published(
    tiles: TileReader, tile: LedgerTile, hashes: Sequence[bytes | None] | None
) -> bool:
    """Return whether a tile exists and contains exactly the given hashes."""
    try:
        return split_tile(tile, tiles(tile)) == hashes
    except AxisError:
        return False


class TileNodes:
    """A reader that looks up Merkle tree node hashes in a log's tiles.

    It implements ``Nodes`` of merkle.py. Up to ``kept`` tiles are cached; a proof needs about two
    tiles per level.
    """

    def __init__(self, tiles: TileReader, size: int, *, kept: int = 512) -> None:
        self.size = size
        self._levels = lru_cache(maxsize=kept)(partial(_load_tile_levels, tiles))

    def with_size(self, size: int) -> TileNodes:
        """Return a reader for a different tree size that shares this reader's tile cache."""
        other = copy(self)
        other.size = size
        return other

    def __call__(self, level: int, index: int) -> bytes:
        """Return the hash of node ``index`` at tree level ``level``.

        Raises:
            AxisError: ``ledger.tile-malformed``: the length of a tile differs from the width in its
                name.
        """
        tile_level, inner = divmod(level, TILE_HEIGHT)
        per_tile = TILE_WIDTH >> inner
        number, place = divmod(index, per_tile)
        wide = (self.size >> (TILE_HEIGHT * tile_level)) - number * TILE_WIDTH
        return self._levels(LedgerTile(tile_level, number, min(wide, TILE_WIDTH)))[inner][place]


def _load_tile_levels(tiles: TileReader, tile: LedgerTile) -> list[list[bytes]]:
    return build_tree_levels(split_tile(tile, tiles(tile)))


def _iter_level_tiles(level: int | None, old: int, size: int) -> Iterator[LedgerTile]:
    for index in range(old // TILE_WIDTH, -(-size // TILE_WIDTH)):
        width = min(size - index * TILE_WIDTH, TILE_WIDTH)
        if index * TILE_WIDTH + width > old:
            yield LedgerTile(level, index, width)


def _format_tile_index(index: int) -> str:
    groups = [f"{index % 1000:03}"]
    while index >= 1000:
        index //= 1000
        groups.append(f"x{index % 1000:03}")
    return "/".join(reversed(groups))

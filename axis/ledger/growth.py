"""A growing Merkle tree that keeps only the data for its next tiles in memory."""

from __future__ import annotations

from collections.abc import Sequence

from axis.ledger.merkle import MerkleFrontier, build_tree_levels, hash_leaf
from axis.ledger.tiles import TILE_HEIGHT, TILE_WIDTH, LedgerTile, encode_bundle


class IncrementalMerkleTree:
    """An append-only Merkle tree that keeps only its partial tiles in memory.

    Call ``append`` for each entry, then ``cut`` to get the tiles added since the previous call.
    """

    def __init__(
        self, size: int = 0, rows: Sequence[Sequence[bytes]] = (), entries: Sequence[bytes] = ()
    ) -> None:
        """Restore the right edge of a tree that has ``size`` entries.

        Args:
            size: the number of entries in the log.
            rows: for each tile level, the hashes in its partial tile.
            entries: the entries in the partial bundle.
        """
        self.size = size
        self._rows = [list(row) for row in rows]
        self._entries = list(entries)
        widths = [size >> 8 * level & TILE_WIDTH - 1 for level in range(len(self._rows))]
        if [len(row) for row in self._rows] != widths or size >> 8 * len(self._rows):
            raise ValueError("the rows do not match the right edge of a Merkle tree of this size")
        if len(self._entries) != size % TILE_WIDTH:
            raise ValueError(
                "the number of entries in the partial bundle does not match the tree size"
            )
        self._full: list[tuple[LedgerTile, bytes]] = []
        self._frontier = MerkleFrontier()
        for level in reversed(range(len(self._rows))):
            for digest in self._rows[level]:
                self._frontier.add(digest, TILE_HEIGHT * level)

    def append(self, entry: bytes) -> bytes:
        """Append an entry and return its leaf hash."""
        digest = hash_leaf(entry)
        self._entries.append(entry)
        self.size += 1
        self._frontier.add(digest)
        self._add_hash(0, digest)
        if len(self._entries) == TILE_WIDTH:
            number = self.size // TILE_WIDTH - 1
            self._full.append((LedgerTile(None, number), encode_bundle(self._entries)))
            self._entries.clear()
        return digest

    def cut(self) -> list[tuple[LedgerTile, bytes]]:
        """Return the tiles completed since the previous call, and the current partial tiles."""
        tiles, self._full = self._full, []
        if self._entries:
            partial = LedgerTile(None, self.size // TILE_WIDTH, len(self._entries))
            tiles.append((partial, encode_bundle(self._entries)))
        for level, row in enumerate(self._rows):
            if row:
                number = (self.size >> 8 * level) // TILE_WIDTH
                tiles.append((LedgerTile(level, number, len(row)), b"".join(row)))
        return tiles

    @property
    def root(self) -> bytes:
        """The Merkle root hash of all entries."""
        return self._frontier.root

    def _add_hash(self, level: int, digest: bytes) -> None:
        if level == len(self._rows):
            self._rows.append([])
        row = self._rows[level]
        row.append(digest)
        if len(row) < TILE_WIDTH:
            return
        number = (self.size >> 8 * level) // TILE_WIDTH - 1
        self._full.append((LedgerTile(level, number), b"".join(row)))
        above = build_tree_levels(row)[-1][0]
        row.clear()
        self._add_hash(level + 1, above)

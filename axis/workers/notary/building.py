"""Build a log's Merkle tree from the database and write its tiles."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.growth import IncrementalMerkleTree
from axis.ledger.merkle import hash_leaf
from axis.ledger.note import parse_note
from axis.ledger.tiles import TILE_HEIGHT, TILE_WIDTH, LedgerTile, parse_bundle, split_tile
from axis.services.ledger.tilefolder import TileFolder
from axis.store.ledger import list_leaves_in_range

LEAF_CHUNK_SIZE: Final = 8192  #: entries that are read and added at once
_TILE_FLUSH_ENTRIES: Final = (
    65_536  #: entries after which tiles are written, even if more are waiting
)


class MerkleTreeBuilder:
    """A builder that extends the Merkle tree of one log and writes its tiles to a folder.

    Args:
        engine: the database.
        log: year of the log.
        folder: where the log's tiles are published.
    """

    def __init__(self, engine: sa.Engine, *, log: int, folder: TileFolder) -> None:
        self._engine = engine
        self._log = log
        self._folder = folder
        self._tree = IncrementalMerkleTree()
        self._written = 0  #: the size of the tree when its tiles were last written

    @property
    def root(self) -> bytes:
        """The root hash of the tree built so far."""
        return self._tree.root

    def restore(self, size: int, root: bytes | None) -> None:
        """Restore the Merkle tree of a given size, and write its tiles if it has this root.

        Without tiles that match ``root``, the tree continues from the published checkpoint with
        the entries in the database, or is rebuilt from all of them.
        """
        tree = self._load_tree_from_tiles(size, root)
        if tree is None and 0 < self._folder.read_size() < size:
            with suppress(AxisError):
                published = parse_checkpoint(parse_note(self._folder.read_checkpoint() or "").text)
                tree = self._load_tree_from_tiles(min(published.size, size), published.root)
        self._tree = IncrementalMerkleTree() if tree is None else tree
        self.extend(size)
        if root in (None, self.root):
            self.write_tiles()

    def grow(self, size: int) -> None:
        """Extend the Merkle tree to ``size`` entries and durably write the missing tiles.

        See :meth:`extend` and :meth:`write_tiles` for the errors.
        """
        self.extend(size)
        self.write_tiles()

    def extend(self, size: int, last_leaves: Sequence[bytes] = ()) -> None:
        """Extend the Merkle tree to ``size`` entries. Its last tiles are not written yet.

        The database is not read if ``last_leaves`` are all the missing leaves.

        Raises:
            AxisError: ``notary.rewritten``: the database does not have this many consecutive
                entries.
        """
        if self._tree.size + len(last_leaves) == size:
            for leaf in last_leaves:
                self._tree.append(leaf)
        while self._tree.size < size:
            stop = min(self._tree.size + _TILE_FLUSH_ENTRIES, size)
            for leaf in list_leaves_in_range(
                self._engine, self._log, self._tree.size, stop, chunk=LEAF_CHUNK_SIZE
            ):
                self._tree.append(leaf)
            if self._tree.size != stop:
                raise AxisError(
                    "notary.rewritten", size=stop, where="the database, where entries are missing"
                )
            if stop < size:
                self.write_tiles()

    def write_tiles(self) -> None:
        """Durably write the tiles of the entries that were added since the last call.

        Raises:
            AxisError: ``ledger.tile-conflict``: a tile already exists with different content.
        """
        if self._written != self._tree.size:
            self._folder.write(self._tree.cut())
            self._written = self._tree.size

    def _load_tree_from_tiles(self, size: int, root: bytes | None) -> IncrementalMerkleTree | None:
        """Load the Merkle tree from its stored tiles.

        The result is None unless the tiles produce the signed root hash.
        """
        rows, level = [], 0
        try:
            while size >> TILE_HEIGHT * level:
                count = size >> TILE_HEIGHT * level
                tile = LedgerTile(level, count // TILE_WIDTH, count % TILE_WIDTH)
                rows.append(split_tile(tile, self._folder.read(tile)) if tile.width else [])
                level += 1
            bundle = LedgerTile(None, size // TILE_WIDTH, size % TILE_WIDTH)
            entries = parse_bundle(self._folder.read(bundle), bundle.width) if bundle.width else []
            tree = IncrementalMerkleTree(size, rows, entries)
            hashes = [hash_leaf(entry) for entry in entries]
            if root is None or (tree.root == root and (not rows or hashes == rows[0])):
                return tree
        except AxisError:
            pass  # tiles are missing or damaged: rebuild from the database
        return None

"""Read a log up to its newest checkpoint, whether or not this machine has published it yet."""

from __future__ import annotations

from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.merkle import build_tree_levels, hash_leaf
from axis.ledger.tiles import (
    TILE_HEIGHT,
    TILE_WIDTH,
    LedgerTile,
    encode_bundle,
    parse_tile_path,
    split_tile,
)
from axis.services.ledger.signing import get_tile_folder
from axis.services.ledger.tilefolder import TileFolder
from axis.settings import Settings
from axis.store.checkpoints import find_last_checkpoint, select_cosigned_note
from axis.store.engine import open_read_connection
from axis.store.ledger import list_leaves_in_range

#: The maximum number of entries by which a folder may be behind and still be completed.
MAX_UNPUBLISHED_ENTRIES: Final = 65_536


class LogTiles:
    """A log's tile folder, completed from the database after its published checkpoint.

    The active notary records a requested checkpoint before it writes the tiles, and a standby
    writes them later still. A tile that the published checkpoint covers is never replaced, so that
    damage to the folder is noticed.
    """

    def __init__(self, engine: sa.Engine, log: int, folder: TileFolder) -> None:
        self._engine = engine
        self._log = log
        self._folder = folder

    def read_checkpoint(self) -> str | None:
        """Return the newest checkpoint, or None if none is published.

        Raises:
            AxisError: ``ledger.folder-behind``: an old checkpoint would look like a rollback.
        """
        if published := self._folder.read_size():
            with open_read_connection(self._engine) as connection:
                last = find_last_checkpoint(connection, self._log)
                if last and last.size > published:
                    require_recent_folder(self._folder, last.size)
                    return select_cosigned_note(connection, last)
        return self._folder.read_checkpoint()

    def read(self, tile: LedgerTile) -> bytes:
        """Return the content of a tile.

        Raises:
            AxisError: ``ledger.tile-missing``: the folder is damaged or empty.
            AxisError: ``ledger.folder-behind``: the folder is too far behind.
            DatabaseUnavailableError: the database cannot be reached.
        """
        shift, first = TILE_HEIGHT * (tile.level or 0), tile.number * TILE_WIDTH
        published, stop = self._folder.read_size(), first + tile.width
        if (missing := (stop << shift) - published) > MAX_UNPUBLISHED_ENTRIES:
            require_recent_folder(self._folder, stop << shift)
        if not 0 < missing <= MAX_UNPUBLISHED_ENTRIES:
            return self._folder.read(tile)
        start = max(first, published >> shift)
        known = self._folder.read(tile._replace(width=start - first)) if start > first else b""
        if tile.level:
            below = [LedgerTile(tile.level - 1, number) for number in range(start, stop)]
            rows = (split_tile(each, self.read(each)) for each in below)
            return known + b"".join(build_tree_levels(row)[-1][0] for row in rows)
        leaves = list(list_leaves_in_range(self._engine, self._log, start, stop, chunk=TILE_WIDTH))
        if len(leaves) < stop - start:
            return self._folder.read(tile)  # it can have more entries than a restored database
        if tile.level is None:
            return known + encode_bundle(leaves)
        return known + b"".join(map(hash_leaf, leaves))

    def read_public_file(self, path: str) -> bytes | None:
        """Return the checkpoint or a tile that it covers, or None if there is no such file."""
        if path == "checkpoint":
            note = self.read_checkpoint()
            return None if note is None else note.encode()
        tile = parse_tile_path(path)
        try:
            return self.read(tile) if tile and self._is_signed(tile.min_log_size) else None
        except AxisError as error:
            if error.code != "ledger.tile-missing":
                raise
            return None

    def _is_signed(self, size: int) -> bool:
        if size <= self._folder.read_size():
            return True
        with open_read_connection(self._engine) as connection:
            last = find_last_checkpoint(connection, self._log)
        return last is not None and size <= last.size


def require_recent_folder(folder: TileFolder, size: int) -> None:
    """Raise ``ledger.folder-behind`` if a published log cannot be completed up to a size."""
    published = folder.read_size()
    if published and size - published > MAX_UNPUBLISHED_ENTRIES:
        raise AxisError("ledger.folder-behind", path=str(folder.path), count=size - published)


def open_log_tiles(engine: sa.Engine, settings: Settings, log: int) -> LogTiles:
    """Return the tiles of one of this installation's logs."""
    return LogTiles(engine, log, get_tile_folder(settings, log))

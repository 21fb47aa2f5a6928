"""Store the tiles of a log in a folder that any web server can publish.

Files are written atomically: to a temporary file, made durable, then renamed. An existing file
never changes: writing the same content again is idempotent, and different content is refused,
because then either the folder or the database was tampered with.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from axis.durable import open_durably, sync_folder, write_durably
from axis.errors import AxisError
from axis.ledger.merkle import HASH_BYTES
from axis.ledger.tiles import TILE_WIDTH, LedgerTile

_CHECKPOINT_FILE: Final = "checkpoint"
_MAX_WRITE_ATTEMPTS: Final = 5


class TileFolder:
    """A folder with the checkpoint and tiles of one log, in the C2SP tlog-tiles layout."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self, tile: LedgerTile) -> bytes:
        """Read a tile. A partial tile is cut from a wider one if necessary.

        Raises:
            AxisError: ``ledger.tile-missing``: neither the tile nor a wider one exists.
        """
        path, full = self.path / tile.path, tile._replace(width=TILE_WIDTH)
        with suppress(OSError):
            return path.read_bytes()
        # The full tile is tried last, because it exists before the partial ones are deleted.
        with suppress(OSError, ValueError):
            widths = [int(each.name) for each in path.parent.iterdir() if each.name.isdecimal()]
            if tile != full and (width := max(widths)) > tile.width:
                return derive_partial_tile(tile, path.with_name(str(width)).read_bytes())
        try:
            return derive_partial_tile(tile, (self.path / full.path).read_bytes())
        except OSError as error:
            raise AxisError("ledger.tile-missing", path=tile.path) from error

    def write(self, tiles: Iterable[tuple[LedgerTile, bytes]]) -> None:
        """Write tiles durably and delete any partial tiles that they supersede.

        Raises:
            AxisError: ``ledger.tile-conflict``: a tile already exists with different content.
        """
        folders: set[Path] = set()
        replaced = []
        for tile, content in tiles:
            target = self.path / tile.path
            if target.exists():
                if target.read_bytes() != content:
                    raise AxisError("ledger.tile-conflict", path=tile.path)
                continue
            with open_durably(target, sync_parent=False) as file:
                file.write(content)
            folders.add(target.parent)
            if tile.width == TILE_WIDTH:
                replaced.append(target.with_name(target.name + ".p"))
        for folder in folders:
            sync_folder(folder)
        # Delete partial tiles only once the full tiles are durable. A crash here leaves them
        # behind.
        for partials in replaced:
            if partials.is_dir():
                for partial in partials.iterdir():
                    partial.unlink()
                partials.rmdir()

    def read_checkpoint(self) -> str | None:
        """Return the published checkpoint, or None if there is none yet."""
        try:
            return (self.path / _CHECKPOINT_FILE).read_bytes().decode(errors="replace")
        except FileNotFoundError:
            return None

    def read_size(self) -> int:
        """Return the size that the published checkpoint claims, or 0 if it states none."""
        with suppress(IndexError, ValueError):
            return max(int((self.read_checkpoint() or "").split("\n")[1]), 0)
        return 0

    @property
    def published_at(self) -> int:
        """The publication time of the checkpoint in nanoseconds, or 0 if there is none."""
        try:
            return (self.path / _CHECKPOINT_FILE).stat().st_mtime_ns
        except FileNotFoundError:
            return 0

    def write_checkpoint(self, note: str) -> None:
        """Publish a checkpoint whose tiles have already been written."""
        write_durably(self.path / _CHECKPOINT_FILE, note.encode())

    def advance_checkpoint(self, note: str) -> None:
        """Publish a checkpoint unless a larger one is published, even by a concurrent writer.

        Each writer deletes the temporary files of the others before it compares the sizes. A writer
        that was frozen after its own comparison then fails to rename its file, and compares again.
        A writer that loses every attempt leaves the checkpoint to its next round.
        """
        size = int(note.split("\n")[1])
        for _ in range(_MAX_WRITE_ATTEMPTS):
            if self.read_size() > size or self.read_checkpoint() == note:
                return
            with suppress(FileNotFoundError), open_durably(self.path / _CHECKPOINT_FILE) as file:
                file.write(note.encode())
                for other in set(self.path.glob(f".{_CHECKPOINT_FILE}.*.part")) - {Path(file.name)}:
                    other.unlink(missing_ok=True)
                if self.read_size() > size:
                    Path(file.name).unlink()


def derive_partial_tile(tile: LedgerTile, full: bytes) -> bytes:
    """Derive a partial tile or entry bundle from a wider one."""
    if tile.level is not None:
        return full[: tile.width * HASH_BYTES]
    return full[: _find_entry_end_offset(full, tile.width)]


def _find_entry_end_offset(bundle: bytes, count: int) -> int:
    at = 0
    for _ in range(count):
        at += 2 + int.from_bytes(bundle[at : at + 2])
    return at

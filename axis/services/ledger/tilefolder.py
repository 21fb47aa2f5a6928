"""Store the tiles of a log in a folder that any web server can publish.

Files are written atomically: to a temporary file, made durable, then renamed. An existing file
never changes: writing the same content again is idempotent, and different content is refused,
because then either the folder or the database was tampered with.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from axis.errors import AxisError
from axis.ledger.tiles import TILE_WIDTH, LedgerTile

_CHECKPOINT_FILE: Final = "checkpoint"


class TileFolder:
    """A folder with the checkpoint and tiles of one log, in the C2SP tlog-tiles layout."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self, tile: LedgerTile) -> bytes:
        """Read a tile, deriving a partial tile from the full one if necessary.

        Raises:
            AxisError: ``ledger.tile-missing``: neither the tile nor its full tile exists.
        """
        try:
            return (self.path / tile.path).read_bytes()
        except OSError:
            pass
        try:
            full = (self.path / LedgerTile(tile.level, tile.number).path).read_bytes()
        except OSError as error:
            raise AxisError("ledger.tile-missing", path=tile.path) from error
        return derive_partial_tile(tile, full)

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
            self._make_folder(target.parent)
            _write_atomically(target, content)
            folders.add(target.parent)
            if tile.width == TILE_WIDTH:
                replaced.append(target.with_name(target.name + ".p"))
        for folder in folders:
            _sync_folder(folder)
        # Delete partial tiles only once the full tiles are durable. A crash here leaves them
        # behind.
        for partials in replaced:
            if partials.is_dir():
                for file in partials.iterdir():
                    file.unlink()
                partials.rmdir()

    def read_checkpoint(self) -> str | None:
        """Return the published checkpoint, or None if there is none yet."""
        try:
            return (self.path / _CHECKPOINT_FILE).read_bytes().decode(errors="replace")
        except FileNotFoundError:
            return None

    @property
    def published_at(self) -> int:
        """The publication time of the checkpoint in nanoseconds, or 0 if there is none."""
        try:
            return (self.path / _CHECKPOINT_FILE).stat().st_mtime_ns
        except FileNotFoundError:
            return 0

    def write_checkpoint(self, note: str) -> None:
        """Publish a checkpoint whose tiles have already been written."""
        self._make_folder(self.path)
        _write_atomically(self.path / _CHECKPOINT_FILE, note.encode())
        _sync_folder(self.path)

    def _make_folder(self, folder: Path) -> None:
        missing = []
        while not folder.exists():
            missing.append(folder)
            folder = folder.parent
        for path in reversed(missing):
            path.mkdir(exist_ok=True)
            _sync_folder(path.parent)


def derive_partial_tile(tile: LedgerTile, full: bytes) -> bytes:
    """Derive a partial tile or entry bundle from the full tile that replaced it."""
    if tile.level is not None:
        return full[: tile.width * len(full) // TILE_WIDTH]
    return full[: _find_entry_end_offset(full, tile.width)]


def write_durably(place: Path, content: bytes) -> None:
    """Replace a file atomically and durably.

    A crash leaves the old or the new file, and possibly a ``.new`` file, which the next write
    replaces.
    """
    place.parent.mkdir(parents=True, exist_ok=True)
    _write_atomically(place, content)
    _sync_folder(place.parent)


def _write_atomically(target: Path, content: bytes) -> None:
    temporary = target.with_name(f".{target.name}.new")
    with temporary.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(target)


def _sync_folder(folder: Path) -> None:
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def _find_entry_end_offset(bundle: bytes, count: int) -> int:
    at = 0
    for _ in range(count):
        at += 2 + int.from_bytes(bundle[at : at + 2])
    return at

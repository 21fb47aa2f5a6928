"""Read a log's files from a folder, a ZIP file or a web server."""

from __future__ import annotations

import re
import sys
import weakref
from collections.abc import Callable, Iterator
from copy import copy
from pathlib import Path
from typing import Final, Protocol

from axis.envelope.errors import EnvelopeError
from axis.envelope.unzip import BoundedZipArchive, ZipLimits
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.ledger.note import parse_exact_note
from axis.ledger.saved_text import restore_saved_text
from axis.ledger.tiles import LedgerTile
from axis.sections import ProxySettings
from axis.services.installation.http import RequestFailedError, send_request
from axis.services.ledger.tilefolder import TileFolder, derive_partial_tile

_TIMEOUT_S: Final = 30.0
_TOTAL_TIMEOUT_S: Final = 300.0
_MAX_REDIRECTS: Final = 10
_LOG_CHECKPOINT: Final = re.compile(r"([0-9]{4})/checkpoint")
_MAX_TILE_BYTES: Final = 256 * (65_535 + 2)
#: Two million files hold 255 million entries. Only the files that a signed checkpoint needs are
#: unpacked, one at a time and in memory, so their total size needs no limit.
_ZIP_LIMITS: Final = ZipLimits(
    entries=2_000_000, entry_bytes=_MAX_TILE_BYTES, total_bytes=sys.maxsize
)


class TileSource(Protocol):
    """The interface for reading a log's tiles and checkpoint."""

    def read(self, tile: LedgerTile) -> bytes:
        """Return the content of a tile."""

    def read_checkpoint(self) -> str | None:
        """Return the newest signed checkpoint."""


class HttpTileSource:
    """A client that reads a log's tiles and checkpoint over HTTP."""

    def __init__(self, prefix: str, proxy: ProxySettings | str = "") -> None:
        """Initialise the client with the log's HTTP or HTTPS base URL."""
        self._prefix, self._proxy = prefix.rstrip("/"), proxy

    def read(self, tile: LedgerTile) -> bytes:
        """Download a tile, deriving a partial tile from the full one if necessary.

        Raises:
            AxisError: ``ledger.tile-missing``: the server has neither the tile nor its full tile.
            AxisError: ``ledger.source-unavailable``: the server does not answer.
        """
        return _read_tile(self._get, tile)

    def read_checkpoint(self) -> str | None:
        """Return the newest signed checkpoint.

        Raises:
            AxisError: ``ledger.source-unavailable``: the server does not answer.
            AxisError: ``ledger.note-malformed``: it does not follow C2SP signed-note exactly.
        """
        content = self._get("checkpoint")
        return None if content is None else str(parse_exact_note(content))

    def _get(self, path: str) -> bytes | None:
        url = f"{self._prefix}/{path}"
        try:
            response = send_request(
                url,
                proxy=self._proxy,
                max_bytes=_MAX_TILE_BYTES + 1,  # the reader refuses an oversized tile
                timeout_s=_TIMEOUT_S,
                total_s=_TOTAL_TIMEOUT_S,
                redirects=_MAX_REDIRECTS,
            )
        except RequestFailedError as error:
            raise AxisError("ledger.source-unavailable", url=url, reason=str(error)) from error
        if response.status in (404, 410):
            return None
        if not response.is_success:
            reason = f"the server returned HTTP status {response.status}"
            raise AxisError("ledger.source-unavailable", url=url, reason=reason)
        return response.body


class CopiedTileFolder(TileFolder):
    """A copy of a log in a folder, whose text files may have been saved on Windows."""

    def read_checkpoint(self) -> str | None:
        """Return the copy's checkpoint as it was signed, or None if there is none."""
        path = self.path / "checkpoint"
        return restore_saved_text(read_file(path)) if path.exists() else None

    def iter_gap_receipts(self) -> Iterator[bytes]:
        """Yield the unverified receipts of the ledger's gaps."""
        return (content for _, content in self.iter_gap_files())

    def iter_gap_files(self) -> Iterator[tuple[str, bytes]]:
        """Yield these receipts with their file names."""
        return ((path.name, read_file(path)) for path in sorted(self.path.glob("gap-*.tlog-proof")))


class ZipTileSource:
    """A copy of a log in a ZIP file. Its methods may raise ``ledger.copy-damaged``."""

    def __init__(self, path: Path) -> None:
        self.path, file = path, path.open("rb")
        try:
            self._archive = BoundedZipArchive(file, _ZIP_LIMITS)
        except EnvelopeError as error:
            file.close()
            raise AxisError("ledger.copy-damaged", path=str(path)) from error
        weakref.finalize(self._archive, file.close)
        self.folder = ""  #: the prefix of the log's files
        # Compress-Archive in Windows PowerShell separates folders with backslashes.
        self._files = {each.written_name.replace("\\", "/"): each for each in self._archive.entries}

    def read(self, tile: LedgerTile) -> bytes:
        """Unpack a tile, or raise ``ledger.tile-missing``."""
        return _read_tile(self._unpack, tile)

    def read_checkpoint(self) -> str | None:
        """Return the copy's checkpoint as it was signed, or None if there is none."""
        content = self._unpack("checkpoint")
        return None if content is None else restore_saved_text(content)

    def iter_gap_receipts(self) -> Iterator[bytes]:
        """Yield the unverified receipts of the ledger's gaps."""
        return (content for _, content in self.iter_gap_files())

    def iter_gap_files(self) -> Iterator[tuple[str, bytes]]:
        """Yield these receipts with their file names."""
        matches = (re.fullmatch(rf"{self.folder}(gap-.*\.tlog-proof)", key) for key in self._files)
        names = (match[1] for match in matches if match)
        return ((name, self._unpack(name) or b"") for name in sorted(names))

    def open_folders(self) -> dict[int, TileSource]:
        """Return the logs that the file has in folders, by their numbers."""
        found: dict[int, TileSource] = {}
        for match in filter(None, map(_LOG_CHECKPOINT.fullmatch, self._files)):
            found[int(match[1])] = source = copy(self)
            source.folder = f"{match[1]}/"
        return found

    def _unpack(self, name: str) -> bytes | None:
        entry = self._files.get(self.folder + name)
        try:
            return None if entry is None else b"".join(self._archive.unpack(entry))
        except EnvelopeError as error:
            raise AxisError("ledger.copy-damaged", path=str(self.path / name)) from error


def _read_tile(read: Callable[[str], bytes | None], tile: LedgerTile) -> bytes:
    if (content := read(tile.path)) is not None:
        return content
    if (full := read(LedgerTile(tile.level, tile.number).path)) is None:
        raise AxisError("ledger.tile-missing", path=tile.path)
    return derive_partial_tile(tile, full)


def open_tile_source(name: str, proxy: ProxySettings | str = "") -> TileSource:
    """Return a tile source for a URL, a ZIP file or a folder.

    Raises:
        AxisError: ``ledger.copy-damaged``: a file is not a readable ZIP file.
    """
    if name.startswith(("http://", "https://")):
        return HttpTileSource(name, proxy)
    path = Path(name)
    return ZipTileSource(path) if path.is_file() else CopiedTileFolder(path)


def open_copied_logs(name: str, proxy: ProxySettings | str = "") -> dict[int, TileSource]:
    """Return the logs of a ledger copy: the one at its top as 0, then the newest to the oldest.

    A folder or ZIP file can have further logs in folders that are named by their numbers. The
    result is never empty, but its only log may lack a checkpoint.
    """
    top = open_tile_source(name, proxy)
    found = top.open_folders() if isinstance(top, ZipTileSource) else {}
    if isinstance(top, CopiedTileFolder):
        for path in top.path.glob("[0-9][0-9][0-9][0-9]/checkpoint"):
            found[int(path.parent.name)] = CopiedTileFolder(path.parent)
    others = dict(sorted(found.items(), reverse=True))
    return others if others and not top.read_checkpoint() else {0: top} | others

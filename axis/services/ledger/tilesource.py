"""Read a log's files from a folder or a web server."""

from __future__ import annotations

import urllib.error
import urllib.request
from pathlib import Path
from typing import Final, Protocol

from axis.errors import AxisError, describe_io_error
from axis.ledger.tiles import LedgerTile
from axis.services.ledger.tilefolder import TileFolder, derive_partial_tile

_TIMEOUT_S: Final = 30.0
_MAX_TILE_BYTES: Final = 256 * (65_535 + 2)


class TileSource(Protocol):
    """The interface for reading a log's tiles and checkpoint."""

    def read(self, tile: LedgerTile) -> bytes:
        """Return the content of a tile."""

    def read_checkpoint(self) -> str | None:
        """Return the newest signed checkpoint."""


class HttpTileSource:
    """A client that reads a log's tiles and checkpoint over HTTP."""

    def __init__(self, prefix: str) -> None:
        """Initialise the client with the log's HTTP or HTTPS base URL."""
        self._prefix = prefix.rstrip("/")

    def read(self, tile: LedgerTile) -> bytes:
        """Download a tile, deriving a partial tile from the full one if necessary.

        Raises:
            AxisError: ``ledger.tile-missing``: the server has neither the tile nor its full tile.
            AxisError: ``ledger.source-unavailable``: the server does not answer.
        """
        content = self._get(tile.path)
        if content is not None:
            return content
        full = self._get(LedgerTile(tile.level, tile.number).path)
        if full is None:
            raise AxisError("ledger.tile-missing", path=tile.path)
        return derive_partial_tile(tile, full)

    def read_checkpoint(self) -> str | None:
        """Return the newest signed checkpoint.

        Raises:
            AxisError: ``ledger.source-unavailable``: the server does not answer.
        """
        content = self._get("checkpoint")
        return None if content is None else content.decode(errors="replace")

    def _get(self, path: str) -> bytes | None:
        url = f"{self._prefix}/{path}"
        try:
            with urllib.request.urlopen(url, timeout=_TIMEOUT_S) as response:  # noqa: S310
                content: bytes = response.read(_MAX_TILE_BYTES + 1)
                return content
        except urllib.error.HTTPError as error:
            with error:  # the error is also the response; this closes its connection
                if error.code in (404, 410):
                    return None
                raise AxisError(
                    "ledger.source-unavailable",
                    url=url,
                    reason=f"the server returned HTTP status {error.code}",
                ) from error
        except OSError as error:
            raise AxisError(
                "ledger.source-unavailable", url=url, reason=describe_io_error(error)
            ) from error


def open_tile_source(name: str) -> TileSource:
    """Return a tile source for a URL or a folder path."""
    if name.startswith(("http://", "https://")):
        return HttpTileSource(name)
    return TileFolder(Path(name))

"""Persist the client's last checkpoint of each log and its unfinished uploads."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Protocol

from axis.durable import create_folder, write_durably


class ClientStateStore(Protocol):
    """The interface for storing client state between runs.

    After a crash, each value is either the new or the previous one.
    """

    def checkpoint(self, origin: str) -> str | None:
        """Return the last verified ledger checkpoint for the given origin, or None."""

    def keep_checkpoint(self, origin: str, note: str) -> None:
        """Save a ledger checkpoint durably."""

    def upload(self, sha256: str) -> str | None:
        """Return the path of an unfinished upload, or None."""

    def keep_upload(self, sha256: str, path: str | None) -> None:
        """Save the path of an upload, or delete it if ``path`` is None."""


class InMemoryStateStore:
    """A client state store that keeps values in memory only."""

    def __init__(self) -> None:
        self._kept: dict[str, str] = {}

    def checkpoint(self, origin: str) -> str | None:
        """Return the last verified ledger checkpoint for the given origin, or None."""
        return self._kept.get(f"log {origin}")

    def keep_checkpoint(self, origin: str, note: str) -> None:
        """Save a ledger checkpoint in memory."""
        self._kept[f"log {origin}"] = note

    def upload(self, sha256: str) -> str | None:
        """Return the path of an unfinished upload, or None."""
        return self._kept.get(f"upload {sha256}")

    def keep_upload(self, sha256: str, path: str | None) -> None:
        """Save the path of an upload, or delete it if ``path`` is None."""
        if path is None:
            self._kept.pop(f"upload {sha256}", None)
        else:
            self._kept[f"upload {sha256}"] = path


class FolderStateStore:
    """A client state store that keeps each value in its own file.

    Files are replaced atomically.
    """

    def __init__(self, folder: Path | str) -> None:
        self._folder = Path(folder)
        create_folder(self._folder)

    def checkpoint(self, origin: str) -> str | None:
        """Return the last verified ledger checkpoint for the given origin, or None."""
        return self._read(origin, "checkpoint")

    def keep_checkpoint(self, origin: str, note: str) -> None:
        """Save a ledger checkpoint durably."""
        self._write(origin, "checkpoint", note)

    def upload(self, sha256: str) -> str | None:
        """Return the path of an unfinished upload, or None."""
        return self._read(sha256, "upload")

    def keep_upload(self, sha256: str, path: str | None) -> None:
        """Save the path of an upload, or delete it if ``path`` is None."""
        if path is None:
            self._get_path(sha256, "upload").unlink(missing_ok=True)
        else:
            self._write(sha256, "upload", path)

    def _get_path(self, name: str, kind: str) -> Path:
        return self._folder / f"{hashlib.sha256(name.encode()).hexdigest()[:32]}.{kind}"

    def _read(self, name: str, kind: str) -> str | None:
        try:
            return self._get_path(name, kind).read_text(encoding="utf-8")
        except FileNotFoundError:
            return None

    def _write(self, name: str, kind: str, text: str) -> None:
        write_durably(self._get_path(name, kind), text.encode())

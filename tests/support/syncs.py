"""Tell which files and folders a power failure could lose, from the calls of ``os.fsync``."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest


class SyncLog:
    """What the disk is known to hold: the size of each synced file, and each folder's entries."""

    def __init__(self) -> None:
        self._sizes: dict[int, int] = {}
        self._entries: dict[int, dict[str, int]] = {}

    def record(self, descriptor: int) -> None:
        status = os.fstat(descriptor)
        if stat.S_ISDIR(status.st_mode):
            with os.scandir(descriptor) as entries:
                self._entries[status.st_ino] = {entry.name: entry.inode() for entry in entries}
        else:
            self._sizes[status.st_ino] = status.st_size

    def survives(self, path: Path, *, below: Path) -> bool:
        """Return whether a file's content and every name on the way to it have been synced."""
        named = [each for each in (path, *path.parents) if below in each.parents]
        return self._sizes.get(path.stat().st_ino) == path.stat().st_size and all(
            self._entries.get(each.parent.stat().st_ino, {}).get(each.name) == each.stat().st_ino
            for each in named
        )


@pytest.fixture
def syncs(monkeypatch: pytest.MonkeyPatch) -> SyncLog:
    """The syncs of this process during the test."""
    log, fsync = SyncLog(), os.fsync
    monkeypatch.setattr(os, "fsync", lambda descriptor: (fsync(descriptor), log.record(descriptor)))
    return log

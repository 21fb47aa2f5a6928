"""Keeps room on the disk that bodies are written to, so that nobody can fill it for all."""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Final

from axis.store.bodies.errors import BodyStoreFullError

#: How long the result of a look at the disk is reused.
FRESH_S: Final = 1.0


class Room:
    """The free space of a disk; every writer asks it, while a body grows too.

    Args:
        folder: on the disk.
        least_bytes: with less free space nothing is written; 0 never looks.
    """

    def __init__(self, folder: Path, least_bytes: int = 0) -> None:
        self._folder = folder
        self._least_bytes = least_bytes
        self._looked_at = float("-inf")
        self._free = 0

    def demand(self) -> None:
        """Return if there is room.

        Raises:
            BodyStoreFullError: there is not, or the disk cannot be read.
        """
        if not self._least_bytes:
            return
        now = time.monotonic()
        if now - self._looked_at >= FRESH_S:
            try:
                self._free, self._looked_at = free_bytes(self._folder), now
            except OSError as error:
                raise BodyStoreFullError(reason=error.strerror or str(error)) from error
        if self._free < self._least_bytes:
            reason = f"{self._free // 2**20} MiB are free, fewer than [intake] free_bytes"
            raise BodyStoreFullError(reason=reason)


def free_bytes(folder: Path) -> int:
    """Return the free space of a disk for this account."""
    facts = os.statvfs(folder)
    return facts.f_bavail * facts.f_frsize

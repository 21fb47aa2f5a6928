"""Reserve free space on the body store's disk, so that no sender can fill it."""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Final

from axis.store.bodies.errors import BodyStoreFullError

#: How long a measurement of the free space is reused.
FREE_SPACE_CACHE_S: Final = 1.0


class DiskSpaceGuard:
    """A guard that refuses writes when a disk has too little free space.

    Every writer consults it, also while a body is being written.

    Args:
        folder: a folder on the disk.
        least_bytes: the minimum free space for writing; 0 disables the check.
    """

    def __init__(self, folder: Path, least_bytes: int = 0) -> None:
        self._folder = folder
        self._min_bytes = least_bytes
        self._checked_at = float("-inf")
        self._free = 0

    def require_space(self) -> None:
        """Raise an error if the disk has less than the minimum free space.

        Raises:
            BodyStoreFullError: there is too little free space, or the disk cannot be read.
        """
        if not self._min_bytes:
            return
        now = time.monotonic()
        if now - self._checked_at >= FREE_SPACE_CACHE_S:
            try:
                self._free, self._checked_at = get_free_bytes(self._folder), now
            except OSError as error:
                raise BodyStoreFullError(reason=error.strerror or str(error)) from error
        if self._free < self._min_bytes:
            reason = (
                f"only {self._free // 2**20} MiB of disk space is free, which is below "
                "[intake] free_bytes"
            )
            raise BodyStoreFullError(reason=reason)


def get_free_bytes(folder: Path) -> int:
    """Return the free disk space available to the current user, in bytes."""
    facts = os.statvfs(folder)
    return facts.f_bavail * facts.f_frsize

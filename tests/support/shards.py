"""Divide the test files among machines. ``TEST_SHARD=2/4`` runs the second of four parts."""

from __future__ import annotations

import re
import zlib
from pathlib import Path

import pytest


class ShardPlugin:
    """Ignores the files of other shards. A file's shard depends only on its path."""

    def __init__(self, shard: str) -> None:
        found = re.fullmatch(r"(\d+)/(\d+)", shard)
        if not found or not 1 <= int(found[1]) <= int(found[2]):
            raise pytest.UsageError(f"TEST_SHARD is {shard!r}; use a value such as 2/4")
        self._index, self._count = int(found[1]) - 1, int(found[2])

    def pytest_ignore_collect(self, collection_path: Path, config: pytest.Config) -> bool | None:
        if not collection_path.match("test_*.py"):
            return None
        name = collection_path.relative_to(config.rootpath).as_posix()
        return zlib.crc32(name.encode()) % self._count != self._index or None

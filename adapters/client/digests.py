"""Compute the size and SHA-256 of a file or byte string before sending it."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from pathlib import Path

from adapters.client.exchange import CHUNK_BYTES


@dataclass(frozen=True, slots=True, kw_only=True)
class HashedContent:
    """A file or byte string to send, with its size and SHA-256 digest."""

    what: Path | bytes
    size_bytes: int
    sha256: bytes


def hash_content(what: Path | bytes) -> HashedContent:
    """Compute the size and SHA-256 of a file or byte string, reading files in chunks."""
    if isinstance(what, bytes):
        return HashedContent(what=what, size_bytes=len(what), sha256=hashlib.sha256(what).digest())
    size, hasher = 0, hashlib.sha256()
    with what.open("rb") as file:
        while piece := file.read(CHUNK_BYTES):
            hasher.update(piece)
            size += len(piece)
    return HashedContent(what=what, size_bytes=size, sha256=hasher.digest())

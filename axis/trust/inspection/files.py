"""Let an inspection process read a stored package itself, and check that it is intact.

Computing the SHA-256 again would cost as much as verifying the signature. The API therefore adds a
Poly1305 tag under a random one-time key, which is about ten times as fast. Key and tag travel in
the intake notice, so nobody who can only write to the body store can make another file match them.
"""

from __future__ import annotations

import hmac
import secrets
from pathlib import Path
from typing import Final, NamedTuple

from cryptography.hazmat.primitives.poly1305 import Poly1305

_KEY_BYTES: Final = 32


class PackageChecksum:
    """Computes the checksum of a package while it is received."""

    def __init__(self) -> None:
        self._key = secrets.token_bytes(_KEY_BYTES)
        self._state = Poly1305(self._key)

    def update(self, chunk: bytes) -> None:
        """Add the next chunk of the package."""
        self._state.update(chunk)

    def finish(self) -> bytes:
        """Return the key and the tag."""
        return self._key + self._state.finalize()


class PackageFile(NamedTuple):
    """A stored package that has not been read yet."""

    path: str
    size_bytes: int
    checksum: bytes

    def read(self) -> bytes | None:
        """Return the package, or None if the file is unreadable or has changed."""
        try:
            with Path(self.path).open("rb") as file:
                body = file.read(self.size_bytes + 1)
            tag = Poly1305.generate_tag(self.checksum[:_KEY_BYTES], body)
        except (OSError, ValueError):
            return None
        return body if hmac.compare_digest(tag, self.checksum[_KEY_BYTES:]) else None

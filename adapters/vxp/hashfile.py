"""Extract the uploaded file from a VXP request body and verify its ``hash-file`` header.

Clients append CRLF to the file. ``hash-file`` is a SHA-256 in hex without the leading zero of each
byte below 0x10. It has 32 to 64 digits and cannot be decoded, so both forms of the hash are
computed for the body with and without its last CRLF, and compared. The CRLF is removed if the hash
matches only without it.
"""

from __future__ import annotations

import hashlib
import hmac
from typing import Final

from axis.errors import AxisError

_TRAILING_CRLF: Final = b"\r\n"


def format_short_hex(digest: bytes) -> str:
    """Format a digest in the shortened hex form that VXP clients use.

    The leading zero of each byte is omitted.
    """
    return "".join(f"{byte:x}" for byte in digest)


def is_matching_hash(digest: bytes, announced: str) -> bool:
    """Return whether the hash that a client sent matches a digest.

    The hash may be in shortened or full hex form.
    """
    given = announced.strip().lower().encode("latin-1", "replace")
    return hmac.compare_digest(digest.hex().encode(), given) or hmac.compare_digest(
        format_short_hex(digest).encode(), given
    )


class UploadBodyDecoder:
    """A streaming decoder that extracts the uploaded file from a VXP request body.

    It holds back at most two bytes.
    """

    def __init__(self, announced: str | None) -> None:
        """Initialize the decoder with the ``hash-file`` header value.

        If the value is None, the whole body is the file.
        """
        self._announced = announced
        self._hash = hashlib.sha256()  # of all bytes except those held back
        self._held = b""

    def feed(self, piece: bytes) -> bytes:
        """Consume a chunk of the body and return the bytes known to belong to the file."""
        data = self._held + piece
        sure, self._held = data[: -len(_TRAILING_CRLF)], data[-len(_TRAILING_CRLF) :]
        self._hash.update(sure)
        return sure

    def finish(self) -> bytes:
        """Verify the uploaded file's hash and return any remaining buffered bytes.

        Raises:
            AxisError: ``vxp.hash-file``: the hash matches neither the body nor the body without its
                CRLF.
        """
        whole = self._hash.copy()
        whole.update(self._held)
        if self._announced is None or is_matching_hash(whole.digest(), self._announced):
            return self._held
        if self._held == _TRAILING_CRLF and is_matching_hash(self._hash.digest(), self._announced):
            return b""
        raise AxisError("vxp.hash-file", got=whole.hexdigest(), expected=self._announced[:80])

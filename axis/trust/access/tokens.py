"""Create and parse bearer tokens: ``axt_``, a public id, ``_``, a secret of 256 random bits.

The prefix allows secret scanners to find leaked tokens. The secret is random, so its SHA-256 is
stored without salt or key stretching: it cannot be guessed, and a request costs one hash.
"""

from __future__ import annotations

import base64
import hashlib
import re
import secrets
from typing import Final, NamedTuple

from axis.errors import AxisError

TOKEN_PREFIX: Final = "axt_"  # noqa: S105
ID_BYTES: Final = 8
SECRET_BYTES: Final = 32

_TOKEN_PATTERN: Final = re.compile(r"axt_([0-9a-f]{16})_([A-Za-z0-9_-]{43})", re.ASCII)


class GeneratedToken(NamedTuple):
    """A newly generated bearer token, whose text is shown once and never stored."""

    id: str
    text: str
    digest: bytes


class PresentedToken(NamedTuple):
    """The id and secret hash of a bearer token presented by a caller."""

    id: str
    digest: bytes


def generate_token() -> GeneratedToken:
    """Generate a new bearer token."""
    secret = base64.urlsafe_b64encode(secrets.token_bytes(SECRET_BYTES)).rstrip(b"=").decode()
    digest = hashlib.sha256(secret.encode()).digest()
    token_id = derive_token_id(digest)
    return GeneratedToken(token_id, f"axt_{token_id}_{secret}", digest)


def derive_token_id(digest: bytes) -> str:
    """Derive a token's ID from its digest.

    The creator of a token therefore only needs to send the digest.
    """
    return digest[:ID_BYTES].hex()


def parse_token(text: str) -> PresentedToken:
    """Parse a bearer token into its id and the hash of its secret.

    Raises:
        AxisError: ``access.denied``: the text is not in the form of a token.
    """
    match = _TOKEN_PATTERN.fullmatch(text)
    if match is None:
        raise AxisError("access.denied")
    return PresentedToken(match[1], hashlib.sha256(match[2].encode()).digest())

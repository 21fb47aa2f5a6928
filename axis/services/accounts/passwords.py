"""Hash and check passwords with Argon2id (RFC 9106), and check one-time codes (RFC 6238).

An unknown name takes as much time as a wrong password, so that names cannot be enumerated.
"""

from __future__ import annotations

import base64
import secrets
from datetime import datetime
from functools import cache
from typing import Final

from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from axis.services.accounts.errors import PasswordWeakError

LEAST: Final = 12
#: The longest accepted password; longer ones would only cost time.
MOST: Final = 256
#: Letters that are not easily confused, for passwords that are read from paper.
_LETTERS: Final = "abcdefghjkmnpqrstuvwxyz23456789"
_PERIOD_S: Final = 30
#: Tolerated clock skew of the authenticator app, in periods.
_WINDOW: Final = 1

#: The low-memory profile of RFC 9106: three passes over 64 MiB.
_COST: Final = {"iterations": 3, "lanes": 4, "memory_cost": 64 * 1024}


def new_password() -> str:
    """Return a random password of five groups of four letters, about 98 bits."""
    return "-".join("".join(secrets.choice(_LETTERS) for _ in range(4)) for _ in range(5))


def new_totp() -> str:
    """Return a new Base32 secret for an authenticator app."""
    return base64.b32encode(secrets.token_bytes(20)).decode()


def totp_uri(secret: str, *, name: str, issuer: str) -> str:
    """Return the URI for an authenticator app's QR code."""
    uri = _totp(secret).get_provisioning_uri(name, issuer)
    return uri.replace("+", "%20")  # some apps would show the plus


def hash_password(password: str) -> str:
    """Return the hash of a password for storage.

    Raises:
        PasswordWeakError: the password is too short or too long.
    """
    if not LEAST <= len(password) <= MOST:
        raise PasswordWeakError(least=LEAST)
    return _hash(password)


def is_password(kept: str | None, password: str) -> bool:
    """Return whether a password matches its hash.

    Without a hash the result is False, and the check takes the same time.
    """
    try:
        Argon2id.verify_phc_encoded(password[:MOST].encode(), kept or _nobodys())
    except InvalidKey:
        return False
    return kept is not None


def step_of_code(secret: str, code: str, now: datetime) -> int | None:
    """Return the time step of a one-time code, or None if the code is wrong or expired."""
    totp = _totp(secret)
    present = int(now.timestamp()) // _PERIOD_S
    for step in range(present - _WINDOW, present + _WINDOW + 1):
        if secrets.compare_digest(totp.generate(step * _PERIOD_S), code.encode()):
            return step
    return None


def _hash(password: str) -> str:
    hasher = Argon2id(
        salt=secrets.token_bytes(16),
        length=32,
        iterations=_COST["iterations"],
        lanes=_COST["lanes"],
        memory_cost=_COST["memory_cost"],
    )
    return hasher.derive_phc_encoded(password.encode())


@cache
def _nobodys() -> str:
    return _hash(secrets.token_urlsafe())


def _totp(secret: str) -> TOTP:
    return TOTP(base64.b32decode(secret), 6, SHA1(), _PERIOD_S)  # noqa: S303  apps require SHA-1

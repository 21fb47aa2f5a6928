"""Hash and check passwords with Argon2id (RFC 9106), and check one-time codes (RFC 6238).

An unknown name takes as much time as a wrong password, so that names cannot be enumerated.
"""

from __future__ import annotations

import base64
import secrets
from contextlib import suppress
from datetime import datetime
from functools import cache
from typing import Final
from unicodedata import normalize

from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from axis.services.accounts.errors import PasswordWeakError

MIN_PASSWORD_LENGTH: Final = 12
#: The longest accepted password; longer ones would only cost time.
MAX_PASSWORD_LENGTH: Final = 256
#: Letters that are not easily confused, for passwords that are read from paper.
_PASSWORD_ALPHABET: Final = "abcdefghjkmnpqrstuvwxyz23456789"  # noqa: S105
_PERIOD_S: Final = 30
#: Tolerated clock skew of the authenticator app, in periods.
_TOTP_WINDOW: Final = 1

#: The low-memory profile of RFC 9106: three passes over 64 MiB.
_ARGON2_COST: Final = {"iterations": 3, "lanes": 4, "memory_cost": 64 * 1024}


def generate_password(min_length: int = MIN_PASSWORD_LENGTH) -> str:
    """Generate a random password with at least 98 bits of entropy.

    It consists of five groups of four letters, or as many groups as ``min_length`` requires.
    """
    groups = range(max(5, min_length // 5 + 1))
    return "-".join("".join(secrets.choice(_PASSWORD_ALPHABET) for _ in range(4)) for _ in groups)


def generate_totp_secret() -> str:
    """Return a new Base32 secret for an authenticator app."""
    return base64.b32encode(secrets.token_bytes(20)).decode()


def build_totp_uri(secret: str, *, name: str, issuer: str) -> str:
    """Return the URI for an authenticator app's QR code."""
    uri = _create_totp(secret).get_provisioning_uri(name, issuer)
    return uri.replace("+", "%20")  # some apps would show the plus


def hash_password(password: str) -> str:
    """Return the hash of a password for storage.

    Raises:
        PasswordWeakError: the password is too short or too long.
    """
    if not MIN_PASSWORD_LENGTH <= len(password) <= MAX_PASSWORD_LENGTH:
        raise PasswordWeakError(least=MIN_PASSWORD_LENGTH)
    return _hash_with_argon2(normalize("NFC", password))


def verify_password(kept: str | None, password: str) -> bool:
    """Return whether a password matches its hash.

    Without a hash the result is False, and the check takes the same time.
    """
    typed = password[:MAX_PASSWORD_LENGTH]
    # Keyboards compose Vietnamese letters differently, and older hashes are of the typed form.
    for spelling in {typed, normalize("NFC", typed)}:
        with suppress(InvalidKey):
            Argon2id.verify_phc_encoded(spelling.encode(), kept or _get_dummy_hash())
            return kept is not None
    return False


def find_totp_step(secret: str, code: str, now: datetime) -> int | None:
    """Return the TOTP time step that matches a code, or None if it is wrong or expired."""
    totp = _create_totp(secret)
    present = int(now.timestamp()) // _PERIOD_S
    for step in range(present - _TOTP_WINDOW, present + _TOTP_WINDOW + 1):
        if secrets.compare_digest(totp.generate(step * _PERIOD_S), code.encode()):
            return step
    return None


def _hash_with_argon2(password: str) -> str:
    hasher = Argon2id(
        salt=secrets.token_bytes(16),
        length=32,
        iterations=_ARGON2_COST["iterations"],
        lanes=_ARGON2_COST["lanes"],
        memory_cost=_ARGON2_COST["memory_cost"],
    )
    return hasher.derive_phc_encoded(password.encode())


@cache
def _get_dummy_hash() -> str:
    return _hash_with_argon2(secrets.token_urlsafe())


def _create_totp(secret: str) -> TOTP:
    return TOTP(base64.b32decode(secret), 6, SHA1(), _PERIOD_S)  # noqa: S303  apps require SHA-1

"""Encrypt shared secrets for storage: AES-256-GCM, bound to the secret's id and system.

A secret that is copied to another system's row cannot be decrypted there.
"""

from __future__ import annotations

import secrets
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from axis.errors import AxisError

KEY_BYTES: Final = 32
#: The minimum length is low because existing systems have short secrets. Generated ones are longer.
MIN_SECRET_BYTES: Final = 12
_NONCE_BYTES: Final = 12


def generate_secret() -> bytes:
    """Generate a shared secret of 256 random bits, as hexadecimal digits."""
    return secrets.token_hex(32).encode()


def require_strong_secret(secret: bytes) -> None:
    """Raise an error if a shared secret provided by an operator is too short.

    Raises:
        AxisError: ``access.secret-weak``: the secret is too short.
    """
    if len(secret) < MIN_SECRET_BYTES:
        raise AxisError("access.secret-weak", expected=MIN_SECRET_BYTES, got=len(secret))


def encrypt_secret(key: bytes, secret: bytes, *, secret_id: str, system_id: str) -> bytes:
    """Encrypt a shared secret and return the nonce followed by the ciphertext."""
    nonce = secrets.token_bytes(_NONCE_BYTES)
    return nonce + AESGCM(key).encrypt(nonce, secret, _build_associated_data(secret_id, system_id))


def decrypt_secret(key: bytes, sealed: bytes, *, secret_id: str, system_id: str) -> bytes:
    """Decrypt a stored shared secret.

    Raises:
        AxisError: ``access.secret-unreadable``: the secret was modified, or was encrypted with
            another key or for another system.
    """
    nonce, rest = sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:]
    try:
        return AESGCM(key).decrypt(nonce, rest, _build_associated_data(secret_id, system_id))
    except (InvalidTag, ValueError) as error:
        raise AxisError("access.secret-unreadable", credential=secret_id) from error


def _build_associated_data(secret_id: str, system_id: str) -> bytes:
    return f"axis-shared-secret|{secret_id}|{system_id}".encode()

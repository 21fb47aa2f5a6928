"""Create and read the dedicated key that signs webhook notifications."""

from __future__ import annotations

from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)

from axis.errors import AxisError
from axis.services.installation.key_files import read_key_file, write_key_file


def create_webhook_key(path: Path) -> None:
    """Create the Ed25519 webhook signing key as a PEM file that only its owner can read.

    Raises:
        AxisError: ``ledger.key-exists``: the file exists already, and receivers know its public
            key.
    """
    key = Ed25519PrivateKey.generate()
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    write_key_file(path, pem)


def read_webhook_key(path: Path) -> Ed25519PrivateKey:
    """Read the private key that signs webhook notifications.

    Raises:
        AxisError: ``ledger.key-unreadable``: the file cannot be read.
        AxisError: ``ledger.key-open``: other users can read the file.
        AxisError: ``notary.key``: the file contains no Ed25519 key.
    """
    try:
        key = load_pem_private_key(read_key_file(path), password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise AxisError("notary.key", path=str(path)) from error
    if not isinstance(key, Ed25519PrivateKey):
        raise AxisError("notary.key", path=str(path))
    return key


def encode_public_key_pem(key: Ed25519PublicKey) -> str:
    """Encode the public key that verifies webhook notifications as PEM."""
    return key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()

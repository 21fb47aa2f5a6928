"""Creates and reads the key that signs webhook notices; it is used for nothing else."""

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


def make_courier_key(path: Path) -> None:
    """Create a new key (Ed25519, PEM) that only its owner can read.

    Raises:
        AxisError: ``ledger.key-exists``: the file exists already, and receivers know its public
            key.
    """
    key = Ed25519PrivateKey.generate()
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    write_key_file(path, pem)


def read_courier_key(path: Path) -> Ed25519PrivateKey:
    """Return the key.

    Raises:
        AxisError: ``ledger.key-unreadable``: the file cannot be read.
        AxisError: ``ledger.key-open``: other users can read it, too.
        AxisError: ``notary.key``: it contains no Ed25519 key.
    """
    try:
        key = load_pem_private_key(read_key_file(path), password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise AxisError("notary.key", path=str(path)) from error
    if not isinstance(key, Ed25519PrivateKey):
        raise AxisError("notary.key", path=str(path))
    return key


def public_pem(key: Ed25519PublicKey) -> str:
    """Return the public key as PEM, for receivers to verify notices."""
    return key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()

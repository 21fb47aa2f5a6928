"""Read and create the ledger's key files, refusing files that other users can read.

``cryptography`` is imported on demand, because most commands read only the salt key.
"""

from __future__ import annotations

import os
import secrets
import stat
from pathlib import Path
from typing import TYPE_CHECKING

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.formats.bounded import SMALL_FILE_BYTES, check_file_size
from axis.trust.file_modes import is_accessible_by_others

if TYPE_CHECKING:
    from axis.ledger.note import NoteSigner


def read_key_file(path: Path) -> bytes:
    """Return the bytes of a key file.

    Raises:
        AxisError: ``ledger.key-unreadable``: the file is missing or cannot be read.
        AxisError: ``ledger.key-open``: users other than its owner have access to it.
    """
    try:
        with path.open("rb") as file:
            mode = os.fstat(file.fileno()).st_mode
            if is_accessible_by_others(mode):
                raise AxisError("ledger.key-open", path=str(path), got=f"{stat.S_IMODE(mode):03o}")
            check_file_size(path, SMALL_FILE_BYTES)
            return file.read()
    except OSError as error:
        raise AxisError("ledger.key-unreadable", path=str(path), reason=error.strerror) from error


def write_key_file(path: Path, content: bytes) -> None:
    """Durably create a new key file that only its owner can read.

    Raises:
        AxisError: ``ledger.key-exists``: the file already exists.
        AxisError: ``ledger.key-unreadable``: the file cannot be created. Its text says so.
    """
    try:
        with open_durably(path, mode=0o600, is_exclusive=True) as file:
            file.write(content)
    except FileExistsError as error:
        raise AxisError("ledger.key-exists", path=str(path)) from error
    except OSError as error:
        raise AxisError(
            "ledger.key-unreadable", problem="key.unwritable", path=str(path), reason=error.strerror
        ) from error


def replace_private_file(path: Path, content: bytes) -> None:
    """Replace a file atomically and durably, making it readable only by its owner."""
    write_durably(path, content, mode=0o600)


def create_salt_key(path: Path) -> None:
    """Create a random 32-byte key file for deriving ledger entry ids and salts.

    Raises:
        AxisError: ``ledger.key-exists``: the file already exists; replacing it would change all
            ids.
    """
    write_key_file(path, secrets.token_bytes(32))


def create_notary_key(path: Path) -> None:
    """Create a new Ed25519 key file (PEM) for signing checkpoints.

    Raises:
        AxisError: ``ledger.key-exists``: the file already exists; receipts depend on it.
    """
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    pem = Ed25519PrivateKey.generate().private_bytes(
        Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()
    )
    write_key_file(path, pem)


def read_signer(path: Path, name: str, kind: int | None = None) -> NoteSigner:
    """Load an Ed25519 key file and return a ``NoteSigner`` with the given key name.

    ``kind`` is the signature type, by default plain Ed25519.

    Raises:
        AxisError: the file cannot be read, or other users can read it.
        AxisError: ``notary.key``: it does not contain an Ed25519 key.
    """
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    from axis.ledger.note import ED25519, NoteSigner

    pem = read_key_file(path)
    try:
        key = load_pem_private_key(pem, password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise AxisError("notary.key", path=str(path)) from error
    if not isinstance(key, Ed25519PrivateKey):
        raise AxisError("notary.key", path=str(path))
    return NoteSigner(name, key, ED25519 if kind is None else kind)

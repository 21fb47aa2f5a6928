"""Read private signing keys, from files that only their owner may read."""

from __future__ import annotations

import stat
from pathlib import Path
from typing import TypeAlias

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_der_private_key,
    load_pem_private_key,
    pkcs12,
)

from axis.durable import open_durably
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.trust.algorithms import describe_key
from axis.trust.file_modes import is_accessible_by_others
from axis.trust.pem import decode_pem_text, describe_file_content

PrivateKey: TypeAlias = rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey


def load_key(path: Path, *, password: bytes | None = None) -> PrivateKey:
    """Load the private key from a PEM or P12 file.

    Call this only once per key, because checking an RSA key is slow.

    Raises:
        AxisError: ``key.permissions``: the group or others may read the file.
        AxisError: ``key.unreadable``: the file has no key, or the key type is not allowed.
    """
    try:
        mode = stat.S_IMODE(path.stat().st_mode)
        if is_accessible_by_others(mode):
            raise AxisError("key.permissions", path=str(path), mode=f"{mode:04o}")
        key = _read_key(read_file(path), password)
    except OSError as error:
        raise AxisError(
            "key.unreadable", path=str(path), reason=error.strerror or "unreadable"
        ) from error
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise _build_key_error(path, str(error)) from error
    if not isinstance(
        key, rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey
    ):
        raise AxisError(
            "key.unreadable", path=str(path), reason=f"{describe_key(key)} is not allowed"
        )
    return key


def _read_key(data: bytes, password: bytes | None) -> object:
    text = decode_pem_text(data)
    load = load_der_private_key if text is None else load_pem_private_key
    content = data if text is None else text.encode()
    try:
        return load(content, None)
    except TypeError:  # the key is encrypted
        if password is None:
            raise
    except ValueError:
        if text is not None:
            raise
        return pkcs12.load_key_and_certificates(data, password)[0]
    try:
        return load(content, password)
    except ValueError as error:
        if "encryption algorithm" in str(error):
            raise
        # About one wrong password in 256 yields valid padding, and then looks like a damaged key.
        raise ValueError("Incorrect password, could not decrypt key") from error


def _build_key_error(path: Path, reason: str) -> AxisError:
    """Return the error for a file from which no private key can be loaded."""
    kind = describe_file_content(read_file(path))
    if "password" in reason.lower() and "PRIVATE KEY" in (kind or "PRIVATE KEY"):
        exact = "key.password"
    else:
        exact = "key.other-file" if kind and "PRIVATE KEY" not in kind else "key.damaged"
    return AxisError("key.unreadable", path=str(path), problem=exact, kind=kind, reason=reason[:80])


def has_certificate(path: Path) -> bool:
    """Return whether a P12 or PEM key file also contains a certificate."""
    data = read_file(path)
    return data[:1] == b"\x30" or b"BEGIN CERTIFICATE-" in data


def write_key(path: Path, key: PrivateKey) -> None:
    """Durably write a private key to a new file that only its owner may read (mode 0600).

    Raises:
        AxisError: ``key.unreadable``: the file exists already, or cannot be written.
    """
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    try:
        path.parent.stat()  # a missing folder is an error, because the path may be mistyped
        with open_durably(path, mode=0o600, is_exclusive=True) as file:
            file.write(pem)
    except FileExistsError as error:
        reason = "the file already exists and will not be overwritten"
        raise AxisError(
            "key.unreadable", problem="key.unwritable", path=str(path), reason=reason
        ) from error
    except OSError as error:
        raise AxisError(
            "key.unreadable",
            problem="key.unwritable",
            path=str(path),
            reason=error.strerror or "could not write the file",
        ) from error

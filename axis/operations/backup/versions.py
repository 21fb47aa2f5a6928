"""Read and write the saved versions of keys, settings and other single files.

An unencrypted version is named ``TIME``, and an encrypted one ``TIME.KEY.CONTENT.CHECKSUM.age``.
``KEY`` identifies the recovery key, and ``CHECKSUM`` is a hash of the ciphertext. ``CONTENT`` is an
HMAC under the salt key, so the server notices a change, but a reader cannot test a guess.
"""

from __future__ import annotations

import hashlib
import hmac
import logging
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, TypeAlias

import pyrage

from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import create_timestamp

log = logging.getLogger(__name__)

RecoveryKey: TypeAlias = pyrage.x25519.Identity
_TIME_PATTERN: Final = "[0-9]*Z"
_PATTERNS: Final = (_TIME_PATTERN, f"{_TIME_PATTERN}.*.*.*.age")


def list_folder_versions(folder: Path) -> list[Path]:
    """Return the versions in a file's folder, the oldest first."""
    return sorted(found for pattern in _PATTERNS for found in folder.glob(pattern))


def list_all_versions(path: Path) -> list[Path]:
    """Return the versions of all single files, including those that the machine no longer has."""
    tops = (path / "files" / name for name in ("config", "home", "root"))
    return sorted(v for top in tops for p in _PATTERNS for v in top.rglob(p) if v.is_file())


def compute_key_id(recipient: str) -> str:
    """Return the short name of a recovery key, given its public half, or "" for no key."""
    return recipient and hashlib.sha256(recipient.encode()).hexdigest()[:8]


def get_key_id(version: Path) -> str:
    """Return the short name of the key that opens a version, or "" if it is unencrypted."""
    return version.name.split(".")[-4] if version.suffix == ".age" else ""


def is_intact(version: Path) -> bool:
    """Return whether a version matches its checksum. An unencrypted one has none."""
    with suppress(OSError):
        return not get_key_id(version) or version.stem.endswith(_hash(version.read_bytes()))
    return False


def encrypt_content(content: bytes, recipient: str) -> bytes:
    """Return an age file that only the recovery key opens."""
    try:
        return bytes(pyrage.encrypt(content, [pyrage.x25519.Recipient.from_str(recipient)]))
    except pyrage.RecipientError:
        raise AxisError("settings.invalid", problem="backup.recipient") from None


def read_version(version: Path, key: RecoveryKey | None) -> bytes:
    """Return the content of a version.

    Raises:
        AxisError: ``backup.key-needed``, ``backup.key-wrong`` or ``backup.damaged``.
    """
    if not (expected := get_key_id(version)):
        return version.read_bytes()
    if key is None:
        raise AxisError("backup.key-needed", path=str(version.parent), expected=expected)
    if (got := compute_key_id(str(key.to_public()))) != expected:
        raise AxisError("backup.key-wrong", path=str(version.parent), expected=expected, got=got)
    try:
        return bytes(pyrage.decrypt(version.read_bytes(), [key]))
    except (pyrage.DecryptError, OSError) as error:
        raise AxisError("backup.damaged", path=str(version), reason=str(error)) from error


@dataclass(frozen=True, slots=True)
class VersionWriter:
    """Compares and saves versions without the recovery key."""

    salt: bytes = field(repr=False)
    recipient: str  #: empty if the backup is unencrypted

    def compute_tag(self, content: bytes) -> str:
        """Return the keyed hash that identifies a content."""
        return hmac.digest(self.salt, b"axis backup v1\0" + content, "sha256").hex()[:32]

    def find_copies(self, content: bytes, versions: list[Path]) -> list[Path]:
        """Return the versions that were saved with this content, even if they are damaged."""
        tag = f".{self.compute_tag(content)}."
        return [
            v for v in versions if (tag in v.name if get_key_id(v) else v.read_bytes() == content)
        ]

    def write(self, folder: Path, content: bytes, time: str = "") -> None:
        """Save a version in a file's folder."""
        name = time or create_timestamp()
        if self.recipient:
            tag, content = self.compute_tag(content), encrypt_content(content, self.recipient)
            name = f"{name}.{compute_key_id(self.recipient)}.{tag}.{_hash(content)}.age"
        write_durably(folder / name, content, mode=0o600)

    def renew(self, version: Path, content: bytes) -> None:
        """Replace a version that is damaged or has another key. It keeps its place in the order."""
        if is_damaged := not is_intact(version):
            log.warning("replacing the damaged backup file %s", version)
        if is_damaged or get_key_id(version) != compute_key_id(self.recipient):
            self.write(version.parent, content, version.name.partition("Z")[0] + "Z")
            version.unlink()  # after a crash before this line, the next run replaces it again


def _hash(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:16]

"""Prevent a wrong PIN from being tried twice, because tokens lock after a few failed logins.

A rejected PIN is recorded in ``NAME.rejected`` beside the PIN file, and in the caller's state
folder, since services often cannot write beside their configuration. A rejected PIN usually
resembles the right one, so the record has only a salted scrypt hash and only its owner may read it.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from typing import Final

from axis.durable import write_durably
from axis.trust.errors import TokenUnavailableError

#: Lines that this process could not write anywhere, by PIN file.
_UNSAVED_REJECTIONS: Final[dict[Path, list[str]]] = {}


class PinGuard:
    """A guard against retrying a PIN that a hardware token has rejected.

    Each guard covers one PIN file.
    """

    def __init__(self, pin_file: Path, serial: bytes, state_folder: Path | None) -> None:
        self._pin_file = pin_file
        self._token = serial.hex() or "-"
        folders = [pin_file.parent, *([state_folder] if state_folder else [])]
        self._records = [folder / f"{pin_file.name}.rejected" for folder in folders]

    @contextmanager
    def lock(self) -> Iterator[None]:
        """Keep other processes from logging in with this PIN file until the block ends."""
        with self._pin_file.open("rb") as file:
            with suppress(ImportError, OSError):  # Windows and some network file systems
                import fcntl

                fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def check(self, pin: str) -> None:
        """Raise an error if the token has already rejected this PIN.

        Raises:
            TokenUnavailableError: the PIN was rejected before.
        """
        lines = list(_UNSAVED_REJECTIONS.get(self._pin_file, ()))
        for record in self._records:
            try:
                lines += _read_lines(record)
            except OSError as error:
                # The record of another account applies to the PIN that was there at that time.
                with suppress(OSError):
                    if record.stat().st_mtime_ns >= self._pin_file.stat().st_mtime_ns:
                        raise self.build_error() from error
        for line in lines:
            token, salt, digest = (*line.split(), "", "")[:3]
            if token == self._token and digest == _hash_pin(pin, salt):
                raise self.build_error()

    def record_rejection(self, pin: str) -> None:
        """Record that the token has rejected a PIN."""
        salt = secrets.token_hex(16)
        line = f"{self._token} {salt} {_hash_pin(pin, salt)}"
        saved = [
            _write_lines(record, [*_read_lines_or_empty(record), line]) for record in self._records
        ]
        if not any(saved):
            _UNSAVED_REJECTIONS.setdefault(self._pin_file, []).append(line)

    def record_success(self) -> None:
        """Clear the token's rejected PINs after a successful login.

        The token's owner may choose one of them later.
        """
        _UNSAVED_REJECTIONS.pop(self._pin_file, None)
        for record in self._records:
            lines = _read_lines_or_empty(record)
            others = [line for line in lines if not line.startswith(f"{self._token} ")]
            if not others:
                with suppress(OSError):
                    record.unlink()
            elif others != lines:
                _write_lines(record, others)

    def can_record(self) -> bool:
        """Return whether a rejected PIN can be recorded on disk."""
        return any(
            _write_lines(record, _read_lines_or_empty(record) or [""]) for record in self._records
        )

    def build_error(self) -> TokenUnavailableError:
        """Return the error for a rejected PIN."""
        return TokenUnavailableError(
            problem="key.pin-wrong",
            reason="wrong PIN",
            path=str(self._pin_file),
            records=", ".join(map(str, dict.fromkeys(self._records))),
        )


@lru_cache(maxsize=32)  # callers ask once a second while a document waits
def _hash_pin(pin: str, salt: str) -> str:
    return hashlib.scrypt(pin.encode(), salt=salt.encode(), n=2**14, r=8, p=1, dklen=16).hex()


def _read_lines(record: Path) -> list[str]:
    try:
        return [line for line in record.read_text("ascii", "replace").splitlines() if line]
    except FileNotFoundError:
        return []


def _read_lines_or_empty(record: Path) -> list[str]:
    try:
        return _read_lines(record)
    except OSError:
        return []


def _write_lines(record: Path, lines: list[str]) -> bool:
    """Atomically overwrite a file with the given lines, and return whether it succeeded."""
    try:
        text = "".join(f"{line}\n" for line in lines)
        write_durably(record, text.encode("ascii", "replace"), mode=0o600)
    except OSError:
        return False
    return True

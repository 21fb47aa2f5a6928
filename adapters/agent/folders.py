"""The agent's folders, and file writes that are atomic and survive a power cut."""

from __future__ import annotations

import errno
import os
import shutil
import sqlite3
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final, TypeAlias

from adapters.agent.file_names import MOST_LETTERS
from axis.errors import AxisError
from axis.trust.file_modes import close_to_all_but_group

#: Content of a new file: bytes, a file to copy, or a function that writes it.
Content: TypeAlias = bytes | Path | Callable[[IO[bytes]], None]

_ON_WINDOWS: Final = not hasattr(os, "O_DIRECTORY")
_SPOOL_BYTES: Final = 128 * 1024  #: free space that SQLite needs to open the spool
_WINDOWS_PATH: Final = 259  #: most letters of a path that all programs on Windows open


@dataclass(frozen=True, slots=True)
class Places:
    """Paths of the agent's folders; ``state`` is for the agent only."""

    home: Path

    @property
    def outbox(self) -> Path:
        """Files to send."""
        return self.home / "outbox"

    @property
    def sent(self) -> Path:
        """Accepted documents, with receipts."""
        return self.home / "sent"

    @property
    def rejected(self) -> Path:
        """Refused documents, with the reason."""
        return self.home / "rejected"

    @property
    def inbox(self) -> Path:
        """Received documents."""
        return self.home / "inbox"

    @property
    def suspect(self) -> Path:
        """Received documents that failed verification."""
        return self.home / "suspect"

    @property
    def state(self) -> Path:
        """The spool and related files."""
        return self.home / ".agent"

    @property
    def bytes(self) -> Path:
        """Packages and attachments by SHA-256, while they are needed."""
        return self.state / "bytes"

    @property
    def making(self) -> Path:
        """Folders under construction; what a crash leaves here is deleted."""
        return self.state / "making"

    @property
    def most_letters(self) -> int:
        """How long the names of a folder and of a file in it may be, without their endings."""
        if not _ON_WINDOWS:
            return MOST_LETTERS
        around = len(str(self.making)) + len("\\2026-01-01 ") + len("\\")
        endings = 2 * len(" (99).abcdefghij_")
        return max(16, min(MOST_LETTERS, (_WINDOWS_PATH - around - endings) // 2))

    def prepare(self) -> None:
        """Create missing folders; only the owner reads the agent's own, and its group the rest."""
        for folder in (self.outbox, self.sent, self.rejected, self.inbox, self.suspect):
            folder.mkdir(parents=True, exist_ok=True)
            close_to_all_but_group(folder)
        self.state.mkdir(mode=0o700, exist_ok=True)
        self.bytes.mkdir(exist_ok=True)
        self.making.mkdir(exist_ok=True)

    def remove_unfinished(self) -> None:
        """Delete the folders that a crash left under construction; only while no agent runs."""
        shutil.rmtree(self.making, ignore_errors=True)
        self.making.mkdir(exist_ok=True)

    def explain_full_disk(self, error: BaseException) -> AxisError | None:
        """Return the error for staff if a failure was caused by a full disk, else None."""
        cause = error.__cause__ if isinstance(error, AxisError) else error
        if isinstance(cause, OSError):
            is_full = cause.errno in {errno.ENOSPC, errno.EDQUOT}
        else:
            # SQLite reports some of these failures as I/O errors, or as files that it cannot open.
            is_full = isinstance(cause, sqlite3.OperationalError) and (
                cause.sqlite_errorcode == sqlite3.SQLITE_FULL
                or shutil.disk_usage(self.home).free < _SPOOL_BYTES
            )
        return AxisError("agent.disk-full", path=str(self.home)) if is_full else None


def keep(path: Path, data: bytes) -> None:
    """Write a file atomically: after a power cut it has the new or the old content."""
    part = path.with_name(f".{path.name}.part")
    try:
        with part.open("wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        part.replace(path)
    finally:
        part.unlink(missing_ok=True)  # a full disk gets its room back
    sync_folder(path.parent)


def lay(folder: Path, files: Mapping[str, Content], *, making: Path) -> None:
    """Create a folder with files atomically; an existing folder stays unchanged.

    Args:
        folder: the folder to create.
        files: content by name; for a path, the file is copied.
        making: folder for construction, on the same disk.
    """
    if folder.exists():
        return
    made = making / folder.name
    shutil.rmtree(made, ignore_errors=True)
    made.mkdir(parents=True)
    try:
        for name, content in files.items():
            with (made / name).open("wb") as file:
                _write(content, file)
                file.flush()
                os.fsync(file.fileno())
    except BaseException:
        shutil.rmtree(made, ignore_errors=True)  # a full disk gets its room back
        raise
    sync_folder(made)
    made.rename(folder)
    sync_folder(folder.parent)


def _write(content: Content, file: IO[bytes]) -> None:
    if isinstance(content, bytes):
        file.write(content)
    elif isinstance(content, Path):
        with content.open("rb") as source:
            shutil.copyfileobj(source, file, 1 << 20)
    else:
        content(file)


def remove(path: Path) -> None:
    """Remove a file or folder; an absent one is no error."""
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        with suppress(FileNotFoundError):
            path.unlink()
    sync_folder(path.parent)


def sync_folder(folder: Path) -> None:
    """Make the names in a folder durable."""
    if _ON_WINDOWS:  # folders are not opened there
        return
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def free_name(folder: Path, name: str) -> str:
    """Return the name, with a number added if it is taken."""
    number, candidate = 1, name
    while (folder / candidate).exists():
        number += 1
        candidate = f"{name} ({number})"
    return candidate

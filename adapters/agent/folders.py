"""The agent's folders, and file writes that are atomic and survive a power cut."""

from __future__ import annotations

import errno
import os
import shutil
import sqlite3
import stat
import sys
import threading
import time
from collections.abc import Callable, Container, Mapping
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final, TypeAlias

from adapters.agent.file_names import MAX_NAME_LENGTH
from axis.durable import (
    create_folder,
    open_temporary_folder,
    remove_abandoned_files,
    rename_patiently,
    sync_folder,
    write_durably,
)
from axis.errors import AxisError
from axis.trust.file_modes import restrict_to_owner_and_group

#: Content of a new file: bytes, a file to copy, or a function that writes it.
FileContent: TypeAlias = bytes | Path | Callable[[IO[bytes]], None]

_ON_WINDOWS: Final = not hasattr(os, "O_DIRECTORY")
_MIN_SPOOL_FREE_BYTES: Final = 128 * 1024  #: free space that SQLite needs to open the spool
_MAX_WINDOWS_PATH: Final = 259  #: longest path that all Windows programs can open
_JUNCTION_TAG: Final = 0xA0000003  #: IO_REPARSE_TAG_MOUNT_POINT


@dataclass(frozen=True, slots=True)
class AgentFolders:
    """The paths of the agent's folders.

    The ``state`` folder is private to the agent.
    """

    home: Path

    @property
    def outbox(self) -> Path:
        """The folder for files to send."""
        return self.home / "outbox"

    @property
    def sent(self) -> Path:
        """The folder for accepted documents and their receipts."""
        return self.home / "sent"

    @property
    def rejected(self) -> Path:
        """The folder for refused documents and the reasons for refusal."""
        return self.home / "rejected"

    @property
    def inbox(self) -> Path:
        """The folder for received documents."""
        return self.home / "inbox"

    @property
    def suspect(self) -> Path:
        """The folder for received documents that failed verification."""
        return self.home / "suspect"

    @property
    def enrollment_request(self) -> Path:
        """The file that holds an enrollment request until it is approved."""
        return self.home / "keys" / "pending-request.json"

    @property
    def state(self) -> Path:
        """The private folder for the spool database and related files."""
        return self.home / ".agent"

    @property
    def bytes(self) -> Path:
        """The folder for packages and attachments that are still needed.

        Each file is named after its SHA-256 digest.
        """
        return self.state / "bytes"

    @property
    def copies(self) -> Path:
        """The folder for recently sent packages, in case the axis loses them."""
        return self.state / "copies"

    @property
    def staging(self) -> Path:
        """The temporary folder in which new document folders are assembled.

        It is cleaned up after a crash.
        """
        return self.state / "making"

    @property
    def max_name_length(self) -> int:
        """The maximum length of a folder name or file name, excluding the extension."""
        if not _ON_WINDOWS:
            return MAX_NAME_LENGTH
        around = len(str(self.staging)) + len("\\2026-01-01 ") + len("\\")
        endings = 2 * len(" (99).abcdefghij_")
        return max(16, min(MAX_NAME_LENGTH, (_MAX_WINDOWS_PATH - around - endings) // 2))

    def prepare(self) -> None:
        """Create the missing folders and restrict their permissions.

        Only the owner can read the state folder. The owner's group can read the other folders.
        """
        try:
            for folder in (self.outbox, self.sent, self.rejected, self.inbox, self.suspect):
                create_folder(folder)
                restrict_to_owner_and_group(folder)
            create_folder(self.state, mode=0o700)
            create_folder(self.bytes)
            create_folder(self.copies)
            if sys.platform == "win32" and not self.staging.exists():
                # It takes the clerks' permissions along, for the document folders to inherit.
                create_folder(self.inbox / ".making")
                rename_patiently(self.inbox / ".making", self.staging)
            create_folder(self.staging)
        except OSError as error:
            unusable = AxisError(
                "agent.folder-unusable", path=str(self.home), reason=error.strerror
            )
            raise self.explain_full_disk(error) or unusable from error

    def remove_unfinished(self) -> None:
        """Delete the incomplete folders left by a crash.

        Call this only while no agent is running. The staging folder itself is kept, because on
        Windows the document folders inherit the clerks' permissions from it.
        """
        create_folder(self.staging)
        # A running command may own a scratch folder. Those of earlier releases have no dot.
        scratch, probes = self._scratch.glob("[!.]*"), self.home.glob("*/.doctor")
        for path in [*self.staging.iterdir(), *scratch, *probes]:
            discard_path(path)
        with suppress(OSError):
            self._scratch.rmdir()  # another account's command may have created it

    def remove_unused_bytes(self, needed: Container[str]) -> None:
        """Delete the packages and attachments that a crash left without a job or a delivery.

        Call this only while no agent is running. A command may be about to queue a recent file.
        """
        for path in self.bytes.glob("[0-9a-f]" * 64):
            if path.name not in needed and time.time() - path.stat().st_mtime > 3600:
                discard_path(path)

    def remove_temporary_files(self, stop: threading.Event) -> None:
        """Delete the temporary files of killed writers in all folders. The agent may be running."""
        for folder, children, files in os.walk(self.home):
            if stop.is_set():
                return
            children[:] = [name for name in children if not is_link(Path(folder, name))]
            if any(name.endswith(".part") for name in files):
                remove_abandoned_files(Path(folder))

    @property
    def _scratch(self) -> Path:
        return self.state / "scratch"

    def open_scratch_folder(self) -> AbstractContextManager[Path]:
        """Open a temporary folder whose files inherit the permissions of the state folder.

        On Windows, the files in a folder from ``tempfile`` stay closed to other accounts.
        """
        self._scratch.mkdir(parents=True, exist_ok=True)
        return open_temporary_folder(self._scratch, mode=0o777)

    def explain_file_error(self, error: BaseException) -> AxisError | None:
        """Return a user-facing error for a file that is in use or a disk that is full, or None."""
        if isinstance(error, PermissionError) and (path := error.filename2 or error.filename):
            return AxisError("agent.file-in-use", name=Path(path).name)
        return self.explain_full_disk(error)

    def explain_full_disk(self, error: BaseException) -> AxisError | None:
        """Return a user-facing error if a failure was caused by a full disk, or None."""
        cause = error.__cause__ if isinstance(error, AxisError) else error
        if isinstance(cause, OSError):
            is_full = cause.errno in {errno.ENOSPC, errno.EDQUOT}
        else:
            # SQLite reports some of these failures as I/O errors, or as files that it cannot open.
            is_full = isinstance(cause, sqlite3.OperationalError) and (
                cause.sqlite_errorcode == sqlite3.SQLITE_FULL
                or shutil.disk_usage(self.home).free < _MIN_SPOOL_FREE_BYTES
            )
        return AxisError("agent.disk-full", path=str(self.home)) if is_full else None


def write_file_atomically(path: Path, data: bytes) -> None:
    """Write a file atomically.

    After a power failure, the file has either the old or the new content.
    """
    write_durably(path, data)


def create_folder_atomically(
    folder: Path, files: Mapping[str, FileContent], *, making: Path, received: Container[str] = ()
) -> None:
    """Create a folder with its files atomically, unless the folder already exists.

    Args:
        folder: the folder to create.
        files: content by name; for a path, the file is copied.
        making: the staging folder, which must be on the same file system.
        received: the names of the files that come from another office.
    """
    if folder.exists():
        return
    staged = making / folder.name
    shutil.rmtree(staged, ignore_errors=True)
    staged.mkdir(parents=True)
    try:
        for name, content in files.items():
            with (staged / name).open("wb") as file:
                _write_content(content, file)
                file.flush()
                os.fsync(file.fileno())
            if name in received:
                mark_as_downloaded(staged / name)
    except BaseException:
        shutil.rmtree(staged, ignore_errors=True)  # free the space if the disk is full
        raise
    sync_folder(staged)
    rename_patiently(staged, folder)
    sync_folder(folder.parent)


def mark_as_downloaded(path: Path) -> None:
    """Give a file the Mark of the Web, with which Microsoft Office blocks its macros."""
    if sys.platform == "win32":
        with suppress(OSError):  # FAT and some network shares cannot store it
            Path(f"{path}:Zone.Identifier").write_bytes(b"[ZoneTransfer]\r\nZoneId=3\r\n")


def _write_content(content: FileContent, file: IO[bytes]) -> None:
    if isinstance(content, bytes):
        file.write(content)
    elif isinstance(content, Path):
        with content.open("rb") as source:
            shutil.copyfileobj(source, file, 1 << 20)
    else:
        content(file)


def is_link(path: Path) -> bool:
    """Return whether a path is a symbolic link or a Windows junction.

    Any Windows user can create a junction, and ``Path.is_symlink`` does not recognise it.
    """
    try:
        status = path.lstat()
    except OSError:
        return False
    return stat.S_ISLNK(status.st_mode) or getattr(status, "st_reparse_tag", 0) == _JUNCTION_TAG


def is_staff_link(folder: Path, home: Path) -> bool:
    """Return whether a folder below ``home`` is a link, other than one of the main folders."""
    main = (home / name for name in ("inbox", "sent", "rejected", "outbox", ".agent"))
    return is_link(folder) and home in folder.parents and folder not in main


def open_regular_file(path: Path, home: Path | None = None) -> IO[bytes]:
    """Open a file in a folder that clerks can write to. A link must not expose the key to them.

    The file and its folder must not be links, nor any other folder between ``home`` and the file.

    Raises:
        FileNotFoundError: the file is missing, or is reached through a link.
    """
    file = path.open("rb")
    is_same = os.path.samestat(os.fstat(file.fileno()), path.lstat())
    is_linked = is_link(path.parent) or (home and any(is_staff_link(p, home) for p in path.parents))
    if is_linked or not is_same:
        file.close()
        raise FileNotFoundError(path)
    return file


def remove_path(path: Path) -> None:
    """Remove a file or folder if it exists."""
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        with suppress(FileNotFoundError):
            if sys.platform == "win32" and not os.access(path, os.W_OK):
                path.chmod(stat.S_IWRITE)  # files saved from mail programs are often read-only
            path.unlink()
    sync_folder(path.parent)


def discard_path(path: Path) -> None:
    """Remove a file that is no longer needed, or leave it if a program has it open."""
    with suppress(PermissionError):
        remove_path(path)


def find_unused_name(folder: Path, name: str) -> str:
    """Return a name that is unused in a folder, adding a number if necessary."""
    number, candidate = 1, name
    while (folder / candidate).exists():
        number += 1
        candidate = f"{name} ({number})"
    return candidate

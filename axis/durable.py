"""Write files so that a crash or a power failure leaves either the old or the new content."""

from __future__ import annotations

import os
import re
import secrets
import shutil
import stat
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from typing import IO, Final

#: The pauses (s) between attempts to rename a file that is open. Only Windows refuses that.
_RENAME_PAUSES_S: Final = (0.01, 0.03, 0.1, 0.3, 0.6) if os.name == "nt" else ()
#: The name of a temporary file. A date marks a person's file, so the random digits begin with f.
TEMPORARY_NAME: Final = re.compile(r"\..{1,48}\.(?!20\d{6}|\d{4}20\d\d)[0-9a-f]{8}\.part")
#: How long (s) a closed temporary file may wait for its new name on Windows.
_WINDOWS_GRACE_S: Final = 600


@contextmanager
def open_durably(
    path: Path, *, mode: int | None = None, is_exclusive: bool = False, sync_parent: bool = True
) -> Iterator[IO[bytes]]:
    """Open a temporary file that replaces ``path`` if the block succeeds.

    If the process is killed, the next process that writes to the folder deletes that file.

    Args:
        path: the file, whose folder is created if necessary.
        mode: the file's permissions; by default, those of any new file.
        is_exclusive: raise FileExistsError instead of replacing a file.
        sync_parent: with False, the caller must call :func:`sync_folder` after its last file.
    """
    create_folder(path.parent)
    with _open_temporary_file(path, mode) as (part, file):
        if mode is not None:
            part.chmod(mode)
        yield file
        file.flush()
        os.fsync(file.fileno())
        if _is_windows():
            file.close()
        if is_exclusive:
            try:
                os.link(part, path)
            except OSError:  # it exists, or the file system has no hard links
                path.touch(mode or 0o666, exist_ok=False)
        rename_patiently(part, path)
    if sync_parent:
        sync_folder(path.parent)


@contextmanager
def _open_temporary_file(path: Path, mode: int | None) -> Iterator[tuple[Path, IO[bytes]]]:
    """Yield a new file beside ``path``, whose lock shows that its writer is alive."""
    _clean_once(path.parent, os.getpid(), time.monotonic() // 3600)
    while True:
        # Each writer has its own file, so that concurrent writers cannot mix their content.
        part = path.with_name(f".{path.name[:48]}.f{secrets.token_hex(4)[1:]}.part")
        try:
            with open(part, "x+b", opener=lambda p, how: os.open(p, how, mode or 0o666)) as file:
                with suppress(OSError):  # a file system without locks is never cleaned
                    if not (_is_windows() or (_try_lock(file.fileno()) and part.exists())):
                        continue  # a cleaner found the file before it was locked
                yield part, file
                return
        finally:
            with suppress(FileNotFoundError, PermissionError):  # an antivirus program may read it
                part.unlink()


@contextmanager
def open_temporary_folder(parent: Path, *, mode: int = 0o700) -> Iterator[Path]:
    """Yield a folder that is deleted afterwards, or by :func:`remove_abandoned_files`."""
    with _open_temporary_file(parent / "axis", 0o600) as (part, _):
        (folder := part.with_suffix(".tmp")).mkdir(mode)
        try:
            yield folder
        finally:
            shutil.rmtree(folder, ignore_errors=True)


def choose_temporary_parent(output: object) -> Path:
    """Return the folder of an output path, or the system's temporary folder if it has none to use.

    The system's folder is the second choice because it may be small or in memory.
    """
    if isinstance(output, str | Path) and os.access(Path(output).parent, os.W_OK):
        return Path(output).parent
    return Path(tempfile.gettempdir())


def remove_abandoned_files(folder: Path) -> None:
    """Delete the temporary files and folders that this account's killed writers have left."""
    with suppress(OSError):
        for name in filter(TEMPORARY_NAME.fullmatch, os.listdir(folder)):  # noqa: PTH208  faster
            with suppress(OSError):
                _remove_if_abandoned(folder / name)


@lru_cache(maxsize=4096)
def _clean_once(folder: Path, _process_id: int, _hour: float) -> None:
    remove_abandoned_files(folder)


def _remove_if_abandoned(part: Path) -> None:
    status = part.lstat()
    if _is_windows():
        if time.time() - status.st_mtime > _WINDOWS_GRACE_S:
            part.unlink()  # this fails while its writer has it open
            shutil.rmtree(part.with_suffix(".tmp"), ignore_errors=True)
    elif stat.S_ISREG(status.st_mode) and status.st_uid == os.geteuid():
        with os.fdopen(os.open(part, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            if _try_lock(file.fileno()):
                shutil.rmtree(part.with_suffix(".tmp"), ignore_errors=True)
                part.unlink()


def _try_lock(handle: int) -> bool:
    import fcntl

    with suppress(BlockingIOError):
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def _is_windows() -> bool:
    return not hasattr(os, "O_DIRECTORY")


def write_durably(place: Path, content: bytes, *, mode: int | None = None) -> None:
    """Replace a file with the given content. See :func:`open_durably`."""
    with open_durably(place, mode=mode) as file:
        file.write(content)


def write_output_file(path: Path, content: bytes) -> None:
    """Durably write a file that a user has named. Its folder must exist.

    A new file appears only when it is complete. An existing one is written in place, because it
    may be a link, a mount, a device or a pipe, or have an owner and permissions of its own.
    """
    if not os.path.lexists(path) and path.parent.is_dir() and os.access(path.parent, os.W_OK):
        write_durably(path, content)
        return
    path.write_bytes(content)
    if path.is_file():
        sync_file(path)


def replace_durably(source: Path, target: Path) -> None:
    """Give a complete file that a library has written its final name."""
    with source.open("r+b") as file:
        os.fsync(file.fileno())
    rename_patiently(source, target)
    sync_folder(target.parent)


def rename_patiently(source: Path, target: Path) -> Path:
    """Call ``Path.replace``, and wait a second for readers such as antivirus programs to finish.

    Raises:
        PermissionError: on Windows, either file, or a file in the folder, is still open.
    """
    for pause_s in _RENAME_PAUSES_S:
        with suppress(PermissionError):
            return source.replace(target)
        time.sleep(pause_s)
    return source.replace(target)


def sync_file(path: Path) -> None:
    """Flush a file that was written in place, and its entry in the folder."""
    with path.open("ab") as file:
        os.fsync(file.fileno())
    sync_folder(path.resolve().parent)


def create_folder(folder: Path, *, mode: int = 0o777) -> None:
    """Create a folder and its missing parents durably. ``mode`` applies only to the folder."""
    if not folder.is_dir():
        create_folder(folder.parent)
        folder.mkdir(mode, exist_ok=True)
        sync_folder(folder.parent)


def sync_folder(folder: Path) -> None:
    """Flush the entries of a folder to disk."""
    if _is_windows():  # Windows cannot open a folder
        return
    try:
        handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except PermissionError:
        return  # a drop folder, which this user may write to but not open
    try:
        os.fsync(handle)
    finally:
        os.close(handle)

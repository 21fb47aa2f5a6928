"""Runs ``axis agent`` on Linux with the limits of Windows that its files meet.

Without Python's modules and functions for Unix; files have mode 0666; names that Windows keeps for
itself, forbidden signs, paths over 259 letters, and renaming or removing what is open are refused.
"""

from __future__ import annotations

import errno
import multiprocessing  # noqa: F401  looks for msvcrt when it is imported
import ntpath
import os
import shutil
import subprocess  # noqa: F401  likewise
import sys
import types
from pathlib import Path, PureWindowsPath
from typing import Any

UNIX_MODULES = ("fcntl", "grp", "pwd", "resource", "termios", "uvloop")
UNIX_FUNCTIONS = ("O_DIRECTORY", "chown", "fchmod", "geteuid", "getuid", "statvfs")
OPEN = Path("/proc/self/fd")
#: What ``os.stat_result`` takes by position, not by name.
IN_ORDER = ("st_mode", "st_ino", "st_dev", "st_nlink", "st_uid", "st_gid", "st_size")


def become_windows(home: str) -> None:
    """Change this process for good; only paths under ``home`` are looked at."""
    import fcntl

    def locking(handle: int, _mode: int, size: int) -> None:
        fcntl.lockf(handle, fcntl.LOCK_EX | fcntl.LOCK_NB, size)

    locks: Any = types.ModuleType("msvcrt")
    locks.locking, locks.LK_NBLCK = locking, 2
    sys.modules["msvcrt"] = locks
    for name in UNIX_MODULES:
        sys.modules[name] = None  # type: ignore[assignment]
    usage = shutil.disk_usage(Path(home).parent)
    shutil.disk_usage = lambda _path: usage  # Windows provides this without statvfs
    for name in UNIX_FUNCTIONS:
        delattr(os, name)
    for name in ("stat", "fstat", "lstat"):
        setattr(os, name, _without_modes(getattr(os, name)))
    shutil._use_fd_functions = False  # type: ignore[attr-defined]
    sys.addaudithook(lambda event, arguments: _judge(event, arguments, home))


def is_reserved(name: str) -> bool:
    """Return whether Windows keeps a name for itself."""
    if sys.version_info >= (3, 13):
        return ntpath.isreserved(name)
    return PureWindowsPath(name).is_reserved()


def _without_modes(look: Any) -> Any:
    def stat(*arguments: Any, **words: Any) -> os.stat_result:
        found = look(*arguments, **words)
        names = [name for name in dir(found) if name.startswith("st_")]
        more = {name: getattr(found, name) for name in names if name not in IN_ORDER}
        return os.stat_result((found.st_mode | 0o666, *found[1:]), more)

    return stat


def _judge(event: str, arguments: tuple[Any, ...], home: str) -> None:
    if event not in ("open", "os.mkdir", "os.rename", "os.remove", "os.rmdir"):
        return
    paths = [os.fspath(path) for path in arguments[:2] if isinstance(path, str | Path)]
    for path in paths:
        if path.startswith(home):
            _refuse_name(path, path[len(home) :])
    if event in ("os.rename", "os.remove", "os.rmdir") and paths and paths[0].startswith(home):
        _refuse_open(paths[0])


def _refuse_name(path: str, below: str) -> None:
    parts = [part for part in below.split("/") if part]
    is_bad = any(
        set(part) & set('<>:"|?*\\') or part != part.rstrip(" .") or min(part) < " "
        for part in parts
    )
    if is_bad or any(is_reserved(part) for part in parts):
        raise OSError(errno.EINVAL, "Windows refuses this name", path)
    if len(path) > 259:
        raise FileNotFoundError(errno.ENOENT, "Windows refuses so long a path", path)


def _refuse_open(path: str) -> None:
    for handle in OPEN.iterdir():
        try:
            target = str(handle.readlink())
        except OSError:
            continue
        if target == path or target.startswith(f"{path}/"):
            raise PermissionError(errno.EACCES, "Windows says that it is in use", path)


if __name__ == "__main__":
    become_windows(sys.argv.pop(1))
    from cli import main

    main()

"""Who may open a file: its owner alone, or others too."""

from __future__ import annotations

import stat
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Final

#: Windows has access lists instead of modes; Python reports 0666 there for every file.
_HAS_MODES: Final = find_spec("pwd") is not None


def others_may_open(mode: int) -> bool:
    """Return whether a file's mode lets its group or others read, write or run it."""
    return _HAS_MODES and bool(mode & 0o077)


def close_to_others(path: Path) -> None:
    """Take the rights of its group and of others from a file or folder, if it is there and ours."""
    with suppress(FileNotFoundError, PermissionError):
        mode = stat.S_IMODE(path.stat().st_mode)
        if others_may_open(mode):
            path.chmod(mode & 0o700)


def close_to_all_but_group(folder: Path) -> None:
    """Take the rights of others from a folder of ours, unless somebody lets them write there."""
    with suppress(PermissionError):
        mode = stat.S_IMODE(folder.stat().st_mode)
        if _HAS_MODES and mode & 0o007 and not mode & 0o002:
            folder.chmod(mode & ~0o007)

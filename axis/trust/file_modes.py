"""Check and restrict the access permissions of files and folders."""

from __future__ import annotations

import stat
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Final

#: Windows has access lists instead of modes; Python reports 0666 there for every file.
_HAS_POSIX_MODES: Final = find_spec("pwd") is not None


def is_accessible_by_others(mode: int) -> bool:
    """Return whether a file mode grants any permission to the group or other users."""
    return _HAS_POSIX_MODES and bool(mode & 0o077)


def restrict_to_owner(path: Path) -> None:
    """Remove all group and other permissions from a file or folder.

    Nothing happens if the path does not exist or belongs to another user.
    """
    with suppress(FileNotFoundError, PermissionError):
        mode = stat.S_IMODE(path.stat().st_mode)
        if is_accessible_by_others(mode):
            path.chmod(mode & 0o700)


def restrict_to_owner_and_group(folder: Path) -> None:
    """Restrict access to a folder to its owner and group.

    Nothing happens if the folder is world-writable or belongs to another user.
    """
    with suppress(PermissionError):
        mode = stat.S_IMODE(folder.stat().st_mode)
        if _HAS_POSIX_MODES and mode & 0o007 and not mode & 0o002:
            folder.chmod(mode & ~0o007)

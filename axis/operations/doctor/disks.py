"""Find the file system of a path and its free space."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

#: File systems that lose everything at a restart.
VOLATILE_FILE_SYSTEMS: Final = frozenset({"tmpfs", "ramfs"})
_NETWORK_FILE_SYSTEMS: Final = frozenset(
    {"nfs", "nfs4", "cifs", "smb3", "9p", "fuse.sshfs", "glusterfs"}
)
DEBIAN_CLUSTERS: Final = Path("/etc/postgresql")
#: ``axis setup`` lists the data folder and the real WAL folder here, which only root can resolve.
RECORDED_FOLDERS: Final = Path("/etc/axis/database-folders")


class FreeSpace(NamedTuple):
    """The free space on a disk."""

    device: int
    free_bytes: int
    free_files: int


def get_free_space(path: Path) -> FreeSpace:
    """Return the free space on the disk that contains a path.

    The path does not need to exist yet.
    """
    existing = _find_existing_path(path)
    facts = os.statvfs(existing)
    files = facts.f_favail if facts.f_files else 1 << 62
    return FreeSpace(existing.stat().st_dev, facts.f_bavail * facts.f_frsize, files)


def get_file_system_type(path: Path) -> str:
    """Return the file system type of a path, or ``unknown`` if it cannot be determined."""
    existing = str(_find_existing_path(path).resolve())
    best, kind = "", "unknown"
    try:
        lines = Path("/proc/self/mounts").read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return kind
    for line in lines:
        _, mount, found, *_ = line.split(" ")
        mount = mount.replace("\\040", " ")
        below = existing == mount or existing.startswith(mount.rstrip("/") + "/")
        if below and len(mount) >= len(best):
            best, kind = mount, found
    return kind


def find_postgresql_folders(server: Mapping[str, str]) -> list[Path]:
    """Return the data and WAL folders of a local server with these settings, if they are known."""
    data = server.get("data_directory")
    if not data and (cluster := server.get("cluster_name")):
        with suppress(OSError, IndexError):
            text = (DEBIAN_CLUSTERS / cluster / "postgresql.conf").read_text(errors="replace")
            data = re.findall(r"(?m)^\s*data_directory\s*=\s*'([^']+)'", text)[-1]
    return [Path(data), Path(data, "pg_wal")] if data else []


def read_recorded_folders() -> list[Path]:
    """Return the folders of PostgreSQL that ``axis setup`` has last seen, if any."""
    with suppress(OSError):
        return list(map(Path, RECORDED_FOLDERS.read_text(errors="replace").splitlines()))
    return []


def is_hidden_mount(path: Path) -> bool:
    """Return whether a disk is mounted at a path that this account cannot reach."""
    with suppress(OSError):
        mounts = Path("/proc/self/mounts").read_text(errors="replace")
        return not os.access(path, os.F_OK) and f" {path} " in mounts
    return False


def is_network_file_system(kind: str) -> bool:
    """Return whether a file system type is a network file system."""
    return kind in _NETWORK_FILE_SYSTEMS


def _find_existing_path(path: Path) -> Path:
    """Return the path if it exists, or else its nearest existing ancestor."""
    while not os.path.exists(path) and path != path.parent:  # noqa: PTH110  it may be forbidden
        path = path.parent
    return path

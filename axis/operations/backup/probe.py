"""Examine a backup folder, as a script in a process that its caller can abandon.

The script starts every minute, so it imports only the standard library.
"""

from __future__ import annotations

import json
import os
import signal
import sys
from contextlib import suppress
from pathlib import Path

_NEW_SHARE = "create the subfolder `files`, and run `axis setup`"


def examine_folder(
    folder: Path, mount: str, *, is_writer: bool, is_reader: bool = False
) -> dict[str, object]:
    """Return the fields of ``ShareStatus``. ``mount`` is set if the folder has been used before."""
    files, real = folder / "files", folder.resolve()
    missing = _list_mount_points("/etc/fstab") - _list_mount_points("/proc/self/mounts") - {"/"}
    is_missing = mount and not os.path.ismount(mount)
    if is_missing or any(map(real.is_relative_to, missing)):
        return {"problem": "the backup server is not mounted"}
    if mount and not files.exists():
        return {"problem": "the folder has no backup; if its server was replaced, " + _NEW_SHARE}
    disk = os.statvfs(folder)
    # systemd shows all services but the backup's a read-only view of the folder.
    is_sandboxed = not is_writer and bool(disk.f_flag & os.statvfs("/").f_flag & os.ST_RDONLY)
    # The backup takes over a folder with another machine's user IDs only after this probe.
    is_own = files.exists() and files.stat().st_uid == os.getuid()
    if not (is_sandboxed or is_reader) and (
        is_own or (files.exists() and os.getuid() and not is_writer)
    ):
        with (files / ".probe").open("wb", buffering=0) as file:
            file.write(b"axis\n")
            os.fsync(file.fileno())
    return {
        "mount": str(next(filter(os.path.ismount, (real, *real.parents)))),
        "is_sandboxed": is_sandboxed,
        "free_bytes": disk.f_bavail * disk.f_frsize,
        "done_at": {path.stem: path.stat().st_mtime for path in files.glob("*.done")},
        "history": _read_history(files) if is_reader and is_own else {},
    }


def _read_history(files: Path) -> dict[str, object]:
    """Return the fields of ``SavedHistory``."""
    paths = files.glob("signed/[0-9][0-9][0-9][0-9]")
    history: dict[str, object] = {
        "checkpoints": {path.name: path.read_text("utf-8", "replace") for path in paths}
    }
    with suppress(FileNotFoundError, ValueError, KeyError, TypeError):
        manifest = json.loads((files / "manifest.json").read_bytes())
        history["copied_at"] = float(manifest["started_at"])
    return history


def _list_mount_points(table: str) -> set[str]:
    lines = Path(table).read_text(errors="replace").splitlines() if Path(table).exists() else []
    rows = (line.split() for line in lines if not line.lstrip().startswith("#"))
    return {os.path.normpath(row[1]) for row in rows if row[1:]}


if __name__ == "__main__":
    signal.alarm(60)  # in case the caller has ended
    path, known_mount, role, *ids = sys.argv[1:]
    if ids:
        uid, gid, *groups = map(int, ids)
        os.setgroups(groups)
        os.setgid(gid)
        os.setuid(uid)
    try:
        roles = {"is_writer": role == "writer", "is_reader": role == "reader"}
        json.dump(examine_folder(Path(path), known_mount, **roles), sys.stdout)
    except OSError as error:
        json.dump({"problem": error.strerror}, sys.stdout)

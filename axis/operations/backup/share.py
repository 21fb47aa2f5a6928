"""Find out whether the backup's file server works, without ever hanging on it."""

from __future__ import annotations

import os
import pwd
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup import probe
from axis.operations.backup.comparison import (
    SavedHistory,
    compare_history,
    compare_ledger,
    keep_other_history,
)
from axis.operations.backup.confirmation import LOOPBACK, require_confirmed, write_record
from axis.operations.backup.folder import (
    ROOT_ACCOUNT,
    BackupFolder,
    create_private_folder,
    find_account,
)
from axis.privileges import act_as, act_as_owner, can_change, find_owner, is_root
from axis.services.installation.process_failures import describe_crash
from axis.services.ledger.divergence import read_divergence
from axis.settings import Settings
from axis.structs import prepare_struct_type

PROBE_TIMEOUT_S: Final = 20.0
#: How long a start of the axis waits for the backup, in order to compare with it.
COMPARISON_TIMEOUT_S: Final = 5.0
#: In the home: the folder's mount point, and the result of the last attempt to write there.
_RECORD: Final = ".backup-share"
#: Killed probes that the kernel still holds. No further one starts until they have ended.
_ABANDONED: Final[dict[Path, subprocess.Popen[bytes]]] = {}


class ShareStatus(msgspec.Struct, frozen=True):
    """The state of a backup folder."""

    path: str = ""
    mount: str = ""
    problem: str = ""  #: empty if the folder can be used
    is_sandboxed: bool = False  #: this process may not write there, so it has not tried
    free_bytes: int = 0
    done_at: dict[str, float] = {}  #: the time of each step's last success
    history: SavedHistory = SavedHistory()  #: only a reader gets it


def probe_folder(
    folder: Path,
    mount: str = "",
    timeout_s: float = PROBE_TIMEOUT_S,
    *,
    is_writer: bool = True,
    is_reader: bool = False,
) -> ShareStatus:
    """Examine a folder in a child process. A thread that hangs could keep this one from exiting.

    A reader writes nothing, and reads the saved history.
    """
    if folder not in _ABANDONED or _ABANDONED[folder].poll() is not None:
        role = "reader" if is_reader else "writer" if is_writer else "observer"
        ids = (os.geteuid(), os.getegid(), *os.getgroups()) if is_root() and os.geteuid() else ()
        words = (sys.executable, "-IS", probe.__file__, str(folder), mount, role, *map(str, ids))
        null = subprocess.DEVNULL
        with act_as(ROOT_ACCOUNT if ids else None):  # the child process drops its privileges
            child = subprocess.Popen(words, stdin=null, stdout=subprocess.PIPE, stderr=null)
        try:
            return _decode(child.communicate(timeout=timeout_s)[0])
        except subprocess.TimeoutExpired:
            child.kill()
            _ABANDONED[folder] = child
            with suppress(subprocess.TimeoutExpired):
                child.communicate(timeout=0.2)
    return ShareStatus(problem="the backup server does not respond")


def inspect_share(settings: Settings, timeout_s: float) -> ShareStatus:
    """Return the backup folder's state. A sandboxed process relies on the last recorded write."""
    known, is_diverged = read_share_record(settings), read_divergence(settings) is not None
    status = probe_folder(
        Path(known.path), known.mount, timeout_s, is_writer=False, is_reader=is_diverged
    )
    return replace(status, problem=known.problem) if status.is_sandboxed else status


def compare_checkpoints(engine: sa.Engine, settings: Settings) -> str:
    """Stop the axis if the backup has another history's checkpoint. Return its problem, if any."""
    if settings.backup.path and read_divergence(settings) is None:
        known = read_share_record(settings)
        status = probe_folder(Path(known.path), known.mount, COMPARISON_TIMEOUT_S, is_reader=True)
        compare_ledger(engine, settings, status.history)
        return status.problem
    return ""


def compare_with_share(settings: Settings, config: Path | None) -> None:
    """Compare this machine with its backup, including the WAL, and write nothing there.

    Raises:
        AxisError: the axis is stopped, or the backup or the database does not answer.
    """
    backup, status = _read_share(settings, config, COMPARISON_TIMEOUT_S)
    if backup is None:
        raise AxisError(
            "backup.folder", path=read_share_record(settings).path, reason=status.problem
        )
    if compare_history(backup, status.history, needs_wal=True):
        raise AxisError("backup.history-waiting", path=str(backup.path))


def _read_share(
    settings: Settings, config: Path | None, timeout_s: float
) -> tuple[BackupFolder | None, ShareStatus]:
    """Return the backup if it can be read, without writing to it."""
    service = _find_service(settings, config)
    with act_as(service):
        known = read_share_record(settings)
        status = probe_folder(Path(known.path), known.mount, timeout_s, is_reader=True)
    if status.problem:
        return None, status
    backup = BackupFolder(Path(known.path), settings, service=service)
    if not service.pw_uid and backup.files.exists() and (uid := backup.files.lstat().st_uid):
        raise AxisError("backup.home-owner", path=str(settings.path("")), got=uid)
    if is_root() and config and can_change(service, config):
        _require_confirmed(backup, config)
    backup.config = config
    return backup, status


def _find_service(settings: Settings, config: Path | None) -> pwd.struct_passwd:
    return find_owner(config, settings.path("")) or find_account("root")


def open_share(settings: Settings, config: Path | None = None) -> BackupFolder:
    """Return the configured backup, and record for ``axis doctor`` whether it is writable.

    Raises:
        AxisError: ``backup.folder``: it is missing or not mounted, hangs, or refuses writes.
        AxisError: ``settings.unconfirmed``: the service could direct root through ``config``.
        AxisError: the backup has a history that this machine lacks. Nothing was written to it.
    """
    service, known = _find_service(settings, config), read_share_record(settings)
    backup, status = _read_share(settings, config, PROBE_TIMEOUT_S)
    if backup:
        if compare_history(backup, status.history, needs_wal=False):
            keep_other_history(backup)
        with act_as(service):
            status = probe_folder(Path(known.path), known.mount)
    if backup and not status.problem:
        write_record(backup, config)
        create_private_folder(backup.files, service)
    record = replace(known, problem=status.problem, mount=status.mount or known.mount)
    if record != known:
        # The home may be full, and is read-only for the file backup.
        with suppress(OSError), act_as(service):
            write_durably(settings.path(_RECORD), msgspec.json.encode(record))
    if status.problem or not backup:
        raise AxisError("backup.folder", path=known.path, reason=status.problem)
    return backup


def _require_confirmed(backup: BackupFolder, config: Path) -> None:
    unused, settings = ["home", "[amqp] account", "[hub] management", "files"], backup.settings
    # Root's variables choose the server. Without a password, root's would be sent to the URL's.
    is_chosen = "PGSERVICE" in os.environ or os.environ.get("PGHOST", "::1") not in LOOPBACK
    if is_chosen and urlsplit(settings.database_url).password:
        unused.append("[database] server")
    if os.environ.get("AXIS_BACKUP_PATH", "").startswith("/"):
        unused.append("[backup] path")
    require_confirmed(settings, backup.service, config, unused=unused)


@contextmanager
def record_outcome(backup: BackupFolder, step: str) -> Iterator[None]:
    """Keep the cause of a step's failure in the home for ``axis doctor``, until it succeeds."""
    path = backup.settings.path(f".backup-{step}-failure")
    try:
        yield
    except Exception as error:
        with suppress(OSError), act_as(backup.service):
            write_durably(path, msgspec.json.encode(describe_crash(error).describe_cause()))
        raise
    with suppress(OSError), act_as(backup.service):
        path.unlink()
    write_record(backup, backup.config)  # the first generation tells the data folder


def read_failure(settings: Settings, step: str) -> dict[str, Any]:
    """Return the cause that :func:`record_outcome` has kept, or an empty dictionary."""
    with suppress(OSError, msgspec.DecodeError), act_as_owner(settings.path("")):
        return dict(msgspec.json.decode(settings.path(f".backup-{step}-failure").read_bytes()))
    return {}


def read_share_record(settings: Settings) -> ShareStatus:
    """Return what this machine has recorded about the configured folder, without accessing it."""
    path = str(settings.path(settings.backup.path))
    with suppress(OSError, msgspec.DecodeError), act_as_owner(settings.path("")):
        if (known := _decode(settings.path(_RECORD).read_bytes())).path == path:
            return known
    return ShareStatus(path=path)


def _decode(content: bytes) -> ShareStatus:
    return msgspec.json.decode(content, type=prepare_struct_type(ShareStatus))

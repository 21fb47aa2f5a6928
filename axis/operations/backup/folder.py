"""The layout of a backup folder, and the accounts that work in it.

``files/`` belongs to the service, and ``base/`` and ``wal/`` to the database's account. Root acts
as each in turn, so that neither can make it read or write somebody else's files.
"""

from __future__ import annotations

import errno
import fcntl
import os
import pwd
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from axis.durable import create_folder
from axis.errors import AxisError
from axis.settings import Settings

ROOT_ACCOUNT: Final = pwd.getpwuid(0)
#: The name of a generation, which is the time at which it was complete.
TIMESTAMP_FORMAT: Final = "%Y%m%dT%H%M%S.%fZ"
#: A file in the home that exists from a new start of the WAL stream until the next generation.
INTERRUPTION_MARKER: Final = ".backup-interrupted"


def create_timestamp() -> str:
    """Return the current time as a file name that sorts chronologically."""
    return datetime.now(UTC).strftime(TIMESTAMP_FORMAT)


@contextmanager
def act_as(account: pwd.struct_passwd) -> Iterator[None]:
    """Give root the permissions of another account during a block. Other users keep their own."""
    if os.getuid() != 0:
        yield
        return
    before = os.geteuid(), os.getegid(), os.getgroups()
    _switch_ids(account.pw_uid, account.pw_gid, os.getgrouplist(account.pw_name, account.pw_gid))
    try:
        yield
    finally:
        _switch_ids(*before)


def _switch_ids(uid: int, gid: int, groups: list[int]) -> None:
    os.seteuid(0)
    os.setgroups(groups)
    os.setegid(gid)
    os.seteuid(uid)


def create_private_folder(path: Path, account: pwd.struct_passwd) -> None:
    """Create an account's folder if it is missing, or take it over if user IDs have changed."""
    with act_as(ROOT_ACCOUNT):
        create_folder(path, mode=0o700)
        if os.getuid() == 0 and path.stat().st_uid != account.pw_uid:
            for inner in (*path.rglob("*"), path):  # a run after a crash continues
                os.chown(inner, account.pw_uid, account.pw_gid, follow_symlinks=False)


@contextmanager
def hold_folder_lock(folder: Path) -> Iterator[None]:
    """Wait until no other command works in a folder, and keep them out during a block."""
    with (folder / ".lock").open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def find_account(name: str) -> pwd.struct_passwd:
    """Return the account with this name for root, and their own account for other users."""
    try:
        return pwd.getpwnam(name) if os.getuid() == 0 else pwd.getpwuid(os.getuid())
    except KeyError as error:
        raise AxisError("backup.account", account=name) from error


class BackupFolder:
    """The backup of one installation."""

    def __init__(self, path: Path, settings: Settings, owner: str = "root") -> None:
        """Locate the backup. ``owner`` is the service's account if the home does not tell."""
        if not path.is_dir():
            raise AxisError("backup.folder", path=str(path), reason=os.strerror(errno.ENOENT))
        self.path, self.settings = path.absolute(), settings
        self.files, self.base, self.wal = (self.path / name for name in ("files", "base", "wal"))
        self.content = self.files / "content"
        home, url = settings.path(""), settings.database_url
        self.sqlite = Path(url.partition(":///")[2]) if url.startswith("sqlite") else None
        is_owned = home.exists() and home.stat().st_uid != 0
        self.service = find_account(home.owner() if is_owned else owner)
        self.database_account = self.service if self.sqlite else find_account("postgres")

    @contextmanager
    def open_generations(self) -> Iterator[list[Path]]:
        """Lock the database backups, act as their owner, and yield them, the oldest first."""
        for folder in (self.base,) if self.sqlite else (self.base, self.wal):
            create_private_folder(folder, self.database_account)
        with act_as(self.database_account), hold_folder_lock(self.base):
            if (self.wal / ".closing").exists():
                self.close_wal()
            yield sorted(self.base.glob("[0-9]*Z"))

    @contextmanager
    def open_files(self) -> Iterator[None]:
        """Lock the copies of the files, and act as their owner."""
        create_private_folder(self.files, self.service)
        with act_as(self.service), hold_folder_lock(self.files):
            yield

    def close_wal(self) -> None:
        """Move the WAL that a restore or an outage has ended into a folder with a timestamp."""
        (closing := self.wal / ".closing").mkdir(exist_ok=True)  # after a crash, the move continues
        for segment in list(self.wal.glob("[0-9]*[!Z]")):
            segment.rename(closing / segment.name)
        closing.rename(self.wal / create_timestamp())

    def find_wal(self, generation: Path) -> Path:
        """Return the folder with the WAL that continues a generation."""
        closed = (path for path in self.wal.glob("[0-9]*Z") if path.name > generation.name)
        return min(closed, default=self.wal)

    def record_success(self, step: str, *, is_successful: bool = True) -> None:
        """Tell ``axis doctor`` that a step has just succeeded, or that its result is void."""
        with act_as(self.service):
            if is_successful:
                (self.files / f"{step}.done").touch()
            else:
                (self.files / f"{step}.done").unlink(missing_ok=True)

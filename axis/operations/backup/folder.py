"""The layout of a backup folder, and the accounts that work in it.

``files/`` belongs to the service, and ``base/`` and ``wal/`` to the database's account. Root acts
as each in turn, so that neither can make it read or write somebody else's files.
"""

from __future__ import annotations

import errno
import fcntl
import os
import pwd
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from axis.durable import create_folder, open_durably
from axis.errors import AxisError
from axis.privileges import act_as, can_replace, find_owner, get_account, hand_over_folder, is_root
from axis.settings import Settings

if TYPE_CHECKING:
    from pyrage.x25519 import Identity

ROOT_ACCOUNT: Final = pwd.getpwuid(0)
SECRET_PATTERNS: Final = ("*.key", "*.key.*", "*.secret")
#: The name of a generation, which is the time at which it was complete.
TIMESTAMP_FORMAT: Final = "%Y%m%dT%H%M%S.%fZ"
#: A file in the home that exists from a new start of the WAL stream until the next generation.
INTERRUPTION_MARKER: Final = ".backup-interrupted"
#: A file in the home that names the secrets which the recovery key does not protect.
EXPOSURE_RECORD: Final = ".backup-exposed"


def create_timestamp() -> str:
    """Return the current time as a file name that sorts chronologically."""
    return datetime.now(UTC).strftime(TIMESTAMP_FORMAT)


def is_secret_name(path: Path) -> bool:
    """Return whether a file's name shows that it is a key or another secret."""
    return any(map(path.match, SECRET_PATTERNS))


def list_named_paths(settings: Settings) -> set[Path]:
    """Return every text in the settings as a path."""
    sections = (s for s in msgspec.to_builtins(settings).values() if isinstance(s, dict))
    return {settings.path(v) for s in sections for v in s.values() if isinstance(v, str)}


@contextmanager
def act_in_parent(path: Path, account: pwd.struct_passwd) -> Iterator[None]:
    """Act as root on an account's confirmed path, unless that account could redirect the path."""
    with act_as(ROOT_ACCOUNT), act_as(account if can_replace(account, path) else None):
        yield


def create_private_folder(path: Path, account: pwd.struct_passwd) -> None:
    """Create an account's folder if it is missing, or take it over if user IDs have changed."""
    with act_in_parent(path, account):
        create_folder(path, mode=0o700)
        if os.geteuid() == 0 and path.stat().st_uid != account.pw_uid:
            hand_over_folder(path, account)


def remove_private_folder(path: Path, account: pwd.struct_passwd) -> None:
    """Delete a folder that :func:`create_private_folder` has made, if it exists."""
    with act_in_parent(path, account):
        shutil.rmtree(path, ignore_errors=True)


def find_writer(folder: Path) -> pwd.struct_passwd:
    """Return the account that has written a part of a backup, possibly on another machine."""
    for status in (folder.lstat(), folder.stat()) if folder.exists() else ():
        if status.st_uid:
            return get_account(status.st_uid, status.st_gid)
    return find_owner(folder) or ROOT_ACCOUNT


@contextmanager
def hold_folder_lock(folder: Path) -> Iterator[None]:
    """Wait until no other command works in a folder, and keep them out during a block."""
    with (folder / ".lock").open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def find_account(name: str) -> pwd.struct_passwd:
    """Return the account with this name for root, and their own account for other users."""
    try:
        return pwd.getpwnam(name) if is_root() else pwd.getpwuid(os.getuid())
    except KeyError as error:
        raise AxisError("backup.account", account=name) from error


class BackupFolder:
    """The backup of one installation."""

    def __init__(
        self,
        path: Path,
        settings: Settings,
        owner: str = "root",
        *,
        service: pwd.struct_passwd | None = None,
    ) -> None:
        """Locate the backup. The ``service`` defaults to the home's owner, and then ``owner``."""
        if not path.is_dir():
            raise AxisError("backup.folder", path=str(path), reason=os.strerror(errno.ENOENT))
        self.path, self.settings = path.absolute(), settings
        self.files, self.base, self.wal = (self.path / name for name in ("files", "base", "wal"))
        self.content = self.files / "content"
        home, url = settings.path(""), settings.database_url
        self.sqlite = Path(url.partition(":///")[2]) if url.startswith("sqlite") else None
        self.service = service or find_owner(home) or find_account(owner)
        self.database_account = self.service if self.sqlite else find_account("postgres")
        self.config: Path | None = None  #: the settings file, beside which secrets are restored
        self.recovery_key: Identity | None = None  #: set for a restore

    def require_separate(self, path: Path) -> None:
        """Raise ``settings.unprotected`` if the service could replace a folder of PostgreSQL."""
        with act_as(ROOT_ACCOUNT):
            if self.service != self.database_account and can_replace(self.service, path):
                name = self.service.pw_name
                raise AxisError("settings.unprotected", path=str(path.parent), account=name)

    def install_file(self, path: Path, content: bytes) -> None:
        """Create a file of the service. Root helps only with secrets beside the settings."""
        is_beside = self.config and path.parent == self.config.parent and path != self.config
        is_own = is_beside and (is_secret_name(path) or path in list_named_paths(self.settings))
        with (
            act_in_parent(path, self.service) if is_own else act_as(self.service),
            open_durably(path, mode=0o600, is_exclusive=True) as file,
        ):
            file.write(content)
            os.fchown(file.fileno(), self.service.pw_uid, -1)

    @contextmanager
    def open_generations(self) -> Iterator[list[Path]]:
        """Lock the database backups, act as their owner, and yield them, the oldest first."""
        for folder in (self.base,) if self.sqlite else (self.base, self.wal):
            self.require_separate(folder)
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

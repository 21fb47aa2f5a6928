"""Let root work on another account's paths with only that account's permissions.

The kernel then refuses whatever the account could not do itself. Links, and files that are swapped
after a check, therefore gain it nothing. For other users, these functions change no account.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from axis.errors import AxisError

if TYPE_CHECKING:
    from pwd import struct_passwd

_MAX_LINKS: Final = 40


def is_root() -> bool:
    """Return whether this process is root, or can become root again."""
    if not hasattr(os, "getuid"):
        return False
    return (os.getresuid()[2] if sys.platform == "linux" else os.getuid()) == 0


def has_login_shell(account: struct_passwd) -> bool:
    """Return whether an account's shell lets a person sign in."""
    return not account.pw_shell.endswith(("nologin", "false"))


def is_system_account(account: struct_passwd) -> bool:
    """Return whether an account belongs to a service instead of a person."""
    return account.pw_uid < 1000 or not has_login_shell(account)


def get_account(uid: int, gid: int) -> struct_passwd:
    """Return the account of a user ID, which may come from another machine."""
    import pwd

    try:
        return pwd.getpwuid(uid)
    except KeyError:
        return pwd.struct_passwd((str(uid), "", uid, gid, "", "", ""))


def find_owner(*paths: Path | None) -> struct_passwd | None:
    """Return the account that root must use for the first path that is not root's own.

    This is the first service that owns a folder on the way, or the owner of a link or the target.
    """
    for path in paths if is_root() else ():
        for _, status, is_last in _walk(path) if path else ():
            if status and (account := _find_writer(status)):
                is_target = is_last or stat.S_ISLNK(status.st_mode)
                if is_target or is_system_account(account):
                    return account
    return None


def can_replace(account: struct_passwd, path: Path) -> bool:
    """Return whether an account other than root can make a path lead somewhere else."""
    for parent, status, _ in _walk(path) if account.pw_uid else ():
        is_foreign = status and account.pw_uid not in (status.st_uid, parent.st_uid)
        if _can_write(account, parent) and not (is_foreign and parent.st_mode & stat.S_ISVTX):
            return True
    return False


def can_change(account: struct_passwd, path: Path) -> bool:
    """Return whether an account other than root can replace a path or write to it."""
    with suppress(OSError):
        return can_replace(account, path) or _can_write(account, path.stat())
    return False


def require_protected(account: struct_passwd, path: Path) -> None:
    """Raise ``settings.unprotected`` if an account can change a path that root relies on."""
    if can_change(account, path):
        raise AxisError("settings.unprotected", path=str(path), account=account.pw_name)


def require_safe_library(path: Path) -> None:
    """Refuse code of the account that root is acting as, because it could become root again."""
    if is_root() and len(path.parts) > 1:  # a bare name is one of the system's libraries
        require_protected(get_account(os.geteuid(), os.getegid()), path)


@contextmanager
def act_as(account: struct_passwd | None) -> Iterator[None]:
    """Give root an account's permissions during a block. Programs that it starts keep them."""
    if not (account and is_root()):
        yield
        return
    before = os.geteuid(), os.getegid(), os.getgroups()
    home = os.environ.get("HOME")
    try:
        _switch_ids(account.pw_uid, account.pw_gid, _list_groups(account))
        os.environ["HOME"] = account.pw_dir  # libpq fails if it may not look for certificates there
        yield
    finally:
        _switch_ids(*before)
        os.environ["HOME"] = home or get_account(*before[:2]).pw_dir


def act_as_owner(folder: Path | None, *others: Path | None) -> AbstractContextManager[None]:
    """Act as the account of :func:`find_owner`, unless root is already acting as another one."""
    return act_as(find_owner(folder, *others) if is_root() and not os.geteuid() else None)


@contextmanager
def act_as_caller(path: Path) -> Iterator[None]:
    """Return to root for a path from the command line, unless another account controls it."""
    with act_as(get_account(0, 0) if is_root() else None), act_as_owner(path):
        yield


def hand_over_folder(folder: Path, account: struct_passwd) -> None:
    """Give an account the files of a folder's owner, but nothing that a link leads to."""
    if folder.is_symlink() and folder.lstat().st_uid:
        raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), str(folder))
    former = folder.stat().st_uid
    # The top folder comes last, so a run after a crash continues.
    for _, _, names, parent in os.fwalk(folder.resolve(), topdown=False):
        for name in (*names, "."):
            mode = os.lstat(name, dir_fd=parent).st_mode
            if not (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
                continue
            handle = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=parent)
            try:
                status = os.fstat(handle)
                if status.st_uid == former if former else name == "." or status.st_nlink == 1:
                    os.fchown(handle, account.pw_uid, account.pw_gid)
            finally:
                os.close(handle)


def _switch_ids(uid: int, gid: int, groups: list[int]) -> None:
    os.seteuid(0)
    os.setgroups(groups)
    if sys.platform == "linux":  # only the saved ID stays root's, and no program inherits it
        os.setresgid(gid, gid, gid)
        os.setresuid(uid, uid, 0)
    else:
        os.setegid(gid)
        os.seteuid(uid)
    if uid:
        _refuse_named_pipes()


@cache
def _refuse_named_pipes() -> None:
    """Make opening another account's named pipe fail, because it would block for ever."""

    def check(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and not isinstance(arguments[0], int) and is_root() and os.geteuid():
            path = Path(os.fsdecode(arguments[0]))
            if os.access(path, os.F_OK) and path.is_fifo():
                raise OSError(errno.ENXIO, "Is a named pipe", str(path))

    sys.addaudithook(check)


def _walk(path: Path) -> Iterator[tuple[os.stat_result, os.stat_result | None, bool]]:
    """Yield the folder, the entry if it exists, and whether it is the last, for each step."""
    folder, names, links = Path("/"), list(path.absolute().parts), 0
    while names and links < _MAX_LINKS:
        entry, parent = folder / names.pop(0), folder.stat()
        try:
            status = entry.lstat()
        except OSError:
            yield parent, None, True
            return
        yield parent, status, not names
        if stat.S_ISLNK(status.st_mode):
            names, links = [*entry.readlink().parts, *names], links + 1
        else:
            folder = entry


def _find_writer(status: os.stat_result) -> struct_passwd | None:
    """Return an entry's owner, or the account whose own group may write to an entry of root."""
    import grp
    import pwd

    if status.st_uid:
        return get_account(status.st_uid, status.st_gid)
    if status.st_gid and status.st_mode & stat.S_IWGRP and not stat.S_ISLNK(status.st_mode):
        with suppress(KeyError):
            return pwd.getpwnam(grp.getgrgid(status.st_gid).gr_name)
    return None


def _can_write(account: struct_passwd, status: os.stat_result) -> bool:
    bit = stat.S_IWGRP if status.st_gid in _list_groups(account) else stat.S_IWOTH
    return bool(account.pw_uid and (status.st_uid == account.pw_uid or status.st_mode & bit))


def _list_groups(account: struct_passwd) -> list[int]:
    return os.getgrouplist(account.pw_name, account.pw_gid)

"""Determine the operating system account that runs a command, which callers cannot choose."""

from __future__ import annotations

import os
from getpass import getuser

_is_service = False  #: whether this process runs as the installation's service account


def get_os_account() -> str:
    """Return the name of the current operating system user.

    If ``sudo`` has started the process as root or as the service, this is the user who ran it.
    """
    if os.name != "posix":
        return getuser()
    import pwd

    uid, name, caller = os.getuid(), None, os.environ.get("SUDO_UID", "")
    if (uid == 0 or _is_service) and caller.isdecimal():
        uid, name = int(caller), os.environ.get("SUDO_USER")  # a container lacks the host's users
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return name or f"uid {uid}"


def assume_service_account(home: str) -> None:
    """Make root continue as the owner of an installation's home, and recognise the service account.

    The service account can write to the home, and has a system uid or no login shell.
    """
    global _is_service  # noqa: PLW0603  the account is a property of the process
    if os.name != "posix" or not os.access(home, os.W_OK):
        return
    import pwd

    status, is_root = os.stat(home), os.getuid() == 0  # noqa: PTH116
    uid = status.st_uid if is_root else os.getuid()
    try:
        account = pwd.getpwuid(uid)
    except KeyError:
        account = None
    if is_root and uid != 0:
        gid = account.pw_gid if account else status.st_gid
        os.setgroups(os.getgrouplist(account.pw_name, gid) if account else [])
        os.setgid(gid)
        os.setuid(uid)
        os.environ.setdefault("SUDO_UID", "0")
        os.environ["HOME"] = account.pw_dir if account else home
        _is_service = True
    elif account and not is_root:
        _is_service |= uid < 1000 or account.pw_shell.endswith(("nologin", "false"))


def has_os_account(name: str) -> bool:
    """Return whether this machine is known to have an account with a name."""
    if name == get_os_account():
        return True
    if os.name != "posix":
        return False
    import pwd

    try:
        return bool(pwd.getpwnam(name))
    except (KeyError, ValueError):
        return False

"""Determine the operating system account that runs a command, which callers cannot choose."""

from __future__ import annotations

import os
from contextlib import suppress
from getpass import getuser
from pathlib import Path

from axis.privileges import find_owner, is_system_account
from axis.services.accounts.os_groups import find_os_account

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


def assume_service_account(home: str, config: Path | None = None) -> None:
    """Make root continue as the owner of an installation's home, and recognise the service account.

    The service account can write to the home, and has a system uid or no login shell. An
    account that owns the settings file could name any home, so root continues as that account.
    """
    global _is_service  # noqa: PLW0603  the account is a property of the process
    if os.name != "posix":
        return
    import pwd

    if os.getuid() != 0:
        with suppress(KeyError):
            _is_service |= os.access(home, os.W_OK) and is_system_account(pwd.getpwuid(os.getuid()))
    elif account := find_owner(config, Path(home)):
        os.initgroups(account.pw_name, account.pw_gid)
        os.setgid(account.pw_gid)
        os.setuid(account.pw_uid)
        os.environ.setdefault("SUDO_UID", "0")
        os.environ["HOME"] = account.pw_dir or home
        _is_service = True


def has_os_account(name: str) -> bool:
    """Return whether this machine is known to have an account with a name."""
    return name == get_os_account() or find_os_account(name) is not None

"""Determine the operating system account that runs a command, which callers cannot choose."""

from __future__ import annotations

import os
from getpass import getuser


def get_os_account() -> str:
    """Return the name of the current operating system user.

    Under ``sudo``, this is the user who ran ``sudo``.
    """
    if os.name != "posix":
        return getuser()
    import pwd

    uid = os.getuid()
    if uid == 0:
        uid = int(os.environ.get("SUDO_UID", "0"))
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"uid {uid}"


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

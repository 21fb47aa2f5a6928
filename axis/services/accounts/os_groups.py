"""Look up the accounts of this machine and their groups."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from axis.privileges import is_system_account

if TYPE_CHECKING:
    from pwd import struct_passwd

#: Its members may run ``axis`` as the service account.
ADMIN_GROUP: Final = "axis-admin"
#: Their members may usually run any command as root.
SUDO_GROUPS: Final = frozenset({"sudo", "wheel", "admin"})
SERVICE_ACCOUNT: Final = "axis"


def find_os_account(name: str) -> struct_passwd | None:
    """Return the entry of an account in the machine's user database, or None."""
    with suppress(ImportError, KeyError, ValueError):
        import pwd

        return pwd.getpwnam(name)
    return None


def list_os_groups(name: str) -> dict[str, int]:
    """Return the ids of an account's groups by name. An unknown account has none."""
    groups = {}
    if account := find_os_account(name):
        import grp

        for gid in os.getgrouplist(name, account.pw_gid):
            with suppress(KeyError):
                groups[grp.getgrgid(gid).gr_name] = gid
    return groups


def has_admin_group() -> bool:
    """Return whether the machine has the group for administrators."""
    import grp

    with suppress(KeyError):
        return bool(grp.getgrnam(ADMIN_GROUP))
    return False


def is_machine_account(name: str) -> bool:
    """Return whether a name is that of root or of the service, which run commands without roles."""
    if name in ("root", SERVICE_ACCOUNT):
        return True
    account = find_os_account(name)
    if account is None or account.pw_uid != os.getuid():
        return False
    return is_system_account(account)

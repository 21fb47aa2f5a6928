"""Make the tests independent of the account that runs them, and of its settings."""

from __future__ import annotations

import os
import re
import stat
import tempfile
from contextlib import suppress
from pathlib import Path

from axis.operations.doctor.disks import VOLATILE_FILE_SYSTEMS, get_file_system_type

UMASK = 0o022
#: The name of the caller within the test process, unless it is root.
CALLER = "tester"
#: The beginnings of the variables that select a language, a caller or a database.
_PERSONAL_VARIABLES = ("LANG", "LC_", "PYTHONUTF8", "SUDO_", "PG")


def normalize_surroundings() -> None:
    """Set the umask, locale, temporary folder and accounts. The time zone stays the caller's."""
    if os.name != "posix":
        return
    os.umask(UMASK)
    for name in [name for name in os.environ if name.startswith(_PERSONAL_VARIABLES)]:
        del os.environ[name]
    os.environ["LANG"] = "C.UTF-8"
    if not _is_suitable_for_tests(Path(tempfile.gettempdir()).resolve()):
        os.environ["TMPDIR"] = tempfile.tempdir = "/var/tmp"
    _hide_personal_accounts()


def _is_suitable_for_tests(folder: Path) -> bool:
    """Some tests judge disks, or write more than memory should hold. Root's use other accounts."""
    is_public = all(path.stat().st_mode & stat.S_IXOTH for path in (folder, *folder.parents))
    is_on_disk = get_file_system_type(folder) not in VOLATILE_FILE_SYSTEMS
    is_plain = re.fullmatch(r"[\w./-]+", str(folder), re.ASCII)  # tests put paths in command lines
    return bool(is_plain) and is_on_disk and (is_public or os.getuid() != 0)


def _hide_personal_accounts() -> None:
    """Keep the people in the tests, such as Lan, apart from their namesakes on this machine.

    This process sees only the system's accounts, without that of an installed axis, and its caller.
    """
    import pwd

    find_by_name, find_by_id = pwd.getpwnam, pwd.getpwuid
    with suppress(KeyError):  # pytest names its temporary folder after this variable
        os.environ["LOGNAME"] = find_by_id(os.getuid()).pw_name
    fields = (CALLER, "x", os.getuid(), os.getgid(), "", os.environ.get("HOME", "/"), "/bin/sh")
    caller = pwd.struct_passwd(fields) if os.getuid() else find_by_id(0)

    def getpwnam(name: str) -> pwd.struct_passwd:
        if name == caller.pw_name:
            return caller
        account = find_by_name(name)
        is_person = account.pw_uid >= 500 and name not in ("nobody", "postgres")
        is_person &= not name.startswith("axis-test-")  # a test has created it
        if is_person or name in ("axis", "truc") or account.pw_uid == caller.pw_uid:
            raise KeyError(name)
        return account

    pwd.getpwnam = getpwnam
    pwd.getpwuid = lambda uid: caller if uid == caller.pw_uid else find_by_id(uid)

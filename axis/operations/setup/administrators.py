"""Give the first two administrators their accounts on the machine and in the console."""

from __future__ import annotations

import grp
import json
import pwd
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from axis.durable import write_durably
from axis.operations.setup.machine import HOME, PROGRAM, is_successful, run_program
from axis.privileges import act_as
from axis.services.accounts.departures import DEPARTED_FOLDER
from axis.services.accounts.os_account import has_os_account
from axis.services.accounts.os_groups import ADMIN_GROUP

#: Names the administrators until they have their roles and have been shown their passwords.
_PENDING: Final = Path("/etc/axis/new-administrators")
_GRANTING: Final = Path("/etc/axis/new-administrators.granting")


def list_administrators() -> set[str]:
    """Return the accounts that can run the ``axis`` command, soon will, or could until they left.

    Setup must not ask for a person who has left, unless the machine is new and has nobody yet.
    """
    names = {*_list_pending(), *grp.getgrnam(ADMIN_GROUP).gr_mem}
    return names and names | list_departed()


def list_departed() -> set[str]:
    """Return the people whose departure this machine or its backup has seen."""
    with suppress(OSError, KeyError), act_as(pwd.getpwnam("axis")):
        return {path.name for path in (HOME / DEPARTED_FOLDER).iterdir()}
    return set()


def create_os_accounts(names: Sequence[str] | None) -> None:
    """Create the missing accounts, without passwords, and let them run the ``axis`` command."""
    if names:
        write_durably(_PENDING, " ".join(names).encode())
    for name in _list_pending():
        if not has_os_account(name):
            own_group = "-N" if is_successful("getent", "group", name) else "-U"
            run_program("useradd", "--create-home", "--shell=/bin/bash", own_group, name)
        run_program("usermod", "--append", f"--groups={ADMIN_GROUP}", name)
    run_program("install", "-d", "-o", "axis", "-g", ADMIN_GROUP, "-m", "2770", "/srv/axis")


def grant_roles(show: Callable[[dict[str, str]], None]) -> list[str]:
    """Grant all roles, create console accounts, and pass each one's credentials to ``show``.

    Root holds the roles only for these steps, so that the ledger names who has really acted.
    Version 1.0.0 gave roles to ``axis``, which then acts instead. Nothing changes if a person is an
    administrator already, and the result names those who still need that role.
    """
    if not (names := _list_pending()):
        return []
    rows = _list_rows("admin", "list")
    holders = {row["account"] for row in rows if "administrator" in row["roles"]}
    actor = "axis" if "axis" in holders else "root"
    if holders <= {actor}:
        write_durably(_GRANTING, b"")

    def act(*words: str) -> str:
        user = "axis" if actor == "axis" else None
        rules = {"AXIS_PEOPLE_TWO_PERSONS": "[]"}  # there is no second person yet
        return run_program(PROGRAM, *words, "--why=axis setup", "--json", user=user, env=rules)

    if _GRANTING.exists() and (not holders or actor in holders):
        accounts = {row["name"]: row for row in _list_rows("console", "account", "list")}
        for name in (actor, *names):
            act("admin", "add", name, "--all")
        for name in names:
            if name not in accounts:
                show(json.loads(act("console", "account", "add", name, "--role=registrar")))
            elif accounts[name]["first_password"]:  # an interrupted run may not have shown it
                show(json.loads(act("console", "account", "reset", name, "--yes")))
        act("admin", "remove", actor, "--yes")
        holders |= {*names}
    _GRANTING.unlink(missing_ok=True)
    _PENDING.unlink()
    return [name for name in names if name not in holders]


def _list_pending() -> list[str]:
    names = _PENDING.read_text().split() if _PENDING.exists() else []
    return [name for name in names if name not in list_departed()]


def _list_rows(*words: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in run_program(PROGRAM, *words, "--json").splitlines()]

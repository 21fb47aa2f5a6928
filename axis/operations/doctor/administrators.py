"""Check that two administrators could resume the axis after a restore."""

from __future__ import annotations

import os
from collections.abc import Collection

from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.privileges import has_login_shell
from axis.services.accounts import os_groups
from axis.services.accounts.approvers import list_issuers, list_national_administrators
from axis.store.administrators import list_account_roles
from axis.store.engine import transaction
from axis.trust.roles import CONSOLE_PREFIX, AdminRole


def check_administrators(context: CheckContext, findings: CheckFindings) -> None:
    """Check that an administrator on the server has an independent approver."""
    with transaction(context.engine) as connection:
        if not (roles := list_account_roles(connection)):
            return  # as in a trial, any two accounts can act
        names = {key for key in roles if not key.startswith(CONSOLE_PREFIX)}
        on_server = _list_usable([name for name in names if AdminRole.ADMINISTRATOR in roles[name]])
        in_console = set(list_national_administrators(connection)) - names
        issuers = [
            [issuer.removeprefix(CONSOLE_PREFIX) for issuer in list_issuers(connection, key)]
            for key in on_server | in_console
        ]
    people = sorted({chain[0] for chain in issuers})
    findings.note(administrators=len(people))
    if not any(on_server.difference(chain) for chain in issuers):
        findings.add(AxisError("doctor.few-administrators", names=", ".join(people) or "–"))


def _list_usable(names: Collection[str]) -> set[str]:
    """Return the operating system accounts with which a person can run ``axis``."""
    known = {name: entry for name in names if (entry := os_groups.find_os_account(name))}
    service = os_groups.find_os_account(os_groups.SERVICE_ACCOUNT)
    if not (service and service.pw_uid == os.getuid() and os_groups.has_admin_group()):
        # A container knows none of the accounts of its host.
        return {*(names if all(map(os_groups.is_machine_account, known)) else known)}
    groups = {os_groups.ADMIN_GROUP, "root", *os_groups.SUDO_GROUPS}
    return {
        name
        for name, entry in known.items()
        if has_login_shell(entry) and not groups.isdisjoint(os_groups.list_os_groups(name))
    }

"""Check that two administrators could resume the axis after a restore."""

from __future__ import annotations

from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.accounts.approvers import (
    list_issuers,
    list_national_administrators,
    list_server_administrators,
)
from axis.store.administrators import list_account_roles
from axis.store.engine import transaction
from axis.trust.roles import CONSOLE_PREFIX


def check_administrators(context: CheckContext, findings: CheckFindings) -> None:
    """Check that an administrator on the server has an independent approver."""
    with transaction(context.engine) as connection:
        if not (roles := list_account_roles(connection)):
            return  # as in a trial, any two accounts can act
        names = {key for key in roles if not key.startswith(CONSOLE_PREFIX)}
        on_server = list_server_administrators(connection)
        in_console = set(list_national_administrators(connection)) - names
        issuers = [
            [issuer.removeprefix(CONSOLE_PREFIX) for issuer in list_issuers(connection, key)]
            for key in on_server | in_console
        ]
    people = sorted({chain[0] for chain in issuers})
    findings.note(administrators=len(people))
    if not any(on_server.difference(chain) for chain in issuers):
        findings.add(AxisError("doctor.few-administrators", names=", ".join(people) or "–"))

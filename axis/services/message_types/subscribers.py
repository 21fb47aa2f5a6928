"""Record which message types an office or a system accepts."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.directory.errors import OfficeUnknownError
from axis.directory.snapshot import Directory
from axis.envelope.types.registry import OFFICE_SCOPE, SYSTEM_SCOPE
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.accounts.admin_actions import AdminCommand, record_system_action
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.types import (
    delete_type_subscription,
    has_type_subscription,
    load_type_registry,
    save_type_subscription,
)
from axis.trust.access.values import AuthenticatedCaller
from axis.trust.roles import REQUIRED_ROLES

_COMMANDS: Final = {True: "type accept", False: "type decline"}


def set_subscription_as_operator(
    engine: sa.Engine, type_id: str, kind: str, code: str, *, takes: bool, now: datetime
) -> tuple[str, bool]:
    """Add or remove a message type subscription at an operator's request.

    Return the id of the version, and whether anything changed. ``kind`` states whether ``code`` is
    the code of an ``office`` or the id of a ``system``, which covers all its offices.

    Raises:
        TypeUnknownError: there is no such type.
        OfficeUnknownError, AxisError: there is no such office or system now.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        rules = load_type_registry(connection).find(type_id)
        directory = load_latest_directory(connection)
        key = code
        if kind == OFFICE_SCOPE:
            key = directory.require_office(code, now).office_id
        elif code not in directory.get_systems():
            raise AxisError("system.unknown", system_id=code)
        if takes:
            save_type_subscription(connection, kind, key, rules.type, rules.version, at=now)
            return rules.id, True
        return rules.id, delete_type_subscription(connection, kind, key, rules.type, rules.version)


def set_subscription_as_system(
    engine: sa.Engine,
    sealer: EntrySealer,
    caller: AuthenticatedCaller,
    directory: Directory,
    *,
    name: str,
    version: str,
    takes: bool,
    code: str | None,
    now: datetime,
) -> tuple[str, bool]:
    """Add or remove a message type subscription at the request of the system itself.

    The change is recorded in the ledger. With ``code`` it applies to one office of the system,
    otherwise to all. Return the id of the version, and whether anything changed.

    Raises:
        TypeUnknownError: there is no such version.
        AxisError: ``type.needs-no-word``: all systems receive this type without a declaration.
        OfficeUnknownError: the system does not serve this office.
        DatabaseUnavailableError: the database cannot be reached.
    """
    kind, key = SYSTEM_SCOPE, caller.system_id
    if code is not None:
        kind, key = OFFICE_SCOPE, _require_own_office(directory, caller.system_id, code, now)
    with transaction(engine) as connection:
        rules = load_type_registry(connection, only=[name]).rules(name, version)
        if not rules.receive.declared:
            raise AxisError("type.needs-no-word", type=rules.id)
        if has_type_subscription(connection, kind, key, name, version) is takes:
            return rules.id, False
        invocation = AdminCommand(
            who=f"{caller.system_id} ({caller.proof.value} {caller.credential})"[:255],
            role=REQUIRED_ROLES[_COMMANDS[takes]],
            command=_COMMANDS[takes],
            arguments={"type_id": rules.id, kind: code or key},
        )
        # In the same transaction as the change, so that neither exists without the other.
        record_system_action(connection, sealer, invocation, now=now)
        if takes:
            save_type_subscription(connection, kind, key, name, version, at=now)
        else:
            delete_type_subscription(connection, kind, key, name, version)
    return rules.id, True


def _require_own_office(directory: Directory, system_id: str, code: str, now: datetime) -> str:
    office = directory.find(code, now)
    system = directory.get_office_system(office.office_id, now) if office else None
    if office is None or system is None or system.system_id != system_id:
        # The same error as for unknown offices: do not reveal which offices others serve.
        raise OfficeUnknownError(code=code, at=now.isoformat())
    return office.office_id

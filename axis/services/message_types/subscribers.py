"""Record which message types an office or a system accepts."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.directory.errors import OfficeUnknownError
from axis.directory.snapshot import Directory
from axis.envelope.types.registry import OFFICE, SYSTEM
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.accounts.admin_actions import Order, record_of_system
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.types import drop, is_taken, load_types, take
from axis.trust.access.values import Caller
from axis.trust.roles import DUTIES

_COMMANDS: Final = {True: "type accept", False: "type decline"}


def declare_for(
    engine: sa.Engine, type_id: str, kind: str, code: str, *, takes: bool, now: datetime
) -> tuple[str, bool]:
    """Subscribe or unsubscribe an office or system to a message type, for an operator.

    Return the id of the version, and whether anything changed. ``kind`` states whether ``code`` is
    the code of an ``office`` or the id of a ``system``, which covers all its offices.

    Raises:
        TypeUnknownError: there is no such type.
        OfficeUnknownError, AxisError: there is no such office or system now.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        rules = load_types(connection).find(type_id)
        directory = load_directory(connection)
        key = code
        if kind == OFFICE:
            key = directory.office_with(code, now).office_id
        elif code not in directory.systems():
            raise AxisError("system.unknown", system_id=code)
        if takes:
            take(connection, kind, key, rules.type, rules.version, at=now)
            return rules.id, True
        return rules.id, drop(connection, kind, key, rules.type, rules.version)


def declare(
    engine: sa.Engine,
    sealer: Sealer,
    caller: Caller,
    directory: Directory,
    *,
    name: str,
    version: str,
    takes: bool,
    code: str | None,
    now: datetime,
) -> tuple[str, bool]:
    """Record a system's own subscription to a message type, or its cancellation.

    The change is recorded in the ledger. With ``code`` it applies to one office of the system,
    otherwise to all. Return the id of the version, and whether anything changed.

    Raises:
        TypeUnknownError: there is no such version.
        AxisError: ``type.needs-no-word``: all systems receive this type without a declaration.
        OfficeUnknownError: the system does not serve this office.
        DatabaseUnavailableError: the database cannot be reached.
    """
    kind, key = SYSTEM, caller.system_id
    if code is not None:
        kind, key = OFFICE, _own_office(directory, caller.system_id, code, now)
    with transaction(engine) as connection:
        rules = load_types(connection, only=[name]).rules(name, version)
        if not rules.receive.declared:
            raise AxisError("type.needs-no-word", type=rules.id)
        if is_taken(connection, kind, key, name, version) is takes:
            return rules.id, False
        invocation = Order(
            who=f"{caller.system_id} ({caller.proof.value} {caller.credential})"[:255],
            role=DUTIES[_COMMANDS[takes]],
            command=_COMMANDS[takes],
            arguments={"type_id": rules.id, kind: code or key},
        )
        # In the same transaction as the change, so that neither exists without the other.
        record_of_system(connection, sealer, invocation, now=now)
        if takes:
            take(connection, kind, key, name, version, at=now)
        else:
            drop(connection, kind, key, name, version)
    return rules.id, True


def _own_office(directory: Directory, system_id: str, code: str, now: datetime) -> str:
    office = directory.find(code, now)
    system = directory.system_of(office.office_id, now) if office else None
    if office is None or system is None or system.system_id != system_id:
        # The same error as for unknown offices: do not reveal which offices others serve.
        raise OfficeUnknownError(code=code, at=now.isoformat())
    return office.office_id

"""Authorise auditors, and record every export in the ledger.

Before any row is read, up to three conditions are checked, depending on the configuration. The
operating system account must be listed in ``[audit] people``. The database user must have the role
``[audit] role`` and must not be a superuser, who could bypass all restrictions. The role has read
access, may call a database function that only records exports, and may write to the access log. If
neither setting is configured, the account must be a console account of the kind ``auditor``, or
have an ``axis admin`` role.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from uuid import NAMESPACE_URL, UUID, uuid5

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.accounts.admin_actions import AdminCommand, require_role
from axis.services.accounts.os_account import get_os_account
from axis.services.installation.key_files import read_key_file
from axis.settings import AuditSettings, Settings
from axis.store.console import find_account
from axis.store.engine import RoleMembership, select_role_membership
from axis.store.exports import insert_export_entry
from axis.trust.roles import AdminRole


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditorIdentity:
    """The user who requests an audit export, and the stated reason."""

    who: str  #: the operating system account, or the console account
    why: str
    user: str  #: database user; empty on SQLite


def authorize_auditor(
    connection: sa.Connection, settings: AuditSettings, why: str, *, who: str | None = None
) -> AuditorIdentity:
    """Check that a user has audit permission and return their identity.

    ``who`` is a console account. The default is the operating system account.

    Raises:
        AxisError: ``audit.not-an-auditor``: the account or the database user is not authorised.
        AxisError: ``audit.no-reason``: no reason is given.
        AxisError: ``admin.not-permitted``: nobody is named as auditor, and the account has no role.
    """
    if not why.strip():
        raise AxisError("audit.no-reason")
    is_console, who = who is not None, who or get_os_account()
    if settings.people and who not in settings.people:
        raise AxisError("audit.not-an-auditor", who=who, due="[audit] people")
    if not settings.role:
        account = find_account(connection, who) if is_console and not settings.people else None
        is_auditor = account is not None and account.kind == "auditor" and not account.removed_at
        if not (settings.people or is_auditor):
            invocation = AdminCommand(
                who=who, role=AdminRole.READER, command="audit", arguments={}, is_console=is_console
            )
            require_role(connection, invocation)
        return AuditorIdentity(who=who, why=why, user="")
    privileges: RoleMembership = select_role_membership(connection, settings.role)
    if not privileges.has_role or privileges.is_superuser:
        raise AxisError("audit.not-an-auditor", who=privileges.user, due=settings.role)
    return AuditorIdentity(who=who, why=why, user=privileges.user)


def create_export_sealer(settings: Settings) -> EntrySealer:
    """Create the ``EntrySealer`` that is used to record audit exports in the ledger.

    Raises:
        AxisError: the key cannot be used.
    """
    return EntrySealer(
        read_key_file(settings.path(settings.audit.salt_key or settings.notary.salt_key))
    )


def record_audit_export(
    connection: sa.Connection,
    sealer: EntrySealer,
    auditor: AuditorIdentity,
    *,
    digest: bytes,
    facts: Mapping[str, str | int],
    now: datetime,
) -> UUID:
    """Record in the ledger that an auditor received an export, and return the entry's id.

    The operation is idempotent.

    Args:
        connection: the database.
        sealer: makes the entry.
        auditor: the recipient of the export.
        digest: SHA-256 of the manifest, or of the report.
        facts: further public facts, such as the number of rows.
        now: the current time.
    """
    name = f"{digest.hex()}{auditor.who}\0{auditor.why}"
    entry = LedgerEntry(
        event=LedgerEvent.LEDGER_EXPORT,
        at=now,
        package_id=uuid5(NAMESPACE_URL, name),
        system=auditor.user or None,
        who=auditor.who,
        why=auditor.why,
        facts={"sha256": digest.hex(), **facts},
    )
    insert_export_entry(connection, sealed := sealer.seal(entry))
    return sealed.entry_id

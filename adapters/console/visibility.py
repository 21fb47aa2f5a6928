"""Determine which documents and deliveries the signed-in user may see."""

from __future__ import annotations

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis.delivery.visibility import DocumentScope
from axis.services.accounts.console_accounts import ConsoleAccountKind


def build_document_scope(visit: ConsoleRequest) -> DocumentScope | None:
    """Return the scope of a viewer or a province account, or None for a national account."""
    if visit.person.kind is ConsoleAccountKind.VIEWER:
        return DocumentScope.for_office(visit.person.office_id or "")
    province = visit.scope
    if province is None:
        return None
    directory = get_current_directory(visit)
    owned = (key for key in directory.get_systems() if province.owns_system(directory, key))
    return DocumentScope(office_ids=province.office_ids, system_ids=frozenset(owned))


def get_recipient_limit(visit: ConsoleRequest) -> frozenset[str] | None:
    """Return the offices whose incoming deliveries the user manages, or None for all offices."""
    return visit.scope.office_ids if visit.scope else None

"""Determine which documents and deliveries the signed-in user may see."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis.delivery.visibility import DocumentScope
from axis.directory.snapshot import Directory
from axis.services.accounts.console_accounts import ConsoleAccountKind


def build_document_scope(visit: ConsoleRequest) -> DocumentScope | None:
    """Return the scope of a viewer or a province account, or None for a national account."""
    if visit.person.kind is ConsoleAccountKind.VIEWER:
        return DocumentScope.for_office(visit.person.office_id or "")
    province = visit.scope
    if province is None:
        return None
    offices = _index_offices_by_system(get_current_directory(visit))
    owned = (key for key, served in offices.items() if served <= province.office_ids)
    return DocumentScope(office_ids=province.office_ids, system_ids=frozenset(owned))


@lru_cache(maxsize=1)
def _index_offices_by_system(directory: Directory) -> Mapping[str, set[str]]:
    """Return the offices that each system has ever served. This reads the whole directory."""
    offices: dict[str, set[str]] = {}
    for record in directory.iter_records():
        for acting in record.actings:
            offices.setdefault(acting.system_id, set()).add(record.office_id)
    return offices


def get_recipient_limit(visit: ConsoleRequest) -> frozenset[str] | None:
    """Return the offices whose incoming deliveries the user manages, or None for all offices."""
    return visit.scope.office_ids if visit.scope else None

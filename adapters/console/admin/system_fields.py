"""Fields, links and lookups that the forms for systems, certificates and enrollments share."""

from __future__ import annotations

from datetime import UTC, date, datetime, time
from typing import Final

from adapters.console.admin.forms import FormField
from adapters.console.admin.office_fields import build_office_field
from adapters.console.admin.system_access import list_managed_systems
from adapters.console.naming import get_current_directory, make_system_name_lookup
from adapters.console.request import ConsoleRequest
from axis import VIETNAM_TIMEZONE
from axis.bilingual import VietnameseFirstText, localize
from axis.directory.values import Office, System

_MAX_SUGGESTIONS: Final = 500


def suggest_systems(request: ConsoleRequest) -> list[tuple[str, str]]:
    """Return the ids and names of the account's systems, or nothing if there are too many."""
    managed = list_managed_systems(request)
    name = make_system_name_lookup(get_current_directory(request))
    return [] if len(managed) > _MAX_SUGGESTIONS else [(key, name(key)) for key in sorted(managed)]


SYSTEM_LABEL: Final = VietnameseFirstText.from_text(localize("System id"))
OFFICE_LABEL: Final = VietnameseFirstText.from_text(localize("Office code", context="form field"))
SYSTEM_FIELD: Final = FormField("system_id", SYSTEM_LABEL, suggest=suggest_systems)
OFFICE_FIELD: Final = build_office_field("office", OFFICE_LABEL)


def require_own_office(request: ConsoleRequest, code: str, start: datetime | None = None) -> Office:
    """Return the office of the account's scope that has a code now, or else at ``start``."""
    directory = get_current_directory(request)
    office = directory.find(code, request.now) or directory.require_office(
        code, start or request.now
    )
    if request.scope is not None:
        request.scope.require_offices([office.office_id])
    return office


def get_day_start(day: date | None) -> datetime | None:
    """Return the time at which a day begins in Vietnam."""
    return datetime.combine(day, time(), VIETNAM_TIMEZONE).astimezone(UTC) if day else None


def format_system(system: System) -> str:
    """Return a system's name and id."""
    return f"{system.name} ({system.system_id})" if system.name else system.system_id


def build_system_link(request: ConsoleRequest, system_id: str) -> tuple[str, str]:
    """Return the link to a system's page."""
    text = request.say("View the system {system_id}", system_id=system_id)
    return text, request.link(f"/systems/{system_id}")

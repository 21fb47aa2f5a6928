"""Look up display names of offices and systems in the process's cached directory."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import NamedTuple

from adapters.console.request import ConsoleRequest
from axis.directory.snapshot import Directory
from axis.services.peers.links import list_vxp_links


class OfficeLabel(NamedTuple):
    """An office's code and name."""

    code: str
    name: str

    def __str__(self) -> str:
        return f"{self.name} ({self.code})" if self.name else self.code


def get_current_directory(visit: ConsoleRequest) -> Directory:
    """Return the current office directory.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    return visit.installation.offices.current().directory


def is_province_axis(visit: ConsoleRequest) -> bool:
    """Return whether this installation is a province's own, below the national axis."""
    if visit.installation.settings.console.province:
        return True
    return bool(list_vxp_links(visit.installation.engine))


def make_office_lookup_by_code(directory: Directory, at: datetime) -> Callable[[str], OfficeLabel]:
    """Return a function that looks up an office's name by its code.

    If no office has the code at the given time, the last office that had it is used.
    """

    def name(code: str) -> OfficeLabel:
        office = directory.find(code, at)
        if office is None:
            holders = directory.get_code_holders(code)
            office = directory.get_office(holders[-1].office_id, at) if holders else None
        return OfficeLabel(code, office.name if office else "")

    return name


def make_visible_office_lookup(
    visit: ConsoleRequest, directory: Directory, at: datetime
) -> Callable[[str], OfficeLabel]:
    """Return a lookup by office id that does not name the offices outside the user's province."""
    name, scope = make_office_lookup_by_id(directory, at), visit.scope
    current = get_current_directory(visit)
    hidden = OfficeLabel(visit.say("an office outside the province"), "")

    def name_if_visible(office_id: str) -> OfficeLabel:
        # An office that the current directory lacks is one that the user is adding.
        is_foreign = scope is not None and office_id not in scope
        return hidden if is_foreign and current.get_record(office_id) else name(office_id)

    return name_if_visible


def make_system_name_lookup(directory: Directory) -> Callable[[str], str]:
    """Return a function that maps a system id to the system's display name."""

    def name(system_id: str) -> str:
        system = directory.get_system(system_id)
        return (system.name if system else "") or system_id

    return name


def make_office_lookup_by_id(directory: Directory, at: datetime) -> Callable[[str], OfficeLabel]:
    """Return a function that maps an office id to the office's code and name."""

    def name(office_id: str) -> OfficeLabel:
        office = directory.get_office(office_id, at)
        return OfficeLabel(office.code, office.name) if office else OfficeLabel(office_id, "")

    return name

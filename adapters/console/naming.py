"""Look up display names of offices and systems in the process's cached directory."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import NamedTuple

from adapters.console.request import Visit
from axis.directory.snapshot import Directory


class Named(NamedTuple):
    """An office's code and name."""

    code: str
    name: str

    def __str__(self) -> str:
        return f"{self.name} ({self.code})" if self.name else self.code


def directory_of(visit: Visit) -> Directory:
    """Return the current directory of offices.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    return visit.installation.offices.current().directory


def by_code(directory: Directory, at: datetime) -> Callable[[str], Named]:
    """Return a function that maps a code to the name of its current or last office."""

    def name(code: str) -> Named:
        office = directory.find(code, at)
        if office is None:
            holders = directory.holders(code)
            office = directory.office(holders[-1].office_id, at) if holders else None
        return Named(code, office.name if office else "")

    return name


def system_names(directory: Directory) -> Callable[[str], str]:
    """Return a function that maps a system id to the system's display name."""

    def name(system_id: str) -> str:
        system = directory.system(system_id)
        return (system.name if system else "") or system_id

    return name


def by_id(directory: Directory, at: datetime) -> Callable[[str], Named]:
    """Return a function that maps an office id to the office's code and name."""

    def name(office_id: str) -> Named:
        office = directory.office(office_id, at)
        return Named(office.code, office.name) if office else Named(office_id, "")

    return name

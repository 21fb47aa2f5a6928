"""Query the directory for offices at a given time, their history and recent changes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.directory.errors import OfficeUnknownError
from axis.directory.records import Record, office_at
from axis.directory.resolution import holder_at
from axis.directory.snapshot import Directory
from axis.directory.values import Office, State, System, micros
from axis.store.directory import load_directory, refresh_directory, touched_offices
from axis.store.directory_changes import Believed, history_of
from axis.store.engine import transaction

__all__ = [
    "Believed",
    "ChangedOffices",
    "OfficeDetails",
    "PlacedOffice",
    "changed_offices",
    "current_directory",
    "describe_office",
    "export_vn2025",
    "find_record",
    "list_offices",
    "office_history",
    "reload_offices",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacedOffice:
    """An office at a given time, with its parent office and the system that serves it."""

    office: Office
    parent: Office | None
    system: System | None


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeDetails:
    """An office at a given time, with its full record and accepted message types."""

    now: PlacedOffice
    record: Record
    accepts: Sequence[str]  #: the message types that it accepts, such as ``dossier/1``


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangedOffices:
    """The current directory, with the offices that changed since an earlier version."""

    directory: Directory
    versions: Mapping[str, int]  #: office id → the version that last changed the office


def current_directory(engine: sa.Engine) -> Directory:
    """Load the current directory, which takes seconds if it is large.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return load_directory(connection)


def list_offices(
    engine: sa.Engine,
    at: datetime,
    *,
    level: str | None = None,
    below: str | None = None,
    unconnected: bool = False,
) -> list[PlacedOffice]:
    """Return the offices that are active or suspended at a given time, in recorded order.

    ``level`` restricts them to one level, ``below`` to the subordinates of the office with this
    code, and ``unconnected`` to offices that no connected system serves.

    Raises:
        OfficeUnknownError: no office has or had the code ``below``.
        DatabaseUnavailableError: the database cannot be reached.
    """
    directory = current_directory(engine)
    under = None
    if below:
        under = set(_offices_below(directory, find_record(directory, below, at).office_id, at))
    offices = []
    for record in directory.records():
        office = office_at(record, micros(at))
        if (
            office.state not in (State.CLOSED, State.PLANNED)
            and level in (None, office.level)
            and (under is None or office.office_id in under)
        ):
            offices.append(_placed(directory, office, at))
    if unconnected:
        offices = [placed for placed in offices if not (placed.system and placed.system.connected)]
    return offices


def describe_office(engine: sa.Engine, code: str, at: datetime) -> OfficeDetails:
    """Return the details of the office that has a code at a given time, or last had it.

    Raises:
        OfficeUnknownError: no office has or had the code.
        DatabaseUnavailableError: the database cannot be reached.
    """
    from axis.store.types import load_types  # imports lxml, which other commands do not need

    with transaction(engine) as connection:
        directory = load_directory(connection)
        record = find_record(directory, code, at)
        types = load_types(connection)
    placed = _placed(directory, office_at(record, micros(at)), at)
    system_id = placed.system.system_id if placed.system else None
    return OfficeDetails(
        now=placed, record=record, accepts=types.accepts(record.office_id, system_id)
    )


def office_history(
    engine: sa.Engine, code: str, at: datetime, *, directory: Directory | None = None
) -> tuple[str, list[Believed]]:
    """Return the id of an office and all facts about it, in the order they were recorded.

    Corrected facts are included, and so are facts of other offices that name this office as
    successor. The office is found as in :func:`find_record`. The directory is loaded if the caller
    passes none.

    Raises:
        OfficeUnknownError: no office has or had the code.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if directory is None:
            directory = load_directory(connection)
        office_id = find_record(directory, code, at).office_id
        return office_id, history_of(connection, office_id)


def changed_offices(
    engine: sa.Engine, *, since: int = 0, directory: Directory | None = None
) -> ChangedOffices:
    """Return the offices that changed after a directory version, or all offices for 0.

    Changes are included up to the version of ``directory``, which is loaded if the caller passes
    none.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if directory is None:
            directory = load_directory(connection)
        versions = touched_offices(connection, since=since, until=directory.version)
    return ChangedOffices(directory=directory, versions=versions)


def reload_offices(engine: sa.Engine, known: Directory) -> ChangedOffices | None:
    """Return all offices if the directory has changed since the snapshot ``known``, else None.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = refresh_directory(connection, known)
        if directory is known:
            return None
        versions = touched_offices(connection, since=0, until=directory.version)
    return ChangedOffices(directory=directory, versions=versions)


def export_vn2025(engine: sa.Engine) -> Mapping[str, bytes]:
    """Rebuild the imported files of the 1 July 2025 reform from the current directory.

    The result maps file names to their contents.

    Raises:
        AxisError: ``directory.never-imported``: they were never imported.
        DatabaseUnavailableError: the database cannot be reached.
    """
    from axis.store import directory_source

    with transaction(engine) as connection:
        return directory_source.export_vn2025(connection)


def find_record(directory: Directory, code: str, at: datetime) -> Record:
    """Return the record of the office that has a code at a given time, or last had it.

    An office id is accepted instead of a code.

    Raises:
        OfficeUnknownError: no office has or had it.
    """
    fact = holder_at(directory.holders(code), micros(at))
    record = directory.record(fact.office_id if fact else code)
    if record is None:
        raise OfficeUnknownError(code=code, at=at.isoformat())
    return record


def _placed(directory: Directory, office: Office, at: datetime) -> PlacedOffice:
    parent = directory.office(office.parent_id, at) if office.parent_id else None
    system = directory.system_of(office.office_id, at)
    return PlacedOffice(office=office, parent=parent, system=system)


def _offices_below(directory: Directory, office_id: str, at: datetime) -> Iterator[str]:
    for child_id in directory.children(office_id, at):
        yield child_id
        yield from _offices_below(directory, child_id, at)

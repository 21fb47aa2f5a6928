"""Query the directory for offices at a given time, their history and recent changes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.directory.errors import OfficeUnknownError
from axis.directory.records import OfficeRecord, get_office_at
from axis.directory.resolution import find_code_holder
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeState, System, to_micros
from axis.store.directory import find_changed_offices, load_directory, refresh_directory
from axis.store.directory_changes import FactHistoryEntry, list_office_history
from axis.store.engine import open_read_connection, transaction

__all__ = [
    "FactHistoryEntry",
    "OfficeChangeSet",
    "OfficeDetails",
    "OfficeListing",
    "describe_office",
    "export_2025_reform_files",
    "find_office_record",
    "get_office_history",
    "list_changed_offices",
    "list_offices",
    "load_current_directory",
    "reload_offices",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeListing:
    """An office at a given time, with its parent office and the system that serves it."""

    office: Office
    parent: Office | None
    system: System | None


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeDetails:
    """An office at a given time, with its full record and accepted message types."""

    now: OfficeListing
    record: OfficeRecord
    accepts: Sequence[str]  #: the message types that it accepts, such as ``dossier/1``


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeChangeSet:
    """The current directory, with the offices that changed since an earlier version."""

    directory: Directory
    versions: Mapping[str, int]  #: office id → the version that last changed the office


def load_current_directory(engine: sa.Engine) -> Directory:
    """Load the current office directory, which can take several seconds.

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
    below_ids: Sequence[str] = (),
) -> list[OfficeListing]:
    """Return the offices that are active or suspended at a given time.

    Offices are listed in the order in which they were recorded. ``level`` restricts them to one
    level, ``below`` and ``below_ids`` to the subordinates of the offices with this code or these
    ids, and ``unconnected`` to offices that no connected system serves.

    Raises:
        OfficeUnknownError: no office has or had the code ``below``.
        DatabaseUnavailableError: the database cannot be reached.
    """
    directory = load_current_directory(engine)
    tops = [*below_ids, *([find_office_record(directory, below, at).office_id] if below else [])]
    under = {key for top in tops for key in _iter_subordinate_ids(directory, top, at)}
    offices = []
    for record in directory.iter_records():
        office = get_office_at(record, to_micros(at))
        if (
            office.state not in (OfficeState.CLOSED, OfficeState.PLANNED)
            and level in (None, office.level)
            and (not tops or office.office_id in under)
        ):
            offices.append(_build_office_listing(directory, office, at))
    if unconnected:
        offices = [placed for placed in offices if not (placed.system and placed.system.connected)]
    return offices


def describe_office(engine: sa.Engine, code: str, at: datetime) -> OfficeDetails:
    """Look up an office by its current or former code and return its details.

    Raises:
        OfficeUnknownError: no office has or had the code.
        DatabaseUnavailableError: the database cannot be reached.
    """
    from axis.store.types import (
        load_type_registry,  # imports lxml, which other commands do not need
    )

    with transaction(engine) as connection:
        directory = load_directory(connection)
        record = find_office_record(directory, code, at)
        types = load_type_registry(connection)
    placed = _build_office_listing(directory, get_office_at(record, to_micros(at)), at)
    system_id = placed.system.system_id if placed.system else None
    return OfficeDetails(
        now=placed, record=record, accepts=types.accepts(record.office_id, system_id)
    )


def get_office_history(
    engine: sa.Engine, code: str, at: datetime, *, directory: Directory | None = None
) -> tuple[str, list[FactHistoryEntry]]:
    """Return an office's id and its change history in the directory, oldest entry first.

    Corrected facts are included, and so are facts of other offices that name this office as
    successor. The office is found as in :func:`find_office_record`. The directory is loaded if the
    caller passes none.

    Raises:
        OfficeUnknownError: no office has or had the code.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if directory is None:
            directory = load_directory(connection)
        office_id = find_office_record(directory, code, at).office_id
        return office_id, list_office_history(connection, office_id)


def list_changed_offices(
    engine: sa.Engine, *, since: int = 0, directory: Directory | None = None
) -> OfficeChangeSet:
    """Return the offices that have changed since a given directory version.

    Version 0 returns all offices. Changes are included up to the version of ``directory``, which is
    loaded if the caller passes none.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    if directory is None:
        with transaction(engine) as connection:
            directory = load_directory(connection)
    with open_read_connection(engine) as connection:
        versions = find_changed_offices(connection, since=since, until=directory.version)
    return OfficeChangeSet(directory=directory, versions=versions)


def reload_offices(engine: sa.Engine, known: Directory) -> OfficeChangeSet | None:
    """Update a snapshot and list the offices that changed, or return None if it is current.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        directory = refresh_directory(connection, known)
        if directory is known:
            return None
        versions = find_changed_offices(connection, since=known.version, until=directory.version)
    return OfficeChangeSet(directory=directory, versions=versions)


def export_2025_reform_files(engine: sa.Engine) -> Mapping[str, bytes]:
    """Export the current directory as the import files for the July 2025 administrative reform.

    The result maps file names to their contents.

    Raises:
        AxisError: ``directory.never-imported``: they were never imported.
        DatabaseUnavailableError: the database cannot be reached.
    """
    from axis.store import directory_source

    with transaction(engine) as connection:
        return directory_source.export_vn2025_files(connection)


def find_office_record(directory: Directory, code: str, at: datetime) -> OfficeRecord:
    """Look up an office's directory record by its current or former code.

    An office id is accepted instead of a code.

    Raises:
        OfficeUnknownError: no office has or had it.
    """
    fact = find_code_holder(directory.get_code_holders(code), to_micros(at))
    record = directory.get_record(fact.office_id if fact else code)
    if record is None:
        raise OfficeUnknownError(code=code, at=at.isoformat())
    return record


def _build_office_listing(directory: Directory, office: Office, at: datetime) -> OfficeListing:
    parent = directory.get_office(office.parent_id, at) if office.parent_id else None
    system = directory.get_office_system(office.office_id, at)
    return OfficeListing(office=office, parent=parent, system=system)


def _iter_subordinate_ids(directory: Directory, office_id: str, at: datetime) -> Iterator[str]:
    for child_id in directory.iter_children(office_id, at):
        yield child_id
        yield from _iter_subordinate_ids(directory, child_id, at)

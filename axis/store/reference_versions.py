"""Read the versions of all reference data in one query, as the relay does for every batch."""

from __future__ import annotations

from typing import Final

import sqlalchemy as sa

from axis.store.bulk import is_postgresql, run_frequent_statement
from axis.store.revocation import RevocationVersions
from axis.store.tables.directory import DIRECTORY_VERSION
from axis.store.tables.trust import REVOCATION_VERSION, TRUST_VERSION
from axis.store.tables.types import TYPE_CHANGE

_COUNTERS: Final = (
    DIRECTORY_VERSION.c.version,
    TRUST_VERSION.c.version,
    TYPE_CHANGE.c.version,
    REVOCATION_VERSION.c.crls,
    REVOCATION_VERSION.c.responses,
)
_SELECT_VERSIONS: Final = "select " + ", ".join(  # noqa: S608  constants only
    f"(select {each.name} from {each.table.name})"  # noqa: S608  constants only
    for each in _COUNTERS
)


def select_all_versions(
    connection: sa.Connection,
) -> tuple[tuple[int, int, int], RevocationVersions]:
    """Return the versions of the directory, certificates and types, and of the revocation data.

    A version is 0 if there is no data yet.
    """
    if is_postgresql(connection):
        (row,) = run_frequent_statement(connection, _SELECT_VERSIONS)
    else:
        row = connection.exec_driver_sql(_SELECT_VERSIONS).one()
    directory, registry, types, crls, responses = (version or 0 for version in row)
    return (directory, registry, types), RevocationVersions(crls, responses)


def select_reference_versions(connection: sa.Connection) -> tuple[int, int, int]:
    """Return the versions of the directory, certificates and message types (0 if empty).

    This function is part of the released API. The relay uses :func:`select_all_versions`.
    """
    return select_all_versions(connection)[0]

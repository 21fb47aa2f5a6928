"""List and change groups, which are named lists of recipients, and find their members."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime

import sqlalchemy as sa

from axis.directory.codes import split_codes
from axis.directory.column_names import OFFICE_COLUMNS
from axis.directory.groups import OfficeGroups, expand_group
from axis.directory.values import GroupFact, Office
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector, TableRefusedError
from axis.formats.reading import ParsedTable, read_uploaded_table
from axis.store.directory import load_directory
from axis.store.directory_groups import load_office_groups, save_office_group
from axis.store.engine import transaction

__all__ = [
    "collect_member_codes",
    "list_group_members",
    "list_groups",
    "load_groups",
    "read_group_members",
    "save_office_group",
]


def read_group_members(data: bytes, *, source: str) -> ParsedTable:
    """Parse a table of office codes, such as the output of ``axis office export``.

    Raises:
        TableRefusedError: it has no column of codes, or a line cannot be read.
    """
    problems = TableErrorCollector()
    names = {"code": OFFICE_COLUMNS["code"]}
    table = read_uploaded_table(data, problems, required=("code",), names=names)
    if not table.lines and not problems:
        problems.add(AxisError("table.no-lines"))
    if problems:
        raise TableRefusedError.from_problems(problems.sorted(), source=source)
    return table


def collect_member_codes(texts: Iterable[str], table: ParsedTable | None) -> list[str]:
    """Return the distinct office codes in some lists of codes and in a table of members."""
    listed = [line.cells["code"] for line in table.lines] if table else []
    return list(dict.fromkeys(code for text in (*texts, *listed) for code in split_codes(text)))


def load_groups(engine: sa.Engine) -> OfficeGroups:
    """Return all group definitions with their added and excluded members.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return load_office_groups(connection)


def list_groups(engine: sa.Engine) -> list[GroupFact]:
    """Return all past, current and future group definitions, ordered by id and time.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    return sorted(load_groups(engine).groups, key=lambda group: (group.group_id, group.start))


def list_group_members(engine: sa.Engine, group_id: str, at: datetime) -> list[Office]:
    """Return the offices that are members of a group at a given time.

    Raises:
        GroupUnknownError: the group does not exist then.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory, groups = load_directory(connection), load_office_groups(connection)
    return expand_group(directory, groups, group_id, at)

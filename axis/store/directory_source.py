"""Import and export the data files of Vietnam's administrative reform of 1 July 2025.

The three files list the provinces, the communes and their successions.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.directory.change import DirectoryChange
from axis.directory.completion import plan_adoption
from axis.directory.errors import DirectoryRefusedError
from axis.directory.records import get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import CodeFact
from axis.directory.vn2025 import (
    COLUMNS_BY_FILE,
    COMMUNES_FILE,
    COMMUNES_LEGAL_BASIS,
    PROVINCES_FILE,
    SUCCESSION_FILE,
    ReformDataFiles,
    read_reform_files,
)
from axis.directory.vn2025_export import (
    ImportedSourceRow,
    encode_csv_rows,
    export_reform_rows,
    iter_source_rows,
)
from axis.directory.vn2025_facts import derive_province_key, iter_reform_facts
from axis.errors import AxisError, ErrorLocation
from axis.formats.problems import TableErrorCollector
from axis.store.directory import load_directory
from axis.store.directory_changes import (
    ProgressCallback,
    ignore_progress,
    insert_directory_change,
    lock_directory,
)
from axis.store.engine import transaction
from axis.store.tables.directory import DIRECTORY_SOURCE


@dataclass(frozen=True, slots=True, kw_only=True)
class ReformImportResult:
    """The result of importing the province, commune and succession files."""

    provinces: int
    communes: int
    edges: int
    facts: int  #: recorded by this import; 0 if the files were imported before
    explained: Mapping[str, int]
    version: int


def import_vn2025_files(
    engine: sa.Engine,
    contents: Mapping[str, bytes],
    *,
    by: str,
    at: datetime,
    dry_run: bool,
    progress: ProgressCallback = ignore_progress,
) -> ReformImportResult:
    """Import the 2025 province, commune and succession files in one transaction.

    Repeating the import has no effect.

    Raises:
        DirectoryRefusedError: the files contradict themselves, the directory or an earlier import.
            Every problem is listed with its file, line and column.
    """
    problems = TableErrorCollector()
    files = read_reform_files(contents, problems)
    _raise_if_problems(problems)
    with transaction(engine) as connection:
        version = lock_directory(connection)
        known = _list_source_lines(connection)
        change, ids = DirectoryChange(), dict[str, str]()
        if known:
            base = load_directory(connection, version=max(since for since, _ in known))
            _compare_with_earlier_import(base, [source for _, source in known], files, problems)
        else:
            directory = load_directory(connection, version=version)
            codes = (line.cells["old_h_code"] for line in files.provinces)
            provinces = {derive_province_key(code): code for code in codes}
            change, ids = plan_adoption(directory, iter_reform_facts(files), provinces)
            _report_duplicate_codes(directory, change, problems)
        _raise_if_problems(problems)
        if change and not dry_run:
            version = insert_directory_change(
                connection,
                change,
                kind="import-vn2025",
                by=by,
                at=at,
                legal_basis=COMMUNES_LEGAL_BASIS,
                facts=dict(files.explained),
                progress=progress,
            )
            rows = iter_source_rows(directory.advance(change, version), files, ids)
            _insert_source_lines(connection, rows, version)
    return ReformImportResult(
        provinces=len(files.provinces),
        communes=len(files.communes),
        edges=len(files.succession),
        facts=len(change.added),
        explained=dict(files.explained),
        version=version,
    )


def export_vn2025_files(connection: sa.Connection) -> dict[str, bytes]:
    """Export the directory as the 2025 province, commune and succession files, keyed by name.

    Raises:
        AxisError: ``directory.never-imported``: the files were never imported.
    """
    sources = [source for _, source in _list_source_lines(connection)]
    if not sources:
        raise AxisError("directory.never-imported")
    rows = export_reform_rows(load_directory(connection), sources)
    return {name: encode_csv_rows(columns, rows[name]) for name, columns in COLUMNS_BY_FILE.items()}


def _compare_with_earlier_import(
    base: Directory,
    known: Sequence[ImportedSourceRow],
    files: ReformDataFiles,
    problems: TableErrorCollector,
) -> None:
    """Report the lines in the given files that differ from the earlier import."""
    lines = {
        PROVINCES_FILE: files.provinces,
        COMMUNES_FILE: files.communes,
        SUCCESSION_FILE: files.succession,
    }
    for name, before in export_reform_rows(base, known).items():
        current = lines[name]
        for row, line in zip(before, current, strict=False):
            for column, cell in line.cells.items():
                if row.get(column) != cell:
                    problems.add(
                        AxisError(
                            "directory.contradiction",
                            place=line.place(column),
                            file=name,
                            column=column,
                            got=cell,
                            expected=row.get(column, ""),
                        )
                    )
        if len(before) != len(current):
            problems.add(
                AxisError(
                    "directory.contradiction",
                    place=ErrorLocation(line=min(len(before), len(current)) + 2),
                    file=name,
                    column="the number of lines",
                    got=len(current),
                    expected=len(before),
                )
            )


def _report_duplicate_codes(
    directory: Directory, change: DirectoryChange, problems: TableErrorCollector
) -> None:
    for fact in change.added:
        if not isinstance(fact, CodeFact):
            continue
        for holder in directory.get_code_holders(fact.code):
            if holder in change.retired:
                continue
            record = directory.get_record(holder.office_id)
            name = get_name_at(record, holder.start) if record else ""
            problems.add(
                AxisError(
                    "directory.code-taken", code=fact.code, name=name, office_id=holder.office_id
                )
            )


def _raise_if_problems(problems: TableErrorCollector) -> None:
    if problems:
        raise DirectoryRefusedError.from_problems(problems.sorted(), source="the files")


def _list_source_lines(connection: sa.Connection) -> list[tuple[int, ImportedSourceRow]]:
    c = DIRECTORY_SOURCE.c
    rows = connection.execute(
        sa.select(c.file, c.line, c.cells, c.since_version)
        .where(c.file.in_(list(COLUMNS_BY_FILE)))
        .order_by(c.file, c.line)
    )
    return [
        (
            row.since_version,
            ImportedSourceRow(
                file=row.file,
                line=row.line,
                offices=row.cells["offices"],
                rest=row.cells["rest"],
            ),
        )
        for row in rows
    ]


def _insert_source_lines(
    connection: sa.Connection, sources: Iterable[ImportedSourceRow], version: int
) -> None:
    connection.execute(
        sa.insert(DIRECTORY_SOURCE),
        [
            {
                "file": source.file,
                "line": source.line,
                "cells": {"offices": dict(source.offices), "rest": dict(source.rest)},
                "since_version": version,
            }
            for source in sources
        ],
    )

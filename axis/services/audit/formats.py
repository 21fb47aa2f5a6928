"""Write rows as CSV, JSON Lines, Parquet or XLSX with bounded memory."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, islice
from pathlib import Path
from typing import Final

import msgspec

from axis.errors import Lang
from axis.formats import writing
from axis.services.audit.export_xlsx import write_readable_xlsx
from axis.services.audit.rows import EXPORT_COLUMNS, READABLE_COLUMNS, ExportRow

_BATCH_ROWS: Final = 5_000
_INTEGER_COLUMNS: Final = frozenset(("log", "index"))


@dataclass(frozen=True, slots=True, kw_only=True)
class ExportLayout:
    """The presentation of an export's files."""

    #: the language of the readable columns; None for an export that was begun without them
    lang: Lang | None
    notes: Sequence[str] = ()  #: lines above the table of a workbook

    @property
    def columns(self) -> Mapping[str, str]:
        """The names and headings of the columns."""
        return {**EXPORT_COLUMNS, **READABLE_COLUMNS} if self.lang else EXPORT_COLUMNS


def write_csv(path: Path, rows: Iterable[ExportRow], layout: ExportLayout) -> None:
    """Write rows to a UTF-8 CSV file with a byte order mark.

    Spreadsheet programs need the mark to display Vietnamese correctly.
    """
    with path.open("w", encoding="utf-8-sig", newline="") as file:
        columns = layout.columns
        cells = ([row[name] for name in columns] for row in rows)
        writing.write_csv(file, chain([columns.values()], cells))


def write_jsonl(path: Path, rows: Iterable[ExportRow], layout: ExportLayout) -> None:
    """Write one JSON object per line, with the column names as keys."""
    names = [*sorted(EXPORT_COLUMNS), *(READABLE_COLUMNS if layout.lang else ())]
    with path.open("wb") as file:
        file.writelines(
            msgspec.json.encode({name: row[name] for name in names}) + b"\n" for row in rows
        )


def write_parquet(path: Path, rows: Iterable[ExportRow], layout: ExportLayout) -> None:
    """Write rows to a Parquet file.

    The Vietnamese headings are stored in the column metadata.
    """
    from arro3.core import Array, DataType, Field, RecordBatch, RecordBatchReader, Schema
    from arro3.io import write_parquet as write

    types = {
        name: DataType.int64() if name in _INTEGER_COLUMNS else DataType.utf8()
        for name in layout.columns
    }
    schema = Schema(
        [
            Field(name, types[name], nullable=True, metadata={"title": heading})
            for name, heading in layout.columns.items()
        ]
    )
    failures: list[BaseException] = []

    def batches() -> Iterator[RecordBatch]:
        source = iter(rows)
        try:
            while batch := list(islice(source, _BATCH_ROWS)):
                columns = [Array([row[name] for row in batch], types[name]) for name in types]
                yield RecordBatch.from_arrays(columns, schema=schema)
        except BaseException as error:
            failures.append(error)
            raise

    reader = RecordBatchReader.from_batches(schema, batches())
    try:
        write(reader, path, compression="zstd(1)", max_row_group_size=_BATCH_ROWS)
    except Exception:
        if failures:  # the library wraps exceptions from the row iterator, even KeyboardInterrupt
            raise failures[0] from None
        raise


def write_xlsx(path: Path, rows: Iterable[ExportRow], layout: ExportLayout) -> None:
    """Write an Excel workbook with one sheet."""
    if layout.lang:
        write_readable_xlsx(path, rows, lang=layout.lang, notes=layout.notes)
        return
    cells = ([row[name] for name in EXPORT_COLUMNS] for row in rows)
    with writing.create_workbook(str(path), constant_memory=True) as book:
        writing.write_sheet(book, "Sổ cái", list(EXPORT_COLUMNS.values()), cells)


ExportWriter = Callable[[Path, Iterable[ExportRow], ExportLayout], None]

EXPORT_WRITERS: Final[Mapping[str, ExportWriter]] = {
    "csv": write_csv,
    "jsonl": write_jsonl,
    "parquet": write_parquet,
    "xlsx": write_xlsx,
}

"""Write the hourly statistics to a CSV, JSON Lines or XLSX file with bounded memory."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import cache
from itertools import chain, count, islice
from pathlib import Path
from typing import Final

import msgspec
import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize, untranslated
from axis.durable import replace_durably
from axis.errors import AxisError, Lang
from axis.formats.writing import create_workbook, write_csv, write_sheet
from axis.services.reports.columns import LEVEL_NAMES
from axis.services.reports.statistics.feed import (
    FEED_COLUMNS,
    Row,
    StatisticsGrouping,
    get_row_values,
)
from axis.store.engine import transaction
from axis.store.types import load_type_registry

#: Further rows continue on another sheet, because a sheet has at most 1,048,576 rows.
MAX_SHEET_ROWS: Final = 1_000_000
#: The heading and the width of each column, in the order of the feed.
_SHEET_COLUMNS: Final[Mapping[str, tuple[BilingualText, int]]] = {
    "hour": (localize("Start of hour (Vietnam time)"), 20),
    "level": (localize("Level"), 14),
    "office": (localize("Office code"), 16),
    "name": (localize("Office"), 48),
    "type": (localize("Message type"), 26),
    "sent": (localize("Packages accepted"), 13),
    "refused": (localize("Packages refused"), 13),
    "came": (localize("Deliveries created"), 14),
    "express": (localize("Urgent or status"), 12),
    "confirmed": (localize("Confirmed"), 14),
    "ended": (localize("Ended unconfirmed"), 16),
    "waiting": (localize("Pending"), 12),
}


def write_statistics_file(
    engine: sa.Engine,
    path: Path,
    rows: Iterable[Row],
    *,
    form: str,
    by: StatisticsGrouping,
    period: tuple[datetime, datetime],
    area: str = "",
    operator: str = "",
    lang: Lang,
) -> None:
    """Write statistics rows to a file, which is replaced only when it is complete.

    Args:
        engine: the database, for the names of the message types.
        path: the file.
        rows: the rows; read only once.
        form: ``csv`` or ``json`` for the values of the feed, or ``xlsx`` for human readers.
        by: the grouping of the rows.
        period: the start and the exclusive end, for the title.
        area: the name of the selected office or province, for the title.
        operator: the body that operates the axis, for the title.
        lang: the language of a workbook.

    Raises:
        AxisError: ``report.file-unwritable``: no disk space or no permission.
    """
    partial = path.with_name(f".{path.name}.partial")
    try:
        partial.touch()  # fail before the rows are counted
        if form == "xlsx":
            above = [*_describe_statistics(period, lang), *filter(None, (area, operator))]
            _write_workbook(partial, _iter_cells(engine, rows, lang), by, above, lang)
        elif form == "csv":
            with partial.open("w", encoding="utf-8-sig", newline="") as text:
                write_csv(text, chain([FEED_COLUMNS], map(get_row_values, rows)))
        else:
            with partial.open("wb") as file:
                file.writelines(msgspec.json.encode(row) + b"\n" for row in rows)
        replace_durably(partial, path)
    except OSError as error:
        reason = error.strerror or str(error)
        raise AxisError("report.file-unwritable", path=str(path), reason=reason) from error
    finally:
        with suppress(OSError):
            partial.unlink()


def _describe_statistics(period: tuple[datetime, datetime], lang: Lang) -> list[str]:
    since, until = (f"{at.astimezone(VIETNAM_TIMEZONE):%H:%M %d/%m/%Y}" for at in period)
    title = localize("Hourly statistics")
    times = localize("From {since} to {until} (Vietnam time, UTC+7)", since=since, until=until)
    return [title.in_language(lang), times.in_language(lang)]


def _iter_cells(engine: sa.Engine, rows: Iterable[Row], lang: Lang) -> Iterator[dict[str, object]]:
    with transaction(engine) as connection:
        types = load_type_registry(connection)

    @cache
    def name_type(name: str) -> str:
        known = types.named(name)
        return known[0].name.in_language(lang) if known else name

    for row in rows:
        hour = datetime.fromisoformat(row.hour).astimezone(VIETNAM_TIMEZONE)
        yield dict(zip(FEED_COLUMNS, get_row_values(row), strict=True)) | {
            "hour": hour.replace(tzinfo=None),
            "level": LEVEL_NAMES.get(row.level, untranslated("")).in_language(lang),
            "type": name_type(row.type),
        }


def _write_workbook(
    path: Path,
    rows: Iterator[dict[str, object]],
    by: StatisticsGrouping,
    above: Sequence[str],
    lang: Lang,
) -> None:
    omitted = ("office", "name") if by is StatisticsGrouping.LEVEL else ()
    columns = {name: column for name, column in _SHEET_COLUMNS.items() if name not in omitted}
    cells = ([row[name] for name in columns] for row in rows)
    title = localize("Statistics", context="report").in_language(lang)
    with create_workbook(str(path), constant_memory=True) as book:
        for number in count(1):
            first = list(islice(cells, 1))
            if not first and number > 1:
                break
            write_sheet(
                book,
                title if number == 1 else f"{title} {number}",
                [heading.in_language(lang) for heading, _ in columns.values()],
                chain(first, islice(cells, MAX_SHEET_ROWS - 1)),
                above=above,
                widths=[width for _, width in columns.values()],
                printed=len(columns),
                problem_columns=[list(columns).index("refused")],
            )

"""Measure the statistics: ``python -m tests.services.reports.statistics.measure [N]``.

Fills a private PostgreSQL with a month of N deliveries, 6,000 offices, 3.6 addressees each, in four
message types; then asks as an operations centre does, and counts one day at 17:00.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TypeVar

import sqlalchemy as sa

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.directory.snapshot import Directory
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.registry import TypeVersionState
from axis.services.reports.days import get_daily_report
from axis.services.reports.periods import PeriodKind, parse_period
from axis.services.reports.statistics.feed import (
    Row,
    StatisticsGrouping,
    format_statistics_csv,
    load_hourly_statistics,
)
from axis.store.directory import load_directory
from axis.store.engine import open_engine, transaction
from axis.store.migrate import upgrade_schema
from axis.store.statistics import MAX_PERIOD_ALL_OFFICES
from axis.store.types import save_message_type, update_type_state
from tests.services.reports.measure import DELIVERIES, PACKAGES

T = TypeVar("T")

MONTH = "2026-10"
TYPES = ("dossier", "report", "task")
OFFICES = """
insert into office (office_id, kind, since_version)
select 'o' || i, 'committee', 1 from generate_series(0, 5999) i
"""
STANDINGS = """
insert into office_standing (office_id, level, state, since_version)
select 'o' || i,
  case when i < 100 then 'central' when i < 1000 then 'provincial' else 'commune' end, 'active', 1
from generate_series(0, 5999) i
"""
CODES = """
insert into office_code (office_id, code, scheme, since_version)
select 'o' || i, 'o' || i, 'qd20', 1 from generate_series(0, 5999) i
"""
VERSION = "update directory_version set version = 1"
#: Of a hundred packages 60 are dossiers, 5 reports, 5 tasks; what tasks ask is due in ten days.
KINDS = """
update package set kind = case when n < 60 then 'dossier' when n < 65 then 'report' else 'task' end
from (select id as i, abs(hashtext(id::text)::bigint) % 100 as n from package) of
where id = i and n < 70
"""
MESSAGES = """
insert into message (package_id, type, version, sender_office, step, order_key, revision, content,
  due_at)
select id, kind, '1', sender_office, case kind when 'task' then 'assign' when 'report' then
  'request' else 'state' end, id::text, 1, digest, case when kind <> 'dossier' then
  date_trunc('day', decided_at, '+07') + interval '10 days 17 hours' end
from package where kind <> 'document'
"""
STORIES = "insert into story select package_id, type, order_key from message"


def main(deliveries: int) -> None:
    """Print how long each question takes."""
    with TemporaryDirectory() as folder, PrivatePostgreSQL(Path(folder) / "pg") as server:
        engine = open_engine(server.url)
        upgrade_schema(engine)
        end = datetime.fromisoformat(f"{MONTH}-30T12:00+07:00")
        with transaction(engine) as connection:
            for name in TYPES:
                save_message_type(
                    connection,
                    name,
                    "1",
                    read_type_files(get_bundled_type_folder(name, "1")),
                    at=end,
                )
                update_type_state(connection, name, "1", TypeVersionState.ACTIVE, at=end)
        begin = time.perf_counter()
        with engine.begin() as connection:
            values = {"month": MONTH, "documents": round(deliveries / 3.6)}
            connection.execute(sa.text(PACKAGES), values)
            for statement in (
                OFFICES,
                STANDINGS,
                CODES,
                VERSION,
                KINDS,
                DELIVERIES,
                MESSAGES,
                STORIES,
            ):
                connection.execute(sa.text(statement))
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.execute(sa.text("vacuum analyze"))
        print(f"generated in {time.perf_counter() - begin:.0f} s", flush=True)
        with transaction(engine) as connection:
            directory = load_directory(connection)
        for what, span in (
            ("an hour", timedelta(hours=1)),
            ("a day", timedelta(days=1)),
            ("a month", timedelta(days=30)),
        ):
            _feed(engine, directory, what, end - span, span)
        day = parse_period(PeriodKind.DAILY, f"{MONTH}-20")
        report = _timed("17:00 of a day", lambda: get_daily_report(engine, day, now=day.end))
        sums: dict[str, list[int]] = {}
        for line in report.lines:
            mine = sums.setdefault(line.type, [0, 0, 0])
            counted = (line.tally.arose, line.tally.due, line.tally.late)
            sums[line.type] = [a + b for a, b in zip(mine, counted, strict=True)]
        print(f"  {len(report.lines)} rows; arose, due, late: {sums}")
        engine.dispose()


def _feed(
    engine: sa.Engine, directory: Directory, what: str, since: datetime, span: timedelta
) -> None:
    def rows(by: StatisticsGrouping, code: str | None = None) -> list[Row]:
        return load_hourly_statistics(
            engine, directory, since=since, until=since + span, by=by, code=code
        )

    found_rows = _timed(f"{what} by level", lambda: rows(StatisticsGrouping.LEVEL))
    print(f"  {len(found_rows)} rows, {sum(row.came for row in found_rows)} deliveries")
    if span <= MAX_PERIOD_ALL_OFFICES:
        found_rows = _timed(f"{what} by office", lambda: rows(StatisticsGrouping.OFFICE))
        size = len(_timed(f"{what} by office as CSV", lambda: format_statistics_csv(found_rows)))
        print(f"  {len(found_rows)} rows, {size / 1e6:.1f} MB")
    found_rows = _timed(f"{what} of one office", lambda: rows(StatisticsGrouping.OFFICE, "o17"))
    print(f"  {len(found_rows)} rows")


def _timed(what: str, work: Callable[[], T]) -> T:
    begin, cpu = time.perf_counter(), time.process_time()
    done = work()
    took, on_cpu = time.perf_counter() - begin, time.process_time() - cpu
    print(f"{what}: {took:.2f} s, of it Python {on_cpu:.2f} s", flush=True)
    return done


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000)

"""Measure the import, loading, look-ups and refresh of a large directory of offices.

The generated tree has the shape of the real directory of 123,000 offices: 34 provinces, their
departments, communes and the offices below. A third have two codes; a tenth were merged into
another.
"""

from __future__ import annotations

import gc
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import sqlalchemy as sa

from adapters.tools.bench.resource_usage import ResourceMonitor
from axis import VIETNAM_TIMEZONE
from axis.directory.change import DirectoryChange
from axis.directory.records import SnapshotFact
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    CodeFact,
    CodeScheme,
    NameFact,
    OfficeFact,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ParentFact,
    StandingFact,
    SuccessionFact,
    SuccessionKind,
    SystemFact,
    to_micros,
)
from axis.store.directory import load_directory, refresh_directory
from axis.store.directory_changes import insert_directory_change
from axis.store.engine import open_engine, transaction
from axis.store.tables import METADATA

DEFAULT_OFFICE_COUNT = 123_000
REFORM_TIME_US = to_micros(datetime(2025, 7, 1, tzinfo=VIETNAM_TIMEZONE))
TIME_AFTER_REFORM = datetime(2025, 7, 2, tzinfo=UTC)
_OFFICE_NAMES = (
    "Sở Nội vụ",
    "Ủy ban nhân dân xã Hòa Tiến",
    "Phòng Kinh tế",
    "Trường Tiểu học Kim Đồng",
)


def run_directory_bench(args: dict[str, Any]) -> dict[str, Any]:
    """Run the directory benchmark and return its results.

    Args:
        args: ``offices`` (default 123,000) and ``database_url`` (a database without tables;
            default: a SQLite file in a temporary folder).
    """
    offices = int(args.get("offices") or DEFAULT_OFFICE_COUNT)
    with tempfile.TemporaryDirectory(prefix="axis-bench-") as folder:
        url = args.get("database_url") or f"sqlite:///{folder}/directory.db"
        engine = open_engine(str(url))
        METADATA.create_all(engine)
        with ResourceMonitor({"bench": os.getpid()}) as watch:
            started = time.perf_counter()
            fill_directory(engine, offices)
            filled_s = time.perf_counter() - started
            results = {"offices": offices, "database": engine.dialect.name, "import_s": filled_s}
            results |= _measure_load(engine)
            used, series = watch.summarise_usage(units=offices), watch.build_series()
        engine.dispose()
        results |= _measure_memory(str(engine.url.render_as_string(hide_password=False)))
    rounded = {key: round(v, 3) if isinstance(v, float) else v for key, v in results.items()}
    return {**rounded, **used, "series": series, "wrong": []}


def generate_directory_facts(offices: int) -> Iterator[SnapshotFact]:
    """Yield directory records for the given number of synthetic offices and their systems."""
    provinces = 34
    keys: list[str] = []
    for number in range(provinces):
        yield SystemFact(f"s{number:02}", f"eOffice {number}", "amqp", "active", True)
    for number in range(offices):
        key = f"{number:020x}"
        province = number % provinces
        keys.append(key)
        yield OfficeFact(key, OfficeKind.COMMITTEE if number < 3400 else OfficeKind.DEPARTMENT)
        code = f"H{province + 1:02}" if number < provinces else f"H{province + 1:02}.{number}"
        level = OfficeLevel.PROVINCIAL if number < provinces else OfficeLevel.COMMUNE
        merged = number > provinces * 2 and number % 10 == 0
        end = REFORM_TIME_US if merged else MAX_TIMESTAMP
        yield StandingFact(key, level, OfficeState.ACTIVE, MIN_TIMESTAMP, end)
        yield NameFact(
            key, f"{_OFFICE_NAMES[number % 4]} {number}", False, MIN_TIMESTAMP, MAX_TIMESTAMP
        )
        yield CodeFact(key, code, CodeScheme.QD20, MIN_TIMESTAMP, end)
        if number % 3 == 0:
            old = f"{number // 100 % 1000:03}.{number % 100:02}.{number // 1000:02}.G{province:02}"
            yield CodeFact(key, f"{old}.{number}", CodeScheme.QCVN102, MIN_TIMESTAMP, end)
        if number >= provinces:
            yield ParentFact(
                key, keys[province if number < 3400 else number // 36], MIN_TIMESTAMP, end
            )
        yield ActingFact(key, f"s{province:02}", MIN_TIMESTAMP, MAX_TIMESTAMP)
        if merged:
            yield StandingFact(key, level, OfficeState.CLOSED, REFORM_TIME_US, MAX_TIMESTAMP)
            into = keys[number - 1]
            yield SuccessionFact(
                key, f"m{number}", SuccessionKind.MERGE, into, REFORM_TIME_US, "NQ 202/2025/QH15"
            )


def fill_directory(engine: sa.Engine, offices: int) -> None:
    """Insert the given number of synthetic offices into the directory."""
    with transaction(engine) as connection:
        change = DirectoryChange(added=tuple(generate_directory_facts(offices)))
        insert_directory_change(connection, change, kind="import", by="bench", at=TIME_AFTER_REFORM)


def _measure_load(engine: sa.Engine) -> dict[str, float]:
    with transaction(engine) as connection:
        started = time.perf_counter()
        directory = load_directory(connection)
        load_s = time.perf_counter() - started
    codes = [fact.code for record in directory.iter_records() for fact in record.codes]
    merged = [f.code for r in directory.iter_records() for f in r.codes if f.end == REFORM_TIME_US]
    results = {"load_s": load_s}
    for name, lookup_codes in (("resolve", codes), ("resolve_merged", merged)):
        best = float("inf")
        for _ in range(3):
            started = time.perf_counter()
            for code in lookup_codes:
                directory.resolve(code, TIME_AFTER_REFORM)
            best = min(best, (time.perf_counter() - started) / len(lookup_codes))
        results[f"{name}_us"] = best * 1e6
    office_ids = [record.office_id for record in directory.iter_records()]
    started = time.perf_counter()
    for office_id in office_ids:
        directory.get_office_system(office_id, TIME_AFTER_REFORM)
    results["system_of_us"] = (time.perf_counter() - started) / len(office_ids) * 1e6
    with transaction(engine) as connection:
        names = [directory.get_record(office_id).names[0] for office_id in office_ids[:100]]  # type: ignore[union-attr]
        renamed = tuple(NameFact(n.office_id, n.name + " A", False, n.start, n.end) for n in names)
        change = DirectoryChange(added=renamed, retired=tuple(names))
        insert_directory_change(connection, change, kind="rename", by="bench", at=TIME_AFTER_REFORM)
    with transaction(engine) as connection:
        started = time.perf_counter()
        refreshed = refresh_directory(connection, directory)
        results["refresh_100_changes_s"] = time.perf_counter() - started
        started = time.perf_counter()
        refresh_directory(connection, refreshed)
        results["refresh_unchanged_us"] = (time.perf_counter() - started) * 1e6
    return results


def _measure_memory(url: str) -> dict[str, float]:
    """Load the directory in a separate process and return the memory growth in MiB."""
    done = subprocess.run(
        [sys.executable, "-m", "adapters.tools.bench.directory", url],
        check=True,
        capture_output=True,
        text=True,
        cwd=Path(__file__).parents[3],
    )
    before, peak, after = (float(word) for word in done.stdout.split())
    return {"snapshot_mib": after - before, "snapshot_peak_mib": peak - before}


def _read_resident_mib() -> float:
    pages = int(Path("/proc/self/statm").read_text().split()[1])
    return pages * resource.getpagesize() / 2**20


def _print_memory_usage(url: str) -> None:
    engine = open_engine(url)
    with transaction(engine) as connection:
        connection.execute(sa.text("select 1"))
        gc.collect()
        before = _read_resident_mib()
        directory = load_directory(connection)
    gc.collect()
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    sys.stdout.write(f"{before} {peak} {_read_resident_mib()}\n")
    assert len(directory)  # noqa: S101  keeps the directory alive until the memory is read


if __name__ == "__main__":
    _print_memory_usage(sys.argv[1])

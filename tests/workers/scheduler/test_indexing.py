"""The scheduler updates the search index and the hourly counts."""

from __future__ import annotations

import asyncio
from datetime import timedelta
from pathlib import Path

import sqlalchemy as sa

from axis.ledger.entry import EntrySealer
from axis.settings import AlertSettings, SchedulerSettings, Settings
from axis.store.engine import transaction
from axis.store.lock import hold_role_lock
from axis.store.statistics import DOCUMENTS_BUCKET, list_hourly_traffic
from axis.workers.scheduler.process import SchedulerProcess
from axis.workers.scheduler.resting import ProbeSession
from tests.support.search_documents import NOW, Shelf


async def test_a_document_is_found_and_counted_while_the_clock_runs(
    sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    settings = Settings(
        home=str(tmp_path),
        clock=SchedulerSettings(interval_s=0.05),
        alerts=AlertSettings(every_s=0),
    )
    now = NOW + timedelta(minutes=1)
    clock = SchedulerProcess(sqlite_engine, settings, EntrySealer(b"k" * 32), clock=lambda: now)
    shelf = Shelf(sqlite_engine)
    shelf.put("V/v liên thông", "1/A")

    def counted() -> int:
        with transaction(sqlite_engine) as connection:
            rows = list_hourly_traffic(connection, since=NOW - timedelta(hours=1), until=now)
        return sum(row.deliveries for row in rows if row.bucket == DOCUMENTS_BUCKET)

    with hold_role_lock(sqlite_engine, "clock") as lock:
        tasks = clock._run_background_tasks(sqlite_engine, ProbeSession(lock))
        async with tasks, asyncio.timeout(120):
            while shelf.find("lien thong") != ["1/A"] or counted() != 1:
                await asyncio.sleep(0.05)
            shelf.put("Báo cáo mưa lũ", "2/A")
            while shelf.find("mua lu") != ["2/A"]:
                await asyncio.sleep(0.05)

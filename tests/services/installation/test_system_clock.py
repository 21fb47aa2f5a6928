"""A wrong clock is named, closes and deletes nothing, and has a way back."""

from __future__ import annotations

import json
from datetime import datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
import time_machine

from axis.services.deliveries.due import DeliveryScheduler
from axis.services.installation import system_clock
from axis.services.reports.statistics.counting import HourlyAggregator
from axis.store.engine import transaction
from axis.store.ledger import has_inbox_entries, list_logs
from axis.store.statistics import list_counted_hours
from axis.store.tables.delivery_tracking import SYSTEM_HEALTH
from tests.support.audit_files import START, WHY, History
from tests.support.documents import G22, H41
from tests.support.evidence import build_world

MINUTE, DAY, YEAR = timedelta(minutes=1), timedelta(days=1), timedelta(days=365)
ERRORS = [5 * MINUTE, 420 * MINUTE, YEAR]


def observe(engine: sa.Engine, now: datetime, jump: timedelta = timedelta()) -> str | None:
    with transaction(engine) as connection:
        system_clock.record_time(connection, now, jump)
        problem = system_clock.load_trusted_time(connection).find_problem(now)
    return problem and problem.code


@pytest.mark.parametrize("error", ERRORS)
def test_correction_ends_the_problem_and_makes_retries_due(
    engine: sa.Engine, error: timedelta
) -> None:
    observe(engine, START)
    expected = "clock.ahead" if error == YEAR else "clock.jumped"
    assert observe(engine, START + error, jump=error) == expected
    assert system_clock.find_certain_time(engine, START + error) == START
    with transaction(engine) as connection:
        row = {"system_id": "a", "failures": 1, "reason": "", "next_try_at": START + error}
        connection.execute(sa.insert(SYSTEM_HEALTH), row)
    assert observe(engine, START + MINUTE) is None
    with transaction(engine) as connection:
        assert connection.scalar(sa.select(SYSTEM_HEALTH.c.next_try_at)) == START + MINUTE


@pytest.mark.parametrize("error", ERRORS)
def test_clock_that_is_behind_is_named_until_corrected_or_confirmed(
    sqlite_engine: sa.Engine, error: timedelta
) -> None:
    observe(sqlite_engine, START)
    assert observe(sqlite_engine, START - error) == "clock.behind"
    assert observe(sqlite_engine, START + MINUTE) is None
    system_clock.confirm_time(sqlite_engine, START - error)
    assert observe(sqlite_engine, START - error) is None


def test_holiday_needs_no_confirmation(sqlite_engine: sa.Engine) -> None:
    observe(sqlite_engine, START)
    assert observe(sqlite_engine, START + 10 * DAY) is None
    assert system_clock.find_clock_ahead(sqlite_engine, START + 10 * DAY, is_running=True) is None


def test_statistics_continue_after_a_correction(sqlite_engine: sa.Engine) -> None:
    hour = START + 60 * MINUTE
    for now in (START, START + 420 * MINUTE, hour):
        HourlyAggregator(sqlite_engine).run_round(now)
    with transaction(sqlite_engine) as connection:
        counted = list_counted_hours(connection, since=START)
    assert counted[START] == counted[hour] == hour


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_ledger_and_exports_verify_after_a_wrong_year(tmp_path: Path, is_confirmed: bool) -> None:
    with time_machine.travel(START):
        history = History(build_world(tmp_path), tmp_path)
        world, engine = history.world, history.world.engine
        observe(engine, world.now)
        (delivery,) = history.send(1, G22, (H41,))
        key = history.run("ledger", "key").stdout.splitlines()[0]
        scheduler = DeliveryScheduler(
            engine=engine,
            settings=world.axis.settings.clock,
            sealer=world.axis.sealer,
            clock=lambda: world.now,
        )
        for days in (365, 366, 367):
            world.now = START + days * DAY
            observe(engine, world.now)
            scheduler.run_round()
        assert world.deliveries(delivery.package_id)[H41].state == delivery.state
        assert history.run("clock", "confirm").exit_code == 0  # only a preview
        assert history.run("purge", "--yes", *WHY).exception.code == "clock.ahead"
        if is_confirmed:
            assert history.run("clock", "confirm", "--yes").exit_code == 0
        history.act()
        history.sign()
        for days in (1, 2, 10):
            world.now = START + days * DAY
            assert observe(engine, world.now) is None
            history.send(1 + days, G22, (H41,))
            history.sign()
            with transaction(engine) as connection:
                assert not has_inbox_entries(connection)
                assert max(list_logs(connection)) == (2031 if is_confirmed else world.now.year)
        assert history.run("ledger", "verify").exit_code == 0
        for day in ("2030-12-26", "2030-12-28", "2031-01-05"):
            archive = history.export(f"{day}.zip", "--from", day, "--until", day)
            copies = [word for copy in history.copy_ledger(day) for word in ("--with", copy)]
            done = history.run("audit", "verify", archive, "--key", key, "--json", *copies)
            assert done.exit_code == 0, (done.output, done.exception)
            assert json.loads(done.stdout)["verdict"] == "confirmed"

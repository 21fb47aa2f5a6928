"""Health checks that time out use a bounded number of threads and database connections."""

import threading
from dataclasses import replace

import pytest
import sqlalchemy as sa

from axis.operations.doctor import runner
from axis.operations.doctor.checks import CHECKS
from axis.operations.doctor.values import CheckStatus
from axis.sections import DoctorSettings
from axis.settings import DatabaseSettings, Settings
from axis.store.engine import transaction
from tests.support.mailbox import wait_for

SESSIONS = """
select count(*) from pg_stat_activity
where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()
"""


@pytest.mark.parametrize("holds_connection", [False, True])
def test_checks_that_outlast_their_rounds_leave_nothing_behind(
    postgresql_engine, tmp_path, monkeypatch, holds_connection
):
    release, threads = threading.Event(), []

    def hang(context, _findings):
        threads.append(threading.current_thread())
        with transaction(context.engine):
            if holds_connection:
                release.wait()
        release.wait()
        with transaction(context.engine):  # a query after the end of the round
            pass

    def count_sessions():
        with postgresql_engine.connect() as connection:
            return connection.scalar(sa.text(SESSIONS))

    checks = [replace(CHECKS["settings"], name=f"check-{n}", look=hang) for n in range(20)]
    monkeypatch.setattr(runner, "ALL_CHECKS", checks)
    url = postgresql_engine.url.render_as_string(hide_password=False)
    settings = Settings(
        home=str(tmp_path), database=DatabaseSettings(url=url), doctor=DoctorSettings(answer_s=0.1)
    )
    # A busy machine must not turn the short rounds into failures to connect.
    open_engine = runner.open_read_only_engine
    monkeypatch.setattr(
        runner, "open_read_only_engine", lambda url, **_: open_engine(url, answer_s=60)
    )
    before = count_sessions()
    try:
        for _ in range(5):
            verdicts = {outcome.verdict for outcome in runner.run_checks(settings)}
            assert verdicts == {CheckStatus.UNKNOWN}
            assert count_sessions() <= before + 8
        wait_for(lambda: len(threads) >= len(checks))
        assert len(threads) == len(checks)
    finally:
        release.set()
    wait_for(lambda: not any(thread.is_alive() for thread in threads))
    wait_for(lambda: count_sessions() <= before)
    wait_for(lambda: {o.verdict for o in runner.run_checks(settings)} == {CheckStatus.GOOD})


def test_checks_that_run_in_turn_share_one_connection(postgresql_engine, tmp_path, monkeypatch):
    def note_session(context, findings):
        with transaction(context.engine) as connection:
            findings.note(pid=connection.scalar(sa.text("select pg_backend_pid()")))

    checks = [replace(CHECKS["settings"], name=f"check-{n}", look=note_session) for n in range(20)]
    monkeypatch.setattr(runner, "ALL_CHECKS", checks)
    url = postgresql_engine.url.render_as_string(hide_password=False)
    settings = Settings(home=str(tmp_path), database=DatabaseSettings(url=url))
    outcomes = runner.run_checks(settings, serial_s=60)
    assert len({outcome.facts["pid"] for outcome in outcomes}) == 1

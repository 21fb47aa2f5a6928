"""The doctor shows the reason that a process has stored, and watches PostgreSQL's disk."""

from __future__ import annotations

import errno
from datetime import timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from msgspec.structs import replace

from axis.operations.doctor import disks, machine
from axis.services.installation import process_failures as failures
from axis.settings import DatabaseSettings, Settings
from axis.store.engine import transaction
from axis.workers.serve.reporting import report_process
from tests.operations.doctor.conftest import answer_of, codes, now


@pytest.mark.parametrize(
    ("process", "check", "error", "expected"),
    [
        (
            "notary",
            "notary",
            OSError(errno.ENOSPC, "full"),
            ("doctor.process-failed", "process.system-error"),
        ),
        ("clock", "clock", KeyError("secret"), ("doctor.process-failed", "process.crashed")),
        (
            "relay-0",
            "processes",
            failures.describe_exit(-9),
            ("doctor.relay-failed", "process.killed"),
        ),
    ],
)
def test_doctor_gives_only_the_stored_reason(
    settings: Settings, process: str, check: str, error: Exception, expected: tuple[str, str]
) -> None:
    with pytest.raises(type(error)), report_process(settings, process):
        raise error
    (problem,) = answer_of(settings, check).troubles
    assert (problem.code, problem.facts["cause_code"]) == expected
    assert "secret" not in str(problem)


def test_repeated_crash_needs_a_longer_recovery(engine: sa.Engine) -> None:
    at = now()
    with transaction(engine) as connection:
        for remaining in (0, 1):
            failures.save_failure(connection, "hub", failures.describe_exit(-11), at)
            failures.clear_failure(connection, "hub", at)
            assert len(failures.list_failures(connection, at)) == remaining
        failures.clear_failure(connection, "hub", at + timedelta(minutes=3))
        assert not failures.list_failures(connection, at)


def test_database_disk_gives_one_problem_or_is_named_as_unwatched(
    settings: Settings, postgresql_engine: sa.Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    url = postgresql_engine.url.render_as_string(hide_password=False)
    settings = replace(settings, database=DatabaseSettings(url=url))
    assert "doctor.database-disk-unwatched" not in codes(settings, "disk")
    unprivileged = DatabaseSettings(url=f"{url}?options=-crole%3Dpg_read_all_data")
    assert codes(replace(settings, database=unprivileged), "disk") == [
        "doctor.database-disk-unwatched"
    ]
    monkeypatch.setattr(machine, "_MIN_DATABASE_FREE_BYTES", 1 << 60)
    doctor = replace(settings.doctor, database_folders=(settings.home, "/dev", "/dev/pg_wal"))
    (problem,) = answer_of(replace(settings, doctor=doctor), "disk").troubles
    assert (problem.code, problem.facts["path"]) == ("doctor.database-disk", "/dev")


def test_debian_cluster_is_found_by_its_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(disks, "DEBIAN_CLUSTERS", tmp_path)
    (tmp_path / "15/main").mkdir(parents=True)
    (tmp_path / "15/main/postgresql.conf").write_text("data_directory = '/srv/pg'\t# moved\n")
    found = disks.find_postgresql_folders({"cluster_name": "15/main"})
    assert found == [Path("/srv/pg"), Path("/srv/pg/pg_wal")]

"""Checks find real faults of settings, secrets, body stores, disks and clocks."""

from __future__ import annotations

import json
import os
import time
from datetime import timedelta
from pathlib import Path

import msgspec
import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from msgspec.structs import replace

from axis.errors import AxisError
from axis.operations.doctor.checks import ALL_CHECKS
from axis.operations.doctor.database import check_postgres_server
from axis.operations.doctor.disks import get_file_system_type
from axis.operations.doctor.errors import CheckIncompleteError
from axis.operations.doctor.runner import _CheckThread, get_worst_status, run_checks
from axis.operations.doctor.values import (
    CheckContext,
    CheckFindings,
    CheckOutcome,
    CheckStatus,
    HealthCheck,
    get_problem_status,
)
from axis.settings import AmqpSettings, DatabaseSettings, Settings
from axis.store.checks import PostgresServerInfo
from axis.store.engine import open_engine
from axis.store.migrate import upgrade_schema
from axis.trust.pki import init_authority
from cli import axis
from tests.operations.doctor.conftest import answer_of, codes, now
from tests.support.ports import REFUSING


@pytest.mark.disk
@pytest.mark.fresh_vhost
def test_a_new_installation_has_no_faults_except_missing_processes(settings: Settings) -> None:
    answers = {answer.check.name: answer for answer in run_checks(settings)}
    assert list(answers) == [check.name for check in ALL_CHECKS]
    for name in ("secrets", "database", "durability", "grants", "bodies", "disk", "clocks"):
        assert answers[name].verdict is CheckStatus.GOOD, answers[name].troubles
    # No process runs here, and RabbitMQ was never used.
    assert {trouble.code for trouble in answers["clock"].troubles} == {"doctor.process-away"}
    assert {trouble.code for trouble in answers["queues"].troubles} == {"doctor.queue-absent"}


def test_a_cluster_without_a_synchronous_standby_is_reported(postgresql_url) -> None:
    url = sa.make_url(postgresql_url).set(drivername="postgresql+psycopg")
    upgrade_schema(engine := open_engine(url.render_as_string(hide_password=False)))
    engine.dispose()
    hosts = {"host": [f"{url.host}:{url.port}"] * 2}
    cluster = sa.URL.create(
        url.drivername, url.username, url.password, None, None, url.database, hosts
    )
    for each, is_unsafe in ((url, False), (cluster, True)):
        database = DatabaseSettings(url=each.render_as_string(hide_password=False))
        (answer,) = run_checks(Settings(database=database), only=["durability"])
        assert ("doctor.replication-unsafe" in {t.code for t in answer.troubles}) is is_unsafe


def test_insecure_settings_are_found(settings: Settings) -> None:
    assert codes(settings, "settings") == []
    opened = replace(settings, gateway=replace(settings.gateway, host="0.0.0.0"))
    assert codes(opened, "settings") == ["doctor.gateway-open"]
    behind = replace(settings, gateway=replace(opened.gateway, proxies=("10.0.0.1",)))
    assert codes(behind, "settings") == []
    guest = replace(settings, amqp=AmqpSettings(url="amqp://guest:guest@127.0.0.1:5672/"))
    assert codes(guest, "settings") == ["doctor.guest-account"]
    init_authority(settings.path("certs"), now=now(), name="Test")
    assert codes(settings, "settings") == ["doctor.trial-authority"]


def test_a_readable_or_missing_key_file_is_found(settings: Settings) -> None:
    salt = settings.path(settings.notary.salt_key)
    salt.chmod(0o640)
    (trouble,) = answer_of(settings, "secrets").troubles
    assert (trouble.code, trouble.facts["path"]) == ("doctor.secret-open", str(salt))
    salt.unlink()
    assert codes(settings, "secrets") == ["doctor.secret-absent"]
    settings.path("axis.toml").write_text('[amqp]\nurl = "amqp://axis:secret@mq/"\n')
    settings.path("axis.toml").chmod(0o644)
    assert codes(settings, "secrets") == ["doctor.secret-absent", "doctor.secret-open"]


@pytest.mark.disk
def test_a_missing_or_volatile_body_store_is_found(settings: Settings) -> None:
    bodies = settings.path(settings.bodies.path)
    before = sorted(path for path in bodies.rglob("*") if path.is_file())
    assert answer_of(settings, "bodies").facts["sync_ms"] is not None
    assert sorted(path for path in bodies.rglob("*") if path.is_file()) == before
    elsewhere = replace(settings, bodies=replace(settings.bodies, path="nowhere"))
    assert codes(elsewhere, "bodies") == ["body.store-unavailable"]
    memory = Path("/dev/shm", f"axis-{os.getpid()}")
    if get_file_system_type(memory) != "tmpfs":
        pytest.skip("/dev/shm is no tmpfs here")
    memory.mkdir()
    try:
        lost = replace(settings, bodies=replace(settings.bodies, path=str(memory)))
        assert codes(lost, "bodies") == ["doctor.place"]
    finally:
        for path in sorted(memory.rglob("*"), reverse=True):
            path.rmdir()
        memory.rmdir()


def test_a_disk_that_is_full_or_will_be_soon_is_found(
    settings: Settings, sqlite_engine: sa.Engine
) -> None:
    whole = replace(settings, intake=replace(settings.intake, free_bytes=1 << 60))
    assert codes(whole, "disk") == ["doctor.disk-full"]
    with sqlite_engine.begin() as connection:
        connection.execute(
            sa.text(
                "insert into package (id, system_id, digest, size_bytes, door, received_at,"
                " decided_at, accepted) values (:id, 'a', x'00', :size, 't', :at, :at, 1)"
            ),
            {"id": "0" * 32, "size": 1 << 50, "at": int(now().timestamp() * 1e6)},
        )
    assert codes(settings, "disk") == ["doctor.disk"]


def test_a_clock_that_differs_is_found(axis_on_postgresql, rabbitmq) -> None:
    settings = axis_on_postgresql.settings
    settings = replace(settings, hub=replace(settings.hub, management=rabbitmq.management_url))
    assert codes(settings, "clocks") == []
    answer = answer_of(settings, "clocks", now=lambda: now() + timedelta(seconds=30))
    assert {trouble.code for trouble in answer.troubles} == {"doctor.clock-differs"}
    assert {trouble.facts["other"] for trouble in answer.troubles} == {"the database", "RabbitMQ"}


def test_an_old_server_and_one_without_free_connections_are_found() -> None:
    found = CheckFindings()
    check_postgres_server(
        PostgresServerInfo(
            version=130004,
            shown="13.4",
            user="axis",
            is_superuser=False,
            connections=96,
            most=97,
            checksums=True,
        ),
        found,
    )
    assert [trouble.code for trouble in found.troubles] == [
        "doctor.database-old",
        "doctor.connections",
    ]


@pytest.mark.fresh_database
def test_grants_and_triggers_that_were_changed_are_found(axis_on_postgresql) -> None:
    axis = axis_on_postgresql
    made = [
        "do $$ begin create role axis_worker; exception when duplicate_object then null; end $$",
        "grant select, insert on ledger_inbox to axis_worker",
        "grant select on ledger_entry, ledger_checkpoint to axis_worker",
    ]
    with axis.engine.begin() as connection:
        for line in made:
            connection.exec_driver_sql(line)
    # The tests' user is a superuser of its server, which may have other roles too.
    answer = answer_of(axis.settings, "grants")
    assert not any(trouble.facts.get("role") == "axis_worker" for trouble in answer.troubles)
    assert "doctor.superuser" in {trouble.code for trouble in answer.troubles}
    with axis.engine.begin() as connection:
        connection.exec_driver_sql("grant update on ledger_entry to axis_worker")
        connection.exec_driver_sql("alter table ledger_entry disable trigger all")
    troubles = answer_of(axis.settings, "grants").troubles
    wrong = {(trouble.code, trouble.facts.get("right")) for trouble in troubles}
    assert ("doctor.grants", "UPDATE") in wrong
    assert ("doctor.trigger-absent", None) in wrong


def test_missing_checksums_are_only_a_remark(settings: Settings, sqlite_engine: sa.Engine) -> None:
    with sqlite_engine.begin() as connection:
        connection.exec_driver_sql("drop trigger ledger_checkpoint_no_delete")
    assert codes(settings, "grants") == ["doctor.trigger-absent"]

    assert get_problem_status(AxisError("doctor.checksums-off")) is CheckStatus.REMARK


def test_an_unavailable_server_is_reported_once_and_dependent_checks_are_skipped(
    tmp_path: Path,
) -> None:
    away = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=f"postgresql://axis@127.0.0.1:{REFUSING}/axis"),
        amqp=AmqpSettings(url=f"amqp://axis:x@127.0.0.1:{REFUSING}/"),
    )
    answers = {answer.check.name: answer for answer in run_checks(away)}
    assert [trouble.code for trouble in answers["database"].troubles] == ["store.unavailable"]
    assert [trouble.code for trouble in answers["broker"].troubles] == ["bus.unavailable"]
    for name in ("queues", "notary", "disk"):
        assert [trouble.code for trouble in answers[name].troubles] == ["doctor.skipped"]
    assert get_worst_status(list(answers.values())) is CheckStatus.WRONG


def test_a_check_that_hangs_or_fails_does_not_delay_the_others(settings: Settings) -> None:
    import threading

    forever = threading.Event()
    context = CheckContext(settings, open_engine(settings.database_url), now)

    def answer(look, until: float) -> CheckOutcome:
        words = {"en": "", "vi": "", "why_en": "", "why_vi": ""}
        return _CheckThread(HealthCheck(name="x", look=look, **words), context).wait_for_outcome(
            until
        )

    late = answer(lambda *_: forever.wait(), time.monotonic())
    broken = answer(lambda *_: 1 / 0, time.monotonic() + 30)
    forever.set()
    for answer in (late, broken):
        assert answer.verdict is CheckStatus.UNKNOWN
        assert [trouble.code for trouble in answer.troubles] == [CheckIncompleteError.code]


@pytest.mark.disk
def test_the_command_shows_each_problem_its_reason_and_next_step(settings: Settings) -> None:
    settings.path("axis.toml").write_bytes(msgspec.toml.encode(settings))
    settings.path("axis.toml").chmod(0o600)
    call = ["--config", str(settings.path("axis.toml"))]

    def run(*words: str) -> tuple[int, str]:
        result = CliRunner().invoke(axis, [*call, *words], env={"LANG": "C"})
        if isinstance(result.exception, AxisError):
            raise result.exception
        return result.exit_code, result.stdout

    assert run("doctor", "--only", "bodies", "--only", "secrets")[0] == 0
    code, told = run("doctor", "--only", "clock", "--json")
    (check,) = json.loads(told)["checks"]
    assert code == 1
    assert check["found"][0]["code"] == "doctor.process-away"
    assert check["found"][0]["next"]
    assert check["why"]
    code, told = run("--lang", "vi", "doctor", "--only", "clock")
    assert code == 1
    assert "Cần làm" in told
    assert "Vì sao" in told
    assert {check.name for check in ALL_CHECKS} <= set(run("doctor", "--list")[1].split())
    with pytest.raises(AxisError) as refused:
        run("doctor", "--only", "nothing")
    assert refused.value.code == "doctor.no-such-check"

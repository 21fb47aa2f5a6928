"""``axis backup`` and ``axis restore`` bring back what a machine had, with real servers.

If the tests run as root, the service and PostgreSQL have accounts of their own, as in production.
"""

from __future__ import annotations

import errno
import hashlib
import os
import random
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from msgspec.structs import replace

import cli
from adapters.tools.servers.postgresql import PrivatePostgreSQL, find_postgresql
from axis.operations.alerts.watch import HealthMonitor
from axis.operations.backup import files, generations, restore
from axis.operations.backup.share import probe_folder
from axis.operations.backup.wal import has_gap
from axis.operations.doctor.runner import run_checks
from axis.services.accounts.console_accounts import (
    ConsoleAccountKind,
    add_account,
    close_account,
    list_accounts,
)
from axis.services.installation.key_files import create_notary_key
from axis.services.installation.resources import open_body_store
from axis.services.recovery.revocations import open_watched_database
from axis.settings import Settings, load_settings
from axis.store.engine import close_after_use, transaction, use_local_commits
from axis.store.retention import mark_bodies_purged
from axis.workers.serve.prepare import prepare_installation, write_running_settings
from tests.support.backup_site import Site, find_secrets, read_tree, site
from tests.support.mailbox import wait_for

__all__ = ["site"]


@pytest.mark.parametrize("seed", range(3))
def test_a_lost_machine_gets_back_its_newest_files_and_is_stopped(site: Site, seed: int) -> None:
    chance, keys = random.Random(seed), {(site.home / "notary.key").read_bytes()}
    anchor = site.home / "certs/anchors/root.pem"
    steps = [
        *[lambda: site.work(chance.choice([1, 200]))] * 3,
        site.rotate,
        lambda: anchor.write_bytes(chance.randbytes(9)),
        lambda: anchor.unlink(missing_ok=True),
        lambda: site.run("backup"),
    ]
    assert site.run("backup", "files") == "ok"
    for step in chance.sample(steps, len(steps)):
        step()
        assert site.run("backup", "files") == "ok"
        keys.add((site.home / "notary.key").read_bytes())
    assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ok")
    site.work()
    assert site.run("backup", "files") == "ok"
    before = read_tree(site.home), site.config.read_bytes()
    shutil.rmtree(site.home)
    shutil.rmtree(site.config.parent)
    assert site.run("restore", site.backup, has_config=False) == "ok"
    assert not site.home.exists()
    assert site.run("restore", site.backup, "--yes", has_config=False) == "ok"
    after = read_tree(site.home)
    assert (after, site.config.read_bytes()) == before
    assert site.inspect() == (site.count - 1, True)
    assert keys <= set(read_tree(site.backup).values())
    site.resume()
    assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ok")


def test_an_old_copy_of_the_machine_replaces_no_key_or_checkpoint(site: Site) -> None:
    assert site.run("backup") == "ok"
    shutil.copytree(site.home, site.root / "snapshot")
    site.rotate()
    site.work()
    assert site.run("backup") == "ok"
    newest = read_tree(site.home)
    shutil.rmtree(site.home)
    (site.root / "snapshot").rename(site.home)
    retired = (site.home / "notary.key").read_bytes()
    assert site.run("backup", "files") == "ok"
    assert site.run("restore", site.backup, "--yes") == "ok"
    restored = read_tree(site.home)
    del newest["notary.key.previous"]  # the snapshot does not list it
    assert newest.items() <= restored.items()
    assert retired in restored.values()


def test_a_missing_or_foreign_key_never_displaces_the_real_one(site: Site) -> None:
    assert site.run("backup") == "ok"
    key = (site.home / "notary.key").read_bytes()
    (site.home / "notary.key").write_bytes(key[:40])
    assert site.run("backup", "files") == "ok"
    (site.home / "notary.key").unlink()
    assert site.run("backup", "files") == "ok"
    shutil.rmtree(site.home)
    assert site.run("backup", "files") == "ledger.key-lost"
    prepare_installation(site.settings)
    assert site.run("backup") == site.run("restore", site.backup, "--yes") == "backup.foreign"
    shutil.rmtree(site.home)
    assert site.run("restore", site.backup, "--yes") == "ok"
    assert (site.home / "notary.key").read_bytes() == key


def test_verification_rejects_a_key_that_did_not_sign_the_ledger(site: Site) -> None:
    (site.home / "notary.key").unlink()
    create_notary_key(site.home / "notary.key")
    assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ledger.note-signature")


def test_generations_are_pruned_except_the_last_verified_one(site: Site) -> None:
    assert site.diagnose() == ["axis backup files", "axis backup", "axis backup verify"]
    assert site.run("backup", "verify") == site.run("restore", site.backup) == "backup.empty"
    assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ok")
    (verified,) = site.list_generations()
    assert [site.run("backup") for _ in range(3)] == ["ok"] * 3
    assert (site.list_generations()[0], len(site.list_generations())) == (verified, 3)
    overdue = [len(site.diagnose(after=timedelta(hours=hours))) for hours in (0, 1, 48, 240)]
    assert overdue == [0, 1, 2, 3]


@pytest.mark.root
def test_a_missing_account_is_explained(site: Site) -> None:
    assert site.run("backup") == "ok"
    manifest = site.backup / "files/manifest.json"
    manifest.write_text(manifest.read_text().replace('"root"', '"no-such-account"'))
    assert site.run("restore", site.backup) == "backup.account"


def test_a_missing_setting_or_folder_is_explained(site: Site) -> None:
    assert site.run("backup") == "ok"
    shutil.rmtree(site.backup)
    assert site.run("backup") == "backup.folder"
    site.environment["AXIS_BACKUP_PATH"] = ""
    assert site.run("backup") == "backup.unconfigured"


def test_only_a_public_axis_is_warned_that_it_has_no_backup(site: Site) -> None:
    site.settings = replace(site.settings, backup=replace(site.settings.backup, path=""))
    assert site.diagnose() == []
    gateway = replace(site.settings.gateway, url="https://axis.example")
    site.settings = replace(site.settings, gateway=gateway)
    assert site.diagnose() == ["doctor.backup-unconfigured"]


def test_purged_content_leaves_the_backup_but_lost_content_stays(site: Site) -> None:
    purged, lost = site.work(), site.work()
    assert site.run("backup") == "ok"
    with site.connect() as engine, transaction(engine) as connection:
        mark_bodies_purged(connection, [purged], retention="documents", at=datetime.now(UTC))
    for body in (purged, lost):
        open_body_store(site.settings).remove(body.digest)

    def find(folder: Path) -> list[bool]:
        return [any(folder.rglob(body.digest.hex())) for body in (purged, lost)]

    assert (site.run("backup"), find(site.backup)) == ("ok", [True, True])
    assert (site.run("restore", site.backup, "--yes"), find(site.home)) == ("ok", [False, True])
    site.resume()
    open_body_store(site.settings).remove(lost.digest)
    assert [site.run("backup") for _ in range(2)] == ["ok"] * 2
    assert find(site.backup) == [False, True]


def test_verification_finds_damage_and_the_doctor_reports_it(site: Site) -> None:
    assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ok")
    for path in site.backup.glob("base/2*/data"):
        path.write_bytes(bytes(path.stat().st_size))
    before = read_tree(site.home)
    assert site.run("backup", "verify") != "ok"
    assert (site.diagnose(), read_tree(site.home)) == (["axis backup verify"], before)


def test_the_copy_of_every_minute_lists_no_unchanged_folder_of_content(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    if next(site.home.glob("bodies/??/??")).stat().st_nlink != 2:
        pytest.skip("this file system does not count subfolders")
    monkeypatch.setattr(files, "_CLOCK_TOLERANCE_S", 0.01)
    assert site.run("backup") == "ok"
    name, listed, scandir = site.work().digest.hex(), [], os.scandir
    monkeypatch.setattr(os, "scandir", lambda path: listed.append(Path(path)) or scandir(path))
    assert site.run("backup", "files") == "ok"
    assert [path.name for path in listed if path.match("bodies/??/??")] == [name[2:4]]
    assert hashlib.sha256(next(site.backup.rglob(name)).read_bytes()).hexdigest() == name


def test_an_interrupted_backup_or_restore_changes_no_database(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    assert site.run("backup") == "ok"
    site.work()
    before = site.list_generations()
    with monkeypatch.context() as patch:
        patch.setattr(generations, "sync_file", interrupt)
        patch.setattr(restore, "record_restore", interrupt)
        for words in (["backup"], ["restore", site.backup, "--yes"]):
            assert site.run(*words) == "backup.file-error"
    assert (site.list_generations(), site.inspect()) == (before, (2, False))
    assert (site.run("restore", site.backup, "--yes"), site.inspect()) == ("ok", (1, True))
    (aside,) = site.home.glob("axis.db.before-*Z")
    with closing(sqlite3.connect(aside)) as database:
        assert database.execute("select count(*) from package").fetchone() == (2,)


def test_an_emptied_database_displaces_no_generation(site: Site) -> None:
    assert site.run("backup") == "ok"
    before = site.list_generations()
    for file in site.home.glob("axis.db*"):
        file.unlink()
    assert site.run("db", "upgrade") == "ok"
    assert (site.run("backup"), site.list_generations()) == ("notary.rolled-back", before)


def test_an_unreadable_generation_is_not_restored(site: Site) -> None:
    assert site.run("backup") == "ok"
    next(site.backup.glob("base/2*/data")).write_bytes(b"not a database" * 100)
    assert site.run("restore", site.backup, "--yes") == "backup.tool-failed"
    assert site.inspect() == (site.count, False)


def test_a_restore_is_refused_while_the_axis_runs(site: Site) -> None:
    assert site.run("backup") == "ok"
    with socket.create_server(("127.0.0.1", site.settings.gateway.port)):
        assert site.run("restore", site.backup, "--yes") == "backup.in-use"
    script = "import sqlite3, sys; (db := sqlite3.connect(sys.argv[1])).execute('select 1 from package'); print(flush=True); input()"  # noqa: E501
    words, pipe = [sys.executable, "-c", script, site.home / "axis.db"], subprocess.PIPE
    with subprocess.Popen(words, stdin=pipe, stdout=pipe) as user:
        user.stdout.readline()
        assert site.run("restore", site.backup, "--yes") == "backup.in-use"
        user.communicate(b"\n")


def test_a_backup_disk_that_is_nearly_full_is_reported(site: Site) -> None:
    site.settings = replace(site.settings, intake=replace(site.settings.intake, free_bytes=1 << 60))
    assert "doctor.backup-disk" in site.diagnose()


def test_a_share_that_is_absent_refuses_or_hangs_is_one_problem_until_it_works(site: Site) -> None:
    assert (site.run("backup", "repair"), site.run("backup", "repair")) == ("ok", "ok")
    assert (site.diagnose(), len(site.list_generations())) == ([], 1)
    unreachable = ["doctor.backup-unreachable"]
    site.backup.rename(site.root / "server")
    site.backup.mkdir()
    assert {site.run("backup", *words) for words in ([], ["files"], ["repair"])} == {
        "backup.folder"
    }
    assert (site.diagnose(), list(site.backup.iterdir())) == (unreachable, [])
    (site.root / "server").rename(site.backup)
    assert probe_folder(site.backup, mount=str(site.backup)).problem  # a copy below the mount point

    (probe := site.backup / "files/.probe").unlink()
    probe.mkdir()
    assert site.diagnose(after=timedelta(days=30)) == unreachable
    probe.rmdir()
    os.mkfifo(probe)  # opening it blocks
    assert probe_folder(site.backup, timeout_s=0.5).problem
    probe.unlink()
    assert site.diagnose() == []


def test_large_files_are_copied_only_if_the_axis_needs_them(site: Site) -> None:
    sizes = {"certs/crls/large.crl": 17 << 20, "old/peer.token": 40, "old/dump.tar": 17 << 20}
    for name, size in sizes.items():
        (site.home / name).parent.mkdir(exist_ok=True)
        (site.home / name).write_bytes(bytes(size))
    assert site.run("backup", "files") == "ok"
    assert [(site.backup / "files/home" / name).exists() for name in sizes] == [True, True, False]


@pytest.mark.slow
@pytest.mark.usefixtures("readable_program")
def test_a_lost_slot_gets_a_new_backup_that_can_be_restored(own_postgresql: PrivatePostgreSQL):
    server, is_root, behind = own_postgresql, os.getuid() == 0, ["doctor.slot-behind"]

    def execute(*statements: str) -> object:
        with site.connect() as engine, engine.connect() as connection:
            connection.execution_options(isolation_level="AUTOCOMMIT")
            return [connection.exec_driver_sql(text) for text in statements][-1].scalar()

    def configure(setting: str) -> None:
        execute(f"alter system set {setting}", "select pg_reload_conf()")

    def list_codes(**changes: bool) -> list[str]:
        settings = replace(site.settings, backup=replace(site.settings.backup, **changes))
        return [each.code for each in run_checks(settings, ["backup"])[0].troubles]

    def has_lost_slot() -> bool:
        status = "select wal_status from pg_replication_slots"
        return execute("select pg_switch_wal()", "checkpoint", status) == "lost"

    def wait_for_receiver() -> None:
        query = "select active and restart_lsn >= pg_current_wal_lsn() from pg_replication_slots"
        wait_for(lambda: execute(query))

    @contextmanager
    def receive_wal() -> Iterator[subprocess.Popen]:
        words = [find_postgresql() / "pg_receivewal", "--synchronous", "--slot=axis_backup"]
        words += ["-D", site.backup / "wal", "-d", server.url]
        with subprocess.Popen(words, user="postgres" if is_root else None) as receiver:
            try:
                wait_for_receiver()
                yield receiver
            finally:
                receiver.kill()
        wait_for(lambda: execute("select not active from pg_replication_slots"))

    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        site, url = Site(Path(name), server.create_database("axis")), urlsplit(server.url)
        site.owner = "nobody" if is_root else None
        site.environment |= {
            "PGHOST": "127.0.0.1",
            "PGUSER": url.username,
            "PGPASSWORD": url.password,
        }
        prepare_installation(site.settings)
        site.work()
        execute("select pg_create_physical_replication_slot('axis_backup', true)")
        configure("primary_conninfo = 'password=mat-khau-du-phong'")
        assert site.run("backup", "key", "--yes") == site.run("backup", "repair") == "ok"
        site.settings = load_settings(site.config)
        assert find_secrets(site.backup, [b"mat-khau-du-phong", url.password.encode()]) == []
        with receive_wal() as receiver:
            assert list_codes(synchronous=True) == ["doctor.slot-unbounded", "doctor.backup-mode"]
            # A receiver that hangs delays no commit, and is reported although it lacks few bytes.
            receiver.send_signal(signal.SIGSTOP)
            site.work()
            with site.connect() as engine:
                monitor = HealthMonitor(engine, site.settings, clock=lambda: datetime.now(UTC))
                monitor.record_alarms(run_checks(site.settings, ["backup"]))
            assert site.diagnose(after=timedelta(minutes=1)) == behind
            receiver.send_signal(signal.SIGCONT)
            wait_for_receiver()
            assert site.diagnose(after=timedelta(minutes=1)) == []
        assert (site.run("backup", "repair"), len(site.list_generations())) == ("ok", 1)

        configure("max_slot_wal_keep_size = '16MB'")
        site.work()
        wait_for(has_lost_slot)
        configure("max_slot_wal_keep_size = '1GB'")
        (obstacle := site.backup / "base/.scratch").touch()
        assert site.run("backup", "repair") == "backup.file-error"
        obstacle.unlink()
        with receive_wal():
            # The failed attempt is a second fault, which is reported with its own cause.
            assert (site.run("backup", "repair"), site.diagnose()) == (
                "ok",
                [*behind, "axis backup"],
            )
            os.utime(site.backup / "files/database.attempt", (0, 0))  # the next attempt is due
            assert (site.run("backup", "repair"), site.diagnose()) == ("ok", [])

        # The backup server returns with an older state, which the stream cannot continue either.
        max(site.backup.glob("wal/0*")).unlink()
        execute(
            "checkpoint", "select pg_replication_slot_advance('axis_backup', pg_current_wal_lsn())"
        )
        assert (site.run("backup", "repair"), list(site.backup.glob("wal/0*"))) == ("ok", [])
        with receive_wal():
            site.work()
            wait_for_receiver()
        configure("synchronous_standby_names = 'axis_backup'")
        wait_for(lambda: "doctor.backup-synchronous" in list_codes())
        server.kill()
        assert site.run("restore", site.backup, "--yes") == "ok"
        server.start()
        database = replace(site.settings.database, url=server.database_url("axis"))
        site.settings = replace(site.settings, database=database)
        assert site.inspect() == (4, False)


@pytest.mark.system
def test_blocked_commits_are_reported_and_do_not_block_alerts(
    own_postgresql: PrivatePostgreSQL, tmp_path: Path
) -> None:
    site = Site(tmp_path, own_postgresql.create_database("axis"))
    prepare_installation(site.settings)

    def execute(engine: sa.Engine, *statements: str) -> None:
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            for statement in statements:
                connection.exec_driver_sql(statement)

    def require_standby(name: str) -> None:
        setting = f"alter system set synchronous_standby_names = '{name}'"
        execute(engine, setting, "select pg_reload_conf()")

    def is_blocked() -> bool:
        if not writes or writes[-1].done():  # the server applies the setting a moment later
            writes.append(pool.submit(execute, engine, f"create table t{len(writes)} ()"))
        return "doctor.commits-blocked" in site.diagnose()

    with site.connect() as engine, ThreadPoolExecutor(1) as pool:
        writes = []
        require_standby("absent")
        try:
            wait_for(is_blocked)
            site.backup.rmdir()
            blocked, share = run_checks(site.settings, ["backup"])[0].troubles
            assert blocked.code == "doctor.commits-blocked"
            assert share.facts["problem"] == "doctor.backup-blocking"
            with use_local_commits(engine) as local:
                execute(local, "create table alerts_can_write ()")
        finally:
            require_standby("")
    assert "doctor.commits-blocked" not in site.diagnose()


@pytest.mark.slow
@pytest.mark.usefixtures("readable_program")
def test_postgresql_is_restored_to_its_last_commit_or_to_a_time(
    own_postgresql: PrivatePostgreSQL,
) -> None:
    server, is_root = own_postgresql, os.getuid() == 0
    with ExitStack() as stack:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        root.chmod(0o755)
        site = Site(root, server.create_database("axis"))
        site.owner = "nobody" if is_root else None
        prepare_installation(site.settings)

        def execute(*statements: str) -> None:
            with site.connect() as engine, engine.connect() as connection:
                connection.execution_options(isolation_level="AUTOCOMMIT")
                for statement in statements:
                    connection.exec_driver_sql(statement)

        def start() -> None:
            """Start the server, which gets another port each time."""
            server.start()
            url = server.database_url("axis")
            site.config.write_text(re.sub(r"postgresql://[^\"]*", url, site.config.read_text()))
            site.settings, parts = load_settings(site.config), urlsplit(url)
            site.environment |= {"PGHOST": "127.0.0.1", "PGUSER": parts.username}
            site.environment["PGPASSWORD"] = parts.password

        @contextmanager
        def stream_wal() -> Iterator[None]:
            execute("select pg_create_physical_replication_slot('axis_backup', true)")
            assert site.run("backup") == "ok"
            words = [find_postgresql() / "pg_receivewal", "--synchronous", "--slot=axis_backup"]
            words += ["-D", site.backup / "wal", "-d", f"{server.url}?application_name=wal"]
            with subprocess.Popen(words, user="postgres" if is_root else None) as receiver:
                try:
                    execute("alter system set synchronous_standby_names = 'wal'")
                    execute("select pg_reload_conf()")
                    wait_for(is_synchronous)
                    yield
                finally:
                    receiver.kill()

        def is_synchronous() -> bool:
            with site.connect() as engine, transaction(engine) as connection:
                query = "select count(*) from pg_stat_replication where sync_state = 'sync'"
                return bool(connection.scalar(sa.text(query)))

        server.stop()
        start()
        site.work()
        with stream_wal():
            site.work()
            assert (site.run("backup", "verify"), site.diagnose()) == ("ok", [])
            assert site.run("restore", site.backup, "--yes") == "backup.in-use"
            site.work()
            server.kill()
        assert site.run("restore", site.backup, "--yes") == "ok"
        start()
        assert (site.inspect(), site.diagnose()) == ((3, False), ["axis backup"])

        with stream_wal():
            site.work()
            with site.connect() as engine:
                add_account(
                    engine,
                    "an",
                    ConsoleAccountKind.AUDITOR,
                    office=None,
                    key=None,
                    by="root",
                    now=datetime.now(UTC),
                )
            until = datetime.now(UTC)
            with site.connect(), close_after_use(engine := open_watched_database(site.settings)):
                close_account(engine, "an", by="root", now=until)
            site.work()
            assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ok")
            assert len(site.list_generations()) == 3
            site.work()
            assert site.run("backup", "files") == "ok"
        for segment in site.backup.glob("wal/*.partial"):
            segment.rename(site.backup / segment.name)
        assert site.run("backup", "verify") == "backup.damaged"
        for segment in site.backup.glob("*.partial"):
            segment.rename(site.backup / "wal" / segment.name)
        assert site.run("backup", "verify") == "ok"
        limits = replace(site.settings.backup, wal_bytes=0)
        site.settings = replace(site.settings, backup=limits)
        execute("select pg_switch_wal()")
        assert site.diagnose() == ["doctor.slot-behind"]
        server.stop()
        assert site.run("restore", site.backup, "--data-folder", root) == "backup.data-folder"
        late = (until + timedelta(days=1)).isoformat()
        assert site.run("restore", site.backup, "--yes", "--until", late) == "backup.too-late"
        assert site.run("restore", site.backup, "--yes", "--until", until.isoformat()) == "ok"
        start()
        assert site.inspect() == (4, True)
        with site.connect() as engine:
            assert not list_accounts(engine), "a later revocation is kept"

        # The history from before that restore is still there when the whole machine is lost.
        server.stop()
        before = read_tree(site.home)
        for folder in (site.home, site.config.parent, server.data):
            shutil.rmtree(folder)
        for _ in range(2):  # the second run must not take the restored checkpoints for a proof
            assert site.run("restore", site.backup, "--yes", has_config=False) == "ok"
        assert site.config.parent.stat().st_mode & 0o001, "the service must reach its settings"
        assert {path.owner() for path in site.home.rglob("*")} == {site.owner or root.owner()}
        start()
        assert (site.inspect(), read_tree(site.home)) == ((6, True), before)
        site.resume()
        for words in (["backup"], ["backup", "verify"], ["backup"]):
            assert site.run(*words) == "ok"
        assert (len(site.list_generations()), list(site.backup.glob("wal/*Z"))) == (2, [])


def test_the_settings_file_that_serve_prints_leads_to_its_home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("AXIS_HOME", raising=False)
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    prepare_installation(settings := Settings(home=str(tmp_path / "home")))
    config, folder = write_running_settings(settings), tmp_path / "backup"
    folder.mkdir()
    environment = {"AXIS_CONFIG": str(config), "AXIS_BACKUP_PATH": str(folder)}
    result = CliRunner().invoke(cli.axis, ["backup"], env=environment)
    assert result.exit_code == 0, result.exception
    plan = restore.plan_restore(folder, config, until=None, name=None, data=None)
    assert plan.backup.settings.home == settings.home


def test_a_failed_run_is_reported_at_once_with_its_cause_and_is_repeated(site, monkeypatch):
    def list_causes() -> list[str]:
        settings = replace(site.settings, doctor=replace(site.settings.doctor, answer_s=60))
        facts = (problem.facts for problem in run_checks(settings, ["backup"])[0].troubles)
        return [f["cause_code"] for f in facts if f.get("problem") == "doctor.backup-failed"]

    assert (site.run("backup"), site.run("backup", "verify")) == ("ok", "ok")
    away = (site.home / "salt.key").rename(site.root / "away")
    assert [site.run("backup")] == list_causes()
    away.rename(site.home / "salt.key")
    assert site.run("backup", "repair") == "ok"
    assert (list_causes(), len(site.list_generations())) == ([], 2)
    monkeypatch.setenv("AXIS_CONFIG", str(site.config))
    site.config.write_text(site.config.read_text() + "\ngeneration = 14\n")
    assert list_causes() == ["form.unknown-key"]


def test_settings_that_are_left_over_on_a_spare_machine_are_replaced(site):
    assert site.run("backup") == "ok"
    site.config.write_text(newest := (old := site.config.read_text()) + "\n# changed\n")
    assert site.run("backup", "files") == "ok"
    site.config.write_text(old)
    shutil.rmtree(site.home)
    assert site.run("restore", site.backup, "--yes") == "ok"
    assert site.config.read_text() == newest


@pytest.mark.parametrize("missing", range(253, 259))
def test_only_a_missing_segment_after_the_generation_is_a_gap(tmp_path, missing):
    names = {n: f"00000001{n // 256:08X}{n % 256:08X}" for n in range(253, 259)}
    (own := tmp_path / "data/pg_wal").mkdir(parents=True)
    with (own / names[254]).open("wb") as file:
        file.truncate(1 << 24)
    for number in names.keys() - {missing}:
        (tmp_path / (names[number] + ".partial" * (number == 258))).touch()
    assert has_gap(tmp_path, tmp_path) == (missing in (255, 256, 257))

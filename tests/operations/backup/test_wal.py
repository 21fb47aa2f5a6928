"""A restore with real PostgreSQL is complete, or refuses and says how far it can go."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from adapters.tools.servers.postgresql import PrivatePostgreSQL, find_postgresql
from axis.errors import AxisError
from axis.operations.backup.restore import plan_restore, run_restore
from axis.settings import load_settings
from axis.store.engine import open_engine
from axis.workers.serve.prepare import prepare_installation
from tests.support.backup_site import Site, read_tree
from tests.support.mailbox import wait_for

pytestmark = pytest.mark.slow


def query(server: PrivatePostgreSQL, statement: str) -> object:
    engine = open_engine(server.database_url("axis"))
    try:
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            result = connection.exec_driver_sql(statement)
            return result.scalar() if result.returns_rows else None
    finally:
        engine.dispose()


def prepare_stream(site, server):
    """Give a site its first work, a replication slot and a backup."""
    site.owner, parts = "nobody" if os.getuid() == 0 else None, urlsplit(site.settings.database.url)
    site.environment |= {"PGHOST": "127.0.0.1", "PGUSER": parts.username}
    site.environment["PGPASSWORD"] = parts.password
    prepare_installation(site.settings)
    site.work()
    query(server, "select pg_create_physical_replication_slot('axis_backup', true)")
    assert site.run("backup") == "ok"


@pytest.fixture
def site(own_postgresql: PrivatePostgreSQL, readable_program: str) -> Iterator[Site]:
    """An installation with one package, a generation and a replication slot."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        made = Site(Path(name), own_postgresql.create_database("axis"))
        prepare_stream(made, own_postgresql)
        yield made
    load_settings()  # a drill's isolation ends with other settings


def stream_and_stop(site: Site, server: PrivatePostgreSQL) -> list[Path]:
    """Copy all WAL into the backup, stop the server, and return the segments."""
    end = query(server, "select pg_current_wal_flush_lsn()")
    words = [find_postgresql() / "pg_receivewal", "--synchronous", "--slot=axis_backup"]
    words += ["-D", site.backup / "wal", "-d", server.url]
    with subprocess.Popen(words, user="postgres" if site.owner else None) as receiver:
        try:
            wait_for(lambda: query(server, f"select flush_lsn >= '{end}' from pg_stat_replication"))
        finally:
            receiver.kill()
    server.stop()
    return sorted(site.backup.glob("wal/0*"))


def restore(site: Site, until: datetime | None = None) -> datetime:
    plan = plan_restore(site.backup, site.config, until=until, name=None, data=None)
    run_restore(plan, (ends := []).append)
    return ends[0]


def count_packages(server: PrivatePostgreSQL) -> object:
    server.start()
    return query(server, "select count(*) from package")


def overwrite(path: Path, offset: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data)


@contextmanager
def keep(path: Path) -> Iterator[None]:
    content = path.read_bytes()
    yield
    path.unlink(missing_ok=True)
    path.write_bytes(content)
    path.chmod(0o644)


def test_damaged_wal_is_refused_until_its_end_is_accepted(site: Site, own_postgresql) -> None:
    for _ in range(3):
        query(own_postgresql, "select pg_switch_wal()")
        site.work()
    assert site.run("backup", "files") == "ok"
    *_, middle, last = stream_and_stop(site, own_postgresql)
    shutil.rmtree(site.home)
    database, ends = own_postgresql.data.stat().st_ino, {middle: set(), last: set()}
    for path, found in ends.items():
        for damage in (
            Path.unlink,
            lambda path: path.chmod(0),
            lambda path: os.truncate(path, 50),
            lambda path: overwrite(path, 60, b"\xff" * 8),
        ):
            with keep(path):
                damage(path)
                with pytest.raises(AxisError) as refused:
                    restore(site)
            assert refused.value.code == "backup.incomplete"
            assert (own_postgresql.data.stat().st_ino, read_tree(site.home)) == (database, {})
            found.add(datetime.fromisoformat(refused.value.facts["end"].split()[1]))
    ((early,), (late,)) = ends.values()
    assert early < late
    middle.unlink()
    assert site.run("backup", "verify") == "backup.incomplete"
    assert (restore(site, early), count_packages(own_postgresql)) == (early, 2)


def test_a_stream_that_ends_within_a_record_is_complete(site: Site, own_postgresql) -> None:
    site.work()
    query(own_postgresql, "select pg_logical_emit_message(true, 'a', repeat('x', 50000))")
    last = stream_and_stop(site, own_postgresql)[-1]
    cut = (last.read_bytes().index(b"x" * 999) // 8192 + 3) * 8192
    overwrite(last, cut, bytes(last.stat().st_size - cut))
    restore(site)
    assert count_packages(own_postgresql) == 2


def test_a_backup_without_a_stream_ends_with_its_generation(site: Site, own_postgresql) -> None:
    site.work()
    assert site.run("backup", "files") == "ok"
    own_postgresql.stop()
    assert f"{restore(site):%Y%m%dT%H%M%S.%fZ}" == site.list_generations()[-1].name
    assert count_packages(own_postgresql) == 1


def test_a_failover_needs_its_history_file(site: Site, own_postgresql) -> None:
    own_postgresql.stop()
    (own_postgresql.data / "standby.signal").touch()
    (own_postgresql.data / "standby.signal").chmod(0o666)
    own_postgresql.start()
    query(own_postgresql, "select pg_promote()")
    site.config.write_text(
        site.config.read_text().replace(
            site.settings.database.url, own_postgresql.database_url("axis")
        )
    )
    site.settings = load_settings(site.config)
    site.work()
    stream_and_stop(site, own_postgresql)
    history = site.backup / "wal/00000002.history"
    for damage in (Path.unlink, lambda path: path.write_text("damaged")):
        with keep(history):
            damage(history)
            with pytest.raises(AxisError) as refused:
                restore(site)
        assert refused.value.facts["path"] == str(history)
    restore(site)
    assert count_packages(own_postgresql) == 2


def test_a_missing_locale_or_major_version_is_named(site: Site, own_postgresql) -> None:
    query(own_postgresql, "update pg_database set datctype = 'xx_XX.UTF-8' where datname = 'axis'")
    own_postgresql.stop()
    for segment in own_postgresql.data.glob("pg_wal/0*"):
        Path(shutil.copy(segment, site.backup / "wal")).chmod(0o644)
    assert site.run("restore", site.backup, "--yes") == "backup.locale"
    next(site.backup.glob("base/2*/data/PG_VERSION")).write_text("10\n")
    assert site.run("restore", site.backup, "--yes") == "backup.version"


def test_a_drill_replays_the_wal_without_changing_the_backup(site: Site, own_postgresql) -> None:
    site.work()
    stream_and_stop(site, own_postgresql)
    words = "restore", site.backup, "--yes", "--drill"
    site.environment["AXIS_HOME"] = str(site.root / "other")
    assert site.run(*words) == "backup.drill-on-production"
    site.environment["AXIS_HOME"] = None
    for folder in (site.home, site.config.parent, own_postgresql.data):
        shutil.rmtree(folder)
    if site.owner:  # production has other user IDs
        subprocess.run(["chown", "-R", "54321", *site.backup.glob("*/")], check=True)
    before = {path: path.stat().st_ctime_ns for path in site.backup.rglob("*")}
    assert site.run(*words, has_config=False) == "ok"
    assert {path: path.stat().st_ctime_ns for path in site.backup.rglob("*")} == before
    assert {path.owner() for path in site.home.rglob("*")} == {site.owner or site.root.owner()}
    assert count_packages(own_postgresql) == 2

"""A machine that goes back in time signs nothing unnoticed, and never damages its backup.

The observer is a hash of every file in the backup.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit

import pyrage
import pytest

from adapters.tools.servers.postgresql import PrivatePostgreSQL, find_postgresql
from axis.errors import AxisError
from axis.operations.backup.postgresql import build_connection_variables
from axis.services.installation.resources import open_sealer
from axis.settings import load_settings
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.workers.notary.process import sequence_pending_entries
from tests.operations.backup.test_wal import prepare_stream, query
from tests.support.backup_site import Site, read_tree, site
from tests.support.ledger import sealed
from tests.support.mailbox import wait_for
from tests.support.restorable_axis import state_gap

__all__ = ["site"]

WRITERS = [("backup",), ("backup", "files"), ("backup", "repair"), ("backup", "verify")]


def hash_files(folder: Path) -> dict:
    return {
        path.relative_to(folder): (hashlib.sha256(path.read_bytes()).digest(), path.stat().st_mtime)
        for path in folder.rglob("*")
        if path.is_file()
    }


def copy(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "-a", source, target], check=True)


@contextmanager
def without_share(site: Site):
    site.backup.rename(away := site.backup.with_name("away"))
    yield
    away.rename(site.backup)


def find_stop(site: Site) -> str:
    with site.connect() as engine, pytest.raises(AxisError) as stopped:
        sequence_pending_entries(engine, site.settings)
    return stopped.value.code


def lose_work(site: Site, entries: int) -> None:
    """Take a snapshot, sign and back up further entries, and revert the machine."""
    copy(site.home, site.root / "snapshot")
    site.work(entries)
    assert site.run("backup") == "ok"
    copy(site.root / "snapshot", site.home)


def test_a_reverted_machine_stops_before_it_signs_and_gets_its_history_back(site):
    lose_work(site, 3)
    before, signed = hash_files(site.backup), hash_files(site.home / "notary.key.signed")
    assert find_stop(site) == "notary.backup-ahead"
    assert {site.run(*words) for words in WRITERS} == {"notary.backup-ahead"}
    assert hash_files(site.backup) == before
    assert hash_files(site.home / "notary.key.signed") == signed
    assert site.run("restore", site.backup, "--yes") == "ok"
    assert site.inspect() == (2, True)  # the reverted machine cannot prove that nothing is lost
    site.resume()
    site.work()
    assert [site.run(*words) for words in WRITERS] == ["ok"] * 4


@pytest.mark.parametrize("entries", [1, 3, 9])
@pytest.mark.parametrize("remedy", ["resume", "restore"])
def test_both_histories_are_kept_if_the_machine_has_signed_meanwhile(site, entries, remedy):
    lose_work(site, 3)
    with without_share(site):
        site.work(entries)
    before = hash_files(site.backup)
    (checkpoint,) = (path.read_bytes() for path in site.home.glob("notary.key.signed/2*"))
    assert {site.run(*words) for words in WRITERS} == {"notary.backup-forked"}
    assert (site.error.facts["own"], site.error.facts["other"]) == (entries, 3)
    assert find_stop(site) == "notary.backup-forked"
    assert hash_files(site.backup) == before
    if remedy == "restore":
        assert site.run("restore", site.backup, "--yes") == "ok"
    site.resume()
    site.work()
    assert [site.run(*words) for words in WRITERS] == ["ok"] * 4
    if remedy == "restore":
        assert checkpoint in map(Path.read_bytes, site.home.glob("ledger/.before-*/*.checkpoint"))
    else:
        (kept,) = map(hash_files, site.backup.glob("history-*"))
        names = {name for name in before if name.parts[1:] and not name.name.startswith(".")}
        assert {name: kept[name][0] for name in names} == {name: before[name][0] for name in names}


def test_a_restore_is_advised_if_the_machine_has_signed_no_package(site):
    lose_work(site, 3)
    with without_share(site), site.connect() as engine:
        with transaction(engine) as connection:
            append_ledger_entries(connection, sealed(open_sealer(site.settings), 5, 77_000))
        sequence_pending_entries(engine, site.settings)
    assert find_stop(site) == "notary.backup-ahead"
    assert site.run("restore", site.backup, "--yes") == "ok"
    site.resume()
    site.work()
    assert [site.run(*words) for words in WRITERS] == ["ok"] * 4
    assert len(list(site.home.glob("ledger/.before-*/*.checkpoint"))) == 1


def test_a_gap_that_was_stated_without_the_share_covers_its_history(site):
    lose_work(site, 3)
    checkpoint = next(site.backup.glob("files/signed/2*")).read_bytes()
    with without_share(site):
        site.run("recovery", "resume", "--from", "2020-01-01", "--why", "thử")
        assert "recovery.backup-uncompared" in site.output
        with site.connect() as engine:
            state_gap(
                SimpleNamespace(engine=engine, settings=site.settings), since=datetime.now(UTC)
            )
        site.work()
    site.work()
    assert site.run("backup", "compare") == "backup.history-waiting"
    assert [site.run(*words) for words in WRITERS] == ["ok"] * 4
    assert [p.read_bytes() for p in site.backup.glob("history-*/files/signed/2*")] == [checkpoint]


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_new_recovery_key_also_protects_a_kept_history(site, is_lost):
    old, new = site.root / "old.key", site.root / "new.key"
    assert site.run("backup", "key", "--yes", "--output", old) == "ok"
    lose_work(site, 3)
    assert find_stop(site) == "notary.backup-ahead"
    site.resume()
    assert site.run("backup") == "ok"
    opening = () if is_lost else ("--recovery-key", old)
    assert site.run("backup", "key", "--yes", "--output", new, *opening) == "ok"
    key = pyrage.x25519.Identity.from_str(new.read_text().split()[-1])
    assert list(site.backup.glob("history-*/**/salt.key/*.age"))
    assert all(pyrage.decrypt(path.read_bytes(), [key]) for path in site.backup.rglob("*.age"))


def test_a_restore_brings_back_the_settings_and_the_recovery_key_from_after_the_snapshot(site):
    old, new = site.root / "old.key", site.root / "new.key"
    assert site.run("backup", "key", "--yes", "--output", old) == "ok"
    earlier = site.config.read_bytes()
    copy(site.home, site.root / "snapshot")
    assert site.run("backup", "key", "--yes", "--output", new) == "ok"
    later = site.config.read_bytes()
    site.work()
    assert site.run("backup") == "ok"
    copy(site.root / "snapshot", site.home)
    site.config.write_bytes(earlier)
    assert find_stop(site) == "notary.backup-ahead"
    assert site.run("restore", site.backup) == "ok"
    assert "--recovery-key" in site.output
    assert site.run("restore", site.backup, "--yes", "--recovery-key", new) == "ok"
    assert site.config.read_bytes() == later
    site.resume()
    assert site.run("backup") == "ok"


def test_the_database_of_a_later_release_is_refused_before_any_file_changes(site):
    copy(site.home, site.root / "snapshot")
    site.work()
    with site.connect() as engine, transaction(engine) as connection:
        connection.exec_driver_sql("update alembic_version set version_num = '9999_later'")
    assert site.run("backup") == "ok"
    copy(site.root / "snapshot", site.home)
    before = read_tree(site.home)
    assert site.run("restore", site.backup, "--yes") == "store.schema-outdated"
    assert site.error.facts["problem"] == "store.schema-newer"
    assert before.items() <= read_tree(site.home).items()


def test_a_job_that_may_not_keep_the_other_history_writes_nothing(site, monkeypatch):
    lose_work(site, 3)
    assert find_stop(site) == "notary.backup-ahead"
    site.resume()
    before = hash_files(site.backup)
    # The unit of the file backup can write only to the subfolder `files`.
    monkeypatch.setattr(os, "access", lambda path, _: path != site.backup)
    assert site.run("backup", "files") == "backup.history-waiting"
    assert hash_files(site.backup) == before


@pytest.mark.parametrize("damage", ["empty", "garbage", "signature"])
def test_only_a_checkpoint_of_this_axis_can_stop_it(site, damage):
    lose_work(site, 3)
    (path,) = site.backup.glob("files/signed/2*")
    origin, size, rest = path.read_text().split("\n", 2)
    if damage == "empty":
        shutil.rmtree(path.parent)
    else:
        path.write_text(f"{origin}\n{int(size) + 1}\n{rest}" if damage == "signature" else "\0")
    site.work()
    assert not site.inspect()[1]


def test_a_deliberate_restore_of_an_earlier_generation_is_no_divergence(site):
    assert site.run("backup") == "ok"
    for _ in range(2):
        assert site.run("backup", "files") == "ok"
        site.work(2)
    assert site.run("restore", site.backup, "--yes") == "ok"
    assert site.run("backup", "files") == "ok"
    site.resume()
    assert site.run("backup") == "ok"
    assert not list(site.backup.glob("history-*"))


@pytest.mark.parametrize(
    ("url", "variables"),
    [
        ("//axis:x@127.0.0.1/axis?sslmode=require", {"PGPORT": "5432", "PGSSLMODE": "require"}),
        ("//axis@/axis?host=127.0.0.1:5433", {"PGPORT": "5433"}),
        ("//axis@/axis?host=/run/pg&port=5433", {"PGHOST": "/run/pg", "PGPORT": "5433"}),
        ("//axis@db/axis?options=-cx&passfile=/x", {"PGHOST": "db", "PGPORT": "5432"}),
        (
            "//axis@/axis?host=a:1&host=b:2&target_session_attrs=read-write",
            {"PGHOST": "a,b", "PGPORT": "1,2", "PGTARGETSESSIONATTRS": "read-write"},
        ),
    ],
)
def test_the_tools_connect_to_the_servers_of_the_url(url, variables):
    assert build_connection_variables(f"postgresql:{url}") == variables


# --- PostgreSQL ---


class StreamingSite(Site):
    """A site whose PostgreSQL a test streams from, and reverts together with the home."""

    def __init__(self, root: Path, server: PrivatePostgreSQL) -> None:
        super().__init__(root, server.create_database("axis"))
        self.server = server
        prepare_stream(self, server)

    def stream(self) -> None:
        """Do what ``axis-wal`` does, until the backup has all of the log."""
        assert self.run("backup", "compare") == "ok"
        end = query(self.server, "select pg_current_wal_flush_lsn()")
        words = [find_postgresql() / "pg_receivewal", "--synchronous", "--slot=axis_backup"]
        words += ["-D", self.backup / "wal", "-d", self.server.url]
        with subprocess.Popen(words, user="postgres" if self.owner else None) as receiver:
            try:
                is_done = f"select flush_lsn >= '{end}' from pg_stat_replication"
                wait_for(lambda: query(self.server, is_done))
            finally:
                receiver.kill()
        wait_for(lambda: query(self.server, "select not active from pg_replication_slots"))

    @contextmanager
    def stopped(self, *, is_killed: bool = False):
        old = self.settings.database.url
        (self.server.kill if is_killed else self.server.stop)()
        yield
        self.server.start()  # on another port
        self.config.write_text(
            self.config.read_text().replace(old, self.server.database_url("axis"))
        )
        self.settings = load_settings(self.config)

    def lose_last_minute(self) -> None:
        """Sign after a snapshot, and revert before the next file backup."""
        folders = {self.home: self.root / "home.old", self.server.data: self.root / "data.old"}
        with self.stopped():
            for live, saved in folders.items():
                copy(live, saved)
        self.work(20)
        self.stream()
        with self.stopped():
            for live, saved in folders.items():
                copy(saved, live)


@pytest.fixture
def streaming(own_postgresql, readable_program):
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        yield StreamingSite(Path(name), own_postgresql)


@pytest.mark.system
@pytest.mark.parametrize("is_synchronous", [False, True])
def test_the_wal_shows_a_loss_of_the_last_minute(streaming, is_synchronous):
    streaming.lose_last_minute()
    if is_synchronous:  # no commit is possible until the stream runs
        query(streaming.server, "alter system set synchronous_standby_names = 'axis_backup'")
        query(streaming.server, "select pg_reload_conf()")
    before = hash_files(streaming.backup)
    assert {streaming.run(*w) for w in (("backup", "compare"), *WRITERS)} == {"notary.backup-ahead"}
    assert hash_files(streaming.backup) == before
    with streaming.stopped():
        assert streaming.run("restore", streaming.backup, "--yes") == "ok"
    assert streaming.inspect() == (2, True)
    assert streaming.run("backup", "compare") == "ok"


@pytest.mark.system
@pytest.mark.parametrize("skew_s", [0, -3600])
def test_the_wal_shows_a_loss_after_the_machine_has_written_beyond_it(streaming, skew_s):
    streaming.lose_last_minute()
    for path in streaming.backup.glob("wal/0*"):  # the backup server has a clock of its own
        os.utime(path, (path.stat().st_mtime + skew_s,) * 2)
    streaming.work(500)
    with streaming.stopped():  # a reboot does not hide what the machine has accepted
        pass
    before = hash_files(streaming.backup / "wal")
    assert streaming.run("backup", "compare") == "notary.backup-forked"
    streaming.resume()
    assert streaming.run("backup", "repair") == "ok"
    streaming.stream()
    assert streaming.run("backup", "verify") == "ok"
    (kept,) = map(hash_files, streaming.backup.glob("history-*/wal"))
    assert before.items() <= kept.items()


@pytest.mark.system
def test_a_power_cut_a_failover_and_a_damaged_tail_are_no_other_history(streaming):
    for statement in ("checkpoint", "select pg_switch_wal()", "select 1"):
        query(streaming.server, statement)
        streaming.stream()
        streaming.work(5)
        with streaming.stopped(is_killed=True):
            pass
    streaming.stream()
    with streaming.stopped():
        (streaming.server.data / "standby.signal").touch()
        (streaming.server.data / "standby.signal").chmod(0o666)
    assert streaming.run("backup", "compare") == "ok"
    query(streaming.server, "select pg_promote()")
    for _ in range(2):
        streaming.work()
        streaming.stream()
    with max(streaming.backup.glob("wal/*.partial")).open("r+b") as file:
        file.seek(-9000, os.SEEK_END)
        file.write(b"damage")
    assert streaming.run("backup", "compare") == "ok"


@pytest.mark.system
def test_a_backup_of_another_cluster_is_refused(streaming, postgresql):
    other = urlsplit(postgresql.url)
    streaming.environment |= {"PGPORT": str(other.port), "PGPASSWORD": other.password}
    before = streaming.list_generations()
    assert [streaming.run("backup", *w) for w in ((), ("repair",))] == ["backup.other-server"] * 2
    assert streaming.list_generations() == before

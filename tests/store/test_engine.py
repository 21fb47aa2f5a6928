"""Connections to the database."""

import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest

from axis.store.engine import open_engine, open_read_connection, transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import hold_role_lock

COUNT = """
import sqlite3, sys
connection = sqlite3.connect(sys.argv[1])
print(connection.execute("select count(*) from receipt").fetchone()[0])
connection.close()
"""


def test_other_processes_see_commits_after_a_second_sqlite_connection_was_opened(tmp_path):
    file = tmp_path / "axis.db"
    engine = open_engine(f"sqlite:///{file}")

    def count_in_another_process():
        return int(subprocess.check_output([sys.executable, "-c", COUNT, file]))

    with transaction(engine) as connection:
        connection.exec_driver_sql("create table receipt (id)")
    with engine.connect(), engine.connect():
        pass
    assert count_in_another_process() == 0  # it deletes the log if it finds no lock of ours
    with transaction(engine) as connection:
        connection.exec_driver_sql("insert into receipt values (1)")
    counted = count_in_another_process()
    engine.dispose()
    assert counted == 1


def test_an_unusable_database_is_described_without_the_drivers_words(tmp_path):
    (tmp_path / "axis.db").write_text("This file is not a database. " * 10)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        urls = {
            f"sqlite:///{tmp_path}/axis.db": "tệp không phải là cơ sở dữ liệu SQLite",
            f"postgresql://127.0.0.1:{closed.getsockname()[1]}/axis": "không có máy chủ",
        }
        for url, reason in urls.items():
            with pytest.raises(DatabaseUnavailableError) as raised, transaction(open_engine(url)):
                pass
            assert reason in raised.value.refusal.text("vi")


@pytest.mark.parametrize("use", [transaction, open_read_connection, hold_role_lock])
def test_an_exhausted_pool_is_an_outage_and_not_a_bug(postgresql_engine, monkeypatch, use):
    monkeypatch.setattr(postgresql_engine.pool, "_timeout", 0)
    with ExitStack() as held:
        for _ in range(10):
            held.enter_context(transaction(postgresql_engine))
        with pytest.raises(DatabaseUnavailableError), use(postgresql_engine):
            pass
    with use(postgresql_engine):
        pass


@pytest.mark.parametrize(("query", "idle_s"), [("", "30"), ("?keepalives_idle=3", "3")])
def test_a_connection_notices_a_vanished_server(postgresql_engine, query, idle_s):
    engine = open_engine(postgresql_engine.url.render_as_string(hide_password=False) + query)
    with transaction(engine) as connection:
        parameters = connection.connection.driver_connection.info.get_parameters()
    engine.dispose()
    assert (parameters["keepalives_idle"], parameters["keepalives_count"]) == (idle_s, "3")


def test_a_reader_does_not_wait_for_the_writer_of_sqlite(tmp_path):
    engine = open_engine(f"sqlite:///{tmp_path}/axis.db")
    with transaction(engine) as writer:
        writer.exec_driver_sql("create table receipt (id)")
    with transaction(engine) as writer:
        writer.exec_driver_sql("insert into receipt values (1)")
        with open_read_connection(engine) as reader:
            assert reader.exec_driver_sql("select count(*) from receipt").scalar() == 0
    for _ in range(2):  # the reader's connection begins transactions again
        with transaction(engine) as writer:
            assert writer.connection.driver_connection.in_transaction
    engine.dispose()

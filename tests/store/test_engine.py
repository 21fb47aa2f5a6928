"""Connections to the database."""

import subprocess
import sys

from axis.store.engine import open_engine, transaction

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

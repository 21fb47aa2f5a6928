"""Data of earlier releases can be opened: nothing is lost, and deliveries continue."""

from __future__ import annotations

import os
import sqlite3
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from axis.ledger.entry import EntrySealer
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    list_pending_deliveries,
)
from axis.services.installation.key_files import read_key_file
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine

#: Commit of a release → number of entries in its ledger.
RELEASES = {"11b8b0a": 115}


def axis(home: Path, *words: str) -> str:
    """Run a command on an installation, as its operator would."""
    command = Path(sys.executable).parent / "axis"
    kept = {name: value for name, value in os.environ.items() if not name.startswith("AXIS")}
    env = kept | {"AXIS_HOME": str(home), "AXIS_LANG": "en"}
    done = subprocess.run([command, *words], env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("release", RELEASES)
def test_data_of_an_earlier_release_can_be_opened(
    shared: Path, tmp_path: Path, release: str
) -> None:
    with tarfile.open(shared / "data" / f"release-{release}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # absent in 3.11.2
        archive.extractall(tmp_path)
    home = tmp_path / "home"

    def rows(query: str) -> list[tuple]:
        with sqlite3.connect(home / "axis.db") as connection:
            found = connection.execute(query).fetchall()
        connection.close()
        return found

    kept = (
        "select id, system_id, digest, accepted, document_id, sign from package order by id",
        "select id, package_id, address, office_id, system_id, state from delivery order by id",
        "select log, leaf_index, leaf from ledger_entry order by log, leaf_index",
    )
    before = [rows(query) for query in kept]
    assert len(before[2]) == RELEASES[release]
    axis(home, "db", "upgrade")
    axis(home, "db", "check")
    assert [rows(query) for query in kept] == before
    engine = open_engine(f"sqlite:///{home}/axis.db")
    sealer, bodies = EntrySealer(read_key_file(home / "salt.key")), DiskBodyStore(home / "bodies")
    taken = 0
    for (system_id,) in rows("select distinct system_id from delivery where state = 'routed'"):
        for row in list_pending_deliveries(engine, system_id):
            facts = {"delivery_id": row.delivery.id, "system_id": system_id}
            now = row.delivery.routed_at
            _, body = fetch_delivery(engine, bodies, sealer, now=now, **facts)
            assert len(body) == row.size_bytes
            confirm_delivery(engine, sealer, now=now, **facts)
            taken += 1
    engine.dispose()
    assert taken
    assert rows("select count(*) from delivery where state = 'routed'") == [(0,)]
    (sign,) = rows("select sign from package where accepted and kind = 'document' limit 1")[0]
    assert sign in axis(home, "trace", sign)

"""A standby notary on another machine publishes only what the active one has signed."""

from __future__ import annotations

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.ledger.merkle import compute_root_hash
from axis.ledger.tiles import TileNodes
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_tile_folder
from axis.settings import Settings
from axis.store import ledger
from axis.store.checkpoints import find_last_checkpoint
from axis.store.engine import open_engine, transaction
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.notary.standby import StandbyNotary
from tests.support.ledger import sealed


@pytest.fixture
def machines(tmp_path: Path) -> tuple[Settings, Settings]:
    """Two machines with the same key, and a folder each."""
    active, standby = (Settings(home=str(tmp_path / name)) for name in ("one", "other"))
    key = active.path(active.notary.key)
    key.parent.mkdir(parents=True)
    create_notary_key(key)
    standby.path(standby.notary.key).parent.mkdir(parents=True)
    shutil.copy(key, standby.path(standby.notary.key))
    return active, standby


def add(engine: sa.Engine, count: int, start: int = 0) -> None:
    with transaction(engine) as connection:
        ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), count, start=start))


def shown(engine: sa.Engine, settings: Settings) -> tuple[str | None, bytes]:
    """Return the checkpoint that a machine shows, and the root that its tiles give."""
    with transaction(engine) as connection:
        signed = find_last_checkpoint(connection, ledger.find_latest_log(connection) or 0)
    assert signed is not None
    folder = get_tile_folder(settings, signed.log)
    nodes = TileNodes(folder.read, signed.size)
    return folder.read_checkpoint(), compute_root_hash(nodes, signed.size)


def test_a_standby_has_the_tiles_and_takes_over_where_the_other_ended(
    engine: sa.Engine, machines: tuple[Settings, Settings]
) -> None:
    active, standby = machines
    follower = StandbyNotary(engine, standby)
    assert follower.run_round() == 0  # nothing was ever signed
    add(engine, 300)
    sequence_pending_entries(engine, active)
    assert follower.run_round() == 300
    assert shown(engine, standby) == shown(engine, active)
    assert follower.run_round() == 0
    add(engine, 300, start=300)
    sequence_pending_entries(engine, active)
    assert follower.run_round() == 300
    assert shown(engine, standby) == shown(engine, active)
    # The other machine signs; now the first one follows, with what it showed before.
    add(engine, 10, start=600)
    assert sequence_pending_entries(engine, standby) == 10
    assert StandbyNotary(engine, active).run_round() == 10
    assert shown(engine, active) == shown(engine, standby)


def test_a_standby_shows_nothing_of_records_that_were_rewritten(
    sqlite_engine: sa.Engine, machines: tuple[Settings, Settings]
) -> None:
    engine, (active, standby) = sqlite_engine, machines
    add(engine, 20)
    sequence_pending_entries(engine, active)
    with transaction(engine) as connection:
        connection.exec_driver_sql("drop trigger ledger_entry_no_update")
        leaf = sealed(EntrySealer(b"k" * 32), 1, start=99)[0].leaf
        connection.execute(
            sa.text("update ledger_entry set leaf = :leaf where leaf_index = 7"), {"leaf": leaf}
        )
    with pytest.raises(AxisError, match=r"^notary\.rewritten:") as caught:
        StandbyNotary(engine, standby).run_round()
    assert caught.value.code == "notary.rewritten"
    with transaction(engine) as connection:
        log = ledger.find_latest_log(connection) or 0
    assert get_tile_folder(standby, log).read_checkpoint() is None


def test_a_standby_signs_nothing_over_a_database_that_was_rolled_back(
    sqlite_engine: sa.Engine, machines: tuple[Settings, Settings], tmp_path: Path
) -> None:
    active, standby = machines
    add(sqlite_engine, 20)
    sequence_pending_entries(sqlite_engine, active)
    yesterday = tmp_path / "yesterday.db"
    with closing(sqlite3.connect(sqlite_engine.url.database or "")) as database:
        database.execute("vacuum into ?", [str(yesterday)])
    add(sqlite_engine, 20, start=20)
    sequence_pending_entries(sqlite_engine, active)
    StandbyNotary(sqlite_engine, standby).run_round()
    restored = open_engine(f"sqlite:///{yesterday}")
    try:
        with pytest.raises(AxisError, match=r"^notary\.rolled-back:") as caught:
            sequence_pending_entries(restored, standby)
        assert caught.value.code == "notary.rolled-back"
    finally:
        restored.dispose()

"""The published log is complete after every crash, and never contradictory."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.entry import EntrySealer, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.growth import IncrementalMerkleTree
from axis.ledger.merkle import (
    build_consistency_proof,
    build_inclusion_proof,
    compute_root_hash,
    hash_leaf,
    verify_consistency,
    verify_inclusion,
)
from axis.ledger.tiles import LedgerTile, TileNodes, iter_new_tiles, parse_bundle
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_signer_state_file, get_tile_folder, load_log_signer
from axis.services.ledger.tilefolder import TileFolder
from axis.settings import NotarySettings, Settings
from axis.store import ledger
from axis.store.checkpoints import list_checkpoints
from axis.store.engine import open_engine, transaction
from axis.workers.notary import publisher
from axis.workers.notary.term import ActiveNotary
from tests.support.ledger import sealed

SEALER = EntrySealer(b"k" * 32)
ENTRIES = sealed(SEALER, 700)


class Clock:
    """A clock and a timer that tests set."""

    def __init__(self) -> None:
        self.at = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)
        self.timer = 0.0

    def pass_time(self, span: timedelta) -> None:
        self.at += span
        self.timer += span.total_seconds()


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def settings(tmp_path: Path) -> Settings:
    settings = Settings(home=str(tmp_path / "home"), notary=NotarySettings(batch=100))
    create_notary_key(settings.path(settings.notary.key))
    return settings


def office(engine: sa.Engine, settings: Settings, clock: Clock) -> ActiveNotary:
    return ActiveNotary(
        engine, settings, holder="test", now=lambda: clock.at, elapsed=lambda: clock.timer
    )


def add(engine: sa.Engine, start: int, stop: int) -> None:
    with transaction(engine) as connection:
        ledger.append_ledger_entries(connection, ENTRIES[start:stop])


def code_of(attempt: Callable[[], object]) -> str:
    with pytest.raises(AxisError) as refused:
        attempt()
    return refused.value.code


def audit(engine: sa.Engine, settings: Settings, size: int, log: int = 2026) -> None:
    """Check everything from what is shown alone; then that the records agree."""
    folder = get_tile_folder(settings, log)
    shown = folder.read_checkpoint()
    assert shown is not None
    checkpoint = verify_checkpoint(shown, load_log_signer(settings, log).verifier).checkpoint
    assert checkpoint.size == size
    nodes = TileNodes(folder.read, size)
    assert compute_root_hash(nodes, size) == checkpoint.root
    leaves: list[bytes] = []
    for tile in iter_new_tiles(size):
        content = folder.read(tile)
        if tile.level is None:
            leaves += parse_bundle(content, tile.width)
    assert len(leaves) == size
    for index in range(0, size, 37):
        proof = build_inclusion_proof(nodes, index, size)
        verify_inclusion(hash_leaf(leaves[index]), index, size, proof, checkpoint.root)
    assert leaves == list(ledger.list_leaves_in_range(engine, log, 0, size, chunk=100))
    with transaction(engine) as connection:
        signed = list_checkpoints(connection, log)
    assert signed[-1].note == shown
    tree, roots = IncrementalMerkleTree(), {}
    for leaf in leaves:
        tree.append(leaf)
        roots[tree.size] = tree.root
    for old in signed:
        assert old.root == roots[old.size]
        proof = build_consistency_proof(nodes, old.size, size)
        verify_consistency(old.size, size, proof, old.root, checkpoint.root)


def test_everything_that_has_a_place_is_signed_for_and_shown(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    notary = office(engine, settings, clock)
    for start, stop in ((0, 1), (1, 255), (255, 256), (256, 600), (600, 700)):
        add(engine, start, stop)
        assert notary.run_round() == stop - start
        audit(engine, settings, stop)
    assert notary.run_round() == 0


def test_an_empty_log_is_not_signed_for(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    assert office(engine, settings, clock).run_round() == 0
    assert get_tile_folder(settings, 2026).read_checkpoint() is None


def test_a_notary_that_takes_over_goes_on_with_the_same_tree(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    for stop in range(70, 701, 70):
        add(engine, stop - 70, stop)
        office(engine, settings, clock).run_round()
    audit(engine, settings, 700)


def test_partial_tiles_go_when_the_full_one_is_there_and_readers_do_not_notice(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    notary = office(engine, settings, clock)
    add(engine, 0, 100)
    notary.run_round()
    folder = get_tile_folder(settings, 2026)
    tile, bundle = LedgerTile(0, 0, 100), LedgerTile(None, 0, 100)
    before = folder.read(tile), folder.read(bundle)
    assert (folder.path / tile.path).exists()
    add(engine, 100, 300)
    notary.run_round()
    assert not (folder.path / tile.path).exists()
    assert (folder.read(tile), folder.read(bundle)) == before


def test_a_lost_folder_is_made_anew_from_the_records(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    add(engine, 0, 600)
    office(engine, settings, clock).run_round()
    shutil.rmtree(get_tile_folder(settings, 2026).path)
    add(engine, 600, 650)
    office(engine, settings, clock).run_round()
    audit(engine, settings, 650)


@pytest.mark.parametrize(
    "tile", [LedgerTile(0, 1, 44), LedgerTile(None, 1, 44), LedgerTile(1, 0, 1)]
)
def test_a_damaged_tile_is_no_ground_to_sign_on(
    engine: sa.Engine, settings: Settings, clock: Clock, tile: LedgerTile
) -> None:
    add(engine, 0, 300)
    office(engine, settings, clock).run_round()
    place = get_tile_folder(settings, 2026).path / tile.path
    place.write_bytes(place.read_bytes()[:-1] + b"\x00")
    add(engine, 300, 310)
    assert code_of(lambda: office(engine, settings, clock).run_round()) == "ledger.tile-conflict"


class PowerCutError(Exception):
    """The process ends here."""


@pytest.mark.parametrize("took_effect", [False, True])
@pytest.mark.parametrize("step", range(14))
@pytest.mark.system
def test_after_a_crash_at_any_write_the_next_notary_finishes_the_work(
    sqlite_engine: sa.Engine,
    settings: Settings,
    clock: Clock,
    monkeypatch: pytest.MonkeyPatch,
    step: int,
    took_effect: bool,
) -> None:
    engine = sqlite_engine
    add(engine, 0, 250)
    office(engine, settings, clock).run_round()
    add(engine, 250, 520)
    left = [step]

    def crashing(write: Callable[..., None]) -> Callable[..., None]:
        def wrapped(*args: object) -> None:
            left[0] -= 1
            if left[0] == -1 and not took_effect:
                raise PowerCutError
            write(*args)
            if left[0] == -1:
                raise PowerCutError

        return wrapped

    with monkeypatch.context() as patch:
        patch.setattr(Path, "replace", crashing(Path.replace))  # completes each durable write
        patch.setattr(publisher, "insert_checkpoint", crashing(publisher.insert_checkpoint))
        try:
            office(engine, settings, clock).run_round()
        except PowerCutError:
            pass
        else:
            assert left[0] >= 0, "the crash did not come"
    add(engine, 520, 530)
    office(engine, settings, clock).run_round()
    audit(engine, settings, 530)


@pytest.mark.parametrize("lost", ["nothing else", "folder", "memory"])
def test_yesterdays_database_makes_the_notary_refuse(
    sqlite_engine: sa.Engine, settings: Settings, clock: Clock, tmp_path: Path, lost: str
) -> None:
    add(sqlite_engine, 0, 100)
    office(sqlite_engine, settings, clock).run_round()
    backup = tmp_path / "backup.db"
    with sqlite_engine.connect() as connection:
        connection.rollback()
    raw = sqlite_engine.raw_connection()
    raw.driver_connection.execute("vacuum into ?", (str(backup),))  # type: ignore[union-attr]
    raw.close()
    add(sqlite_engine, 100, 200)
    office(sqlite_engine, settings, clock).run_round()
    if lost == "folder":
        shutil.rmtree(get_tile_folder(settings, 2026).path)
    if lost == "memory":
        shutil.rmtree(get_signer_state_file(settings, 2026).parent)
    restored = open_engine(f"sqlite:///{backup}")
    # As it came back, and after other entries were put where the lost ones had been.
    assert code_of(lambda: office(restored, settings, clock).run_round()) == "notary.rolled-back"
    add(restored, 300, 600)
    with transaction(restored) as connection:
        epoch = ledger.claim_notary_role(connection, "test", clock.at)
        ledger.sequence_entries(connection, log=2026, epoch=epoch, limit=1000)
    assert code_of(lambda: office(restored, settings, clock).run_round()) == "notary.rewritten"
    restored.dispose()


def test_a_database_that_was_restored_with_every_entry_is_believed(
    sqlite_engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    add(sqlite_engine, 0, 100)
    office(sqlite_engine, settings, clock).run_round()
    with sqlite_engine.begin() as connection:  # as if the last checkpoint had not been recorded
        connection.exec_driver_sql("drop trigger ledger_checkpoint_no_delete")
        connection.exec_driver_sql("delete from ledger_checkpoint")
    office(sqlite_engine, settings, clock).run_round()
    audit(sqlite_engine, settings, 100)


def test_rows_that_were_changed_after_signing_stop_the_notary(
    sqlite_engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    add(sqlite_engine, 0, 100)
    office(sqlite_engine, settings, clock).run_round()
    with sqlite_engine.begin() as connection:
        connection.exec_driver_sql("drop trigger ledger_entry_no_update")
        connection.exec_driver_sql(
            "update ledger_entry set leaf = x'7b7d' where leaf_index = 99 and log = 2026"
        )
    assert code_of(lambda: office(sqlite_engine, settings, clock).run_round()) == "notary.rewritten"


def test_a_notary_that_was_succeeded_signs_nothing(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    old = office(engine, settings, clock)
    add(engine, 0, 10)
    old.run_round()
    office(engine, settings, clock)
    add(engine, 10, 20)
    assert code_of(old.run_round) == "notary.fenced"
    audit(engine, settings, 10)


def test_a_succeeded_notary_that_had_built_already_still_signs_nothing(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    old = office(engine, settings, clock)
    add(engine, 0, 10)
    old.run_round()
    new = office(engine, settings, clock)
    add(engine, 10, 20)
    with transaction(engine) as connection:
        ledger.sequence_entries(connection, log=2026, epoch=new.epoch, limit=100)
    assert code_of(lambda: old._publish(2026)) == "notary.fenced"
    audit(engine, settings, 10)
    new.run_round()
    audit(engine, settings, 20)


def test_a_clock_that_was_set_stops_the_signing_until_it_is_right(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    notary = office(engine, settings, clock)
    add(engine, 0, 10)
    notary.run_round()
    clock.at += timedelta(days=60)
    assert code_of(notary.run_round) == "notary.clock-jumped"
    clock.at -= timedelta(days=61)
    assert code_of(notary.run_round) == "notary.clock-jumped"
    # A new process believes the clock it finds, but not that it is before the last signature.
    add(engine, 10, 20)
    assert code_of(office(engine, settings, clock).run_round) == "notary.clock-backwards"
    clock.at += timedelta(days=1)
    office(engine, settings, clock).run_round()
    audit(engine, settings, 20)


def test_a_new_year_begins_a_new_log_that_says_where_the_old_one_ended(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    notary = office(engine, settings, clock)
    add(engine, 0, 10)
    notary.run_round()
    clock.pass_time(timedelta(days=60))
    add(engine, 10, 30)
    assert notary.run_round() == 20
    audit(engine, settings, 10, log=2026)
    audit(engine, settings, 21, log=2027)
    with transaction(engine) as connection:
        first = ledger.find_entry_by_index(connection, 2027, 0)
        last = list_checkpoints(connection, 2026)[-1]
    assert first is not None
    leaf = parse_leaf(first.leaf)
    assert leaf.event == LedgerEvent.LEDGER_CONTINUATION
    assert leaf.facts == {
        "origin": "axis.example/ledger/2026",
        "size": 10,
        "root": last.root.hex(),
    }
    clock.at -= timedelta(days=60)
    assert code_of(office(engine, settings, clock).run_round) == "notary.clock-backwards"


def test_a_folder_never_gets_a_second_content_for_a_name(tmp_path: Path) -> None:
    folder = TileFolder(tmp_path)
    folder.write([(LedgerTile(0, 0, 1), bytes(32))])
    folder.write([(LedgerTile(0, 0, 1), bytes(32))])
    assert (
        code_of(lambda: folder.write([(LedgerTile(0, 0, 1), b"x" * 32)])) == "ledger.tile-conflict"
    )
    assert code_of(lambda: folder.read(LedgerTile(0, 1, 1))) == "ledger.tile-missing"


def test_a_key_that_others_can_read_is_not_used(
    engine: sa.Engine, settings: Settings, clock: Clock
) -> None:
    key = settings.path(settings.notary.key)
    key.chmod(0o640)
    add(engine, 0, 1)
    assert code_of(office(engine, settings, clock).run_round) == "ledger.key-open"
    key.chmod(0o600)
    assert code_of(lambda: create_notary_key(key)) == "ledger.key-exists"
    key.write_bytes(b"no key")
    assert code_of(office(engine, settings, clock).run_round) == "notary.key"
    key.chmod(0o600)
    key.unlink()
    key.mkdir()
    assert code_of(office(engine, settings, clock).run_round) == "ledger.key-unreadable"

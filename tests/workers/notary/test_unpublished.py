"""A checkpoint whose tiles are not published yet serves every reader like a published one."""

from __future__ import annotations

import hashlib
import random
from contextlib import closing
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis import durable
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.ledger.tiles import LedgerTile, iter_new_tiles
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger import log_tiles
from axis.services.ledger.cosigning import WitnessAddress, collect_cosignatures
from axis.services.ledger.log_tiles import open_log_tiles
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.verification import verify_log
from axis.settings import Settings
from axis.store import ledger
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.workers.notary import building, publisher
from axis.workers.notary.term import ActiveNotary
from tests.support.ledger import sealed
from tests.support.witness import AT, SIGNER, Served

ENTRIES = sealed(EntrySealer(b"k" * 32), 1100)
LOG = 2026


@pytest.fixture
def settings(tmp_path: Path) -> Settings:
    settings = Settings(home=str(tmp_path))
    create_notary_key(settings.path(settings.notary.key))
    return settings


def take_over(engine: sa.Engine, settings: Settings) -> ActiveNotary:
    now = datetime(LOG, 11, 21, tzinfo=UTC)
    return ActiveNotary(engine, settings, holder="test", now=lambda: now, elapsed=lambda: 0.0)


def sign(engine: sa.Engine, notary: ActiveNotary, start: int, stop: int, *, publish: bool) -> None:
    with transaction(engine) as connection:
        ledger.append_ledger_entries(connection, ENTRIES[start:stop])
    assert notary.run_round(publish=publish) == stop - start


@pytest.fixture
def behind(engine, settings) -> None:
    """A notary has published 300 entries, has signed 600, and has then been killed."""
    notary = take_over(engine, settings)
    sign(engine, notary, 0, 300, publish=True)
    sign(engine, notary, 300, 600, publish=False)


def compute_tile(tile: LedgerTile) -> bytes:
    """Compute a tile from the definitions in RFC 9162 and C2SP tlog-tiles."""

    def hash_tree(leaves: list[bytes]) -> bytes:
        if len(leaves) == 1:
            return hashlib.sha256(b"\0" + leaves[0]).digest()
        half = len(leaves) // 2
        return hashlib.sha256(b"\1" + hash_tree(leaves[:half]) + hash_tree(leaves[half:])).digest()

    leaves, span = [entry.leaf for entry in ENTRIES], 256 ** (tile.level or 0)
    places = range(tile.number * 256, tile.number * 256 + tile.width)
    if tile.level is None:
        return b"".join(len(leaves[at]).to_bytes(2) + leaves[at] for at in places)
    return b"".join(hash_tree(leaves[at * span : (at + 1) * span]) for at in places)


def verify(engine: sa.Engine, settings: Settings):
    url, key = engine.url.render_as_string(hide_password=False), load_log_signer(settings, LOG)
    folder = get_tile_folder(settings, LOG)
    return verify_log(url, log=LOG, folder=folder, key=key.verifier, processes=1)


@pytest.mark.parametrize("seed", range(2))
def test_every_signed_size_has_its_tiles_whenever_they_are_published(engine, settings, seed):
    chance, sizes, notary = random.Random(seed), [0], take_over(engine, settings)
    tiles = open_log_tiles(engine, settings, LOG)
    while sizes[-1] < 800:
        if chance.random() < 0.2:
            notary = take_over(engine, settings)
        start = sizes[-1]
        sizes.append(start + chance.choice([1, 2, 40, 256 - start % 256, 290]))
        sign(engine, notary, start, sizes[-1], publish=chance.random() < 0.3)
        assert tiles.read_checkpoint().split("\n")[1] == str(sizes[-1])
        for tile in {tile for size in sizes for tile in iter_new_tiles(size)}:
            assert tiles.read(tile) == compute_tile(tile), (sizes, tile)
    notary.run_round()
    # Another program needs the exact files of the published checkpoint.
    for tile in iter_new_tiles(sizes[-1]):
        assert (get_tile_folder(settings, LOG).path / tile.path).read_bytes() == compute_tile(tile)


@pytest.mark.usefixtures("behind")
def test_verification_covers_unpublished_entries_and_still_finds_a_missing_tile(engine, settings):
    result = verify(engine, settings)
    assert (result.is_valid, result.entries) == (True, 600)
    (get_tile_folder(settings, LOG).path / LedgerTile(0, 0).path).unlink()
    assert [(each.wrong, each.at) for each in verify(engine, settings).findings] == [("tile", 0)]


@pytest.mark.usefixtures("behind")
def test_a_folder_that_is_too_far_behind_is_not_completed(engine, settings, monkeypatch):
    monkeypatch.setattr(log_tiles, "MAX_UNPUBLISHED_ENTRIES", 299)
    tiles = open_log_tiles(engine, settings, LOG)
    for read in (
        tiles.read_checkpoint,
        lambda: tiles.read(LedgerTile(0, 2, 88)),
        lambda: verify(engine, settings),
    ):
        with pytest.raises(AxisError) as refused:
            read()
        assert (refused.value.code, refused.value.facts["count"]) == ("ledger.folder-behind", 300)


@pytest.mark.usefixtures("behind")
def test_the_next_notary_reads_only_the_unpublished_entries(engine, settings, monkeypatch):
    ranges = []

    def list_leaves(engine, log, start, stop, **options):
        ranges.append((start, stop))
        return ledger.list_leaves_in_range(engine, log, start, stop, **options)

    monkeypatch.setattr(building, "list_leaves_in_range", list_leaves)
    take_over(engine, settings).run_round()
    assert ranges == [(300, 600)]
    assert get_tile_folder(settings, LOG).read_size() == 600


@pytest.mark.parametrize("engine", ["sqlite"], indirect=True)
@pytest.mark.usefixtures("behind")
def test_an_altered_unpublished_entry_is_reported_and_never_published(engine, settings):
    with engine.begin() as connection:
        connection.exec_driver_sql("drop trigger ledger_entry_no_update")
        connection.exec_driver_sql("update ledger_entry set leaf = x'7b7d' where leaf_index = 310")
    files = set(get_tile_folder(settings, LOG).path.rglob("*"))
    assert 310 in [finding.at for finding in verify(engine, settings).findings]
    with pytest.raises(AxisError) as refused:
        take_over(engine, settings).run_round()
    assert refused.value.code == "notary.rewritten"
    assert set(get_tile_folder(settings, LOG).path.rglob("*")) == files


@pytest.mark.parametrize("engine", ["sqlite"], indirect=True)
def test_a_witness_cosigns_checkpoints_that_are_never_published(engine, settings, tmp_path):
    notary, signer = take_over(engine, settings), load_log_signer(settings, LOG)
    with closing(Served(tmp_path, logs=[signer])) as served:
        for start, stop in pairwise((0, 10, 20, 270)):
            sign(engine, notary, start, stop, publish=False)
            assert (
                collect_cosignatures(
                    engine,
                    [WitnessAddress(url=served.url, key=SIGNER.verifier)],
                    log=LOG,
                    folder=get_tile_folder(settings, LOG),
                    log_key=signer.verifier,
                    now=lambda: AT,
                )
                == 1
            )
    assert get_tile_folder(settings, LOG).read_size() == 10


@pytest.mark.parametrize("unsigned", [0, 3, 300])
def test_a_notary_that_loses_the_database_publishes_what_it_has_signed(
    engine, settings, monkeypatch, unsigned
):
    def lose_database(*_):
        raise DatabaseUnavailableError(reason="stopped")

    notary, folder = take_over(engine, settings), get_tile_folder(settings, LOG)
    sign(engine, notary, 0, 300, publish=True)
    sign(engine, notary, 300, 600, publish=False)
    monkeypatch.setattr(publisher, "transaction", lose_database)
    with pytest.raises(DatabaseUnavailableError), notary.publish_on_outage():
        sign(engine, notary, 600, 600 + unsigned, publish=True)
    assert folder.read_size() == 600
    for tile in iter_new_tiles(600):
        full = tile._replace(width=256)
        found = tile if (folder.path / tile.path).exists() else full
        assert (folder.path / found.path).read_bytes() == compute_tile(found)


@pytest.mark.parametrize("step", ["create_folder", "rename_patiently"])
@pytest.mark.parametrize(("paused", "other"), [(5, 9), (9, 5)])
def test_the_larger_of_two_concurrent_checkpoints_stays(tmp_path, monkeypatch, step, paused, other):
    folder, real = TileFolder(tmp_path), getattr(durable, step)

    def let_other_write(*args):
        monkeypatch.setattr(durable, step, real)
        folder.advance_checkpoint(f"log\n{other}\nroot\n")
        real(*args)

    monkeypatch.setattr(durable, step, let_other_write)
    folder.advance_checkpoint(f"log\n{paused}\nroot\n")
    assert (folder.read_size(), len(list(tmp_path.iterdir()))) == (9, 1)

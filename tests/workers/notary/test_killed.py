"""Killing the notary at any moment causes no lost, duplicate or contradictory entries."""

from __future__ import annotations

import multiprocessing
import random
import threading
import time
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.ledger.entry import EntrySealer
from axis.ledger.errors import NotaryBusyError
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.verification import verify_log
from axis.settings import NotarySettings, Settings
from axis.store import ledger
from axis.store.engine import open_engine, transaction
from axis.workers.notary.process import run_notary, sequence_pending_entries
from tests.support.ledger import sealed

pytestmark = pytest.mark.system

COUNT = 3_000
KILLS = 6


def be_the_notary(url: str, home: str) -> None:
    settings = Settings(home=home, notary=NotarySettings(batch=64, interval_ms=1))
    run_notary(open_engine(url), settings, threading.Event())


@pytest.mark.parametrize(
    "engine", [pytest.param("sqlite", marks=pytest.mark.slow), "postgresql"], indirect=True
)
@pytest.mark.slow
def test_a_notary_killed_again_and_again_under_load_leaves_a_log_that_verifies(
    engine: sa.Engine, tmp_path: Path
) -> None:
    settings = Settings(home=str(tmp_path / "home"))
    create_notary_key(settings.path(settings.notary.key))
    url = engine.url.render_as_string(hide_password=False)
    entries = sealed(EntrySealer(b"k" * 32), COUNT)
    chosen = random.Random(1)
    context = multiprocessing.get_context("spawn")
    patience = threading.Event()
    part = COUNT // KILLS
    for low in range(0, COUNT, part):
        notary = context.Process(target=be_the_notary, args=(url, settings.home))
        notary.start()
        for start in range(low, low + part, 50):
            with transaction(engine) as connection:
                ledger.append_ledger_entries(connection, entries[start : start + 50])
        while not _has_begun(engine, low):
            assert notary.is_alive()
            patience.wait(0.005)
        patience.wait(chosen.random() * 0.2)
        notary.kill()
        notary.join()
    _sequence_once_free(engine, settings, patience)
    with transaction(engine) as connection:
        log = ledger.find_latest_log(connection)
        assert log is not None
        assert ledger.find_log_size(connection, log) == COUNT
    verdict = verify_log(
        url,
        log=log,
        folder=get_tile_folder(settings, log),
        key=load_log_signer(settings, log).verifier,
        processes=1,
    )
    assert (verdict.is_valid, verdict.findings, verdict.entries) == (True, [], COUNT)
    leaves = list(ledger.list_leaves_in_range(engine, log, 0, COUNT, chunk=COUNT))
    assert sorted(leaves) == sorted(entry.leaf for entry in entries)


def _sequence_once_free(engine: sa.Engine, settings: Settings, patience: threading.Event) -> None:
    """Sequence the remaining entries once the server has released the killed process's lock."""
    until = time.monotonic() + 120
    while True:
        try:
            sequence_pending_entries(engine, settings)
        except NotaryBusyError:
            assert time.monotonic() < until
            patience.wait(0.05)
        else:
            return


def _has_begun(engine: sa.Engine, size: int) -> bool:
    with transaction(engine) as connection:
        log = ledger.find_latest_log(connection)
        return log is not None and (ledger.find_log_size(connection, log) or 0) > size

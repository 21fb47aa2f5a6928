"""A waiting request wakes the notary, and a lost signal or a takeover only delays its receipt."""

from __future__ import annotations

import asyncio
import threading
import time
from contextlib import ExitStack
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.ledger.entry import EntrySealer
from axis.ledger.receipt import verify_receipt
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.signature_wait import SignatureWaiter
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.settings import Settings
from axis.store import ledger, notary_signal
from axis.store.checkpoints import list_checkpoints, list_final_checkpoints
from axis.store.engine import open_read_connection, transaction
from axis.workers.notary import process
from axis.workers.notary.standby import StandbyNotary, claim_tile_folders
from tests.support.ledger import NO_TIMER_MS, running_notary, sealed

ENTRIES = sealed(EntrySealer(b"k" * 32), 60)


@pytest.fixture
def settings(tmp_path: Path) -> Settings:
    settings = Settings(home=str(tmp_path / "notary"))
    create_notary_key(settings.path(settings.notary.key))
    return settings


class Sender:
    """Records entries and waits for their receipts, on a machine that may have no tiles."""

    def __init__(self, engine: sa.Engine, settings: Settings, home: Path | None = None) -> None:
        self.engine, self.settings, self.entries = engine, settings, iter(ENTRIES)
        self.source = ReceiptSource(engine, Settings(home=str(home)) if home else settings)
        self.waiter = SignatureWaiter(self.source)

    def record(self):
        with transaction(self.engine) as connection:
            ledger.append_ledger_entries(connection, [entry := next(self.entries)])
        return entry

    def read(self, entry):
        with open_read_connection(self.engine) as connection:
            stored = ledger.list_package_entries(connection, [entry.package_id])
        return next(self.source.iter_receipts(stored))

    async def send(self) -> int:
        """Return the number of the log that has the new entry."""
        entry = await asyncio.to_thread(self.record)
        receipt = await self.waiter.load_signed(
            lambda: asyncio.to_thread(self.read, entry),
            lambda receipt: receipt.proof is not None,
            timeout_s=120,
            is_new=True,
        )
        key = load_log_signer(self.settings, receipt.entry.log).verifier
        assert verify_receipt(str(receipt.proof).encode(), key).leaf.id == str(entry.entry_id)
        return receipt.entry.log


def count_signed(engine: sa.Engine) -> int:
    with open_read_connection(engine) as connection:
        return sum(checkpoint.size for checkpoint in list_final_checkpoints(connection))


async def until(condition) -> None:
    async with asyncio.timeout(120):
        while not await asyncio.to_thread(condition):
            await asyncio.sleep(0.01)


@pytest.mark.parametrize("is_remote", [False, True])
async def test_a_request_gets_its_receipt_without_any_timer(
    engine, settings, tmp_path, monkeypatch, is_remote
):
    sender = Sender(engine, settings, tmp_path / "gateway" if is_remote else None)
    with running_notary(engine, settings, interval_ms=NO_TIMER_MS):
        log = await sender.send()
        monkeypatch.setattr("axis.services.ledger.signature_wait._REPEAT_AFTER_S", 200)
        await asyncio.gather(*(sender.send() for _ in range(4)))
        await sender.send()
        assert get_tile_folder(settings, log).read_size() == 1
    assert get_tile_folder(settings, log).read_size() == 6


async def test_reading_an_unsigned_entry_wakes_the_notary(engine, settings):
    sender = Sender(engine, settings)
    with running_notary(engine, settings, interval_ms=NO_TIMER_MS):
        await sender.send()
        sender.read(sender.record())
        await until(lambda: count_signed(engine) == 2)


async def test_the_timer_publishes_a_requested_checkpoint(engine, settings):
    sender = Sender(engine, settings)
    with running_notary(engine, settings):
        for _ in range(3):
            log = await sender.send()
        await until(lambda: get_tile_folder(settings, log).read_size() == 3)


@pytest.mark.parametrize("lost", ["requests", "answers", "all"])
async def test_a_lost_signal_only_delays_a_receipt(engine, settings, monkeypatch, lost):
    """Without the notary's answer, a request still notices the checkpoint."""
    is_notary, real_round = threading.local(), process._run_as_active_notary

    def mark_thread(*args):
        is_notary.value = True
        real_round(*args)

    for kind in (notary_signal._NotifySignal, notary_signal._DatagramSignal):

        def send(self, real=kind.send):
            if lost not in ("all", "answers" if hasattr(is_notary, "value") else "requests"):
                real(self)

        monkeypatch.setattr(kind, "send", send)
    monkeypatch.setattr(process, "_run_as_active_notary", mark_thread)
    monkeypatch.setattr("axis.services.ledger.receipts.wake_notary", lambda _: None)
    sender = Sender(engine, settings)
    with running_notary(engine, settings):
        await sender.send()
        await sender.send()


async def test_a_change_of_notary_only_delays_a_receipt(engine, settings, tmp_path):
    other = Settings(home=str(tmp_path / "standby"))
    key = other.path(other.notary.key)
    key.parent.mkdir()
    key.touch(0o600)
    key.write_bytes(settings.path(settings.notary.key).read_bytes())
    sender = Sender(engine, other)
    with ExitStack() as first, ExitStack() as second:
        first.enter_context(running_notary(engine, settings, interval_ms=NO_TIMER_MS))
        await sender.send()
        second.enter_context(running_notary(engine, other, interval_ms=NO_TIMER_MS))
        await sender.send()
        first.close()
        await sender.send()
        await sender.send()
    # A request that has begun while there was no notary gets its receipt from the next one.
    waiting = asyncio.create_task(sender.send())
    assert not (await asyncio.wait([waiting], timeout=0.3))[0]
    with running_notary(engine, settings, interval_ms=NO_TIMER_MS):
        await waiting
    assert count_signed(engine) == 5


@pytest.mark.parametrize("engine", ["postgresql"], indirect=True)
async def test_both_ends_recover_when_their_sessions_are_ended(engine, settings):
    sender = Sender(engine, settings)
    with running_notary(engine, settings, interval_ms=NO_TIMER_MS):
        await sender.send()
        with open_read_connection(engine) as connection:
            ended = connection.exec_driver_sql(
                "select pg_terminate_backend(pid) from pg_stat_activity"
                " where datname = current_database() and query = 'notify axis_checkpoint_signed'"
            )
            assert ended.rowcount == 1
        await sender.send()


async def test_requests_cannot_exceed_the_rate_of_checkpoints(engine, settings):
    sender, rate, began = Sender(engine, settings), 10, time.monotonic()
    with running_notary(engine, settings, checkpoints_per_s=rate):
        for _ in range(12):
            log = await sender.send()
    with open_read_connection(engine) as connection:
        assert len(list_checkpoints(connection, log)) <= 1 + rate * (time.monotonic() - began)


async def test_a_standby_leaves_a_shared_folder_to_the_active_notary(engine, settings):
    """Its older checkpoint could otherwise replace a newer one."""
    sender, standby = Sender(engine, settings), StandbyNotary(engine, settings)
    with running_notary(engine, settings, interval_ms=NO_TIMER_MS):
        await sender.send()
        folder = get_tile_folder(settings, await sender.send())
        assert (standby.run_round(), folder.read_size()) == (0, 1)


@pytest.mark.parametrize("engine", ["postgresql"], indirect=True)
async def test_the_end_of_its_session_makes_the_notary_publish(engine, settings, monkeypatch):
    sender = Sender(engine, settings)
    monkeypatch.setattr(process, "_STANDBY_RETRY_S", 200)
    with running_notary(engine, settings, interval_ms=NO_TIMER_MS):
        await sender.send()
        folder = get_tile_folder(settings, await sender.send())
        with open_read_connection(engine) as connection:
            connection.exec_driver_sql(
                "select pg_terminate_backend(pid) from pg_stat_activity"
                " where datname = current_database() and query = 'notify axis_checkpoint_signed'"
            )
        await until(lambda: folder.read_size() == 2)


@pytest.mark.parametrize("engine", ["sqlite"], indirect=True)
async def test_a_frozen_standby_only_delays_a_takeover(engine, settings):
    with claim_tile_folders(settings, is_active=False), running_notary(engine, settings):
        await Sender(engine, settings).send()

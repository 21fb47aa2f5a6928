"""The intake stops without witnesses or without a working notary, if the settings demand them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.broker.connection import open_channel, open_connection
from axis.broker.topology import declare_topology
from axis.errors import FaultCategory
from axis.ledger.entry import EntrySealer
from axis.services.installation.key_files import create_notary_key
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.errors import IntakeBusyError
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import IntakeSettings, NotarySettings, Settings
from axis.store import ledger
from axis.store.checkpoints import CosignatureRecord, find_last_checkpoint, insert_cosignature
from axis.store.engine import open_engine, transaction
from axis.workers.notary.process import sequence_pending_entries
from tests.support.ledger import sealed
from tests.support.ports import REFUSING

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)
ENTRIES = sealed(EntrySealer(b"k" * 32), 9)
LATE = timedelta(seconds=31)


class Time:
    """A wall clock and a monotonic clock, set by tests."""

    def __init__(self) -> None:
        self.passed = timedelta()

    def now(self) -> datetime:
        return AT + self.passed

    def elapsed(self) -> float:
        return self.passed.total_seconds()


@pytest.fixture
def time() -> Time:
    return Time()


def settings_of(home: Path, **notary: object) -> Settings:
    settings = Settings(home=str(home), notary=NotarySettings(**notary))  # type: ignore[arg-type]
    if not settings.path("notary.key").exists():
        create_notary_key(settings.path("notary.key"))
    return settings


def ledger_health(engine: sa.Engine, settings: Settings, time: Time) -> LedgerHealth:
    return LedgerHealth(engine, settings, now=time.now, elapsed=time.elapsed)


def add(engine: sa.Engine, start: int, stop: int) -> None:
    with transaction(engine) as connection:
        ledger.append_ledger_entries(connection, ENTRIES[start:stop])


def sign(engine: sa.Engine, settings: Settings) -> None:
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)


def cosign(engine: sa.Engine, witness: str) -> None:
    with transaction(engine) as connection:
        last = find_last_checkpoint(connection, 2026)
        assert last is not None
        insert_cosignature(connection, CosignatureRecord(2026, last.size, witness, "— x eA==", AT))


def test_a_strict_policy_stops_the_intake_until_the_quorum_has_cosigned(
    engine: sa.Engine, tmp_path: Path, time: Time
) -> None:
    settings = settings_of(tmp_path, witness_quorum=2, witness_within_s=30.0, witness_strict=True)
    health = ledger_health(engine, settings, time)
    assert health.find_stop_reason() is None  # nothing was signed yet, so nothing lacks anything
    add(engine, 0, 5)
    sign(engine, settings)
    assert health.find_stop_reason() is None
    time.passed = LATE
    cosign(engine, "a.example")
    assert health.find_stop_reason() == "witnesses"
    cosign(engine, "b.example")
    assert health.find_stop_reason() is None


def test_without_the_strict_setting_missing_witnesses_stop_nothing(
    sqlite_engine: sa.Engine, tmp_path: Path, time: Time
) -> None:
    settings = settings_of(tmp_path, witness_quorum=2, witness_within_s=30.0)
    add(sqlite_engine, 0, 5)
    sign(sqlite_engine, settings)
    time.passed = LATE
    assert ledger_health(sqlite_engine, settings, time).find_stop_reason() is None


def test_a_notary_that_signs_nothing_for_too_long_stops_the_intake_until_it_signs(
    engine: sa.Engine, tmp_path: Path, time: Time
) -> None:
    settings = settings_of(tmp_path, stop_after_s=30.0)
    health = ledger_health(engine, settings, time)
    add(engine, 0, 5)
    sign(engine, settings)
    time.passed = timedelta(hours=1)
    assert health.find_stop_reason() is None  # an idle notary has nothing to sign
    add(engine, 5, 6)
    assert health.find_stop_reason() is None
    time.passed += LATE
    assert health.find_stop_reason() == "notary"
    sign(engine, settings)
    assert health.find_stop_reason() is None


def test_a_busy_notary_that_signs_is_not_taken_for_one_that_cannot(
    sqlite_engine: sa.Engine, tmp_path: Path, time: Time
) -> None:
    settings = settings_of(tmp_path, stop_after_s=30.0)
    health = ledger_health(sqlite_engine, settings, time)
    for number in range(4):  # there is always something that waits
        add(sqlite_engine, number, number + 1)
        assert health.find_stop_reason() is None
        sign(sqlite_engine, settings)
        add(sqlite_engine, number + 1, number + 2)
        time.passed += LATE
        assert health.find_stop_reason() is None


def test_a_policy_that_cannot_be_asked_stops_the_intake(tmp_path: Path, time: Time) -> None:
    engine = open_engine(f"postgresql+psycopg://nobody@127.0.0.1:{REFUSING}/nothing")
    settings = settings_of(tmp_path, stop_after_s=30.0)
    assert ledger_health(engine, settings, time).find_stop_reason() == "database-away"
    assert ledger_health(engine, settings_of(tmp_path), time).find_stop_reason() is None
    engine.dispose()


async def test_a_door_tells_the_sender_to_come_later(
    amqp_url: str, sqlite_engine: sa.Engine, tmp_path: Path, time: Time
) -> None:
    settings = settings_of(tmp_path, stop_after_s=30.0)
    health = ledger_health(sqlite_engine, settings, time)
    add(sqlite_engine, 0, 1)
    assert health.find_stop_reason() is None
    time.passed = LATE
    async with open_connection(amqp_url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        intake = IntakeSettings(free_bytes=0, retry_after_s=7)
        backpressure = IntakeBackpressure(
            channel, tmp_path, intake, ledger=health, elapsed=time.elapsed
        )
        with pytest.raises(IntakeBusyError) as refused:
            await backpressure.check()
        assert refused.value.code == "intake.busy"
        assert refused.value.fault is FaultCategory.OUTAGE
        assert refused.value.facts == {"reason": "notary", "retry_after_s": 7}
        sign(sqlite_engine, settings)
        time.passed += timedelta(seconds=1)
        await backpressure.check()

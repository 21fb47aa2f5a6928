"""Sample entries and event sequences for the ledger's tests."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid5

import pytest
import sqlalchemy as sa
from msgspec import structs

from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.settings import Settings
from axis.workers.notary.process import run_notary

SPACE = UUID("6ba7b811-9dad-11d1-80b4-00c04fd430c8")
START = datetime(2026, 11, 21, 20, 38, 19, 250_000, tzinfo=UTC)
#: With this interval, the notary's timer ticks only once, so that only a request can wake it.
NO_TIMER_MS = 3_600_000


def package(number: int) -> UUID:
    return uuid5(SPACE, f"package {number}")


def entry(
    number: int, event: LedgerEvent = LedgerEvent.SUBMISSION_ACCEPTANCE, **rest: object
) -> LedgerEntry:
    values: dict[str, object] = {
        "event": event,
        "at": START + timedelta(milliseconds=number),
        "package_id": package(number),
        "body_sha256": number.to_bytes(32),
        "sender": "000.00.00.G22",
        "document": f"{number}/VPCP-TTĐT",
        "system": "vpcp",
    }
    return LedgerEntry(**(values | rest))  # type: ignore[arg-type]


def sealed(sealer: EntrySealer, count: int, start: int = 0) -> list[SealedLedgerEntry]:
    return [sealer.seal(entry(number)) for number in range(start, start + count)]


@pytest.fixture
def sealer() -> EntrySealer:
    return EntrySealer(b"k" * 32)


@contextmanager
def running_notary(engine: sa.Engine, settings: Settings, **changes: int) -> Iterator[None]:
    """Run a notary in a thread. ``changes`` are notary settings."""
    settings = structs.replace(settings, notary=structs.replace(settings.notary, **changes))
    stop = threading.Event()
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(run_notary, engine, settings, stop)
        try:
            yield
        finally:
            stop.set()
            running.result(timeout=120)

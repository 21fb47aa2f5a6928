"""Sample entries and event sequences for the ledger's tests."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid5

import pytest

from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import LedgerEvent

SPACE = UUID("6ba7b811-9dad-11d1-80b4-00c04fd430c8")
START = datetime(2026, 11, 21, 20, 38, 19, 250_000, tzinfo=UTC)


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

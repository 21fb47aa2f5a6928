"""The stored bytes of packages, compared with what the log committed to at their acceptance."""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.ledger.entry import EntrySealer
from axis.ledger.events import LedgerEvent
from axis.ledger.row_check import LedgerFinding, LedgerFindingKind
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.verification import LogVerificationResult, verify_log
from axis.settings import Settings
from axis.store import ledger
from axis.store.bodies import DiskBodyStore
from axis.store.engine import transaction
from axis.store.packages import insert_packages
from axis.store.retention import PurgeableBody, mark_bodies_purged
from axis.workers.notary.process import sequence_pending_entries
from tests.support.ledger import entry, package

SIZE = 20
AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)
SEALER = EntrySealer(b"k" * 32)


def body(number: int) -> bytes:
    return f"<edXML>{number}</edXML>".encode()


def digest(number: int) -> bytes:
    return hashlib.sha256(body(number)).digest()


@pytest.fixture
def settings(tmp_path: Path) -> Settings:
    settings = Settings(home=str(tmp_path / "home"))
    create_notary_key(settings.path(settings.notary.key))
    return settings


@pytest.fixture
def bodies(engine: sa.Engine, settings: Settings) -> DiskBodyStore:
    """The bytes of 20 packages whose acceptances are in the log, among other steps."""
    store = DiskBodyStore(settings.path(settings.bodies.path))
    for number in range(SIZE):
        store.put(body(number))
    records = [
        Package(
            id=package(number),
            system_id="vpcp",
            digest=digest(number),
            size_bytes=len(body(number)),
            door="test",
            received_at=AT,
            decided_at=AT,
            accepted=True,
        )
        for number in range(SIZE)
    ]
    entries = [entry(number, body_sha256=digest(number)) for number in range(SIZE)]
    entries.append(entry(3, LedgerEvent.CONTENT_HANDOVER, body_sha256=None))
    entries.append(entry(99, LedgerEvent.SUBMISSION_REJECTION, body_sha256=bytes(32), reason="x"))
    with transaction(engine) as connection:
        insert_packages(connection, records)
        ledger.append_ledger_entries(connection, [SEALER.seal(entry) for entry in entries])
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    return store


def verify(
    engine: sa.Engine, settings: Settings, *, with_bodies: bool = True
) -> LogVerificationResult:
    return verify_log(
        engine.url.render_as_string(hide_password=False),
        log=AT.year,
        folder=get_tile_folder(settings, AT.year),
        key=load_log_signer(settings, AT.year).verifier,
        processes=1,
        bodies=settings if with_bodies else None,
    )


def test_bytes_that_nobody_touched_are_those_that_were_accepted(
    engine: sa.Engine, settings: Settings, bodies: DiskBodyStore
) -> None:
    assert bodies.has(digest(0))
    assert verify(engine, settings).is_valid


def test_changed_and_lost_bytes_are_named_by_the_entry_that_committed_to_them(
    engine: sa.Engine, settings: Settings, bodies: DiskBodyStore
) -> None:
    bodies.get_path(digest(7)).write_bytes(body(7)[:-1] + b"!")
    bodies.get_path(digest(11)).unlink()
    verdict = verify(engine, settings)
    assert not verdict.is_valid
    assert verdict.findings == [
        LedgerFinding(7, LedgerFindingKind.BODY),
        LedgerFinding(11, LedgerFindingKind.BODY_MISSING),
    ]
    assert verify(engine, settings, with_bodies=False).is_valid


def test_bytes_that_were_purged_are_not_asked_for(
    engine: sa.Engine, settings: Settings, bodies: DiskBodyStore
) -> None:
    bodies.get_path(digest(5)).unlink()
    gone = PurgeableBody(package_id=package(5), digest=digest(5), size_bytes=1)
    with transaction(engine) as connection:
        mark_bodies_purged(connection, [gone], retention="documents", at=AT)
    assert verify(engine, settings).is_valid

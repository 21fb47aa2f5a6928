"""Time stamps on checkpoints verify with our code and with openssl; outages are made up for."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.ledger.timestamp import build_timestamp_request, verify_timestamp_response
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.timestamping import request_timestamp, timestamp_latest_checkpoint
from axis.settings import NotarySettings, Settings
from axis.store import ledger
from axis.store.checkpoints import (
    find_covering_timestamp,
    find_last_checkpoint,
    find_last_timestamp,
)
from axis.store.engine import transaction
from axis.trust.extensions import strip_malformed_extensions
from axis.trust.keys import write_key
from axis.workers.notary.process import sequence_pending_entries
from tests.support.authority import make, malformed
from tests.support.ledger import sealed
from tests.support.time_stamp_authority import DevelopmentTsa

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)


@pytest.fixture
def tsa(tmp_path: Path) -> Iterator[DevelopmentTsa]:
    with DevelopmentTsa(tmp_path / "tsa") as authority:
        yield authority


@pytest.fixture
def settings(tmp_path: Path, tsa: DevelopmentTsa) -> Settings:
    settings = Settings(
        home=str(tmp_path / "home"),
        notary=NotarySettings(tsa_url=tsa.url, tsa_roots=str(tsa.roots)),
    )
    create_notary_key(settings.path(settings.notary.key))
    return settings


def grow(engine: sa.Engine, settings: Settings, start: int, stop: int) -> None:
    with transaction(engine) as connection:
        ledger.append_ledger_entries(
            connection, sealed(EntrySealer(b"k" * 32), stop - start, start)
        )
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)


def test_a_checkpoint_is_stamped_once_and_openssl_agrees(
    engine: sa.Engine, settings: Settings, tsa: DevelopmentTsa, tmp_path: Path
) -> None:
    grow(engine, settings, 0, 10)
    timestamp = timestamp_latest_checkpoint(engine, settings, log=2026, now=lambda: AT)
    assert timestamp is not None
    assert timestamp.token is not None
    assert (
        timestamp_latest_checkpoint(engine, settings, log=2026, now=lambda: AT + timedelta(days=1))
        is None
    )
    with transaction(engine) as connection:
        checkpoint = find_last_checkpoint(connection, 2026)
        assert find_covering_timestamp(connection, 2026, 9) == timestamp
        assert find_covering_timestamp(connection, 2026, 10) is None
    assert checkpoint is not None
    token, note = tmp_path / "token.tsr", tmp_path / "checkpoint"
    token.write_bytes(timestamp.token)
    note.write_text(checkpoint.note)
    words = ["openssl", "ts", "-verify", "-data", str(note), "-in", str(token)]
    good = subprocess.run(
        [*words, "-CAfile", str(tsa.roots)], capture_output=True, text=True, check=False
    )
    assert good.returncode == 0, good
    note.write_text(checkpoint.note + " ")
    bad = subprocess.run([*words, "-CAfile", str(tsa.roots)], capture_output=True, check=False)
    assert bad.returncode != 0


def test_an_outage_is_recorded_and_the_next_stamp_makes_up_for_it(
    engine: sa.Engine, settings: Settings, tsa: DevelopmentTsa
) -> None:
    tsa.is_out = True
    grow(engine, settings, 0, 10)
    failed = timestamp_latest_checkpoint(engine, settings, log=2026, now=lambda: AT)
    assert failed is not None
    assert failed.token is None
    assert "503" in (failed.failure or "")
    assert (
        timestamp_latest_checkpoint(
            engine, settings, log=2026, now=lambda: AT + timedelta(seconds=59)
        )
        is None
    )
    tsa.is_out = False
    grow(engine, settings, 10, 20)
    made_up = timestamp_latest_checkpoint(
        engine, settings, log=2026, now=lambda: AT + timedelta(seconds=60)
    )
    assert made_up is not None
    assert made_up.size == 20
    with transaction(engine) as connection:
        covering = find_covering_timestamp(connection, 2026, 0)
        assert covering is not None
        assert covering.size == 20
        assert find_last_timestamp(connection, 2026, only_tokens=True) == made_up


def test_stamps_over_something_else_or_by_somebody_else_or_repeated_are_refused(
    tsa: DevelopmentTsa, tmp_path: Path
) -> None:
    roots = x509.load_pem_x509_certificates(tsa.roots.read_bytes())
    request = build_timestamp_request(b"a note")
    token = tsa.reply(request.body)
    assert abs(
        verify_timestamp_response(token, b"a note", roots, nonce=request.nonce) - datetime.now(UTC)
    ) < (timedelta(minutes=5))
    other = DevelopmentTsa(tmp_path / "other")
    strangers = x509.load_pem_x509_certificates(other.roots.read_bytes())
    for attempt in (
        lambda: verify_timestamp_response(token, b"another note", roots),
        lambda: verify_timestamp_response(token, b"a note", strangers),
        lambda: verify_timestamp_response(token, b"a note", roots, nonce=(request.nonce or 0) + 1),
        lambda: verify_timestamp_response(token[:-9], b"a note", roots),
        lambda: verify_timestamp_response(b"", b"a note", roots),
        lambda: verify_timestamp_response(token, b"a note", []),
    ):
        with pytest.raises(AxisError) as refused:
            attempt()
        assert refused.value.code == "ledger.timestamp"


def test_an_authority_with_a_malformed_extension_is_accepted(
    settings: Settings, tsa: DevelopmentTsa
) -> None:
    now = datetime.now(UTC)
    root = make("Root", now=now, ca=True)
    purpose = (x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.TIME_STAMPING]), True)
    empty = (malformed(x509.ExtensionOID.ISSUER_ALTERNATIVE_NAME), False)
    signer = make("Time stamps", now=now, issuer=root, extensions=[purpose, empty])
    tsa.roots.write_bytes(root.certificate.public_bytes(Encoding.PEM))
    (tsa.folder / "tsa.pem").write_bytes(signer.certificate.public_bytes(Encoding.PEM))
    (tsa.folder / "tsa.key").unlink()
    write_key(tsa.folder / "tsa.key", signer.key)
    token = request_timestamp(settings, b"checkpoint")
    stranger = make("Root", now=now, ca=True).certificate
    with pytest.raises(AxisError) as caught:
        verify_timestamp_response(
            token, b"checkpoint", [stranger], repair=strip_malformed_extensions
        )
    assert caught.value.code == "ledger.timestamp"

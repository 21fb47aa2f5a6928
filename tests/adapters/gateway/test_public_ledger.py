"""The published ledger serves an auditor's commands, and nothing but its signed logs."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import httpx
import pytest
from click.testing import CliRunner
from msgspec import structs

import cli
from axis.ledger.entry import EntrySealer
from axis.services.ledger import log_tiles
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.workers.notary.term import ActiveNotary
from tests.support.installation import Installation, build
from tests.support.ledger import sealed
from tests.support.ports import free_port
from tests.support.running_axis import gateway, prepare_keys

LOG = 2026


@pytest.fixture
def signed(tmp_path: Path, sqlite_engine, amqp_url: str) -> Installation:
    """An axis that has signed 600 entries, of which its folder has 300. Another 100 are waiting."""
    axis = build(tmp_path, sqlite_engine, amqp_url, now=datetime.now(UTC))
    prepare_keys(axis)
    entries, now = sealed(EntrySealer(b"k" * 32), 700), datetime(LOG, 11, 21, tzinfo=UTC)
    notary = ActiveNotary(
        axis.engine, axis.settings, holder="test", now=lambda: now, elapsed=lambda: 0.0
    )
    for start in (0, 300, 600):
        with transaction(axis.engine) as connection:
            append_ledger_entries(connection, entries[start : start + 300])
        if start < 600:
            assert notary.run_round(publish=start == 0) == 300
    return axis


@pytest.fixture
def url(signed: Installation) -> Iterator[str]:
    section = structs.replace(signed.settings.gateway, publish_ledger=True, rate="1/minute")
    signed.settings = structs.replace(signed.settings, gateway=section)
    with gateway(signed, free_port(), relay=False) as address:
        yield f"{address}/ledger/{LOG}"


def test_nothing_is_published_by_default(signed: Installation) -> None:
    with gateway(signed, free_port(), relay=False) as address:
        for path in ("checkpoint", "tile/entries/000"):
            assert httpx.get(f"{address}/ledger/{LOG}/{path}", timeout=60).status_code == 404


def test_an_auditor_needs_only_the_url_and_the_key(signed, url, tmp_path, monkeypatch) -> None:
    (laptop := tmp_path / "laptop").mkdir()
    monkeypatch.chdir(laptop)
    key = str(load_log_signer(signed.settings, LOG).verifier)
    Path("old").write_text(get_tile_folder(signed.settings, LOG).read_checkpoint())
    for command in (
        f"verify --source {url}",
        f"proof 599 --source {url}",
        f"consistency old --source {url}",
        f"watch --once --memory seen --source {url}",
        f"export --output copy --source {url}",
        "verify --source copy",
    ):
        result = CliRunner().invoke(cli.axis, ["ledger", *command.split(), "--key", key])
        assert result.exit_code == 0, (command, result.output, result.exception)
    assert Path("copy/checkpoint").read_text().split("\n")[1] == "600"


def test_only_the_checkpoint_and_signed_tiles_are_served(signed, url, monkeypatch) -> None:
    folder = get_tile_folder(signed.settings, LOG).path
    strays = ("notes.txt", "gap-2126.tlog-proof", "tile/0/.002.part", "tile/0/002")
    for name in strays:
        (folder / name).write_text("private")
    (folder / "tile/0/000").unlink()
    unsigned = ("tile/entries/002.p/89", "tile/1/000.p/3", "tile/9/x999/999", "../2025/checkpoint")
    malformed = ("", "tile/", "tile/0/x000/001", "tile/0/001.p/0", "tile/0/001.p/257")
    with httpx.Client(base_url=url, timeout=60) as http:
        for path in (*strays, *unsigned, *malformed, "tile/0/000", "..%2F..%2Fnotary.key"):
            assert http.get(path).status_code == 404, path
        assert http.head("tile/entries/002.p/88").status_code == 200
        assert http.get("checkpoint").headers["cache-control"] == "no-store"
        assert http.put("checkpoint").status_code == 405
        monkeypatch.setattr(log_tiles, "MAX_UNPUBLISHED_ENTRIES", 10)
        behind = http.get("checkpoint")
    assert (behind.status_code, str(folder) in behind.text) == (503, False)

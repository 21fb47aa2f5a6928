"""Independent software can verify the log: Go's checksum database client, and sigstore for npm.

Neither shares code with ours or with the other. Each test has its control: one changed bit, and
they say no.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.ledger.entry import EntrySealer, StoredLedgerEntry
from axis.ledger.merkle import build_inclusion_proof
from axis.ledger.note import VerifierKey
from axis.ledger.receipt import make_receipt
from axis.ledger.tiles import LedgerTile, TileNodes
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.witness_monitor import run_witness_round
from axis.settings import NotarySettings, Settings
from axis.store import ledger
from axis.store.engine import transaction
from axis.workers.notary.process import sequence_pending_entries
from tests.support.go import find_go
from tests.support.ledger import sealed
from tests.support.paths import CHECKOUT
from tests.support.saved_text import SAVED_FORMS
from tests.support.witness import SIGNER, Served

pytestmark = pytest.mark.system

VERIFIERS = CHECKOUT / "examples/verifiers"
YEAR = 2026
AT = datetime(YEAR, 11, 21, tzinfo=UTC)
ORIGIN = f"axis.example/ledger/{YEAR}"

Done = subprocess.CompletedProcess[str]


@pytest.fixture(scope="session")
def go(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The reader in Go, built; skips where there is no Go or its modules cannot be had."""
    tool = find_go()
    if tool is None:
        pytest.skip("needs Go 1.27")
    program = tmp_path_factory.mktemp("reader") / "reader"
    built = subprocess.run(
        [tool, "build", "-o", str(program), "."],
        cwd=VERIFIERS / "go",
        env=os.environ | {"GOFLAGS": "-mod=mod"},
        capture_output=True,
        text=True,
        check=False,
    )
    if built.returncode:
        pytest.skip(f"the Go modules cannot be had: {built.stderr.strip()[-200:]}")
    return program


@pytest.fixture(scope="session")
def node(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """The reader in JavaScript, installed; skips where there is no Node.js or no package."""
    program, npm = shutil.which("node"), shutil.which("npm")
    if program is None or npm is None:
        pytest.skip("no Node.js on this machine")
    folder = tmp_path_factory.mktemp("reader_node")
    for name in ("package.json", "read.js"):
        shutil.copy(VERIFIERS / "node" / name, folder)
    words = ["install", "--ignore-scripts", "--no-package-lock", "--no-audit", "--no-fund"]
    installed = subprocess.run(
        [npm, *words], cwd=folder, capture_output=True, text=True, check=False, timeout=120
    )
    if installed.returncode:
        pytest.skip(f"@sigstore/verify cannot be had: {installed.stderr.strip()[-200:]}")
    return [program, str(folder / "read.js")]


def run(*words: object) -> Done:
    return subprocess.run(
        [str(word) for word in words], capture_output=True, text=True, check=False, timeout=60
    )


@dataclass(frozen=True, slots=True)
class Log:
    """A log, the key that it is verified with, and its records."""

    engine: sa.Engine
    folder: TileFolder
    key: VerifierKey

    def receipt(self, index: int) -> bytes:
        """Return the receipt for an entry, made from the shown checkpoint."""
        note = self.folder.read_checkpoint()
        assert note is not None
        size = int(note.split("\n")[1])
        with transaction(self.engine) as connection:
            entry: StoredLedgerEntry | None = ledger.find_entry_by_index(connection, YEAR, index)
        assert entry is not None
        path = build_inclusion_proof(TileNodes(self.folder.read, size), index, size)
        return str(make_receipt(entry, path, note)).encode()


def grow(engine: sa.Engine, settings: Settings, size: int) -> Log:
    create_notary_key(settings.path(settings.notary.key))
    with transaction(engine) as connection:
        ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), size))
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    return Log(engine, get_tile_folder(settings, YEAR), load_log_signer(settings, YEAR).verifier)


@pytest.fixture
def cosigned(sqlite_engine: sa.Engine, tmp_path: Path) -> Log:
    """A log of 700 entries whose shown checkpoint a real witness has cosigned."""
    settings = Settings(home=str(tmp_path / "home"))
    log = grow(sqlite_engine, settings, 700)
    signer = load_log_signer(settings, YEAR)
    with closing(Served(tmp_path, logs=[signer])) as served:
        watched = NotarySettings(witnesses=(f"{served.url} {SIGNER.verifier}",), witness_quorum=1)
        settings = Settings(home=settings.home, notary=watched)
        run_witness_round(sqlite_engine, settings, lambda: AT)
    sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    return log


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("size", [1, 255, 256, 257, 700])
def test_go_reads_every_entry_and_every_growth_of_our_log(
    sqlite_engine: sa.Engine, tmp_path: Path, go: Path, size: int
) -> None:
    log = grow(sqlite_engine, Settings(home=str(tmp_path / "home")), size)
    done = run(go, log.folder.path, log.key)
    assert (done.returncode, done.stdout) == (0, f"{ORIGIN} {size}\n"), done
    bundle = log.folder.path / LedgerTile(None, 0, min(size, 256)).path
    bundle.write_bytes(bundle.read_bytes()[:-1] + b"!")
    assert run(go, log.folder.path, log.key).returncode == 1


def test_go_finds_the_witness_on_our_checkpoint_and_misses_one_that_did_not_sign(
    cosigned: Log, go: Path
) -> None:
    done = run(go, cosigned.folder.path, cosigned.key, SIGNER.verifier)
    assert (done.returncode, done.stdout) == (0, f"{ORIGIN} 700\n"), done
    shown = cosigned.folder.path / "checkpoint"
    text = shown.read_text(encoding="utf-8")
    kept = [line for line in text.splitlines(keepends=True) if "witness.example" not in line]
    shown.write_text("".join(kept), encoding="utf-8")
    assert run(go, cosigned.folder.path, cosigned.key).returncode == 0
    missed = run(go, cosigned.folder.path, cosigned.key, SIGNER.verifier)
    assert missed.returncode == 1
    assert "witness.example has not signed" in missed.stderr


@pytest.mark.parametrize("index", [0, 255, 256, 699])
def test_go_verifies_a_receipt_with_its_witness(
    cosigned: Log, go: Path, tmp_path: Path, index: int
) -> None:
    file = tmp_path / "one.tlog-proof"
    file.write_bytes(cosigned.receipt(index))
    done = run(go, file, cosigned.key, SIGNER.verifier)
    assert (done.returncode, done.stdout) == (0, f"{ORIGIN} 700 {index}\n"), done
    other = 1 if index == 0 else 0
    file.write_bytes(moved(cosigned.receipt(index), index, other))
    assert run(go, file, cosigned.key).returncode == 1


@pytest.mark.slow
@pytest.mark.parametrize("index", [0, 255, 256, 699])
def test_what_verifies_the_provenance_of_npm_packages_verifies_a_receipt(
    cosigned: Log, node: list[str], tmp_path: Path, index: int
) -> None:
    file = tmp_path / "one.tlog-proof"
    file.write_bytes(cosigned.receipt(index))
    done = run(*node, file, cosigned.key)
    assert (done.returncode, done.stdout) == (0, f"{ORIGIN} 700 {index}\n"), done
    file.write_bytes(moved(cosigned.receipt(index), index, 1 if index == 0 else 0))
    assert run(*node, file, cosigned.key).returncode == 1
    file.write_bytes(cosigned.receipt(index))
    assert run(*node, file, SIGNER.verifier).returncode == 1  # a key that has not signed for it


@pytest.mark.slow
def test_both_readers_accept_files_as_windows_saves_them(
    cosigned: Log, go: Path, node: list[str], tmp_path: Path
) -> None:
    receipt, checkpoint = cosigned.receipt(7), cosigned.folder.read_checkpoint()
    file, key, witness = (tmp_path / name for name in ("one.tlog-proof", "log.vkey", "w.vkey"))
    for form, save in SAVED_FORMS.items():
        file.write_bytes(save(receipt.decode()))
        key.write_bytes(save(f"{cosigned.key}\n"))
        witness.write_bytes(save(f"{SIGNER.verifier}\n"))
        (cosigned.folder.path / "checkpoint").write_bytes(save(checkpoint))
        assert run(go, file, key, witness).stdout == f"{ORIGIN} 700 7\n", form
        assert run(go, cosigned.folder.path, key, witness).stdout == f"{ORIGIN} 700\n", form
        assert run(*node, file, key).stdout == f"{ORIGIN} 700 7\n", form
    file.write_bytes(moved(receipt, 7, 6).decode().encode("utf-16"))
    assert (run(go, file, key).returncode, run(*node, file, key).returncode) == (1, 1)


def moved(receipt: bytes, index: int, other: int) -> bytes:
    """Return a receipt that says that the entry stands at another place."""
    assert f"\nindex {index}\n".encode() in receipt
    return receipt.replace(f"\nindex {index}\n".encode(), f"\nindex {other}\n".encode(), 1)

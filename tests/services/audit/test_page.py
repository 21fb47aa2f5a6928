"""Run every command block of docs/audit.md in order, as a reader would."""

from __future__ import annotations

import re
import shlex
import shutil
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.services.deliveries.mailbox import confirm_delivery, fetch_delivery
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.witness_monitor import run_witness_round
from axis.settings import NotarySettings, Settings
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import transaction
from axis.workers.notary.process import sequence_pending_entries
from tests.support.documents import G22, H41, document, package
from tests.support.go import find_go
from tests.support.installation import Installation, build
from tests.support.paths import CHECKOUT
from tests.support.time_stamp_authority import DevelopmentTsa
from tests.support.witness import SIGNER, Served

pytestmark = pytest.mark.system

PAGE = CHECKOUT / "docs" / "audit.md"


def blocks() -> list[str]:
    text = PAGE.read_text(encoding="utf-8")
    return re.findall(r"^```sh\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


@dataclass(frozen=True, slots=True)
class Console:
    """Where a reader of the page works."""

    folder: Path
    settings: Settings
    log: str  #: address of the published log

    def run(self, block: str) -> subprocess.CompletedProcess[str]:
        here = block.replace("https://axis.example/ledger/2026", self.log)
        return subprocess.run(
            ["sh", "-euc", here], cwd=self.folder, capture_output=True, text=True, check=False
        )


async def deliver(axis: Installation) -> bytes:
    """Carry one document to one office, which confirms it; return its bytes."""
    signed = axis.sign(G22, package(document(7816, to=(H41,))))
    async with axis.running():
        ticket = await axis.submit(signed, system="vpcp")
        await axis.verdict(ticket.package_id)
    with transaction(axis.engine) as connection:
        (delivery,) = list_package_deliveries(connection, [ticket.package_id])
    taken = {"delivery_id": delivery.id, "system_id": "nghean", "now": datetime.now(UTC)}
    fetch_delivery(axis.engine, axis.bodies, axis.sealer, **taken)
    confirm_delivery(axis.engine, axis.sealer, **taken)
    return signed


@pytest.fixture
def tsa(tmp_path: Path) -> Iterator[DevelopmentTsa]:
    with DevelopmentTsa(tmp_path / "tsa") as authority:
        yield authority


@pytest.fixture
def desk(
    tmp_path: Path, sqlite_engine: sa.Engine, amqp_url: str, tsa: DevelopmentTsa
) -> Iterator[Console]:
    """An axis that carried a document, with a witness, a time stamp and a published log."""
    import asyncio

    home, folder = tmp_path / "home", tmp_path / "desk"
    home.mkdir()
    folder.mkdir()
    installed = build(home, sqlite_engine, amqp_url, now=datetime.now(UTC).replace(microsecond=0))
    body = asyncio.run(deliver(installed))
    notary = NotarySettings(tsa_url=tsa.url, tsa_roots=str(tsa.roots), witness_quorum=1)
    settings = Settings(
        home=str(home),
        database=installed.settings.database,
        amqp=installed.settings.amqp,
        notary=notary,
    )
    create_notary_key(settings.path(settings.notary.key))
    year = datetime.now(UTC).year
    sequence_pending_entries(sqlite_engine, settings)
    with closing(Served(tmp_path, logs=[load_log_signer(settings, year)])) as served:
        watched = NotarySettings(
            tsa_url=tsa.url,
            tsa_roots=str(tsa.roots),
            witness_quorum=1,
            witnesses=(f"{served.url} {SIGNER.verifier}",),
        )
        run_witness_round(
            sqlite_engine,
            Settings(home=str(home), database=settings.database, notary=watched),
            lambda: datetime.now(UTC),
        )
    sequence_pending_entries(sqlite_engine, settings)
    _lay_out(folder, settings, body, tsa)
    handler = partial(SimpleHTTPRequestHandler, directory=str(get_tile_folder(settings, year).path))
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield Console(folder, settings, f"http://127.0.0.1:{server.server_port}")
        server.shutdown()
        thread.join()


def _lay_out(folder: Path, settings: Settings, body: bytes, tsa: DevelopmentTsa) -> None:
    """Put on the desk what the page speaks of: the axis, the readers, the keys of others."""
    (folder / "package.edxml").write_bytes(body)
    (folder / "witnesses.vkey").write_text(f"{SIGNER.verifier}\n", encoding="utf-8")
    shutil.copy(tsa.roots, folder / "tsa-roots.pem")
    (folder / "docs").mkdir()
    shutil.copy(PAGE.with_name("verify_receipt.py"), folder / "docs")
    shutil.copytree(CHECKOUT / "examples/verifiers", folder / "examples/verifiers")
    (folder / "axis.toml").write_text(
        f"home = '{settings.home}'\n"
        f"[database]\nurl = '{settings.database.url}'\n"
        f"[amqp]\nurl = '{settings.amqp.url}'\n"
        f"[notary]\nwitness_quorum = 1\n",
        encoding="utf-8",
    )


@pytest.fixture
def tools(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """``axis``, ``python3`` and ``go`` as the page calls them."""
    programs = tmp_path / "bin"
    programs.mkdir()
    python = shlex.quote(sys.executable)
    for name, words in (
        ("axis", f"PYTHONPATH={shlex.quote(str(CHECKOUT))} exec {python} -m cli"),
        ("python3", f"exec {python}"),
    ):
        script = programs / name
        script.write_text(f'#!/bin/sh\n{words} "$@"\n')
        script.chmod(0o755)
    for name in ("AXIS_HOME", "AXIS_CONFIG"):
        monkeypatch.delenv(name, raising=False)
    if go := find_go():
        (programs / "go").symlink_to(go)
    monkeypatch.setenv("PATH", f"{programs}:/usr/bin:/bin:/usr/local/bin:/usr/local/go/bin")
    monkeypatch.setenv("GOFLAGS", "-mod=mod")
    return programs


@pytest.mark.slow
def test_a_reader_goes_from_the_key_to_the_verdict_as_the_page_says(
    desk: Console, tools: Path
) -> None:
    assert tools.is_dir()
    said = ""
    for block in blocks():
        if "go build" in block and find_go() is None:
            continue
        done = desk.run(f"axis notary --once\n{block}")  # the desk has no running notary
        assert done.returncode == 0, f"{block}\n{done.stdout}\n{done.stderr}"
        said += done.stdout
    for verdict in (
        "No difference was found in the three checks",
        "the timestamp of",
        str(SIGNER.verifier.name),
        "earlier audit file",
    ):
        assert verdict in " ".join(said.split()), verdict
    for verdict in ("VALID", "was sealed by", "valid: ", "ContentHandover", "consistent"):
        assert verdict in said, verdict
    assert "NOT VALID" not in said
    (timer,) = re.findall(r"^ExecStart=(.*)", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    assert desk.run("mkdir series; cp audit.zip series").returncode == 0
    line = timer.replace("$$", "$").replace("%%", "%")  # as systemd expands it
    done = desk.run(
        f"cd series; AXIS_CONFIG=../axis.toml {line}; axis audit verify *.zip --key ../axis.vkey"
    )
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_one_changed_byte_turns_every_verdict(desk: Console, tools: Path) -> None:
    assert tools.is_dir()
    for block in blocks():
        if re.search("ledger key|--output log|receipt get", block):
            assert desk.run(block).returncode == 0, block
    copy = desk.folder / "package.edxml"
    copy.write_bytes(copy.read_bytes()[:-1] + b" ")
    (bundle,) = (desk.folder / "log/tile/entries").glob("000.p/*")
    bundle.write_bytes(bundle.read_bytes()[:-1] + b"!")
    for line in (
        "axis ledger verify --source log --key axis.vkey",
        "python3 docs/verify_receipt.py axis.vkey receipts/*-SubmissionAcceptance.tlog-proof package.edxml",  # noqa: E501  as on the page
        "axis receipt verify receipts/* --key axis.vkey --body package.edxml",
    ):
        assert any(line in block for block in blocks())
        assert desk.run(line).returncode == 1, line


@pytest.mark.slow
def test_after_yesterdays_backup_the_operator_reads_what_the_page_says(
    desk: Console, tools: Path
) -> None:
    assert tools.is_dir()
    records = Path(desk.settings.database_url.removeprefix("sqlite:///"))
    kept = desk.folder / "backup.db"
    with closing(sqlite3.connect(records)) as now, closing(sqlite3.connect(kept)) as backup:
        now.backup(backup)
    assert desk.run('axis audit export steps --why "after the backup"').returncode == 0
    assert desk.run("axis notary --once").returncode == 0
    for end in ("", "-wal", "-shm"):
        records.with_name(records.name + end).unlink(missing_ok=True)
    shutil.copy(kept, records)
    done = desk.run("axis notary --once")
    assert done.returncode == 70
    page = PAGE.read_text(encoding="utf-8").partition("## 12.")[2]
    shown = page.partition("```text\n")[2].partition("```")[0].splitlines()
    for line, told in zip(shown, done.stderr.strip().splitlines()[-2:], strict=True):
        assert re.sub(r"\d+ |\(.*\)", "", line) == re.sub(r"\d+ |\(.*\)", "", told)

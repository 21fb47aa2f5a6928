"""An auditor's files: saved on Windows, packed as a ZIP file, and as evidence of a fork."""

from __future__ import annotations

import json
import runpy
import shutil
import subprocess
import sys
import zipfile
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from adapters.client.log_key import LogKey
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.entry import EntrySealer, StoredLedgerEntry
from axis.ledger.gap import GapStatement, build_gap_entry
from axis.ledger.handover import create_handover_line
from axis.ledger.merkle import build_inclusion_proof, build_tree_levels, compute_root_hash
from axis.ledger.note import COSIGNATURE, NoteSigner, parse_exact_note, parse_verifier_key
from axis.ledger.receipt import make_receipt, verify_receipt
from axis.ledger.saved_text import restore_saved_text
from axis.ledger.splitview import parse_split_view, prove_split_view, verify_split_view
from axis.ledger.tiles import LedgerTile, encode_bundle
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.tilesource import open_tile_source
from axis.services.ledger.witness.validation import get_log_key, parse_checkpoint_request
from cli import axis
from tests.support.ledger import sealed
from tests.support.paths import CHECKOUT
from tests.support.saved_text import ALL_SAVED_FORMS, SAVED_FORMS

SCRIPT = CHECKOUT / "docs/verify_receipt.py"
AT, ORIGIN, SIZE = datetime(2026, 12, 1, tzinfo=UTC), "axis.example/ledger/2126", 5
OLD, NEW, WITNESS = (
    NoteSigner(name, Ed25519PrivateKey.from_private_bytes(seed * 32), kind)
    for name, seed, kind in ((ORIGIN, b"o", 1), (ORIGIN, b"n", 1), ("w.example", b"w", COSIGNATURE))
)
GAP = GapStatement(log=2126, common_log=2026, common_size=1, since=AT, until=AT)
ENTRIES = [build_gap_entry(GAP, ORIGIN, who="an", why="hỏng"), *sealed(EntrySealer(b"k" * 32), 4)]
LEVELS = build_tree_levels([entry.leaf_hash for entry in ENTRIES])


def read_node(level: int, index: int) -> bytes:
    return LEVELS[level][index]


def sign(size: int, root: bytes | None = None) -> str:
    text = str(
        Checkpoint(origin=ORIGIN, size=size, root=root or compute_root_hash(read_node, size))
    )
    return f"{NEW.sign_note(text)}{WITNESS.cosign(text, AT)}\n"


def build_receipt(index: int) -> str:
    fields = {name: getattr(ENTRIES[index], name) for name in ENTRIES[index].__struct_fields__}
    entry = StoredLedgerEntry(log=2126, leaf_index=index, **fields)
    return str(make_receipt(entry, build_inclusion_proof(read_node, index, SIZE), sign(SIZE)))


#: Only the key file has the handover, so nothing verifies unless that line is read too.
HANDOVER = create_handover_line(
    OLD.verifier.public,
    NEW.verifier.public,
    (2026, 1, bytes(32), 0),
    [lambda text, signer=signer: signer.sign(text).blob for signer in (NEW, OLD)],
)
CONFLICT = prove_split_view(sign(3, b"x" * 32), sign(SIZE), read_node, NEW.verifier)
FILES = {
    "key": f"{OLD.verifier}\n{HANDOVER}\n",
    "witness": f"{WITNESS.verifier}\n",
    "a.tlog-proof": build_receipt(1),
    "kept": sign(2),
    "seen": sign(3),
    "split.json": CONFLICT.encode().decode(),
    "log/checkpoint": sign(SIZE),
    "log/gap-2126.tlog-proof": build_receipt(0),
}


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The current folder, with a copy of the log and the other files, but without an axis."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("AXIS_HOME", str(tmp_path / "none"))
    bundle = encode_bundle([entry.leaf for entry in ENTRIES])
    tiles = [(LedgerTile(None, 0, SIZE), bundle), (LedgerTile(0, 0, SIZE), b"".join(LEVELS[0]))]
    TileFolder(tmp_path / "log").write(tiles)
    save_files(str.encode)


def save_files(save) -> None:
    for name, text in FILES.items():
        Path(name).write_bytes(save(text))


def call(line: str, key: str = "key") -> Result:
    return CliRunner().invoke(axis, [*line.split(), "--key", key, "--json"])


def get_answer(line: str) -> dict:
    result = call(line)
    assert result.exit_code == 0, (line, result.output, result.exception)
    return json.loads(result.stdout)


def test_the_library_and_the_script_read_every_form_and_refuse_changes(capsys) -> None:
    run_script, key = runpy.run_path(str(SCRIPT))["main"], NEW.verifier
    changed = FILES["a.tlog-proof"].replace(f"\n{SIZE}\n", f"\n{SIZE + 1}\n")
    for form, save in ALL_SAVED_FORMS.items():
        for text in FILES.values():
            assert restore_saved_text(save(text)) == text.rstrip("\n") + "\n", form
        assert parse_verifier_key(save(FILES["key"])) == key, form
        assert LogKey(save(FILES["key"])).of(sign(2)) == key, form
        assert verify_checkpoint(save(sign(2)), key).checkpoint.size == 2, form
        assert verify_receipt(save(FILES["a.tlog-proof"]), key).index == 1, form
        assert parse_split_view(save(FILES["split.json"])) == CONFLICT, form
        save_files(save)
        assert run_script(["", "key", "a.tlog-proof"]) == 0, (form, capsys.readouterr())
        with pytest.raises(AxisError, match=r"^ledger\.note-signature:"):
            verify_receipt(save(changed), key)
        Path("a.tlog-proof").write_bytes(save(changed))
        assert run_script(["", "key", "a.tlog-proof"]) == 1, form


@pytest.mark.parametrize("form", SAVED_FORMS)
def test_the_commands_read_files_that_windows_has_saved(form: str) -> None:
    save_files(SAVED_FORMS[form])
    assert get_answer("receipt verify a.tlog-proof --witness witness --need 1")["valid"]
    assert get_answer("ledger verify-conflict split.json")["proven"]
    assert get_answer("ledger watch --source log --memory seen --once")["added"] == 2
    assert get_answer("ledger export --source log --output log")["size"] == SIZE
    save_files(SAVED_FORMS[form])
    for source in ("log", shutil.make_archive("copy", "zip", "log")):
        assert get_answer(f"ledger verify --source {source}")["gaps"] == [2126]
        assert get_answer(f"ledger consistency kept --source {source}")["old_size"] == 2
        assert get_answer(f"ledger proof 1 --source {source}")["checkpoint"] == sign(SIZE)


def test_a_key_with_handovers_can_be_the_argument_itself() -> None:
    assert call("receipt verify a.tlog-proof", key=FILES["key"] + HANDOVER).exit_code == 0


@pytest.mark.parametrize("note", [sign(2).replace("\n", "\r\n"), sign(2)[:-1], sign(2) + "\n"])
def test_protocols_accept_only_the_exact_note(note: str) -> None:
    with pytest.raises(AxisError, match=r"^ledger\.note-malformed:"):
        parse_exact_note(note)
    with pytest.raises(AxisError, match=r"^witness\.request-malformed:"):
        get_log_key(parse_checkpoint_request(f"old 0\n\n{note}".encode()), {ORIGIN: NEW.verifier})


@pytest.mark.parametrize(
    ("words", "verdict"),
    [
        ("key a.tlog-proof", b"VALID"),
        ("key missing.tlog-proof", b"NOT VALID"),
        ("key a.tlog-proof missing.edxml", b"NOT VALID"),
        ("log/tile/0/000.p/5 a.tlog-proof", b"NOT VALID"),
        ("key log/tile/0/000.p/5", b"NOT VALID"),
    ],
)
def test_the_script_gives_a_verdict_instead_of_a_traceback(words: str, verdict: bytes) -> None:
    command, redirected = [sys.executable, SCRIPT, *words.split()], {"PYTHONIOENCODING": "cp1252"}
    done = subprocess.run(command, capture_output=True, check=False, env=redirected)
    assert (done.stdout.startswith(verdict), done.stderr) == (True, b"")


def test_a_zip_file_is_replaced_only_by_a_copy_of_the_same_log() -> None:
    for _ in range(2):
        assert get_answer("ledger export --source log --output copy.zip")["size"] == SIZE
    assert get_answer("ledger verify --source copy.zip")["good"]
    with zipfile.ZipFile("copy.zip", "w") as archive:
        archive.writestr("checkpoint", "axis.example/ledger/2026\n")
    refused = call("ledger export --source log --output copy.zip")
    assert refused.exception.code == "ledger.export-other-log"
    assert call("ledger export --source log --output kept").exit_code == 2


@pytest.mark.parametrize("output", ["copy", "copy.zip"])
@pytest.mark.parametrize(
    ("size", "root"),
    [*((n, None) for n in range(SIZE + 1)), *((n, b"x" * 32) for n in range(1, SIZE + 2))],
)
def test_an_export_replaces_only_a_checkpoint_that_it_extends(output, size, root) -> None:
    Path("copy").mkdir()
    Path("copy/checkpoint").write_bytes((kept := sign(size, root)).encode())
    shutil.make_archive("copy", "zip", "copy")
    result = call(f"ledger export --source log --output {output}")
    outcome = getattr(result.exception, "code", None), open_tile_source(output).read_checkpoint()
    assert outcome == (("ledger.export-conflict", kept) if root else (None, sign(SIZE)))


def test_an_export_does_not_overwrite_another_file() -> None:
    nested = Path(shutil.make_archive("other", "zip", ".", "log")).read_bytes()
    for content in (nested, nested[:-30], b"text"):
        Path("other.zip").write_bytes(content)
        refused = call("ledger export --source log --output other.zip")
        assert refused.exception.code == "ledger.export-other-file"
        assert Path("other.zip").read_bytes() == content


@pytest.mark.parametrize("output", ["copy", "copy.zip"])
def test_a_mirror_takes_and_keeps_the_receipts_of_gaps(output: str) -> None:
    for _ in range(2):
        get_answer(f"ledger export --source log --output {output}")
        assert list(open_tile_source(output).iter_gap_receipts()) == [build_receipt(0).encode()]
        Path("log/gap-2126.tlog-proof").unlink(missing_ok=True)


def test_changed_files_in_a_zip_file_are_found() -> None:
    bundle = Path("log", LedgerTile(None, 0, SIZE).path)
    bundle.write_bytes(bundle.read_bytes()[:-1] + b"!")
    shutil.make_archive("copy", "zip", "log")
    result = call("ledger verify --source copy.zip")
    assert (result.exit_code, json.loads(result.stdout.splitlines()[0])["index"]) == (1, SIZE - 1)
    Path("log/gap-2126.tlog-proof").write_text(FILES["a.tlog-proof"], encoding="utf-8")
    shutil.make_archive("copy", "zip", "log")
    assert call("ledger verify --source copy.zip").exception.code == "ledger.entry-malformed"


def test_a_truncated_or_inflated_zip_file_is_refused() -> None:
    with zipfile.ZipFile("large.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("checkpoint", bytes(2_000_000))
    Path("cut.zip").write_bytes(Path("large.zip").read_bytes()[:-30])
    for name in ("large.zip", "cut.zip", "kept"):
        with pytest.raises(AxisError, match=r"^ledger\.copy-damaged:"):
            open_tile_source(name).read_checkpoint()


def test_the_evidence_of_both_commands_proves_the_conflict() -> None:
    Path("seen").write_bytes(sign(3, b"x" * 32).encode())
    assert call("ledger consistency seen --source log --convict found.json").exit_code == 1
    assert call("ledger watch --source log --memory seen --once").exit_code == 1
    for name in ("found.json", "seen.split.json"):
        answer = get_answer(f"ledger verify-conflict {name}")
        assert (answer["origin"], answer["old_size"], answer["new_size"]) == (ORIGIN, 3, SIZE)
    assert CliRunner().invoke(axis, ["ledger", "verify-conflict", name, "--key", "key"]).stdout


def test_a_file_that_proves_no_conflict_exits_with_1() -> None:
    honest = replace(CONFLICT, a=sign(3), root=compute_root_hash(read_node, 3))
    assert verify_split_view(CONFLICT, NEW.verifier)
    for content, key, code in (
        (honest.encode(), "key", "ledger.split-view-unproven"),
        (replace(honest, root=b"y" * 32).encode(), "key", "ledger.not-consistent"),
        (CONFLICT.encode(), str(OLD.verifier), "ledger.note-signature"),
        (b"\xff{", "key", "ledger.proof-malformed"),
    ):
        Path("claim.json").write_bytes(content)
        result = call("ledger verify-conflict claim.json", key)
        assert (result.exit_code, json.loads(result.stdout)) == (1, {"proven": False, "code": code})

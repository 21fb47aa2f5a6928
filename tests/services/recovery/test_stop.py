"""After a restore, the ledger signs no second history, states its gap and continues."""

import base64
import hashlib
import random
import runpy
import shutil
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from uuid import UUID

import msgspec
import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec import structs

import cli
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.ledger.gap import verify_gap
from axis.ledger.note import NoteSigner
from axis.ledger.receipt import verify_receipt
from axis.services.accounts.admin_actions import (
    AdminCommand,
    begin_admin_action,
    decide_approval_request,
)
from axis.services.installation.key_files import create_notary_key, write_key_file
from axis.services.ledger import cosigning
from axis.services.ledger.gaps import list_gaps
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.rollback import find_rollback
from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key
from axis.services.ledger.signing import get_tile_folder, load_ledger_key, load_log_signer
from axis.services.ledger.verification import verify_log
from axis.services.ledger.watching import check_log_growth
from axis.services.ledger.witness.records import list_contradictions
from axis.services.ledger.witness_monitor import run_witness_round
from axis.services.packages.ledger_health import LedgerHealth
from axis.services.recovery.dismissal import plan_dismissal
from axis.services.recovery.stop import plan_gap, record_restore, resume_service
from axis.services.recovery.systems import load_system_recovery, present_checkpoint
from axis.settings import DatabaseSettings, NotarySettings, Settings
from axis.store import ledger as store
from axis.store.engine import transaction
from axis.store.recovery import find_lost_period
from axis.trust.roles import AdminRole
from axis.workers.notary.process import run_notary, sequence_pending_entries
from tests.support.paths import CHECKOUT
from tests.support.witness import SIGNER, Served
from tests.workers.notary.test_readers import go, run

__all__ = ["go"]

SEALER = EntrySealer(b"k" * 32)
SCRIPT = runpy.run_path(str(CHECKOUT / "docs/verify_receipt.py"))


class Machine:
    """A ledger on SQLite whose database and files can be put back."""

    def __init__(self, folder, engine, origin="axis.example/ledger"):
        url = engine.url.render_as_string(hide_password=False)
        self.folder, self.home, self.engine = folder, folder / "home", engine
        self.settings = Settings(
            home=str(self.home),
            database=DatabaseSettings(url=url),
            notary=NotarySettings(origin=origin),
        )
        self.now, self.ids = datetime(2026, 12, 30, tzinfo=UTC), random.Random(1)
        create_notary_key(self.home / "notary.key")
        self.key = load_log_signer(self.settings, 2026).verifier
        self.receipts = {}
        self.append()

    def add_witness(self, served):
        notary = NotarySettings(witnesses=(f"{served.url} {SIGNER.verifier}",))
        self.settings = structs.replace(self.settings, notary=notary)

    def queue(self):
        self.now += timedelta(minutes=1)
        package_id = UUID(int=self.ids.getrandbits(128))
        entry = LedgerEntry(event=LedgerEvent.BODY_PURGE, at=self.now, package_id=package_id)
        sealed = SEALER.seal(entry)
        with transaction(self.engine) as connection:
            store.append_ledger_entries(connection, [sealed])
        return sealed.entry_id

    def sign(self):
        sequence_pending_entries(self.engine, self.settings, now=lambda: self.now)
        if self.settings.notary.witnesses:
            run_witness_round(self.engine, self.settings, lambda: self.now)

    def append(self):
        entry_id = self.queue()
        self.sign()
        self.receipts[entry_id] = receipt = self.find_receipt(entry_id)
        return receipt

    def find_receipt(self, entry_id):
        with transaction(self.engine) as connection:
            entry = store.find_entry_by_id(connection, entry_id)
        source = ReceiptSource(self.engine, self.settings)
        return entry and str(next(source.iter_receipts([entry])).proof)

    def back_up(self, name="night"):
        shutil.copytree(self.home, self.folder / name)
        self._copy(self.engine.url.database, self.folder / f"{name}.db")

    def restore(self, name="night", *, files):
        self._copy(self.folder / f"{name}.db", self.engine.url.database)
        if files:
            shutil.rmtree(self.home)
            shutil.copytree(self.folder / name, self.home)

    def _copy(self, source, target):
        with closing(sqlite3.connect(source)) as old, closing(sqlite3.connect(target)) as new:
            old.backup(new)

    def present(self, receipt):
        present_checkpoint(self.engine, self.settings, "office", get_note(receipt), self.now)

    def resume(self, since=None):
        self.now += timedelta(minutes=1)
        role, now = AdminRole.ADMINISTRATOR, self.now
        order = AdminCommand(
            who="an", role=role, command="recovery resume", arguments={}, why="hỏng"
        )
        with pytest.raises(AxisError) as asked:
            begin_admin_action(self.engine, SEALER, order, two_persons=True, now=now)
        request = UUID(asked.value.facts["request"])
        decide_approval_request(
            self.engine, SEALER, request, approved=True, who="binh", why=None, now=now
        )
        begin_admin_action(self.engine, SEALER, order, two_persons=True, now=now)
        gap = plan_gap(self.engine, self.settings, since=since, now=now)
        resume_service(self.engine, self.settings, gap, who="an")
        return gap

    def rotate(self, *, is_lost=False):
        old = find_retiring_key(self.engine, self.settings, None, is_lost=is_lost)
        options = {"is_lost": is_lost, "overlap": timedelta(0), "now": self.now}
        return rotate_ledger_key(self.engine, self.settings, SEALER, old, **options)

    @property
    def is_stopped(self):
        return LedgerHealth(self.engine, self.settings).find_stop_reason() == "database-restored"


@pytest.fixture
def machine(tmp_path, sqlite_engine):
    return Machine(tmp_path, sqlite_engine)


@pytest.fixture
def witness(machine):
    with closing(Served(machine.folder, logs=[load_log_signer(machine.settings, 2026)])) as served:
        machine.add_witness(served)
        yield served


def get_note(receipt):
    return receipt.partition("\n\n")[2]


def get_code(function, *arguments, **options):
    with pytest.raises(AxisError) as raised:
        function(*arguments, **options)
    return raised.value.code


def compute_root(leaves):
    """RFC 9162, section 2.1.1."""
    if len(leaves) == 1:
        return hashlib.sha256(b"\0" + leaves[0]).digest()
    half = 1 << (len(leaves) - 1).bit_length() - 1
    return hashlib.sha256(
        b"\1" + compute_root(leaves[:half]) + compute_root(leaves[half:])
    ).digest()


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("seed", range(4))
def test_no_log_gets_a_second_history_and_every_loss_is_in_a_gap(machine, witness, seed):
    dice, backups, leaves, notes = random.Random(seed), [], {}, set()
    for step in range(14):
        action = dice.choice(["append", "append", "back up", "restore", "next year"])
        if action == "next year":
            machine.now += timedelta(days=365)
        if action == "back up" or not backups:
            machine.back_up(f"backup{step}")
            backups.append(f"backup{step}")
        elif action == "restore":
            machine.append()
            machine.restore(dice.choice(backups), files=dice.random() < 0.5)
            for _ in range(2):  # neither a restart nor further entries lift the stop
                machine.queue()
                assert get_code(machine.sign) == "notary.rolled-back"
            assert machine.is_stopped
            machine.resume()
        machine.append()
        with closing(sqlite3.connect(machine.engine.url.database)) as database:
            notes.update(database.execute("select log, size, root from ledger_checkpoint"))
            for log, index, leaf in database.execute(
                "select log, leaf_index, leaf from ledger_entry"
            ):
                assert leaves.setdefault((log, index), leaf) == leaf
    for log, size, root in notes:
        if all((log, index) in leaves for index in range(size)):
            assert compute_root([leaves[log, index] for index in range(size)]) == root
    assert not list_contradictions(witness.records)
    gaps = list_gaps(machine.engine)
    for entry_id, receipt in machine.receipts.items():
        proven = SCRIPT["verify"](receipt.encode(), str(machine.key))
        assert verify_receipt(receipt.encode(), machine.key).index == proven["index"]
        if fresh := machine.find_receipt(entry_id):
            assert SCRIPT["verify"](fresh.encode(), str(machine.key))["entry"] == proven["entry"]
        else:
            at = datetime.fromisoformat(proven["entry"]["time"])
            assert any(gap.since <= at <= gap.until for gap in gaps)
    with transaction(machine.engine) as connection:
        logs = store.list_logs(connection)
    for log in logs:
        folder, url = get_tile_folder(machine.settings, log), machine.settings.database_url
        assert verify_log(url, log=log, folder=folder, key=machine.key, processes=1).is_valid


def test_an_office_reveals_a_snapshot_and_the_statement_names_both_histories(machine):
    shared = machine.append()
    machine.present(shared)
    machine.back_up()
    lost = machine.append()
    machine.restore(files=True)
    machine.append()
    forked = machine.append()  # the second history is now the longer one
    assert not machine.is_stopped
    machine.present(lost)
    assert machine.is_stopped
    assert get_code(machine.sign) == "notary.rewritten"
    machine.resume()
    machine.sign()
    machine.present(lost)  # the gap covers it
    source = ReceiptSource(machine.engine, machine.settings)
    state = load_system_recovery(source, machine.settings, "office")
    gap = verify_gap(state.gaps[0].receipt.encode(), machine.key)
    roots = [base64.b64decode(get_note(each).split("\n")[2]).hex() for each in (forked, lost)]
    assert not state.is_stopped
    assert (gap.log, gap.common_log, gap.common_size) == (2126, 2026, 2)
    assert (gap.kept, gap.known) == (f"2026 4 {roots[0]}", (f"2026 3 {roots[1]}",))
    values = verify_receipt(state.gaps[0].receipt.encode(), machine.key).values
    assert (values["who"], values["why"]) == ("an, binh", "hỏng")
    assert get_code(verify_gap, lost.encode(), machine.key) == "ledger.entry-malformed"


def test_an_origin_that_ends_with_a_year_can_be_stopped(tmp_path, sqlite_engine):
    machine = Machine(tmp_path, sqlite_engine, origin="truc.example/2025")
    machine.back_up()
    lost = machine.append()
    machine.restore(files=True)
    machine.present(lost)
    assert machine.is_stopped


def test_only_the_current_key_can_stop_the_axis(machine):
    retired = load_log_signer(machine.settings, 2026)
    machine.append()
    machine.rotate(is_lost=True)
    machine.append()
    for size in (1, 99):
        text = f"{retired.verifier.name}\n{size}\n{base64.b64encode(bytes(32)).decode()}\n"
        stranger = NoteSigner(retired.verifier.name, Ed25519PrivateKey.generate())
        for note in (retired.sign_note(text), stranger.sign_note(text), text, "", "\n\n"):
            machine.present("\n\n" + note)
    assert not machine.is_stopped
    machine.present("\n\n" + load_log_signer(machine.settings, 2026).sign_note(text))
    assert machine.is_stopped


@pytest.mark.parametrize(("files", "is_proven"), [(True, False), (False, True)])
def test_a_restore_assumes_a_gap_unless_it_is_proven_complete(machine, files, is_proven):
    machine.back_up()
    machine.restore(files=files)
    arguments = machine.engine, machine.settings
    assert record_restore(*arguments, is_proven=is_proven, now=machine.now) is not is_proven
    if is_proven:
        assert get_code(plan_gap, *arguments, since=None, now=machine.now) == "recovery.not-stopped"
    else:
        assert get_code(machine.sign) == find_rollback(*arguments).code == "notary.restored"
        machine.resume()
    assert machine.append()


def test_an_administrator_can_state_a_gap_that_nobody_has_revealed(machine):
    since = machine.now
    machine.append()
    assert machine.resume(since=since).common_size == 1
    assert "/2126\n" in machine.append()


@pytest.mark.parametrize("files", [False, True])
def test_entries_that_the_backup_caught_before_their_signature_get_receipts(machine, files):
    entry_id = machine.queue()
    with transaction(machine.engine) as connection:
        epoch = store.claim_notary_role(connection, "test", machine.now)
        store.sequence_entries(connection, log=2026, epoch=epoch, limit=10)
    machine.back_up()
    machine.append()
    machine.restore(files=files)
    record_restore(machine.engine, machine.settings, is_proven=False, now=machine.now)
    machine.resume()
    machine.sign()
    assert SCRIPT["verify"](machine.find_receipt(entry_id).encode(), str(machine.key))["index"] == 1


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_key_change_in_the_gap_is_recorded_again(machine, is_lost):
    before = machine.append()
    machine.back_up()
    new = machine.rotate(is_lost=is_lost)
    lost = machine.append()
    machine.restore(files=False)
    assert get_code(machine.sign) == "notary.rolled-back"
    machine.resume()
    after = machine.append()
    key = load_ledger_key(machine.engine, machine.settings, 2126)
    assert key.public == new.public
    for receipt in (before, lost, after):
        assert SCRIPT["verify"](receipt.encode(), "\n".join(key.list_lines()))


@pytest.mark.parametrize("loss", ["only key", "newest key", "newest key and its record"])
def test_a_key_that_was_lost_with_the_machine_is_replaced_after_the_gap(machine, loss):
    machine.back_up()
    if loss != "only key":
        machine.rotate()
    machine.append()
    machine.back_up("wal")
    lost = machine.append()
    machine.restore(files=True)
    if loss == "newest key":  # the database is newer than the key file and the tiles
        machine.restore("wal", files=False)
    elif loss == "only key":
        (machine.home / "notary.key").unlink()
    machine.present(lost)
    machine.resume()
    assert get_code(machine.sign) == "ledger.key-retired"
    key = "\n".join(machine.rotate(is_lost=True).list_lines())
    receipts = [lost, machine.append(), *filter(None, map(machine.find_receipt, machine.receipts))]
    for receipt in receipts:
        assert SCRIPT["verify"](receipt.encode(), key)


def test_service_does_not_resume_with_a_foreign_key(machine):
    (machine.home / "notary.key").unlink()
    create_notary_key(machine.home / "notary.key")
    assert get_code(machine.resume, since=machine.now) == "ledger.key-retired"


@pytest.mark.parametrize("claim", ["restore", "late time", "late time, stated first"])
def test_no_statement_calls_a_forked_range_complete(machine, claim):
    machine.present(machine.append())
    machine.back_up()
    lost = machine.append()
    machine.restore(files=True)
    machine.append()
    machine.append()
    if claim == "late time, stated first":
        assert machine.resume(since=machine.now).common_size == 4
    machine.present(lost)
    assert machine.is_stopped
    if claim == "restore":
        record_restore(machine.engine, machine.settings, is_proven=False, now=machine.now)
    assert get_code(machine.resume, since=machine.now) == "recovery.from-disproved"
    gap = machine.resume()
    assert (gap.common_log, gap.common_size) == (2026, 2)
    machine.present(lost)
    assert not machine.is_stopped


def visit_copy(machine, *, is_resumed=False):
    """Return two receipts from a copy, and leave the machine as it was."""
    machine.back_up()
    if is_resumed:
        machine.resume(since=machine.now)
    receipts = machine.append(), machine.append()
    machine.restore(files=True)
    return receipts


@pytest.fixture
def command(machine, time_machine):
    """Run ``axis recovery VERB``, approve its request if it makes one, and return its code."""
    write_key_file(machine.home / "salt.key", b"k" * 32)
    (config := machine.folder / "axis.toml").write_bytes(msgspec.toml.encode(machine.settings))

    def call(*words):
        machine.now += timedelta(minutes=1)
        time_machine.move_to(machine.now, tick=False)
        words = "--config", str(config), "recovery", *words, "--yes", "--why", "bản sao"
        error = CliRunner().invoke(cli.axis, words).exception
        if error and error.code == "admin.approval-needed":
            request, options = UUID(error.facts["request"]), {"why": None, "now": machine.now}
            decide_approval_request(
                machine.engine, SEALER, request, approved=True, who="binh", **options
            )
        return error.code if error else "ok"

    return call


@pytest.mark.parametrize("is_resumed", [False, True])
def test_two_administrators_dismiss_exactly_the_checkpoint_of_a_copy(machine, command, is_resumed):
    def list_told(system):
        source = ReceiptSource(machine.engine, machine.settings)
        state = load_system_recovery(source, machine.settings, system)
        return [verify_gap(gap.receipt.encode(), machine.key) for gap in state.gaps]

    assert command("dismiss") == "recovery.not-stopped"
    for count, receipt in enumerate(visit_copy(machine, is_resumed=is_resumed), 1):
        machine.present(receipt)
        stop = find_rollback(machine.engine, machine.settings)
        assert stop.facts["problem"] == "notary.other-history"
        assert [command("dismiss"), command("dismiss")] == ["admin.approval-needed", "ok"]
        machine.append()
        machine.present(receipt)
        present_checkpoint(machine.engine, machine.settings, "late", get_note(receipt), machine.now)
        assert not machine.is_stopped
        assert [len(list_told(name)) for name in ("office", "late", "other")] == [count, count, 0]
        gap, (origin, size, root, *_) = list_told("office")[-1], get_note(receipt).split("\n")
        assert gap.known == (f"{origin[-4:]} {size} {base64.b64decode(root).hex()}",)
        assert (gap.is_dismissal, gap.covers(int(origin[-4:]))) == (True, True)
    with transaction(machine.engine) as connection:
        assert find_lost_period(connection, ()) is None


def test_an_approval_is_valid_only_for_the_stop_that_it_was_given_for(machine, command):
    resume = "resume", "--from", machine.now.isoformat()
    first, second = visit_copy(machine)
    assert command(*resume) == "admin.approval-needed"
    machine.present(first)
    assert command(*resume) == command("dismiss") == "admin.approval-needed"
    machine.present(second)
    assert command("dismiss") == "admin.approval-needed"
    assert command(*resume) == "ok"  # after a real loss, agents keep presenting checkpoints


@pytest.mark.parametrize("cause", ["files", "restore", "gap that began too late"])
def test_a_loss_of_this_machine_cannot_be_dismissed(machine, cause):
    machine.back_up()
    lost = machine.append()
    machine.restore(files=cause != "files")
    if cause == "restore":
        record_restore(machine.engine, machine.settings, is_proven=False, now=machine.now)
    elif cause != "files":
        machine.append()
        machine.resume(since=machine.now)
    machine.present(lost)
    code = get_code(plan_dismissal, machine.engine, machine.settings, machine.now)
    assert code == "recovery.not-dismissible"


def test_a_copy_that_has_reached_the_witness_can_be_dismissed(machine, witness, command):
    visit_copy(machine)
    assert get_code(machine.sign) == "notary.rolled-back"
    assert [command("dismiss"), command("dismiss")] == ["admin.approval-needed", "ok"]
    assert SIGNER.verifier.name in machine.append()


def test_a_witness_that_shows_no_checkpoint_still_stops_the_signing(machine, witness, monkeypatch):
    machine.back_up()
    machine.append()
    machine.restore(files=True)
    monkeypatch.setattr(
        "axis.services.ledger.witness.witness.CheckpointWitness.find_checkpoint", lambda *_: None
    )
    machine.queue()
    assert get_code(machine.sign) == "notary.rolled-back"
    assert get_tile_folder(machine.settings, 2026).read_checkpoint().split("\n")[1] == "1"


@pytest.mark.parametrize("shows_checkpoint", [True, False])
@pytest.mark.parametrize("days", [0, 3], ids=["same year", "next year"])
def test_a_witness_that_returns_after_the_start_reveals_a_rollback(
    machine, witness, monkeypatch, days, shows_checkpoint
):
    machine.sign()
    machine.back_up()
    machine.append()
    machine.restore(files=True)
    now, stop = machine.now + timedelta(days=days), threading.Event()
    send_request, failures = cosigning.send_request, [500]

    def respond(url, *, body, **options):
        is_hidden = body is None and not shows_checkpoint
        if is_hidden or failures:
            return SimpleNamespace(
                status=404 if is_hidden else failures.pop(), headers={}, body=b""
            )
        return send_request(url, body=body, **options)

    monkeypatch.setattr(cosigning, "send_request", respond)
    start = time.monotonic()
    clock = {"now": lambda: now + timedelta(seconds=time.monotonic() - start)}
    with ThreadPoolExecutor(1) as pool:
        notary = pool.submit(run_notary, machine.engine, machine.settings, stop, **clock)
        try:
            assert get_code(notary.result, timeout=60) == "notary.rolled-back"
        finally:
            stop.set()
    assert machine.is_stopped


def test_a_monitor_follows_a_new_year_and_reports_a_gap(machine):
    def watch(log):
        folder = get_tile_folder(machine.settings, log)
        return check_log_growth(folder, machine.key, machine.folder / "seen")

    watch(2026)
    machine.now += timedelta(days=3)
    machine.append()
    assert watch(2027).gap is None
    gap = machine.resume(since=machine.now)
    machine.append()
    assert watch(2127).gap.common_size == gap.common_size
    assert {path.name for path in machine.folder.glob("seen.*")} == {"seen.2026", "seen.2027"}


def test_an_auditor_returns_after_new_year_with_the_copy_of_the_earlier_log(machine):
    config, copy = machine.folder / "audit.toml", machine.folder / "copy"
    config.write_bytes(msgspec.toml.encode(machine.settings))

    def call(*words):
        done = CliRunner().invoke(cli.axis, ["--config", str(config), "ledger", *map(str, words)])
        return getattr(done.exception, "code", 0)

    assert call("export", "-o", copy, "--source", copy, "--key", machine.key) == (
        "ledger.not-published"
    )
    assert call("export", "--output", copy) == 0
    saved = (copy / "checkpoint").read_bytes()
    machine.now += timedelta(days=3)
    machine.append()
    assert call("consistency", copy / "checkpoint") == 0
    assert call("export", "--output", copy) == "ledger.export-other-log"
    assert (copy / "checkpoint").read_bytes() == saved


@pytest.mark.system
def test_go_accepts_every_year_and_segment_with_the_first_key(machine, go):
    machine.back_up()
    receipts = [machine.append()]
    machine.restore(files=False)
    machine.resume()
    receipts.append(machine.append())
    machine.now += timedelta(days=3)
    receipts.append(machine.append())
    assert [get_note(each).split("\n")[0][-4:] for each in receipts] == ["2026", "2126", "2127"]
    file, other = machine.folder / "a.tlog-proof", replace(machine.key, name="other/2026")
    for receipt in receipts:
        file.write_text(receipt)
        assert run(go, file, machine.key).returncode == 0
        assert run(go, file, other).returncode == 1

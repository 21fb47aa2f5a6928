"""The ledger continues under a new key, and receipts from before and after stay valid."""

import json
import random
import subprocess
import sys
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from adapters.client.ledger import update_trusted_checkpoint
from adapters.client.log_key import LogKey
from adapters.client.state import InMemoryStateStore
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.entry import EntrySealer
from axis.ledger.handover import create_handover_line
from axis.ledger.note import NoteSigner, parse_note, verify_note
from axis.ledger.receipt import verify_receipt
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.entries import list_entries
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key
from axis.services.ledger.signing import get_tile_folder, load_ledger_key, load_log_signer
from axis.services.ledger.verification import verify_log
from axis.settings import DatabaseSettings, NotarySettings, Settings
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.notary.term import ActiveNotary
from tests.support.commands import call
from tests.support.installation import build
from tests.support.ledger import sealed
from tests.support.paths import CHECKOUT
from tests.workers.notary.test_readers import go

__all__ = ["go"]

SEALER, AT, ORIGIN = (
    EntrySealer(b"k" * 32),
    datetime(2026, 11, 21, tzinfo=UTC),
    "axis.example/ledger",
)


class Ledger:
    def __init__(self, home, engine):
        url = engine.url.render_as_string(hide_password=False)
        self.settings = Settings(home=str(home), database=DatabaseSettings(url=url))
        self.engine, self.count, self.now = engine, 0, AT
        create_notary_key(home / "notary.key")

    def append(self) -> bytes:
        """Sign one more entry and return its receipt."""
        with transaction(self.engine) as connection:
            append_ledger_entries(connection, sealed(SEALER, 1, self.count))
        self.count += 1
        sequence_pending_entries(self.engine, self.settings, now=lambda: self.now)
        return self.get_receipt(self.now.year)

    def get_receipt(self, log: int) -> bytes:
        entries = list_entries(self.engine, log=log, limit=1)
        return str(
            next(ReceiptSource(self.engine, self.settings).iter_receipts(entries)).proof
        ).encode()

    def get_key(self, log: int = 2026):
        return load_ledger_key(self.engine, self.settings, log)

    def rotate(self, *, is_lost=False):
        old = find_retiring_key(self.engine, self.settings, None, is_lost=is_lost)
        options = {"is_lost": is_lost, "overlap": timedelta(days=10), "now": self.now}
        return rotate_ledger_key(self.engine, self.settings, SEALER, old, **options)


@pytest.fixture
def ledger(tmp_path, engine):
    return Ledger(tmp_path, engine)


def is_accepted(words, receipt: bytes, tmp_path) -> bool:
    (tmp_path / "a.tlog-proof").write_bytes(receipt)
    return not subprocess.run(words, cwd=tmp_path, capture_output=True, check=False).returncode


def get_code(function, *arguments, **options):
    with pytest.raises(AxisError) as raised:
        function(*arguments, **options)
    return raised.value.code


@pytest.mark.parametrize("is_lost", [False, True])
def test_receipts_from_before_and_after_stay_valid(ledger, tmp_path, is_lost):
    before, old = ledger.append(), ledger.get_key()
    if is_lost:
        (tmp_path / "notary.key").unlink()
        assert get_code(ledger.rotate) == "ledger.key-lost"
    new = ledger.rotate(is_lost=is_lost)
    during = ledger.append()
    ledger.now += timedelta(days=11)
    after = ledger.append()
    assert new == ledger.get_key() != old
    script = [sys.executable, CHECKOUT / "docs/verify_receipt.py", "key", "a.tlog-proof"]
    for key, receipt in ((new, before), (new, after), (old, before), (old, after)):
        (tmp_path / "key").write_text("\n".join(key.list_lines()), "utf-8")
        is_valid = not (is_lost and key is old and receipt is after)
        assert is_accepted(script, receipt, tmp_path) is is_valid
        assert (
            verify_receipt(receipt, key)
            if is_valid
            else get_code(verify_receipt, receipt, key) == "ledger.key-replaced"
        )
    # An agent of an earlier release needs the signature of its one key.
    for receipt, is_signed in ((during, not is_lost), (after, False)):
        lines = parse_note(receipt.partition(b"\n\n")[2]).signatures
        assert (old.key_id in {line.key_id for line in lines}) is is_signed
    folder, url = get_tile_folder(ledger.settings, 2026), ledger.settings.database_url
    assert verify_log(url, log=2026, folder=folder, key=new, processes=1).is_valid


@pytest.mark.system
@pytest.mark.parametrize("is_lost", [False, True])
def test_the_go_reader_accepts_a_closed_year_and_new_receipts(ledger, tmp_path, go, is_lost):
    before, old = ledger.append(), ledger.get_key()
    ledger.now = AT.replace(year=2027)
    ledger.append()
    ledger.rotate(is_lost=is_lost)
    after = ledger.append()
    for key, receipt in (
        (old, before),
        (ledger.get_key(), ledger.get_receipt(2026)),
        (ledger.get_key(2027), after),
    ):
        assert is_accepted([go, "a.tlog-proof", str(key)], receipt, tmp_path)
    assert is_accepted([go, "ledger/2026", str(ledger.get_key())], b"", tmp_path)


def test_a_running_notary_and_an_outdated_machine_sign_nothing_more(ledger, tmp_path):
    ledger.append()
    options = {"holder": "x", "now": lambda: AT, "elapsed": lambda: 0.0}
    running = ActiveNotary(ledger.engine, ledger.settings, **options)
    running.run_round()
    ledger.rotate()
    assert get_code(running.run_round) == "notary.fenced"
    (tmp_path / "notary.key.previous").replace(tmp_path / "notary.key")
    assert get_code(ledger.append) == "ledger.key-retired"


def test_a_retired_key_cannot_date_an_entry_after_its_handover(ledger, tmp_path):
    receipt, old = ledger.append(), load_log_signer(ledger.settings, 2026)
    (new,) = make_signers(1)
    script = [sys.executable, CHECKOUT / "docs/verify_receipt.py", "key", "a.tlog-proof"]
    for seconds, is_valid in ((0, False), (2**32, True)):
        keys, signs = (old.verifier.public, new.verifier.public), [lambda text: new.sign(text).blob]
        key = new.verifier.follow(
            create_handover_line(*keys, (2026, 500, bytes(32), seconds), signs)
        )
        (tmp_path / "key").write_text("\n".join(key.list_lines()), "utf-8")
        assert is_accepted(script, receipt, tmp_path) is is_valid
        assert verify_receipt(receipt, key) if is_valid else get_code(verify_receipt, receipt, key)


def test_a_damaged_key_is_replaced_but_not_one_that_is_still_needed(ledger, tmp_path):
    ledger.append()
    (tmp_path / "notary.key").unlink()
    assert get_code(ledger.append) == "ledger.key-retired"
    (tmp_path / "notary.key").touch(0o600)
    ledger.rotate(is_lost=True)
    ledger.rotate()
    assert get_code(ledger.rotate) == "ledger.overlap-running"


def test_a_change_that_was_interrupted_is_completed(ledger, tmp_path):
    receipt = ledger.append()
    (tmp_path / "notary.key").replace(tmp_path / "notary.key.previous")
    assert verify_receipt(receipt, ledger.rotate()).signed.log_key != ledger.get_key()


def test_a_key_cannot_be_moved_into_a_token(ledger):
    ledger.append()
    notary = NotarySettings(previous_key="pkcs11:token=a;object=b")
    ledger.settings = Settings(
        home=ledger.settings.home, database=ledger.settings.database, notary=notary
    )
    assert get_code(ledger.rotate) == "ledger.key-unchanged"


def test_a_lost_key_that_was_never_recorded_must_be_given(ledger, tmp_path, monkeypatch):
    monkeypatch.setattr("axis.workers.notary.term.insert_key_record", lambda *_: None)
    ledger.append()
    old, arguments = ledger.get_key(), (ledger.engine, ledger.settings)
    (tmp_path / "notary.key").unlink()
    assert get_code(find_retiring_key, *arguments, None, is_lost=True) == "ledger.key-unknown"
    assert find_retiring_key(*arguments, old, is_lost=True) == old


def test_the_command_needs_a_second_person(tmp_path, engine, monkeypatch):
    axis = build(tmp_path, engine, "amqp://broker.invalid/", now=datetime.now(UTC))
    call(axis, "notary", "init")
    call(axis, "system", "add", "moi", "--name", "Mới")
    sequence_pending_entries(engine, axis.settings)
    asked = call(axis, "notary", "rotate", "--yes").exception
    assert asked.code == "admin.approval-needed"
    assert call(axis, "admin", "approve", asked.facts["request"]).exit_code
    with monkeypatch.context() as patch:
        patch.setattr("axis.services.accounts.os_account.get_os_account", lambda: "other")
        assert call(axis, "admin", "approve", asked.facts["request"]).exit_code == 0
    assert call(axis, "notary", "rotate", "--yes").exit_code == 0
    assert len(json.loads(call(axis, "ledger", "key", "--json").stdout)["retired"]) == 1


def make_signers(count: int, log: int = 2026) -> list[NoteSigner]:
    return [NoteSigner(f"{ORIGIN}/{log}", Ed25519PrivateKey.generate()) for _ in range(count)]


def hand_over(old: NoteSigner, new: NoteSigner, size: int, *signers: NoteSigner) -> str:
    signs = [lambda text, each=each: each.sign(text).blob for each in signers]
    keys = old.verifier.public, new.verifier.public
    return create_handover_line(*keys, (2026, size, bytes(32), 0), signs) + "\n"


def sign(signer: NoteSigner, size: int) -> str:
    return signer.sign_note(str(Checkpoint(origin=signer.verifier.name, size=size, root=bytes(32))))


@pytest.mark.parametrize("seed", range(20))
def test_stolen_retired_keys_cannot_sign_anything_newer(seed):
    chance, (first, second, current, thief) = random.Random(seed), make_signers(4)
    real = hand_over(first, second, 10, second, first) + hand_over(
        second, current, 20, current, second
    )
    stolen = [first, second, thief]
    forged = [
        hand_over(old, new, chance.choice((5, 10, 20, 99)), new, *[old][: chance.randrange(2)])
        for old in stolen
        for new in stolen
    ]
    for trusted in (first, second, current):
        key, lines = trusted.verifier.follow(real), "".join(chance.sample(forged, 5))
        assert verify_checkpoint(sign(current, 21) + lines, key).log_key == current.verifier
        assert verify_checkpoint(sign(first, 10), key).log_key == first.verifier
        for signer, size in ((first, 11), (second, 21), (thief, 11)):
            assert get_code(verify_checkpoint, sign(signer, size) + lines, key)


def test_a_client_remembers_a_retirement_in_later_years():
    def offer(note: str) -> None:
        assert not list(update_trusted_checkpoint(LogKey(str(old.verifier)), memory, note))

    key, memory = Ed25519PrivateKey.generate(), InMemoryStateStore()
    old, (new,) = NoteSigner(f"{ORIGIN}/2026", key), make_signers(1)
    offer(sign(new, 20) + hand_over(old, new, 10, new, old))
    forged = sign(NoteSigner(f"{ORIGIN}/2027", key), 1)
    assert verify_note(parse_note(forged), [replace(old.verifier, name=f"{ORIGIN}/2027")])
    assert get_code(offer, forged) == "ledger.note-signature"

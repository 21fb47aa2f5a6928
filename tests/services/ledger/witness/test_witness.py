"""A witness conforms to tlog-witness, and never cosigns contradictory checkpoints."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import closing
from datetime import timedelta
from pathlib import Path

import httpx
import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.entry import EntrySealer
from axis.ledger.merkle import build_consistency_proof
from axis.ledger.note import NoteSigner, SignedNote, parse_note
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger import cosigning
from axis.services.ledger.signing import get_signer_state_file, get_tile_folder, load_log_signer
from axis.services.ledger.status import get_ledger_status
from axis.services.ledger.stops import list_open_contradictions
from axis.services.ledger.witness.records import list_contradictions, list_witnessed_logs
from axis.services.ledger.witness.validation import encode_checkpoint_request
from axis.services.ledger.witness_monitor import (
    WitnessMonitor,
    require_cosignatures,
    run_witness_round,
)
from axis.settings import NotarySettings, Settings
from axis.store import ledger
from axis.store.checkpoints import (
    find_last_checkpoint,
    find_last_cosigned_checkpoint,
    select_cosigned_note,
)
from axis.store.engine import transaction
from axis.workers.notary.process import sequence_pending_entries
from tests.services.ledger.witness.log import AT, LOG, ORIGIN, nodes, note
from tests.support.ledger import sealed
from tests.support.witness import SIGNER, Served
from tests.workers.serve.waiting import until


def request(old: int, new: int) -> bytes:
    return encode_checkpoint_request(old, build_consistency_proof(nodes, old, new), note(new))


@pytest.fixture
def served(tmp_path: Path) -> Iterator[Served]:
    with closing(Served(tmp_path, logs=[LOG])) as witness:
        yield witness


def test_growth_is_cosigned_and_anyone_can_verify_it(served: Served) -> None:
    for old, new in ((0, 3), (3, 8), (8, 8), (8, 99)):
        answer = served.ask(request(old, new))
        assert answer.status_code == 200
        verified = verify_checkpoint(note(new) + answer.text, LOG.verifier, [SIGNER.verifier])
        assert [(c.key, c.at) for c in verified.cosigners] == [(SIGNER.verifier, AT)]
    assert httpx.get(served.url).text.strip() == str(SIGNER.verifier)
    assert list_witnessed_logs(served.records) == [(ORIGIN, 99, AT)]


def test_each_refusal_has_the_answer_of_the_specification(served: Served) -> None:
    stranger = NoteSigner("stranger.example", Ed25519PrivateKey.generate())
    impostor = NoteSigner(ORIGIN, Ed25519PrivateKey.generate())
    assert served.ask(request(0, 50)).status_code == 200
    proof = build_consistency_proof(nodes, 50, 60)
    for body, status in (
        (b"", 400),
        (b"old x\n\n" + note(60).encode(), 400),
        (b"old 050\n\n" + note(60).encode(), 400),
        (b"old 50\nAAAA\n\n" + note(60).encode(), 400),
        (b"old 50\n" + b"A" * 43 + b"=\n" * 70 + b"\n" + note(60).encode(), 400),
        (b"old 50\n\nno note", 400),
        (b"\xff", 400),
        (encode_checkpoint_request(70, [], note(60)), 400),
        (encode_checkpoint_request(50, proof, note(60, signer=stranger)), 404),
        (encode_checkpoint_request(50, proof, note(60, signer=impostor)), 403),
        (encode_checkpoint_request(0, [], note(60)), 409),
        (encode_checkpoint_request(49, proof, note(60)), 409),
        (encode_checkpoint_request(50, [], note(50, root=bytes(32))), 409),
        (encode_checkpoint_request(50, proof[1:], note(60)), 422),
        (encode_checkpoint_request(50, proof, note(60, root=bytes(32))), 422),
        (b"x" * 200_000, 413),
    ):
        answer = served.ask(body)
        assert answer.status_code == status, body[:60]
        if status == 409:
            assert answer.headers["content-type"].split(";")[0] == "text/x.tlog.size"
            assert answer.text == "50\n"
    assert httpx.get(f"{served.url}/add-checkpoint").status_code == 405
    assert served.ask(request(50, 60)).status_code == 200


def test_what_the_log_signed_against_itself_is_kept_as_evidence(served: Served) -> None:
    served.ask(request(0, 50))
    forged = note(50, root=bytes(32))
    served.ask(encode_checkpoint_request(50, [], forged))
    assert list_contradictions(served.records) == [("witness.split-view", note(50), forged)]


def test_of_many_requests_at_once_one_goes_on_from_a_checkpoint(served: Served) -> None:
    served.ask(request(0, 10))
    answers: list[int] = []
    threads = [
        threading.Thread(
            target=lambda size=size: answers.append(served.ask(request(10, size)).status_code)
        )
        for size in range(20, 30)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(answers) == [200] + [409] * 9


# The notary and its witnesses


@pytest.fixture
def home(tmp_path: Path) -> Settings:
    settings = Settings(home=str(tmp_path / "home"))
    create_notary_key(settings.path(settings.notary.key))
    return settings


def grow(engine: sa.Engine, settings: Settings, start: int, stop: int) -> None:
    with transaction(engine) as connection:
        ledger.append_ledger_entries(
            connection, sealed(EntrySealer(b"k" * 32), stop - start, start)
        )
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)


def watched(home: Settings, served: Served, **rest: object) -> Settings:
    notary = NotarySettings(witnesses=(f"{served.url} {SIGNER.verifier}",), **rest)  # type: ignore[arg-type]
    return Settings(home=home.home, notary=notary)


def test_the_notary_has_each_checkpoint_cosigned_and_receipts_can_show_it(
    engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served, witness_quorum=1)
        for start, stop in ((0, 40), (40, 300)):
            grow(engine, settings, start, stop)
            run_witness_round(engine, settings, lambda: AT)
        with transaction(engine) as connection:
            cosigned = find_last_cosigned_checkpoint(connection, 2026, at_least=1)
            assert cosigned is not None
            assert cosigned.size == 300
            whole = select_cosigned_note(connection, cosigned)
            assert find_last_cosigned_checkpoint(connection, 2026, at_least=2) is None
    verified = verify_checkpoint(whole, load_log_signer(home, 2026).verifier, [SIGNER.verifier])
    assert len(verified.cosigners) == 1


def test_the_status_of_the_ledger_says_how_far_each_witness_is_behind(
    sqlite_engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    assert get_ledger_status(sqlite_engine, home).log is None
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served)
        grow(sqlite_engine, settings, 0, 40)
        run_witness_round(sqlite_engine, settings, lambda: AT)
        grow(sqlite_engine, settings, 40, 50)
        status = get_ledger_status(sqlite_engine, settings, witnesses=settings.notary.witnesses)
    assert status.signed is not None
    assert (status.log, status.size, status.signed.size, status.waiting) == (2026, 50, 50, 0)
    assert status.witnesses == ((SIGNER.verifier.name, served.url, 40, 10),)
    assert not status.is_late(AT + timedelta(days=1))
    with transaction(sqlite_engine) as connection:
        ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), 1, 50))
    status = get_ledger_status(sqlite_engine, settings)
    assert not status.is_late(AT)
    assert status.is_late(AT + timedelta(days=1))


def test_what_is_shown_carries_the_cosignatures_and_a_notary_takes_up_from_there(
    sqlite_engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served)
        grow(sqlite_engine, settings, 0, 40)
        run_witness_round(sqlite_engine, settings, lambda: AT)
        folder = get_tile_folder(settings, 2026)
        key = load_log_signer(home, 2026).verifier
        for _ in range(2):  # each is a new term of office, which begins with what is shown
            sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
            shown = folder.read_checkpoint()
            assert shown is not None
            verified = verify_checkpoint(shown, key, [SIGNER.verifier])
            assert [cosigner.key for cosigner in verified.cosigners] == [SIGNER.verifier]
            assert len(verified.note.signatures) == 2
        with transaction(sqlite_engine) as connection:
            last = find_last_checkpoint(connection, 2026)
            assert last is not None
            assert select_cosigned_note(connection, last) == shown
        get_signer_state_file(settings, 2026).unlink()
        grow(sqlite_engine, settings, 40, 41)
    larger = folder.read_checkpoint()
    assert larger is not None
    assert not verify_checkpoint(larger, key, [SIGNER.verifier]).cosigners


def test_a_checkpoint_that_only_the_folder_knows_is_recorded_without_the_lines_of_others(
    sqlite_engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served)
        grow(sqlite_engine, settings, 0, 40)
        run_witness_round(sqlite_engine, settings, lambda: AT)
        sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
        with sqlite_engine.begin() as connection:  # as after a crash before it was recorded
            for table in ("ledger_cosignature", "ledger_checkpoint"):
                connection.exec_driver_sql(f"drop trigger {table}_no_delete")
                connection.exec_driver_sql(f"delete from {table}")
        get_signer_state_file(settings, 2026).unlink()
        sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    with transaction(sqlite_engine) as connection:
        last = find_last_checkpoint(connection, 2026)
    assert last is not None
    assert len(parse_note(last.note).signatures) == 1


def test_a_witness_that_is_ahead_of_our_memory_is_asked_from_where_it_is(
    sqlite_engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served)
        grow(sqlite_engine, settings, 0, 40)
        run_witness_round(sqlite_engine, settings, lambda: AT)
        with sqlite_engine.begin() as connection:  # as after a crash before it was recorded
            connection.exec_driver_sql("drop trigger ledger_cosignature_no_delete")
            connection.exec_driver_sql("delete from ledger_cosignature")
        grow(sqlite_engine, settings, 40, 50)
        run_witness_round(sqlite_engine, settings, lambda: AT)
        assert list_witnessed_logs(served.records)[0].size == 50


def test_a_witness_that_knows_a_larger_log_makes_the_notary_stop(
    sqlite_engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served)
        grow(sqlite_engine, settings, 0, 40)
        signer = load_log_signer(home, 2026)
        text = str(Checkpoint(origin=signer.verifier.name, size=99, root=bytes(32)))
        ahead = str(SignedNote(text=text, signatures=(signer.sign(text),)))
        assert served.ask(encode_checkpoint_request(0, [], ahead)).status_code == 200
        with pytest.raises(AxisError) as refused:
            run_witness_round(sqlite_engine, settings, lambda: AT)
        assert refused.value.code == "notary.rolled-back"


def test_witnesses_that_are_away_are_an_alarm_and_delay_nothing(
    sqlite_engine: sa.Engine, home: Settings, tmp_path: Path
) -> None:
    with closing(Served(tmp_path, logs=[])) as served:
        settings = watched(home, served, witness_quorum=1, witness_within_s=30.0)
        grow(sqlite_engine, settings, 0, 40)
        run_witness_round(
            sqlite_engine, settings, lambda: AT
        )  # it answers 404: it does not know us
    run_witness_round(sqlite_engine, settings, lambda: AT)  # it does not answer at all
    require_cosignatures(sqlite_engine, settings, log=2026, now=AT + timedelta(seconds=29))
    with pytest.raises(AxisError) as refused:
        require_cosignatures(sqlite_engine, settings, log=2026, now=AT + timedelta(seconds=31))
    assert refused.value.code == "notary.cosigners-overdue"
    with transaction(sqlite_engine) as connection:
        assert find_last_checkpoint(connection, 2026) is not None
    assert get_tile_folder(settings, 2026).read_checkpoint() is not None


@pytest.mark.parametrize("size", [40, 50])
def test_a_request_that_another_one_overtakes_is_no_conflict(
    engine, home, tmp_path, monkeypatch, size
):
    original = cosigning.send_request

    def overtake(*arguments, **options):
        monkeypatch.setattr(cosigning, "send_request", original)
        grow(engine, home, 40, size)
        run_witness_round(engine, settings, lambda: AT)
        return original(*arguments, **options)

    grow(engine, home, 0, 40)
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served, witness_quorum=1)
        monkeypatch.setattr(cosigning, "send_request", overtake)
        run_witness_round(engine, settings, lambda: AT)
        assert list_contradictions(served.records) == []
    with transaction(engine) as connection:
        assert list_open_contradictions(connection) == []
        assert find_last_cosigned_checkpoint(connection, 2026, at_least=1).size == size


def test_cosigning_continues_after_an_unexpected_error(sqlite_engine, home, tmp_path, monkeypatch):
    original = cosigning.send_request

    def fail_once(*_arguments, **_options):
        monkeypatch.setattr(cosigning, "send_request", original)
        raise ValueError

    grow(sqlite_engine, home, 0, 40)
    monkeypatch.setattr(cosigning, "send_request", fail_once)
    with (
        closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served,
        WitnessMonitor(sqlite_engine, watched(home, served), lambda: AT) as monitor,
    ):
        until(lambda: [log.size for log in list_witnessed_logs(served.records)] == [40])
        monitor.check()


@pytest.mark.parametrize("size", ["9" * 5000, str(2**63), "\x1c1"], ids=len)
def test_an_impossible_size_is_no_objection(sqlite_engine, home, served, monkeypatch, size):
    grow(sqlite_engine, home, 0, 40)
    monkeypatch.setattr(cosigning, "_call_witness", lambda *_: (409, "text/x.tlog.size", size))
    grow(sqlite_engine, watched(home, served), 40, 50)
    with transaction(sqlite_engine) as connection:
        assert find_last_checkpoint(connection, 2026).size == 50


def test_a_damaged_tile_is_not_reported_as_a_rewritten_log(sqlite_engine, home, tmp_path):
    grow(sqlite_engine, home, 0, 40)
    with closing(Served(tmp_path, logs=[load_log_signer(home, 2026)])) as served:
        settings = watched(home, served)
        run_witness_round(sqlite_engine, settings, lambda: AT)
        grow(sqlite_engine, home, 40, 50)
        tile = home.path(home.notary.tiles) / "2026/tile/0/000.p/50"
        tile.write_bytes(tile.read_bytes()[::-1])
        with pytest.raises(AxisError, match=r"^ledger\.not-consistent:"):
            run_witness_round(sqlite_engine, settings, lambda: AT)
        assert list_contradictions(served.records) == []
    with transaction(sqlite_engine) as connection:
        assert list_open_contradictions(connection) == []

"""A package that crashes, hangs or overloads its process affects no other package."""

from __future__ import annotations

import ctypes
import os
import pickle
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec
import pytest

from axis.envelope.limits import PackageLimits
from axis.errors import AxisError, Refusal
from axis.trust.inspection.inspect import PackageInspection, inspect_package, run_inspection
from axis.trust.inspection.wire import encode_inspection_results
from axis.trust.pki import init_authority, issue_certificate
from axis.trust.sign import create_signer, sign_package
from axis.workers.relay import isolation
from axis.workers.relay.isolation import InspectionBudget, InspectionProcessPool
from tests.support.paths import CHECKOUT
from tests.support.signing import NOW, package


class Loaded:
    """Executes code when it is unpickled."""

    def __reduce__(self) -> tuple[object, ...]:
        return os.putenv, (LOADED, "1")


LOADED = "AXIS_TEST_LOADED"


def lie(told: object) -> None:
    """Make this process send an invalid response."""
    isolation.encode_inspection_results = lambda _answers: told  # type: ignore[assignment,return-value]


BOMBS = {
    b"pickle": lambda: lie(pickle.dumps(Loaded())),
    b"many": lambda: lie(encode_inspection_results([AxisError()] * 5)),
    b"other": lambda: lie(msgspec.msgpack.encode([["a", 1]])),
    b"hang": lambda: time.sleep(3600),
    b"spin": lambda: all(True for _ in iter(int, 1)),
    b"fat": lambda: bytearray(3 << 30),
    b"die": lambda: os.kill(os.getpid(), signal.SIGSEGV),
    b"bug": lambda: {}["missing"],
    b"leave": lambda: os._exit(0),
}


def explode(body: bytes, *arguments) -> PackageInspection:
    """Simulate an inspection with an unknown fault."""
    if body in BOMBS:
        BOMBS[body]()
    return run_inspection(body, *arguments)


@pytest.fixture(scope="module")
def signed(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    folder: Path = tmp_path_factory.mktemp("authority")
    init_authority(folder, now=NOW)
    return sign_package(
        package(), create_signer(*issue_certificate(folder, name="Cơ quan", now=NOW))
    )


@pytest.fixture
def pool() -> Iterator[InspectionProcessPool]:
    with InspectionProcessPool(workers=2, limits=PackageLimits()) as pool:
        yield pool


@pytest.fixture
def armed(monkeypatch: pytest.MonkeyPatch) -> Iterator[InspectionProcessPool]:
    """A pool whose processes have the fault."""
    monkeypatch.setattr(isolation, "_run_inspection_loop", _armed_serve)
    with InspectionProcessPool(
        workers=2, limits=PackageLimits(), budget=InspectionBudget(cpu_s=1, wall_s=120)
    ) as pool:
        yield pool


def _armed_serve(*arguments) -> None:
    isolation.run_inspection = explode
    _SERVE(*arguments)


_SERVE = isolation._run_inspection_loop


def code(answer: PackageInspection | Refusal) -> str | None:
    return answer.code if isinstance(answer, Refusal) else None


def test_a_sound_package_comes_back_as_it_was_inspected_here(
    pool: InspectionProcessPool, signed: bytes
) -> None:
    alone = inspect_package(signed, limits=PackageLimits(), second_opinion=True)
    assert pool.submit(signed) == alone
    assert pool.submit_many([signed, b"<broken", signed])[::2] == [alone, alone]


def test_processes_that_somebody_killed_cost_no_package(
    pool: InspectionProcessPool, signed: bytes
) -> None:
    pool.warm()
    for pid in pool.pids():
        os.kill(pid, signal.SIGKILL)
    assert isinstance(pool.submit(signed), PackageInspection)


def test_a_refusal_comes_back_as_a_value(pool: InspectionProcessPool, signed: bytes) -> None:
    assert code(pool.submit(b"not xml")) == "envelope.not-xml"
    unsigned = pool.submit(package())
    assert isinstance(unsigned, PackageInspection)
    assert isinstance(unsigned.signature, AxisError)
    assert unsigned.signature.code == "signature.missing"


@pytest.mark.parametrize(
    ("bomb", "reason"),
    [
        pytest.param(b"spin", "the CPU time limit was exceeded", marks=pytest.mark.system),
        (b"fat", "out of memory"),
        (b"die", "the validation process was terminated by SIGSEGV"),
        (b"leave", "the validation process exited unexpectedly"),
    ],
)
def test_each_way_to_end_an_examiner_is_a_refusal_of_that_package(
    armed: InspectionProcessPool, signed: bytes, bomb: bytes, reason: str
) -> None:
    answer = armed.submit(bomb)
    assert isinstance(answer, Refusal)
    assert (answer.code, answer.facts["reason"]) == ("examine.resource-limit", reason)
    assert isinstance(armed.submit(signed), PackageInspection)  # there is a fresh examiner


def test_a_bug_of_the_axis_is_an_internal_error_and_not_a_refusal(
    armed: InspectionProcessPool, signed: bytes
) -> None:
    with pytest.raises(AxisError) as caught:
        armed.submit(b"bug")
    assert caught.value.code == AxisError.code
    assert isinstance(armed.submit(signed), PackageInspection)


@pytest.mark.parametrize("lie", [b"pickle", b"many", b"other"])
def test_an_examiner_that_was_taken_over_runs_nothing_here(
    armed: InspectionProcessPool, signed: bytes, lie: bytes
) -> None:
    answers = armed.submit_many([signed, lie, signed])
    assert [code(answer) for answer in answers] == [None, "examine.resource-limit", None]
    assert isinstance(answers[1], Refusal)
    assert answers[1].facts["reason"] == "the validation process returned no valid result"
    assert ctypes.CDLL(None).getenv(LOADED.encode()) == 0


@pytest.mark.system
def test_an_examiner_that_hangs_is_ended_by_the_clock(
    monkeypatch: pytest.MonkeyPatch, signed: bytes
) -> None:
    monkeypatch.setattr(isolation, "_run_inspection_loop", _armed_serve)
    with InspectionProcessPool(
        workers=1, limits=PackageLimits(), budget=InspectionBudget(wall_s=5)
    ) as pool:
        answer = pool.submit(b"hang")
        assert isinstance(answer, Refusal)
        assert (answer.code, answer.facts["reason"]) == (
            "examine.resource-limit",
            "the time limit of 5 s was exceeded",
        )
        assert isinstance(pool.submit(signed), PackageInspection)


def test_the_others_in_work_do_not_notice(armed: InspectionProcessPool, signed: bytes) -> None:
    with ThreadPoolExecutor(8) as threads:
        bodies = [signed, b"die", signed, b"leave", signed, b"fat", signed, signed] * 3
        answers = list(threads.map(armed.submit, bodies))
    for body, answer in zip(bodies, answers, strict=True):
        expected = None if body is signed else "examine.resource-limit"
        assert code(answer) == expected
    assert len(armed.pids()) <= 2


def test_a_process_makes_room_after_its_share(signed: bytes) -> None:
    with InspectionProcessPool(
        workers=1, limits=PackageLimits(), budget=InspectionBudget(packages=2)
    ) as pool:
        seen = set()
        for _ in range(5):
            assert isinstance(pool.submit(signed), PackageInspection)
            seen.update(pool.pids())
        assert len(seen) >= 2


def test_closing_leaves_no_process_behind(signed: bytes) -> None:
    pool = InspectionProcessPool(workers=2, limits=PackageLimits())
    with ThreadPoolExecutor(2) as threads:
        list(threads.map(pool.submit, [signed] * 20))
    pids = pool.pids()
    assert pids
    pool.close()
    for pid in pids:
        with pytest.raises(ProcessLookupError):
            os.kill(pid, 0)


def test_who_comes_after_closing_is_told_to_come_again() -> None:
    pool = InspectionProcessPool(workers=1, limits=PackageLimits())
    pool.close()
    with pytest.raises(AxisError) as caught:
        pool.submit(b"x")
    assert caught.value.code == "examine.unavailable"


def test_many_threads_share_few_processes(pool: InspectionProcessPool, signed: bytes) -> None:
    answers: list[PackageInspection | Refusal] = []
    threads = [
        threading.Thread(target=lambda: answers.append(pool.submit(signed))) for _ in range(16)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)
    assert len(answers) == 16
    assert len(pool.pids()) <= 2


def test_a_batch_is_answered_in_its_order(pool: InspectionProcessPool, signed: bytes) -> None:
    bodies = [signed, b"not xml", package(), signed, b""] * 20
    answers = pool.submit_many(bodies)
    assert len(answers) == len(bodies)
    assert [code(answer) for answer in answers[:5]] == [
        None,
        "envelope.not-xml",
        None,
        None,
        "envelope.empty",
    ]
    assert [code(answer) for answer in answers[5:]] == [code(answer) for answer in answers[:95]]
    assert pool.submit_many([]) == []


def test_a_death_in_a_batch_costs_that_package_only(
    armed: InspectionProcessPool, signed: bytes
) -> None:
    bodies = [signed, signed, b"die", signed, b"leave", b"fat", signed] * 2
    answers = armed.submit_many(bodies)
    for body, answer in zip(bodies, answers, strict=True):
        assert code(answer) == (None if body is signed else "examine.resource-limit")


def test_large_packages_and_large_answers_do_not_block_each_other(
    pool: InspectionProcessPool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    folder = tmp_path_factory.mktemp("large")
    init_authority(folder, now=NOW)
    signer = create_signer(*issue_certificate(folder, name="Cơ quan", now=NOW))
    large = sign_package(package({f"a{n}": bytes(20_000) for n in range(40)}), signer)
    answers = pool.submit_many([large] * 12)
    assert all(isinstance(answer, PackageInspection) for answer in answers)


STARTED_ELSEWHERE = """
from axis.envelope.limits import PackageLimits
from axis.workers.relay.isolation import InspectionProcessPool

if __name__ == "__main__":
    with InspectionProcessPool(workers=1, limits=PackageLimits()) as pool:
        print(pool.submit(b"<broken").code)
"""


def test_processes_that_start_together_leave_the_environment_as_it_was(monkeypatch) -> None:
    ensure_running, pauses = isolation.forkserver.ensure_running, [0.4, 0.2]

    def slowly() -> None:
        """Make the first thread restore the environment before the second does."""
        ensure_running()
        time.sleep(pauses.pop() if pauses else 0)

    monkeypatch.setattr(isolation.forkserver, "ensure_running", slowly)
    monkeypatch.delenv("PYTHONSAFEPATH", raising=False)
    with (
        InspectionProcessPool(workers=2, limits=PackageLimits()) as pool,
        ThreadPoolExecutor(2) as threads,
    ):
        refusals = list(threads.map(pool.submit, [b"<broken"] * 2))
    assert [refusal.code for refusal in refusals] == ["envelope.truncated"] * 2
    assert os.environ.pop("PYTHONSAFEPATH", None) is None


def test_a_folder_of_the_same_name_where_it_is_started_is_not_imported(tmp_path: Path) -> None:
    program = tmp_path / "program" / "start.py"
    program.parent.mkdir()
    program.write_text(STARTED_ELSEWHERE, encoding="utf-8")
    (tmp_path / "axis").mkdir()
    (tmp_path / "axis" / "__init__.py").write_text("raise SystemExit(1)", encoding="utf-8")
    done = subprocess.run(
        [sys.executable, program],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(CHECKOUT)},
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert (done.stdout, done.returncode) == ("envelope.truncated\n", 0), done.stderr

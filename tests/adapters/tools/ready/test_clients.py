"""``axis ready`` passes programs written by the clients' pages, and names vendors' mistakes."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from uuid import uuid4

import pytest

from adapters.tools.ready.load import run_load_test
from adapters.tools.ready.practice import PracticeAxis
from adapters.tools.ready.recorder import RecordedRequest
from adapters.tools.ready.report import (
    format_result_lines,
    read_signed_report,
    result_to_dict,
    write_signed_report,
)
from adapters.tools.ready.requirements import MUST_RECALL, MUST_REPLY, MUST_SEND, VendorRequirement
from adapters.tools.ready.run import VendorScenarioResult, run_scenarios
from adapters.tools.ready.scenarios import VENDOR_SCENARIOS
from adapters.tools.ready.stage import TimeoutPredicate
from axis.ledger.note import parse_verifier_key
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from tests.adapters.tools.ready.offices import PythonOffice, VxpOffice
from tests.adapters.tools.ready.vendor import Vendor, VxpVendor, connected, has_asked_often
from tests.support.client_programs import (
    JAVAC,
    QUICK_JAVA,
    command,
    install_javascript,
    install_php,
    run,
    write_programs,
)
from tests.support.paths import CHECKOUT
from tests.support.ports import free_port

#: A system, its faults, and the situations that show them, each with the mistake that is named.
MISTAKES = [
    (
        PythonOffice,
        {"signs-anew", "ascii-names", "refuses-empty", "silent"},
        {
            "new": "signed-anew",
            "letters": "not-processed",
            "empty-file": "not-processed",
            "recall-after-reading": "request-ignored",
        },
    ),
    (PythonOffice, {"never-confirms"}, {"new": "never-confirmed"}),
    (PythonOffice, {"confirms-first"}, {"new": "confirmed-first"}),
    (Vendor, {"by-document-id"}, {"two-offices": "by-document-id"}),
    (Vendor, {"tries-once"}, {"later": "given-up"}),
    (VxpOffice, {"by-document-id"}, {"new": "by-document-id"}),
    (VxpOffice, {"documents-only"}, {"status-order": "documents-only"}),
    (VxpVendor, {"takes-halves"}, {"cut-line": "half-kept"}),
]
#: What a good system passes here; ``test_ready.py`` plays all situations with the Python client.
PLAYED = ("merged", "cut-line", "update", "recall-before-reading", "status-order")
#: What a program passes as well where a clerk can type into it.
WITH_CLERK = (*PLAYED, "reply-due", "credentials")
#: What the clerk types when ``axis ready`` asks a person for something.
TYPED = {MUST_SEND.code: "send", MUST_REPLY.code: "reply", MUST_RECALL.code: "recall"}

#: Types a line into a program.
Clerk = Callable[[str], None]


@pytest.fixture(scope="module")
def axis(
    rabbitmq: PrivateRabbitMQ, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[PracticeAxis]:
    url = rabbitmq.add_vhost(f"ready-{uuid4().hex[:8]}")
    home = tmp_path_factory.mktemp("ready")
    axis = PracticeAxis(home, broker_url=url, host="127.0.0.1", port=free_port())
    axis.allow_unsigned(allowed=True)
    axis.start()
    yield axis
    axis.stop()


def is_late(seconds: float, _calls: Sequence[RecordedRequest]) -> bool:
    """A good system never comes to this."""
    return seconds > 60


def play_with(
    axis: PracticeAxis,
    system: AbstractContextManager[Clerk | None],
    names: Sequence[str],
    *,
    is_over: TimeoutPredicate = is_late,
) -> list[VendorScenarioResult]:
    """Play situations with a system that starts after the run has begun."""

    async def played() -> list[VendorScenarioResult]:
        def ask(wanted: VendorRequirement) -> None:
            if clerk is not None and wanted.code in TYPED:
                clerk(TYPED[wanted.code])

        playing = asyncio.create_task(
            run_scenarios(
                axis,
                [situation for situation in VENDOR_SCENARIOS if situation.name in names],
                is_over=is_over,
                tell=lambda _: None,
                ask=ask,
                connect_s=120,
            )
        )
        await asyncio.sleep(0)
        with system as clerk:
            return await playing

    return asyncio.run(played())


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "faults", "mistakes"), MISTAKES)
def test_a_mistake_is_named(
    axis: PracticeAxis,
    kind: type[Vendor | VxpVendor | VxpOffice],
    faults: set[str],
    mistakes: dict[str, str],
) -> None:
    results = play_with(
        axis, connected(kind(axis, faults)), list(mistakes), is_over=has_asked_often
    )
    assert {
        result.situation.name: result_to_dict(result)["mistake"] for result in results
    } == mistakes
    for result in results:
        assert result.mistake is not None
        told = "\n".join(format_result_lines(result, "vi"))
        assert result.mistake.code in told
        assert result.mistake.fix.vi in told


@pytest.mark.slow
def test_a_package_that_was_changed_after_signing_is_named(axis: PracticeAxis) -> None:
    (result,) = play_with(axis, connected(PythonOffice(axis, {"formats-signed"})), ["new"])
    assert result.fault is not None
    assert result.fault.code == "signature.digest-mismatch"


@pytest.mark.parametrize("faults", [(), ("old-code",)])
def test_a_successor_reports_by_its_own_code_or_by_the_one_in_the_document(
    axis: PracticeAxis, faults: Sequence[str]
) -> None:
    (result,) = play_with(axis, connected(PythonOffice(axis, faults)), ["merged"])
    assert result_to_dict(result)["passed"], result_to_dict(result)


def test_a_good_vxp_client_passes(axis: PracticeAxis) -> None:
    demand_passes(axis, connected(VxpOffice(axis)))


@pytest.mark.slow
def test_load_is_measured_and_signed(axis: PracticeAxis, tmp_path: Path) -> None:
    with connected(Vendor(axis)):
        load = asyncio.run(run_load_test(axis, 20, patience_s=60))
    assert load.documents == load.confirmed == 20
    assert load.has_passed
    assert load.per_second > 0
    assert load.p50_s is not None
    assert load.p99_s is not None
    assert 0 < load.p50_s <= load.p99_s
    key = write_signed_report(axis, [], tmp_path / "report.txt", "en", load=load)
    assert load.format_summary("en") in read_signed_report(
        tmp_path / "report.txt", parse_verifier_key(key)
    )

    some = asyncio.run(run_load_test(axis, 2, patience_s=0))  # nobody is connected
    assert (some.confirmed, some.per_second, some.p50_s, some.p99_s) == (0, 0, None, None)
    assert not some.has_passed


def python(axis: PracticeAxis, folder: Path) -> AbstractContextManager[Clerk]:
    """Write the program of the Python page."""
    page = CHECKOUT / "clients/python/README.md"
    write_programs(page, "python", r"`(\w+\.py)`", axis.url, folder)
    return program(axis, folder, sys.executable, "eoffice.py")


def java(axis: PracticeAxis, folder: Path) -> AbstractContextManager[Clerk]:
    """Compile the program of the Java page."""
    if shutil.which("java") is None or shutil.which("javac") is None:
        pytest.skip("there is no JDK on this machine")
    page = CHECKOUT / "clients/java/README.md"
    write_programs(page, "java", r"`(\w+\.java)`", axis.url, folder)
    run([*JAVAC, "EOffice.java"], folder)
    return program(axis, folder, *QUICK_JAVA, "-cp", "var/java", "EOffice")


def javascript(axis: PracticeAxis, folder: Path) -> AbstractContextManager[Clerk]:
    """Install the client and the program of the JavaScript page."""
    install_javascript(folder)
    page = CHECKOUT / "clients/javascript/README.md"
    write_programs(page, "js", r"`([\w-]+\.mjs)`", axis.url, folder)
    return program(axis, folder, "node", "eoffice.mjs")


def php(axis: PracticeAxis, folder: Path) -> AbstractContextManager[Clerk]:
    """Write the program of the PHP page."""
    install_php(folder)
    page = CHECKOUT / "clients/php/README.md"
    write_programs(page, "php", r"`([\w-]+\.php)`", axis.url, folder)
    return program(axis, folder, "php", "eoffice.php")


def dotnet(axis: PracticeAxis, folder: Path) -> AbstractContextManager[Clerk]:
    """Compile the program of the .NET page."""
    if shutil.which("mcs") is None or shutil.which("mono") is None:
        pytest.skip("Mono and its compiler are not on this machine")
    page = CHECKOUT / "clients/dotnet/README.md"
    (folder / "clients").symlink_to(CHECKOUT / "clients")
    (folder / "var").mkdir()
    write_programs(page, "csharp", r"`(\w+\.cs)`", axis.url, folder)
    run([*command(page, "mcs")[:-1], "EOffice.cs"], folder)
    return program(axis, folder, "mono", "var/first.exe")


@pytest.mark.slow
@pytest.mark.parametrize("prepare", [python, java, javascript, php, dotnet])
def test_a_program_with_a_clerk_passes(
    axis: PracticeAxis,
    tmp_path: Path,
    prepare: Callable[[PracticeAxis, Path], AbstractContextManager[Clerk]],
) -> None:
    demand_passes(axis, prepare(axis, tmp_path), WITH_CLERK)


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("prepare", [python, java, javascript, php, dotnet])
def test_a_program_passes_all_situations(
    axis: PracticeAxis,
    tmp_path: Path,
    prepare: Callable[[PracticeAxis, Path], AbstractContextManager[Clerk]],
) -> None:
    demand_passes(axis, prepare(axis, tmp_path), [situation.name for situation in VENDOR_SCENARIOS])


@contextmanager
def program(axis: PracticeAxis, folder: Path, *words: str) -> Iterator[Clerk]:
    """Run a page's program as the vendor's system."""
    shutil.rmtree(axis.connect / "memory", ignore_errors=True)
    call = [*words, axis.url, axis.connect]
    with subprocess.Popen(call, cwd=folder, stdin=subprocess.PIPE) as process:
        assert process.stdin is not None
        typed = process.stdin

        def clerk(word: str) -> None:
            typed.write(f"{word}\n".encode())
            typed.flush()

        try:
            yield clerk
            assert process.poll() is None
        finally:
            process.kill()


def demand_passes(
    axis: PracticeAxis,
    system: AbstractContextManager[Clerk | None],
    names: Sequence[str] = PLAYED,
) -> None:
    """Play some situations, and check that the system passes all."""
    results = play_with(axis, system, names)
    assert [result_to_dict(result) for result in results if not result.has_passed] == []
    assert len(results) == len(names)

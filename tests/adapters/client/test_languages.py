"""Builds the client packages, and runs the programs of their pages with a real axis."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import threading
import venv
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import ClassVar
from urllib.parse import urlsplit

import pytest
from msgspec import structs

from axis.ledger.note import parse_verifier_key
from axis.ledger.receipt import verify_receipt
from axis.store.engine import transaction
from axis.store.recovery import find_held_checkpoint
from tests.adapters.client.unreliable_proxy import BadLine
from tests.support.client_programs import (
    JAVAC,
    QUICK_JAVA,
    command,
    install_javascript,
    install_php,
    run,
    write_practice_files,
    write_programs,
)
from tests.support.documents import document, package
from tests.support.installation import Installation
from tests.support.paths import CHECKOUT
from tests.support.ports import REFUSING
from tests.support.restorable_axis import list_lost_documents, state_gap
from tests.support.running_axis import Running, running

pytestmark = pytest.mark.system

A80 = "000.00.00.A80"
PROGRAMS = Path(__file__).parent / "programs"
MIB = 1024 * 1024
#: The path under which the axis is published; the other tests of the client use none.
PREFIX = "/truc"


@pytest.fixture
def world(axis: Installation) -> Iterator[Running]:
    gateway = structs.replace(axis.settings.gateway, url=f"https://truc.example.vn{PREFIX}/")
    axis.settings = structs.replace(axis.settings, gateway=gateway)
    state_gap(axis, since=datetime.now(UTC))
    with running(axis) as found:
        yield found


class Later(BaseHTTPRequestHandler):
    """A server that is busy: first for a moment, then for an hour. It takes no package."""

    waits: ClassVar[list[str]] = []

    def do_GET(self) -> None:
        self.refuse(429, "http.rate", {"Retry-After": self.waits.pop(0)})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.refuse(413, "http.body-too-large", {})

    def refuse(self, status: int, code: str, headers: dict[str, str]) -> None:
        body = json.dumps({"code": code, "title": "no", "hint": "see the code"}).encode()
        self.send_response(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        return


@pytest.fixture
def busy() -> Iterator[str]:
    Later.waits = ["0", "3600"]
    server = ThreadingHTTPServer(("127.0.0.1", 0), Later)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    yield f"http://127.0.0.1:{server.server_port}"
    server.shutdown()
    thread.join()
    server.server_close()


def prepare(world: Running, folder: Path) -> Path:
    """Write the files that the programs of the pages and of ``programs/`` read."""
    files = write_practice_files(world, folder)
    (folder / "clients").symlink_to(CHECKOUT / "clients")
    (files / "attachment.txt").write_bytes(os.urandom(6 * MIB))
    (files / "third.edxml").write_bytes(package(document(3, to=(A80,))))
    (files / "wrong.edxml").write_bytes(package(document(4, to=("000.99.99.X99",))))
    return files


def journey(world: Running, busy: str, folder: Path, program: Sequence[str], line: BadLine) -> None:
    """Run all programs of a language, and compare what they did with what the axis knows."""
    files = folder / "var" / "practice"
    refusing = f"http://127.0.0.1:{REFUSING}"
    said = run([*program, world.url, busy, refusing], folder)
    said = re.sub(r"\[ '(.*?)' \]", r"[\1]", said).splitlines()  # as Node.js prints a list
    assert said[0] == f"1/VPCP-TTĐT accepted [{A80} routed]"
    taken = [text for text in said if text.startswith("document ")]
    assert said[1] == "received 1/VPCP-TTĐT from Văn phòng Chính phủ signed by Nguyễn Văn A"
    (saved,) = files.glob("letters/*/*")
    assert (saved.name, saved.read_bytes()) == ("letter.txt", (files / "letter.txt").read_bytes())
    assert [text.rpartition(" with ")[2][:5] for text in taken] == ["[001-"]
    assert f"2/VPCP-TTĐT accepted [{A80} confirmed 01]" in said
    assert f"resumed 3/VPCP-TTĐT accepted [{A80} recalled]" in said
    assert [text for text in said if "error" in text] == [
        f"error {code} with a next step"
        for code in (
            "client.unreachable",
            "recipient.unknown",
            "access.denied",
            "http.rate",
            "signature.not-signable",
            "client.compose-mismatch",
            "client.plain-http",
        )
    ]
    assert said[-2:] == [f"gap {datetime.now(UTC).year + 100} 0 repaired", "left 0"]
    assert list_lost_documents(world.axis) == ['9/"CV"']
    with transaction(world.axis.engine) as connection:
        assert find_held_checkpoint(connection, "vpcp") > (0, 0)
    assert world.axis.count("package", "accepted and signxml not in ('agreed', 'detached')") == 0
    assert Later.waits == []
    assert line.cut == 1
    assert {path.partition("/v1/")[0] for path in line.paths} == {PREFIX}
    # The bytes that came are those that were sent, and a large attachment came apart from them.
    inbox = {file.name: file.read_bytes() for file in (files / "inbox").iterdir()}
    with world.client("vpcp") as client:
        sent = {submission.sha256: submission for submission in client.sent()}
    packages = [body for name, body in inbox.items() if name.endswith(".edxml")]
    assert len(packages) >= 1  # some clients go on with the statuses that come meanwhile
    assert {world.axis.bodies.read(bytes.fromhex(digest)) for digest in sent} >= set(packages)
    assert (files / "attachment.txt").read_bytes() in inbox.values()
    statuses = [digest for digest, submission in sent.items() if submission.kind == "status"]
    for digest in statuses:
        status = world.axis.bodies.read(bytes.fromhex(digest))
        assert b"OrganName>" in status
        assert b"StaffInfo" in status
    assert statuses
    key = parse_verifier_key(world.log_key)
    proofs = [verify_receipt(file.read_bytes(), key) for file in files.glob("*.tlog-proof")]
    assert len(proofs) >= 3


@pytest.mark.slow
def test_the_python_client_installs_without_the_axis_and_does_all_that_its_page_says(
    world: Running, busy: str, tmp_path: Path
) -> None:
    page = CHECKOUT / "clients/python/README.md"
    prepare(world, tmp_path)
    home = tmp_path / "var/python"
    venv.create(home, with_pip=False, symlinks=True)  # the pip of the tests does as well
    python = home / "bin/python"
    pip = [sys.executable, "-m", "pip", "--python", python, "--disable-pip-version-check"]
    install = ["install", CHECKOUT / "clients/python"]
    once = ["--no-compile", "--retries=0", "--timeout=20", "-c", CHECKOUT / "constraints.txt"]
    got = subprocess.run(
        [*pip, *install, *once], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    if got.returncode:
        assert "No matching distribution" in got.stderr, got.stderr
        pytest.skip(f"no package index can be reached: {got.stderr.strip()[-200:]}")
    packages = home / f"lib/python{sys.version_info[0]}.{sys.version_info[1]}/site-packages"
    stated = re.search(r"installs (\d+) Python packages", page.read_text(encoding="utf-8"))[1]
    assert len(list(packages.glob("*.dist-info"))) <= int(stated)
    assert sum(file.stat().st_size for file in packages.rglob("*") if file.is_file()) < 40 * MIB
    shutil.copy(PROGRAMS / "bad_days.py", tmp_path)
    with BadLine(urlsplit(world.url).port or 0, up=5 * MIB, cuts=1) as line:
        write_programs(page, "python", r"`(\w+\.py)`", line.url + PREFIX, tmp_path)
        journey(world, busy, tmp_path, [str(python), "-E", "bad_days.py"], line)


@pytest.mark.slow
def test_the_java_client_does_all_that_its_page_says(
    world: Running, busy: str, tmp_path: Path
) -> None:
    if shutil.which("java") is None or shutil.which("javac") is None:
        pytest.skip("there is no JDK on this machine")
    page = CHECKOUT / "clients/java/README.md"
    prepare(world, tmp_path)
    with BadLine(urlsplit(world.url).port or 0, up=5 * MIB, cuts=1) as line:
        write_programs(page, "java", r"`(\w+\.java)`", line.url + PREFIX, tmp_path)
        also = ["AllCalls.java", PROGRAMS / "BadDays.java"]
        strict = ["--release", "8", "-Xlint:all,-options", "-Werror"]
        run([*JAVAC, "FirstDocument.java", *also, *strict], tmp_path)
        journey(world, busy, tmp_path, [*QUICK_JAVA, "-cp", "var/java", "BadDays"], line)


@pytest.mark.slow
def test_the_javascript_client_does_all_that_its_page_says(
    world: Running, busy: str, tmp_path: Path
) -> None:
    page = CHECKOUT / "clients/javascript/README.md"
    prepare(world, tmp_path)
    install_javascript(tmp_path)
    shutil.copy(PROGRAMS / "bad-days.mjs", tmp_path)
    with BadLine(urlsplit(world.url).port or 0, up=5 * MIB, cuts=1) as line:
        write_programs(page, "js", r"`([\w-]+\.mjs)`", line.url + PREFIX, tmp_path)
        journey(world, busy, tmp_path, ["node", "bad-days.mjs"], line)


@pytest.mark.slow
def test_the_php_client_does_all_that_its_page_says(
    world: Running, busy: str, tmp_path: Path
) -> None:
    install_php(tmp_path)
    prepare(world, tmp_path)
    shutil.copy(PROGRAMS / "bad-days.php", tmp_path)
    with BadLine(urlsplit(world.url).port or 0, up=5 * MIB, cuts=1) as line:
        page = CHECKOUT / "clients/php/README.md"
        write_programs(page, "php", r"`([\w-]+\.php)`", line.url + PREFIX, tmp_path)
        journey(world, busy, tmp_path, ["php", "bad-days.php"], line)


@pytest.mark.slow
def test_the_dotnet_client_does_all_that_its_page_says(
    world: Running, busy: str, tmp_path: Path
) -> None:
    if shutil.which("mcs") is None or shutil.which("mono") is None:
        pytest.skip("Mono and its compiler are not on this machine")
    page = CHECKOUT / "clients/dotnet/README.md"
    prepare(world, tmp_path)
    with BadLine(urlsplit(world.url).port or 0, up=5 * MIB, cuts=1) as line:
        write_programs(page, "csharp", r"`(\w+\.cs)`", line.url + PREFIX, tmp_path)
        also = ["AllCalls.cs", PROGRAMS / "BadDays.cs", "-main:BadDays", "-warnaserror"]
        run([*command(page, "mcs"), *also], tmp_path)
        journey(world, busy, tmp_path, ["mono", "var/first.exe"], line)


@pytest.mark.slow
def test_the_dotnet_client_does_the_same_as_a_project_of_the_dotnet_sdk(
    world: Running, busy: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if shutil.which("dotnet") is None:
        pytest.skip("needs the .NET SDK")
    monkeypatch.setenv("DOTNET_CLI_TELEMETRY_OPTOUT", "1")
    monkeypatch.setenv("DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE", "true")
    page = CHECKOUT / "clients/dotnet/README.md"
    prepare(world, tmp_path)
    project = tmp_path / "project"
    # The build writes into the client's folder, so it gets a copy.
    library = shutil.copytree(page.parent, tmp_path / "source/clients/dotnet")
    run(["dotnet", "new", "console", "--no-restore", "--output", project], tmp_path)
    run(["dotnet", "add", "reference", library / "Axis.Client.csproj"], project)
    shutil.copy(PROGRAMS / "BadDays.cs", project / "Program.cs")
    (project / "Directory.Build.props").write_text(
        "<Project><PropertyGroup><StartupObject>BadDays</StartupObject></PropertyGroup></Project>"
    )
    with BadLine(urlsplit(world.url).port or 0, up=5 * MIB, cuts=1) as line:
        write_programs(page, "csharp", r"`(\w+\.cs)`", line.url + PREFIX, project)
        offline = ["--source", str(project), "--disable-build-servers"]
        run(["dotnet", "build", *offline, "--output", "out"], project)
        journey(world, busy, tmp_path, ["dotnet", "project/out/project.dll"], line)

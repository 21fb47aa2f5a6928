"""Rebuild packages with the Government's real EdXML102 library, in one Java process."""

from __future__ import annotations

import os
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

Rebuild = Callable[[bytes], bytes]


@pytest.fixture(scope="session")
def real_rebuild(shared: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rebuild]:
    """The real counterpart of :func:`tests.support.rebuilding.rebuild`.

    The library resolves external entities and trusts the names in archives, so it must get only
    harmless packages.
    """
    jars = os.environ.get("TEST_EDXML_JARS")
    if not jars or shutil.which("javac") is None:
        pytest.skip("needs the Government's EdXML102 library in AXIS_EDXML_JARS, and a JDK")
    folder, lock = tmp_path_factory.mktemp("edxml-library"), threading.Lock()
    classes = ["-cp", f"{jars}/*{os.pathsep}{folder}"]
    sources = [shared / "tools/rebuild/Rebuild.java", Path(__file__).with_name("RebuildMany.java")]
    subprocess.run(["javac", *classes, "-d", folder, *sources], check=True)
    given, rebuilt, scratch = folder / "given", folder / "rebuilt", folder / "scratch"
    options = [f"-Djava.io.tmpdir={scratch}", "-Duser.timezone=UTC"]
    scratch.mkdir()
    with subprocess.Popen(
        ["java", *options, *classes, "RebuildMany", given, rebuilt, scratch],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as process:

        def rebuild(body: bytes) -> bytes:
            assert process.stdin
            assert process.stdout
            with lock:
                given.write_bytes(body)
                print(file=process.stdin, flush=True)
                answer = process.stdout.readline()
                assert answer, "the Java process has ended"
                shutil.rmtree(scratch)
                scratch.mkdir()
                if answer.strip():
                    raise ValueError(answer.strip())
                return rebuilt.read_bytes()

        yield rebuild

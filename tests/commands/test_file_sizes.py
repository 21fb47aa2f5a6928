"""Commands refuse an oversized file without loading it, and a wrong one without a traceback."""

from __future__ import annotations

import os
import threading
from pathlib import Path

import pytest

from axis.errors import AxisError
from axis.formats.bounded import read_file, read_files
from tests.support.documents import document, package
from tests.support.memory import measure_peak_bytes
from tests.support.policy_commands import Call, axis

__all__ = ["axis"]

LEDGER_KEY = "axis.example/ledger/2026+48ff05ba+AbmBSgST4Z7VcjbKe7w+WL5gchczEiseUISYg5gXS/5g"


@pytest.fixture
def files(tmp_path: Path) -> None:
    with (tmp_path / "large").open("wb") as file:
        file.truncate(700 * 1024 * 1024)  # sparse
    (tmp_path / "small.edxml").write_bytes(package(document()))


@pytest.mark.system
@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("envelope lint large small.edxml", "envelope.too-large"),
        ("envelope show large", "envelope.too-large"),
        ("envelope mend large", "envelope.too-large"),
        ("envelope verify large --trust .", "envelope.too-large"),
        ("envelope new --from H41 --attachment large", "envelope.too-large"),
        ("envelope sign small.edxml --key large", "file.too-large"),
        ("type frame small.edxml --type dossier/1 --attachment large", "envelope.too-large"),
        ("send large --system old-eoffice", "envelope.too-large"),
        ("office import large", "table.too-large"),
        ("receipt verify small.edxml --key large", "file.too-large"),
        ("evidence verify small.edxml --key large", "file.too-large"),
        (f"evidence verify large --key {LEDGER_KEY}", "evidence.container-malformed"),
    ],
)
@pytest.mark.usefixtures("files")
@pytest.mark.slow
def test_an_oversized_file_is_not_loaded(axis: Call, line: str, code: str) -> None:
    def refuse() -> None:
        status, _, err = axis(*line.split())
        assert (status, code in err) == (1, True), err

    refuse()  # imports the command
    assert measure_peak_bytes(refuse) < 10 * 1024 * 1024


def test_a_pipe_is_read_up_to_the_limit(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    writer = threading.Thread(target=pipe.write_bytes, args=(b"x" * 100_000,))
    writer.start()
    assert read_file(pipe, 100_000) == b"x" * 100_000
    writer.join()
    with pytest.raises(AxisError) as caught:
        read_file(Path("/dev/zero"), 100_000)
    assert caught.value.code == "file.too-large"


def test_the_files_of_a_package_share_one_limit(tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_bytes(b"12345")
    assert read_files([path, path], 10) == [b"12345"] * 2
    with pytest.raises(AxisError) as caught:
        read_files([path, path], 9)
    assert caught.value.code == "envelope.too-large"


@pytest.mark.parametrize("content", [b"", b"# no key\n", bytes(range(128, 256)) * 9])
@pytest.mark.usefixtures("files")
def test_a_key_file_without_a_key_is_refused(axis: Call, tmp_path: Path, content: bytes) -> None:
    (tmp_path / "key").write_bytes(content)
    status, _, err = axis("receipt", "verify", "small.edxml", "--key", "key")
    assert (status, err.partition(":")[0]) == (1, "ledger.verifier-key")

"""The agent on a disk that is really full: a small tmpfs in a mount namespace of its own."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout, suppress
from io import StringIO
from pathlib import Path

import pytest

import cli
from adapters.agent.run import OfficeAgent
from axis.errors import AxisError
from tests.support.agent import FORM, Office
from tests.support.paths import CHECKOUT

MIB = 1024 * 1024


def run_command(*words: object) -> tuple[object, str]:
    sys.argv = ["axis", "--lang", "en", *map(str, words)]
    output = StringIO()
    with redirect_stdout(output), redirect_stderr(output), pytest.raises(SystemExit) as done:
        cli.main()
    return done.value.code, output.getvalue()


def fill_disk(disk: Path) -> None:
    with suppress(OSError):
        (disk / "filler").write_bytes(bytes(8 * MIB))


def try_full_disk(source: Path, disk: Path) -> None:
    """Run in the namespace; an assertion that fails ends the process with an error."""
    home = shutil.copytree(source, disk / "agent")
    agent = OfficeAgent(home)
    fill_disk(disk)
    for words in (["list"], ["status", "1/CV", "03"], ["vxp", "--new"]):
        code, output = run_command("agent", *words, "--folder", home)
        assert (code, output.partition(":")[0]) == (3, "agent.disk-full"), output
    code, output = run_command("agent", "doctor", "--folder", home, "--json")
    outcomes = {row["check"]: row["outcome"] for row in map(json.loads, output.splitlines())}
    assert (code, outcomes["folders"], outcomes["key"]) == (1, "wrong", "ok"), output
    form = ("--from", "H41", "--type", "status", "--status", "03", "--about-office", "G22")
    code, output = run_command("envelope", "new", *form, "--about", "1", "-o", disk / "status")
    assert code == 1, output
    assert AxisError("file.disk-full").refusal.hint("en") in output

    # A copy that does not fit leaves nothing behind, and the document goes once there is room.
    (disk / "filler").unlink()
    (disk / "other").write_bytes(bytes(3 * MIB))
    office = Office(home=home, world=None)  # type: ignore[arg-type]
    office.drop("a.bin", b"x" * 2 * MIB)
    office.drop("a.toml", FORM)
    office.send(until=(home / "outbox/a.chua-gui.txt").exists)
    assert not list(agent.places.bytes.iterdir())
    (disk / "other").unlink()
    office.send(until=lambda: bool(office.names("sent")) and not office.names("outbox"))


@pytest.mark.slow
def test_commands_report_a_full_disk_and_the_agent_recovers(sender: Office, tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    mount = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=7m tmpfs "$0" && exec "$@"']
    probe = [*mount, str(disk), "true"]
    if not shutil.which("unshare") or subprocess.run(probe, check=False).returncode:
        pytest.skip("this account cannot create a mount namespace")
    settings = sender.home / "agent.toml"
    settings.write_text(
        settings.read_text().replace("apart_bytes = 16777216", "apart_bytes = 1000")
    )
    words = [
        *mount,
        str(disk),
        sys.executable,
        "-m",
        "tests.adapters.agent.test_full_disk",
        str(sender.home),
        str(disk),
    ]
    done = subprocess.run(words, cwd=CHECKOUT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_a_command_leaves_the_folder_that_a_running_agent_is_building(sender: Office) -> None:
    unfinished = sender.agent.places.staging / "document"
    unfinished.mkdir()
    assert OfficeAgent(sender.home).places.staging.exists()
    assert unfinished.exists()


if __name__ == "__main__":
    try_full_disk(*map(Path, sys.argv[1:]))

"""The README's examples run as printed, and print what the README shows."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT
from tests.support.ports import free_port

pytestmark = pytest.mark.rabbitmq

README = (CHECKOUT / "README.md").read_text(encoding="utf-8")
#: Times and the number of ledger entries differ between runs.
VARIABLE = re.compile(r"\S+ \d\d:\d\d\b|\d+ steps")


class Checkout:
    """The real scripts in a new folder, with the Python packages of this test run."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name in ("clients", ".venv"):
            (folder / name).mkdir()
        for name in ("run", "clients/practice.sh"):
            shutil.copy(CHECKOUT / name, folder / name)
        for path in CHECKOUT.glob("[!.]*"):
            if path.name not in ("clients", "run", "var"):
                (folder / path.name).symlink_to(path)
        for name in ("bin", "lib", "pyvenv.cfg"):
            (folder / ".venv" / name).symlink_to(Path(sys.prefix, name))
        self.variables = os.environ | {
            "AXIS_GATEWAY_PORT": str(free_port()),
            "AXIS_METRICS_PORT": str(free_port()),
            "LC_ALL": "C.UTF-8",
        }
        for name in ("AXIS_HOME", "AXIS_CONFIG"):
            self.variables.pop(name, None)
        stamp = "$(cat setup.cfg pyproject.toml constraints.txt | cksum) $(pwd -P) [test]"
        self.run(f'echo "{stamp}" > .venv/axis-installed')

    def start(self, command: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            ["sh", "-c", f"exec 2>&1 {command}"],
            cwd=self.folder,
            env=self.variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            text=True,
        )

    def run(self, command: str, exit_code: int = 0) -> str:
        with self.start(command) as process:
            output, _ = process.communicate()
        assert process.returncode == exit_code, f"{command}\n{output}"
        return output

    def follow_readme(self) -> None:
        examples = re.findall(r"(?ms)^\$ (.*?)\n(.*?)(?=^\$ |^```)", README)
        assert len(examples) == 7
        for command, shown in examples:
            output = self.run(command, exit_code=3 if " status " in command else 0)
            pattern = ".+".join(map(re.escape, normalize(shown).split("[…]")))
            assert re.fullmatch(pattern, normalize(output)), f"{command}\n{output}"


def normalize(text: str) -> str:
    return VARIABLE.sub("N", " ".join(text.split()))


def test_the_readme_quotes_the_example_program():
    (quoted,) = re.findall(r"(?s)```python\n(.*?)```", README)
    assert quoted in (CHECKOUT / "examples/send.py").read_text(encoding="utf-8")


def test_the_examples_run_on_the_trial_installation(tmp_path: Path):
    checkout = Checkout(tmp_path)
    checkout.run("sh clients/practice.sh", exit_code=3)
    checkout.run("./run serve --no-such-option", exit_code=3)
    try:
        checkout.run("./run serve")
        checkout.follow_readme()
    finally:
        checkout.run("./run stop")


@pytest.mark.slow
def test_the_examples_run_on_the_showcase_despite_the_files_of_an_earlier_one(tmp_path: Path):
    checkout = Checkout(tmp_path)
    (tmp_path / "var/practice").mkdir(parents=True)
    for name in ("url.txt", "token.txt", "axis.vkey"):
        (tmp_path / "var/practice" / name).write_text("outdated")
    with checkout.start("./run demo --showcase") as showcase:
        try:
            assert any("Ctrl-C" in line for line in showcase.stdout)
            checkout.follow_readme()
            checkout.run("./run stop")
            assert showcase.wait(30) == 0
        finally:
            showcase.terminate()
            showcase.communicate()
    checkout.run("./run where", exit_code=3)

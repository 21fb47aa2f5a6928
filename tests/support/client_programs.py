"""Build and run the example programs of the clients in other languages."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT

QUICK_JAVA = ("java", "-XX:TieredStopAtLevel=1")


#: The test installation's counterparts of the offices of ``clients/practice.sh``.
_PRACTICE_NAMES = {"CV-P01": "VPCP-TTĐT", "P01": "000.00.00.G22", "P02": "000.00.00.A80"}


def write_programs(page: Path, language: str, name: str, url: str, folder: Path) -> None:
    """Write the programs of a page under the names that ``name`` finds in the page."""
    text = page.read_text(encoding="utf-8")
    programs = re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)
    for file, program in zip(dict.fromkeys(re.findall(name, text)), programs, strict=True):
        for old, new in {"http://127.0.0.1:8040": url, **_PRACTICE_NAMES}.items():
            program = program.replace(old, new)  # noqa: PLW2901
        (folder / file).write_text(program, encoding="utf-8")


def command(page: Path, begins: str) -> list[str]:
    """Return the words of a command of a page; only npm is told where the checkout is."""
    (line,) = re.findall(rf"^{begins} .*", page.read_text(encoding="utf-8"), re.MULTILINE)
    return [str(CHECKOUT) if word == "." else word for word in shlex.split(line)]


def run(words: Sequence[str | Path], folder: Path) -> str:
    done = subprocess.run(
        words,
        cwd=folder,
        env=os.environ | {"LC_ALL": "C.UTF-8"},
        capture_output=True,
        text=True,
        timeout=250,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def install_javascript(folder: Path) -> None:
    """Install the client as its page says, or skip the test where that is not possible."""
    if shutil.which("node") is None or shutil.which("npm") is None:
        pytest.skip("there is no Node.js on this machine")
    page = CHECKOUT / "clients/javascript/README.md"
    install = [*command(page, "npm install --prefix"), "--no-audit", "--no-fund"]
    install += ["--fetch-retries=0", "--fetch-timeout=20000"]
    try:
        got = subprocess.run(
            install, cwd=folder, capture_output=True, text=True, timeout=120, check=False
        )
    except subprocess.TimeoutExpired:
        pytest.skip("the npm registry does not answer")
    if got.returncode:
        pytest.skip(f"the npm registry cannot be reached: {got.stderr.strip()[-200:]}")


def demand_php(folder: Path) -> None:
    """Skip the test where PHP or an extension is missing."""
    needed = ("curl", "dom", "openssl")
    if shutil.which("php") is None or not set(needed) <= set(run(["php", "-m"], folder).split()):
        pytest.skip(f"PHP with {', '.join(needed)} is not on this machine")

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
from tests.support.running_axis import Running, write_key_of

QUICK_JAVA = ("java", "-XX:TieredStopAtLevel=1")
#: Compiles a program together with the client's sources into ``var/java``.
JAVAC = (
    "javac",
    "-encoding",
    "UTF-8",
    "-d",
    "var/java",
    "-sourcepath",
    str(CHECKOUT / "clients/java/src/main/java"),
)


#: The test installation's counterparts of the offices of ``clients/practice.sh``.
_PRACTICE_NAMES = {"CV-P01": "VPCP-TTĐT", "P01": "000.00.00.G22", "P02": "000.00.00.A80"}


def write_practice_files(world: Running, folder: Path) -> Path:
    """Write the keys and the letter of ``clients/practice.sh``, and return their folder."""
    files = folder / "var" / "practice"
    files.mkdir(parents=True)
    write_key_of(world, files, _PRACTICE_NAMES["P01"], "sender")
    write_key_of(world, files, _PRACTICE_NAMES["P02"], "receiver")
    shutil.copytree(world.anchors, files / "ca")
    (files / "axis.vkey").write_text(f"{world.log_key}\n")
    (files / "token.txt").write_text(f"{world.tokens['vpcp']}\n")
    (files / "letter.txt").write_bytes(os.urandom(1000))
    return files


def write_programs(page: Path, language: str, name: str, url: str, folder: Path) -> None:
    """Write the programs of a page under the names that ``name`` finds in the page."""
    text = page.read_text(encoding="utf-8")
    programs = re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)
    for file, program in zip(dict.fromkeys(re.findall(name, text)), programs, strict=True):
        (folder / file).write_text(adapt_program(program, url), encoding="utf-8")


def adapt_program(program: str, url: str) -> str:
    """Return a page's program with the address and the offices of the test installation."""
    for old, new in {"http://127.0.0.1:8040": url, **_PRACTICE_NAMES}.items():
        program = program.replace(old, new)
    return program


def command(page: Path, begins: str) -> list[str]:
    """Return the words of a command of a page."""
    (line,) = re.findall(rf"^{begins} .*", page.read_text(encoding="utf-8"), re.MULTILINE)
    return shlex.split(line)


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
    """Install the client from the checkout, or skip the test where that is not possible."""
    if shutil.which("node") is None or shutil.which("npm") is None:
        pytest.skip("there is no Node.js on this machine")
    install = ["npm", "install", "--prefix", ".", "--install-links", str(CHECKOUT)]
    install += ["--no-audit", "--no-fund", "--fetch-retries=0", "--fetch-timeout=20000"]
    try:
        got = subprocess.run(
            install, cwd=folder, capture_output=True, text=True, timeout=120, check=False
        )
    except subprocess.TimeoutExpired:
        pytest.skip("the npm registry does not answer")
    if got.returncode:
        pytest.skip(f"the npm registry cannot be reached: {got.stderr.strip()[-200:]}")


def install_php(folder: Path) -> None:
    """Provide the client without Composer, or skip the test where PHP is missing."""
    demand_php(folder)
    (folder / "vendor").mkdir()
    (folder / "vendor/autoload.php").symlink_to(CHECKOUT / "clients/php/autoload.php")


def demand_php(folder: Path, *extensions: str) -> None:
    """Skip the test where PHP or an extension is missing."""
    needed = ("curl", "dom", "openssl", *extensions)
    if shutil.which("php") is None or not set(needed) <= set(run(["php", "-m"], folder).split()):
        pytest.skip(f"PHP with {', '.join(needed)} is not on this machine")

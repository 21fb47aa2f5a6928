"""The script ``run`` works, or fails with a clear message, on a machine with only basic tools."""

from __future__ import annotations

import configparser
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT

#: Tools of every Unix; the script needs no others before Python is installed.
TOOLS = ("cat", "cksum", "dirname", "env", "id", "mkdir", "sh", "tail", "tr")


@pytest.fixture
def bare(tmp_path: Path) -> Path:
    """A checkout in a path with a space, on a machine that has only basic tools."""
    checkout = tmp_path / "a checkout"
    checkout.mkdir()
    shutil.copy(CHECKOUT / "run", checkout)
    tools = tmp_path / "bin"
    tools.mkdir()
    for name in TOOLS:
        found = shutil.which(name)
        assert found, name
        (tools / name).symlink_to(found)
    return checkout


def _run(checkout: Path, *words: str, path: str | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [checkout / "run", *words],
        cwd="/",
        env={"PATH": path or str(checkout.parent / "bin")},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )


def test_it_explains_itself(bare: Path):
    done = _run(bare, "help")
    assert done.returncode == 0
    for word in ("demo", "test", "serve", "stop", "clean"):
        assert f"./run {word}" in done.stdout
    assert _run(bare).stdout == done.stdout


def test_an_unknown_argument_is_a_usage_error(bare: Path):
    assert _run(bare, "dmeo").returncode == 2


@pytest.mark.parametrize("word", ["demo", "test", "serve"])
def test_without_python_it_names_the_ways_to_get_it(bare: Path, word: str):
    script = (bare / "run").read_text()  # it also looks in Homebrew's folders
    (bare / "run").write_text(re.sub(r"(/opt/homebrew|/usr/local)/bin/", "/nowhere/", script))
    done = _run(bare, word)
    assert done.returncode == 3
    for way in ("apt-get install python3", "brew install python", "docker run", "PYTHON"):
        assert way in done.stderr


def test_an_installed_command_starts_neither_pip_nor_python(bare: Path):
    for name in ("setup.cfg", "pyproject.toml", "constraints.txt"):
        (bare / name).touch()
    programs = bare / ".venv" / "bin"
    programs.mkdir(parents=True)
    for name in ("python", "axis"):
        (programs / name).write_text(f'#!/bin/sh\necho "{name} $*"\n', encoding="utf-8")
        (programs / name).chmod(0o755)
    listed = subprocess.run(["cksum"], input=b"", capture_output=True, check=True).stdout.decode()
    (programs.parent / "axis-installed").write_text(f"{listed.strip()} {bare} \n", encoding="utf-8")
    done = _run(bare, "axis", "trace", "12")
    assert (done.stdout, done.stderr) == ("axis trace 12\n", "")


def test_every_dependency_is_pinned():
    """For a new dependency, install it and add its line of ``.venv/bin/python -m pip freeze``."""
    wanted = configparser.ConfigParser()
    wanted.read(CHECKOUT / "setup.cfg")
    lines = wanted["options"]["install_requires"] + wanted["options.extras_require"]["test"]
    names = {_name(line) for line in lines.split("\n") if line}
    pins = (CHECKOUT / "constraints.txt").read_text(encoding="utf-8").splitlines()
    assert [pin for pin in pins if not re.fullmatch(r"#.*|[A-Za-z0-9._-]+==[^ @]+", pin)] == []
    assert sorted(names - {_name(pin) for pin in pins if not pin.startswith("#")}) == []


def _name(requirement: str) -> str:
    """Return the normalised name in a requirement, without extras (PEP 503)."""
    found = re.match(r"[A-Za-z0-9._-]+", requirement)
    assert found, requirement
    return re.sub(r"[-_.]+", "-", found[0]).lower()


def test_stopping_an_axis_that_does_not_run_succeeds(bare: Path):
    assert _run(bare, "stop").returncode == 0


def test_stop_spares_another_program_with_the_recorded_process_id(bare: Path):
    (bare / "var" / "axis").mkdir(parents=True)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        (bare / "var" / "axis" / "serve.pid").write_text(str(other.pid))
        assert _run(bare, "stop", path="/usr/bin:/bin").returncode == 0
    assert other.returncode == 0


def test_clean_keeps_files_that_it_did_not_create(bare: Path):
    (bare / "var" / "log").mkdir(parents=True)
    (bare / "axis" / "__pycache__").mkdir(parents=True)
    (bare / "axis" / "kept.py").touch()
    assert _run(bare, "clean", path="/usr/bin:/bin").returncode == 0
    assert sorted(path.name for path in bare.rglob("*")) == ["axis", "kept.py", "run"]


@pytest.mark.parametrize(
    ("words", "markers"),
    [
        ("", "quick"),
        ("-x --coverage", "quick"),
        ("--junitxml=var/results.xml", "quick"),
        ("-x --all", "not (slow or soak or deploy)"),
        ("-x tests/ledger", None),
        ("-k receipt", None),
    ],
)
def test_the_quick_suite_runs_unless_tests_are_selected(bare: Path, words: str, markers):
    for name in ("setup.cfg", "pyproject.toml", "constraints.txt"):
        (bare / name).touch()
    (bare / "deploy" / "checkout").mkdir(parents=True)
    names = (
        "need_rabbitmq need_postgresql has_rabbitmq has_postgresql has_chromium want_test_programs"
    )
    (bare / "deploy/checkout/programs.sh").write_text(
        "".join(f"{n}() {{ :; }}\n" for n in names.split())
    )
    (python := bare / ".venv/bin/python").parent.mkdir(parents=True)
    python.write_text('#!/bin/sh\nshift 2\nprintf "%s\\n" "$@"\n')
    python.chmod(0o755)
    (bare / ".venv/axis-installed").write_text(f"4294967295 0 {bare.resolve()} [test]\n")
    arguments = _run(bare, "test", *words.split(), path="/usr/bin:/bin").stdout.splitlines()
    assert "--require-servers" in arguments
    assert (arguments[arguments.index("-m") + 1] if "-m" in arguments else None) == markers

"""The agent's tests pass as a Windows program, for a user with a Vietnamese name."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from configparser import ConfigParser
from pathlib import Path

import pytest
from lxml import etree

from tests.conftest import SERVERS
from tests.support.paths import CHECKOUT
from tests.support.wine import USER, start_wine, to_windows_path

TIMEOUT_S = 3600
pytestmark = [pytest.mark.system, pytest.mark.timeout(TIMEOUT_S + 600)]

MIN_PASSED = 430
TEST_LIBRARIES = (
    *("pytest", "pytest-asyncio", "pytest-timeout", "hypothesis", "time-machine", "openpyxl"),
    *("pypdf", "python-pkcs11", "pyotp", "axe-playwright-python"),
)


def install_python(folder: Path) -> None:
    """Assemble the installer's Python with the server's libraries, and copy the source to it."""
    (project := ConfigParser()).read(CHECKOUT / "setup.cfg", encoding="utf-8")
    needed = project["options"]["install_requires"].splitlines()
    needed = [line for line in needed if line and '!= "Windows"' not in line]
    build = [sys.executable, "deploy/windows/runtime.py", folder, *needed, *TEST_LIBRARIES]
    subprocess.run(build, cwd=CHECKOUT, check=True)
    with (folder / "python311._pth").open("a") as paths:
        paths.write("source\nimport site\n")
    # That file makes Python ignore PYTHONPATH, which some tests set for their child processes.
    (folder / "Lib/site-packages/variable.pth").write_text(
        'import os, sys; sys.path += filter(None, os.environ.get("PYTHONPATH", "").split(";"))\n'
    )
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=CHECKOUT, text=True).split("\0"):
        if (CHECKOUT / name).is_file():
            (folder / "source" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT / name, folder / "source" / name)


def test_the_agents_tests_pass_on_windows(
    tmp_path, rabbitmq, postgresql, pytestconfig, monkeypatch
):
    with start_wine(tmp_path / "wine") as wine:
        install_python(python := wine.drive / "python")
        # Like the tests on Linux, these write to memory if the machine has enough.
        scratch = to_windows_path(pytestconfig.stash[SERVERS] / USER)
        monkeypatch.chdir(python / "source")
        output = wine.run(
            *(r"C:\python\python.exe", "-X", "utf8=0", "-m", "pytest", "-q", "--tb=short"),
            *("-p", "tests.support.windows_plugin", r"--junitxml=C:\results.xml"),
            *(f"--basetemp={scratch}", "-k", "not test_contract.py or folder"),
            *("tests/adapters/agent", "tests/adapters/contract/test_contract.py"),
            timeout=TIMEOUT_S,
            TEST_SERVERS=json.dumps({each.name: each._state for each in (rabbitmq, postgresql)}),
            TEST_SHARED=to_windows_path(Path(os.environ["TEST_SHARED"]).absolute()),
        ).stdout
        print(output)
        results = etree.parse(wine.drive / "results.xml")
    assert len(results.xpath("//testcase[not(skipped)]")) >= MIN_PASSED
    assert not results.xpath("//testcase[contains(@classname, 'test_open_files')]/skipped")

"""The suites and shards leave out no test, and CI notices an unexpected skip."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import quick_suite
from tests.support.paths import CHECKOUT
from tests.support.project import committed, search_file_names
from tests.support.skips import EXPECTED_REASONS

CONFTEST = """
import os
from tests.support.shards import ShardPlugin
from tests.support.skips import SkipPlugin

def pytest_configure(config):
    config.pluginmanager.register(SkipPlugin(is_strict=os.environ["STRICT"] == "True"))
    config.pluginmanager.register(ShardPlugin(os.environ["SHARD"]))
"""


def run_pytest(folder, *options, is_strict=False, shard="1/1"):
    (folder / "conftest.py").write_text(CONFTEST)
    variables = {"PYTHONPATH": str(CHECKOUT), "STRICT": str(is_strict), "SHARD": shard}
    words = [sys.executable, "-m", "pytest", "-q", "--disable-plugin-autoload", *options]
    return subprocess.run(
        words, cwd=folder, env=variables, capture_output=True, text=True, check=False
    )


def test_each_test_is_in_exactly_one_shard(tmp_path):
    for number in range(12):
        (tmp_path / f"test_{number}.py").write_text("def test_it(): pass")
    outputs = [run_pytest(tmp_path, "--collect-only", shard=f"{n}/3").stdout for n in (1, 2, 3)]
    shards = [re.findall(r"test_(\d+)\.py::", output) for output in outputs]
    assert all(shards)
    assert sorted(int(number) for shard in shards for number in shard) == list(range(12))


def test_a_shard_that_does_not_exist_is_a_usage_error(tmp_path):
    assert run_pytest(tmp_path, shard="4/3").returncode == pytest.ExitCode.USAGE_ERROR


@pytest.mark.parametrize(
    ("skip", "is_strict", "options", "exit_code"),
    [
        ("def test_it(): pytest.skip('a reason')", False, (), 0),
        ("def test_it(): pytest.skip('a reason')", True, ("-pxdist", "-n1"), 1),
        ("pytest.skip('a reason', allow_module_level=True)", True, ("-pxdist", "-n1"), 1),
        (f"def test_it(): pytest.skip('{EXPECTED_REASONS[0]}, a reason')", True, (), 0),
    ],
)
def test_only_an_unexpected_skip_fails_a_strict_run(tmp_path, skip, is_strict, options, exit_code):
    for name in ("first", "second"):
        (tmp_path / f"test_{name}.py").write_text(f"import pytest\n{skip}")
    (tmp_path / "test_other.py").write_text("def test_it(): pass")
    done = run_pytest(tmp_path, *options, is_strict=is_strict)
    assert done.returncode == exit_code
    assert done.stdout.count("a reason") == 1
    assert "skipped 2: " in done.stdout.splitlines()[-2]


def test_every_entry_of_the_quick_suite_names_a_test():
    for entry in (*quick_suite.INCLUDED, *quick_suite.COSTLY, *quick_suite.DEMANDING):
        path, _, name = entry.partition("::")
        sources = [file.read_text("utf-8") for file in committed(f"tests/{path}*")]
        assert any(f"def {name}" in source for source in sources), entry


@pytest.mark.system
@pytest.mark.slow
def test_the_quick_suite_has_tests_in_every_folder_and_a_delivery_through_every_api():
    words = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "quick"]
    variables = {k: v for k, v in os.environ.items() if k not in ("TEST_SHARD", "PYTEST_ADDOPTS")}
    output = subprocess.check_output(words, cwd=CHECKOUT, env=variables, text=True)
    covered = {CHECKOUT / Path(name).parent for name in re.findall(r"(?m)^(\S+\.py)::", output)}
    folders = {path.parent for path in committed("tests/*/test_*.py")}
    assert {f for f in folders - covered if f.parent != CHECKOUT / "tests/system"} == set()
    apis = re.findall(r"test_a_valid_package_is_accepted_and_delivered\w+\[(\w+)\]", output)
    assert sorted(apis) == ["amqp", "folder", "rest", "vxp"]


def test_the_projects_files_are_found_without_git(tmp_path):
    (tmp_path / ".gitignore").write_text("/var/\n__pycache__/\n*.key\n")
    kept = [".gitignore", "axis/var/kept.py", "run"]
    for name in (*kept[1:], "var/log", "axis/__pycache__/a.pyc", "certs/a.key", ".git/HEAD"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    assert sorted(search_file_names(tmp_path)) == kept

"""Limits take effect where the system allows them, and a refusal never stops a process."""

from __future__ import annotations

import json
import resource
import subprocess
import sys

import pytest

from tests.support.project import committed

GIB = 1 << 30
PROGRAM = f"""
import json, resource
from axis.resource_limits import limit_parser_process, raise_open_file_limit, set_cpu_deadline
%s
set_cpu_deadline(50)
set_cpu_deadline(70)
limit_parser_process(memory_bytes={2 * GIB})
raise_open_file_limit()
kinds = resource.RLIMIT_CORE, resource.RLIMIT_CPU, resource.RLIMIT_AS
print(json.dumps([resource.getrlimit(kind)[0] for kind in kinds]))
"""
REFUSE_MEMORY_LIMIT = """
def refuse(kind, limits, original=resource.setrlimit):
    if kind == resource.RLIMIT_AS:
        raise %s
    original(kind, limits)
resource.setrlimit = refuse
"""


def read_limits(preparation):
    return json.loads(subprocess.check_output([sys.executable, "-c", PROGRAM % preparation]))


def get_expected_memory_limit(limit):
    return resource.getrlimit(resource.RLIMIT_AS)[0] if sys.platform == "darwin" else limit


def test_the_limits_take_effect():
    assert read_limits("") == [0, 70, get_expected_memory_limit(2 * GIB)]


def test_a_lower_hard_limit_is_kept():
    assert read_limits("resource.setrlimit(resource.RLIMIT_CPU, (60, 60))")[1] == 60


@pytest.mark.parametrize("error", ["ValueError", "PermissionError"])
def test_a_refused_limit_leaves_the_others_in_effect(error):
    unchanged = resource.getrlimit(resource.RLIMIT_AS)[0]
    assert read_limits(REFUSE_MEMORY_LIMIT % error) == [0, 70, unchanged]


def test_only_one_module_sets_limits():
    sources = committed("axis/*.py", "adapters/*.py")
    assert [p.name for p in sources if "setrlimit" in p.read_text("utf-8")] == [
        "resource_limits.py"
    ]

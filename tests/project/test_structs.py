"""Types for decoding are prepared by one thread at a time."""

from __future__ import annotations

import ast
import subprocess
import sys

import pytest

from tests.support.paths import CHECKOUT
from tests.support.project import list_nodes

#: Types for which the library prepares nothing.
PLAIN = {"dict", "list", "tuple", "str", "bytes", "int", "bool", "Any", "object"}

#: Four threads of a new process decode one rule file, switching as often as possible.
PROGRAM = """
import sys, threading
sys.setswitchinterval(1e-7)
from axis.envelope.types.folder import read_type_files, get_bundled_type_folder
from axis.envelope.types.rules import parse_type_rules
data = read_type_files(get_bundled_type_folder("task", "1"))["type.toml"]
barrier = threading.Barrier(4)
def read():
    barrier.wait()
    parse_type_rules(data)
threads = [threading.Thread(target=read) for _ in range(4)]
for thread in threads: thread.start()
for thread in threads: thread.join()
"""


@pytest.mark.parametrize("_time", range(5))
def test_threads_that_read_into_a_struct_for_the_first_time_do_not_end_the_process(
    _time: int,
) -> None:
    ended = subprocess.run(
        [sys.executable, "-c", PROGRAM], cwd=CHECKOUT, capture_output=True, check=False
    )
    assert (ended.returncode, ended.stderr) == (0, b"")


def _into(call: ast.Call) -> ast.expr | None:
    """Return the type into which a call of the library decodes; None for other calls."""
    if not (isinstance(call.func, ast.Attribute) and "msgspec" in ast.unparse(call.func)):
        return None
    match call.func.attr:
        case "decode":
            return next((word.value for word in call.keywords if word.arg == "type"), None)
        case "Decoder":
            return call.args[0] if call.args else None
        case "convert":
            return call.args[1]
    return None


def test_every_decoded_type_is_prepared_first() -> None:
    found, bare = 0, []
    for folder in ("axis", "adapters"):
        for path in sorted((CHECKOUT / folder).rglob("*.py")):
            if path == CHECKOUT / "axis" / "structs.py":
                continue
            for node in list_nodes(path.read_text()):
                kind = _into(node) if isinstance(node, ast.Call) else None
                if kind is None:
                    continue
                found += 1
                names = {name.id for name in ast.walk(kind) if isinstance(name, ast.Name)}
                if "prepare_struct_type" not in names and not names <= PLAIN:
                    bare.append(f"{path.relative_to(CHECKOUT)}:{node.lineno} {ast.unparse(kind)}")
    assert found > 30
    assert bare == []

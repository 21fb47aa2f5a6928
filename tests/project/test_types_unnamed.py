"""No code depends on the name of a message type, except the code for one external format.

How lists and reports count a type is set in its rule file (``[counts]``), so that a new type needs
no change of code. These tests parse the code and find comparisons with the name of a type.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT
from tests.support.project import list_nodes

#: The names of all built-in types.
NAMES = {path.parent.parent.name for path in CHECKOUT.glob("xsd/*/*/type.toml")}
#: The constants for these names.
CONSTANTS = {"DOCUMENT_MESSAGE_TYPE", "STATUS_MESSAGE_TYPE", "BUILT_IN_TYPES", "PORTAL_CALL_TYPE"}
#: Variables and attributes that hold the name of a type.
HOLDERS = {"kind", "type", "message_type", "type_name"}

#: Files that may name types, and why. A folder ends in a slash.
MAY = {
    "axis/envelope/": "reader and writer of edXML",
    "axis/envelope/form.py": "form from which the writer makes edXML",
    "adapters/agent/compose.py": "makes edXML of a folder's files",
    "adapters/rest/composing.py": "makes edXML of a form in JSON",
    "adapters/vxp/kinds.py": "the two types that VXP knows by its words",
    "axis/delivery/national/uploads.py": "VXP lists a status without its subject",
    "adapters/portal/packages.py": "writer of the packages that carry Portal calls",
    "axis/services/packages/dossier_calls.py": "applies the rules that only Portal calls have",
    "axis/store/dossiers.py": "queries for those rules and for the forwarder",
    "adapters/tools/demo/": "a story that sends them",
    "adapters/tools/bench/": "fills tables with them",
}


def _sources() -> Iterator[tuple[str, Path]]:
    for top in ("axis", "adapters"):
        for path in sorted((CHECKOUT / top).rglob("*.py")):
            name = path.relative_to(CHECKOUT).as_posix()
            if not any(
                name == allowed or (allowed.endswith("/") and name.startswith(allowed))
                for allowed in MAY
            ):
                yield name, path


def named_types(source: str) -> list[int]:
    """Return the lines of a source that compare with, look up or default to the name of a type."""
    found = []
    for node in list_nodes(source):
        sides: list[ast.expr] = []
        if isinstance(node, ast.Compare):
            sides = [node.left, *node.comparators]
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            sides = [node.func.value, *node.args]  # kind.in_(…), kind.is_distinct_from(…)
        elif isinstance(node, ast.Match):
            patterns = [
                pattern for pattern in ast.walk(node) if isinstance(pattern, ast.MatchValue)
            ]
            sides = [node.subject, *(pattern.value for pattern in patterns)]
        elif isinstance(node, ast.AnnAssign) and node.value is not None:
            sides = [node.target, node.value]  # kind: str = "document"
        elif isinstance(node, ast.Subscript):
            sides = [node.value, node.slice]
            sides = [*sides, *(index for index in [node.slice] if _holds(index))]
        elif isinstance(node, ast.BoolOp):
            sides = list(node.values)  # kind or "document"
        elif isinstance(node, ast.ImportFrom) and (node.module or "").startswith("axis."):
            found += [node.lineno for alias in node.names if alias.name in CONSTANTS]
        if any(map(_holds, sides)) and any(map(_names, sides)):
            found.append(node.lineno)
    return found


def _holds(node: ast.expr) -> bool:
    """Return whether an expression holds the name of a type, such as ``package.kind``."""
    last = node.attr if isinstance(node, ast.Attribute) else getattr(node, "id", None)
    if isinstance(node, ast.Subscript) and isinstance(node.slice, ast.Constant):
        last = node.slice.value
    return last in HOLDERS


def _names(node: ast.expr) -> bool:
    """Return whether an expression is the name of a type, or contains one."""
    if isinstance(node, ast.List | ast.Tuple | ast.Set):
        return any(map(_names, node.elts))
    if isinstance(node, ast.Dict):
        return any(_names(key) for key in node.keys if key is not None)
    if isinstance(node, ast.Name):
        return node.id in CONSTANTS
    return isinstance(node, ast.Constant) and node.value in NAMES


def test_no_code_beside_reader_and_writer_asks_for_a_type_by_name() -> None:
    assert len(NAMES) == 6
    found = [
        f"{name}:{line}"
        for name, path in _sources()
        for line in named_types(path.read_text(encoding="utf-8"))
    ]
    assert found == [], "give the type a property in its rule file instead ([counts] …)"


def test_no_statement_and_no_page_names_a_type() -> None:
    names = "|".join(sorted(NAMES))
    asks = re.compile(rf"(?i)\b(kind|type)\b[\"']?\s*(==|!=|=|<>|in)\s*\(?\s*'({names})'")
    found = [
        f"{path.relative_to(CHECKOUT)}:{number}"
        for path in [*(path for _, path in _sources()), *CHECKOUT.glob("adapters/**/*.html")]
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1)
        if asks.search(line) and "type=" not in line
    ]
    assert found == []


@pytest.mark.parametrize(
    "source",
    [
        "if package.kind == 'status': pass",
        "query.where(PACKAGE.c.kind != 'document')",
        "PACKAGE.c.kind.in_(['document', 'task'])",
        "PACKAGE.c.kind.is_distinct_from('status')",
        "row['kind'] in {'dossier'}",
        "kind: str = 'document'",
        "told = package.kind or 'document'",
        "{'document': 1}[package.kind]",
        "{'document': 1}.get(kind)",
        "from axis.envelope.values import DOCUMENT_MESSAGE_TYPE",
        "match package.type:\n    case 'report': pass",
    ],
)
def test_a_comparison_that_is_added_is_found(source: str) -> None:
    assert named_types(source) != []
    assert named_types("if package.kind == other.kind and said['status'] == 'OK': pass") == []

"""Find the places in the source that create an error with a known code."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache

import adapters  # noqa: F401  adds its part of the catalogue
from axis.errors import load_error_catalogue
from tests.support.paths import CHECKOUT
from tests.support.project import committed, list_nodes


@dataclass(frozen=True)
class RaiseSite:
    """A call of an error class."""

    where: str
    code: str  #: empty if it is not a literal
    facts: dict[str, ast.expr]
    complete: bool  #: False if the call has ``**kwargs`` or the class adds facts itself


@cache
def find_raise_sites() -> list[RaiseSite]:
    """Return the calls that have a literal code or name a subclass of ``AxisError``."""
    codes = load_error_catalogue()
    nodes = [
        (path, node)
        for path in committed("axis/*.py", "adapters/*.py", "cli.py")
        for node in list_nodes(path.read_text(encoding="utf-8"))
        if isinstance(node, ast.Call | ast.ClassDef)
    ]
    classes = {node.name: node for _, node in nodes if isinstance(node, ast.ClassDef)}
    class_codes = {"AxisError": ""} | {
        name: line.value.value
        for name, node in classes.items()
        for line in node.body
        if isinstance(line, ast.Assign) and ast.unparse(line.targets[0]) == "code"
        if isinstance(line.value, ast.Constant) and line.value.value in codes
    }
    sites = []
    for path, node in nodes:
        if not isinstance(node, ast.Call):
            continue
        name = ast.unparse(node.func).rpartition(".")[2]
        first = getattr(node.args[0], "value", None) if node.args else None
        code = first if isinstance(first, str) and first in codes else ""
        if not code and name not in class_codes:
            continue
        code = code or ("" if node.args else class_codes[name])
        facts = {word.arg: word.value for word in node.keywords if word.arg}
        complete = (
            (name in class_codes or name.endswith("Error"))
            and len(facts) == len(node.keywords)
            and "problem" not in facts
            and not (name != "AxisError" and name in classes and _has_constructor(classes[name]))
        )
        sites.append(
            RaiseSite(f"{path.relative_to(CHECKOUT)}:{node.lineno}", code, facts, complete)
        )
    return sites


def _has_constructor(node: ast.ClassDef) -> bool:
    return any(getattr(line, "name", "") == "__init__" for line in node.body)


def iter_literals(value: ast.expr) -> Iterator[str]:
    """Yield the literal texts that an expression can have, with ``{}`` for variable parts."""
    match value:
        case ast.Constant(value=str(text)):
            yield text
        case ast.JoinedStr(values=parts):
            yield "".join(part.value if isinstance(part, ast.Constant) else "{}" for part in parts)
        case ast.IfExp(body=first, orelse=second):
            yield from iter_literals(first)
            yield from iter_literals(second)
        case ast.BoolOp(values=choices):
            for choice in choices:
                yield from iter_literals(choice)

"""ARCHITECTURE.md cites only files and names that exist, and its map omits no folder."""

from __future__ import annotations

import ast
import configparser
import re
from functools import cache
from pathlib import Path

from tests.support.paths import CHECKOUT

PAGE = (CHECKOUT / "ARCHITECTURE.md").read_text(encoding="utf-8")
CITED = set(re.findall(r"`([^`\n]+)`", PAGE))
PATHS = {text for text in CITED if re.fullmatch(r"[\w./]+(/|\.py|\.toml|\.cfg)", text)}


def list_definitions(file: Path) -> set[str]:
    """Return the top-level names of a module, and the methods of its classes."""
    names = set()
    for node in ast.parse(file.read_text(encoding="utf-8")).body:
        name = getattr(node, "name", None) or getattr(getattr(node, "target", None), "id", None)
        names.add(name)
        if isinstance(node, ast.ClassDef):
            names |= {f"{name}.{each.name}" for each in node.body if hasattr(each, "name")}
    return names


@cache
def list_source_words() -> set[str]:
    files = [*CHECKOUT.glob("a[xd]*/**/*.py"), CHECKOUT / "setup.cfg"]
    return {word for file in files for word in re.findall(r"\w+", file.read_text("utf-8"))}


def test_every_cited_path_exists():
    assert len(PATHS) > 100
    assert {path for path in PATHS if not (CHECKOUT / path).exists()} == {"__init__.py"}


def test_a_name_is_defined_in_the_file_that_is_cited_with_it():
    pairs = re.findall(r"`([\w.]+)`\s+\(`([\w/]+\.py)`\)", PAGE)
    assert len(pairs) > 20
    assert [pair for pair in pairs if pair[0] not in list_definitions(CHECKOUT / pair[1])] == []


def test_every_other_cited_name_occurs_in_the_source():
    names = {text for text in CITED - PATHS if re.fullmatch(r"[\w.]+", text)}
    assert {name for name in names if not set(name.split(".")) <= list_source_words()} == set()


def test_every_folder_is_in_the_core_or_optional_or_can_be_ignored():
    the_map = PAGE[PAGE.index("## The core") : PAGE.index("## Layers")]
    parents = ("axis", "axis/services", "axis/workers", "adapters")
    folders = {
        file.parent.relative_to(CHECKOUT).as_posix()
        for parent in parents
        for file in (CHECKOUT / parent).glob("*/__init__.py")
    }
    assert {folder for folder in folders - set(parents) if f"`{folder}/`" not in the_map} == set()


def test_the_layers_have_the_order_of_the_import_contracts():
    config = configparser.ConfigParser()
    config.read(CHECKOUT / "setup.cfg", encoding="utf-8")
    rows = re.findall(r"^\| (`[^|]*`) \|", PAGE[PAGE.index("## Layers") :], re.MULTILINE)
    described = re.findall(r"`(?:axis/)?(\w+)/?`", " ".join(rows))
    enforced = [
        name
        for top, contract in (("axis", "layers"), ("adapters", "adapter-order"))
        for name in re.findall(r"\w+", config[f"importlinter:contract:{contract}"]["layers"])
        if top == "adapters" or (CHECKOUT / top / name).is_dir()
    ]
    assert described == enforced

"""Conventions of the project that no linter checks."""

from __future__ import annotations

import re

from tests.support.paths import CHECKOUT
from tests.support.project import committed


def _code() -> list[str]:
    paths = committed("axis/*.py", "adapters/*.py", "cli.py")
    return [path.relative_to(CHECKOUT).as_posix() for path in paths]


def test_no_module_has_a_catch_all_name():
    vague = re.compile(r"(^|[/_])(utils?|helpers?|common|managers?|misc)([/_.]|$)")
    assert [name for name in _code() if vague.search(name)] == []


def test_every_module_has_a_docstring():
    assert [name for name in _code() if not (CHECKOUT / name).read_text().startswith('"""')] == []


def test_only_the_boundaries_catch_everything():
    """Only processes and the command line may; other code must let its bugs surface."""
    pattern = re.compile(r"^\s*except(\s+Exception\b[^:]*)?:", re.MULTILINE)
    packages = (
        "envelope",
        "trust",
        "directory",
        "delivery",
        "ledger",
        "store",
    )
    found = [
        name
        for name in _code()
        if name.startswith(tuple(f"axis/{package}/" for package in packages))
        and pattern.search((CHECKOUT / name).read_text())
    ]
    assert found == []


def test_commands_print_text_from_outside_by_the_functions_for_it():
    """The functions of ``support.output`` remove terminal control characters."""
    names = [name for name in _code() if name not in ("cli.py", "axis/commands/support/output.py")]
    assert [name for name in names if 'click.echo(f"' in (CHECKOUT / name).read_text()] == []


def test_no_file_mentions_the_machine_that_it_was_written_on():
    places = re.compile(r"/root/|/home/(?!linuxbrew)[a-z]|\.pyenv")
    found = []
    for path in committed():
        try:
            text = path.read_text(encoding="utf-8")
        except UnicodeDecodeError:
            continue
        if path.name != "test_style.py" and places.search(text):
            found.append(path.relative_to(CHECKOUT).as_posix())
    assert found == []


def test_no_private_key_is_committed():
    marker = "-----BEGIN " + "(RSA |EC |ENCRYPTED |)PRIVATE KEY-----"
    assert [
        path.name
        for path in committed()
        if path.stat().st_size < 1_000_000 and re.search(marker, path.read_text(errors="replace"))
    ] == []

"""Collect commands, error codes and settings for the tests of conventions."""

from __future__ import annotations

import ast
import inspect
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

import click

import axis.sections
import axis.settings
from cli import axis as axis_words
from tests.support.paths import CHECKOUT


def committed(*patterns: str) -> list[Path]:
    """Return the project's files, including new ones, without those that Git ignores.

    A pattern is a folder, or a name in which ``*`` also matches slashes.
    """
    return [
        CHECKOUT / name
        for name in _list_file_names()
        if not patterns or any(fnmatchcase(name, p) or name.startswith(f"{p}/") for p in patterns)
    ]


@cache
def _list_file_names() -> list[str]:
    """Ask Git, which also knows tracked files that match .gitignore. Without it, search."""
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = []
    if (CHECKOUT / ".git").exists() and shutil.which("git"):
        done = subprocess.run(listing, cwd=CHECKOUT, capture_output=True, text=True, check=False)
        names = [name for name in done.stdout.split("\0") if (CHECKOUT / name).is_file()]
    return sorted(names or search_file_names(CHECKOUT))


def search_file_names(root: Path) -> Iterator[str]:
    """Yield the relative paths of the files that the .gitignore in ``root`` does not exclude."""
    from pathspec import GitIgnoreSpec  # the tests under Wine lack it

    ignored = GitIgnoreSpec.from_lines([".git", *(root / ".gitignore").read_text().splitlines()])
    for folder, subfolders, files in os.walk(root):
        prefix = "".join(f"{part}/" for part in Path(folder).relative_to(root).parts)
        subfolders[:] = [name for name in subfolders if not ignored.match_file(f"{prefix}{name}/")]
        yield from (prefix + name for name in files if not ignored.match_file(prefix + name))


@cache
def list_nodes(source: str) -> tuple[ast.AST, ...]:
    """Return all nodes of a module. The tests that search the whole source share one parse."""
    return tuple(ast.walk(ast.parse(source)))


def commands() -> Iterator[tuple[str, click.Command]]:
    """Return every command by its name, such as ``cert revoke``."""

    def walk(group: click.Group, words: str) -> Iterator[tuple[str, click.Command]]:
        context = click.Context(group)
        for word in group.list_commands(context):
            command = group.get_command(context, word)
            assert command is not None
            if isinstance(command, click.Group):
                yield from walk(command, f"{words}{word} ")
            if getattr(command, "invoke_without_command", True):
                yield f"{words}{word}", command

    yield from walk(axis_words, "")


def examples(command: click.Command) -> list[str]:
    """Return the lines under ``Examples:`` in a command's help."""
    _, found, rest = inspect.cleandoc(command.help or "").partition("Examples:\n")
    return [line.strip() for line in rest.split("\n\n")[0].splitlines() if line.strip()] * bool(
        found
    )


def refuse_wrong_call(line: str) -> None:
    """Check that a line such as ``AXIS_HOME=x axis send FILE`` names a command and options of it.

    Raises:
        click.ClickException: there is no such command or option.
    """
    words = shlex.split(re.split(r" [|>] ", line, maxsplit=1)[0], comments=True)
    while re.match(r"[A-Z_]+=", words[0]):
        words.pop(0)
    assert words.pop(0) == "axis", line
    words = axis_options(words)
    command: click.Command | None = axis_words
    while words and isinstance(command, click.Group):
        below = command.get_command(click.Context(command), words[0])
        if below is None:
            break
        command = below
        words.pop(0)
    has_option = getattr(command, "invoke_without_command", False) and "".join(words)[:1] == "-"
    if isinstance(command, click.Group) and not has_option:
        if words and words[0] not in {"--help", "--version", "…"}:
            raise click.UsageError(f"no such command: {line}")
        return
    if "--help" not in words:
        command.make_parser(click.Context(command)).parse_args(words)


def axis_options(words: list[str]) -> list[str]:
    """Return the arguments after the options of ``axis`` itself, such as ``--lang vi``."""
    while words and words[0] in {"--lang", "--config"}:
        words = words[2:]
    return words


def settings() -> Iterator[tuple[str, str, str, str]]:
    """Return every setting: section, key, default, and meaning from the source's comments."""
    sections: dict[str, str] = {}
    fields: dict[str, list[tuple[str, str, str]]] = {}
    for module in (axis.sections, axis.settings):
        source = inspect.getsource(module)
        lines = source.splitlines()
        for node in ast.parse(source).body:
            if not isinstance(node, ast.ClassDef):
                continue
            for field in node.body:
                if not isinstance(field, ast.AnnAssign) or field.value is None:
                    continue
                key = ast.unparse(field.target)
                if node.name == "Settings" and ast.unparse(field.annotation).endswith("Settings"):
                    sections[ast.unparse(field.annotation)] = key
                    continue
                _, _, meaning = lines[field.lineno - 1].partition("#:")
                value = ast.unparse(field.value).replace("'", '"')
                fields.setdefault(node.name, []).append((key, value, meaning.strip()))
    for key, value, meaning in fields["Settings"]:
        yield "", key, value, meaning
    for name, section in sections.items():
        for key, value, meaning in fields.get(name, []):
            yield section, key, value, meaning

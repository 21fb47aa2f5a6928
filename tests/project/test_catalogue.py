"""Every text of the command line has a Vietnamese translation."""

from __future__ import annotations

import ast
import gettext
import io
import re

from axis.commands.notary import init, notary
from axis.commands.support.language import activate_language, translate_command
from tests.project import catalogue
from tests.project.raise_sites import iter_literals
from tests.support.paths import CHECKOUT
from tests.support.project import committed, list_nodes

HOW = "run .venv/bin/python -m tests.project.catalogue and translate what it names in " + str(
    catalogue.FILE.relative_to(CHECKOUT)
)
PLACEHOLDER = re.compile(r"\{([^}]*)\}|(%\([a-z]+\)s)")


def test_every_text_of_the_command_line_is_translated():
    known = catalogue.read()
    ids = [key if isinstance(key, str) else key[0] for key in catalogue.said()]
    missing = [text for text in ids if known.get(text) is None]
    assert missing + catalogue.untranslated(known) == [], HOW


def test_the_catalogue_has_no_unused_texts():
    said = {key if isinstance(key, str) else key[0] for key in catalogue.said()}
    stale = [
        message.id for message in catalogue.read() if message.id and _first(message.id) not in said
    ]
    assert stale == [], HOW


def test_a_translation_has_the_same_placeholders():
    wrong = []
    for message in catalogue.read():
        if message.id:
            # the last plural form contains all placeholders
            text = message.id if isinstance(message.id, str) else message.id[-1]
            spoken = message.string if isinstance(message.string, str) else message.string[0]
            if set(PLACEHOLDER.findall(text)) != set(PLACEHOLDER.findall(spoken)):
                wrong.append(text)
    assert wrong == []


def test_the_compiled_catalogue_is_up_to_date():
    files = catalogue.COMPILED.read_bytes(), catalogue.mo(catalogue.read())
    stored, compiled = (gettext.GNUTranslations(io.BytesIO(file)) for file in files)
    # The header, which has the empty key, names the version of Babel.
    assert stored._catalog | {"": ""} == compiled._catalog | {"": ""}, HOW
    assert stored.info()["plural-forms"] == compiled.info()["plural-forms"], HOW


def test_translated_texts_are_literals_with_placeholders():
    """A text that is built at run time cannot be found in the catalogue."""
    found = [
        f"{path.relative_to(CHECKOUT)}:{node.lineno}"
        for path in committed("axis/commands/*.py", "adapters/*/command*.py")
        for node in list_nodes(path.read_text(encoding="utf-8"))
        if isinstance(node, ast.Call)
        and isinstance(node.func, ast.Name)
        and node.func.id in catalogue.SPEAKERS
        and isinstance(node.args[0], ast.JoinedStr)
        and _has_words(node.args[0])
    ]
    assert found == []


def _has_words(text: ast.JoinedStr) -> bool:
    parts = [part.value for part in text.values if isinstance(part, ast.Constant)]
    return any(re.search(r"[a-z]{2}", str(part)) for part in parts)


def _first(key: str | tuple[str, ...] | list[str]) -> str:
    return key if isinstance(key, str) else key[0]


def test_usage_errors_are_translated():
    found = [
        f"{path.relative_to(CHECKOUT)}:{node.lineno}"
        for path in committed("axis/*.py", "adapters/*.py", "cli.py")
        if "click" in (source := path.read_text(encoding="utf-8"))
        for node in list_nodes(source)
        if isinstance(node, ast.Call)
        and ast.unparse(node.func).endswith(("UsageError", "BadParameter", "self.fail"))
        for argument in node.args[:1]
        for text in iter_literals(argument)
        if re.search(r"(?<![-\w])[a-z]{2}", text)
    ]
    assert found == []


def test_the_help_of_the_notary_and_its_subcommand_is_translated():
    with activate_language("vi"):
        translated = translate_command(notary)
    assert translated.help.splitlines()[0] != notary.help.splitlines()[0]
    assert translated.commands["init"].help.splitlines()[0] != init.help.splitlines()[0]

"""Every label and sentence has a Vietnamese translation."""

from __future__ import annotations

import ast
import gettext
import io
import re
from string import Formatter

import pytest
from babel.messages.catalog import Catalog
from babel.messages.mofile import write_mo

from axis import translations
from axis.bilingual import BilingualText, localize
from axis.commands.notary import init, notary
from axis.commands.support.language import activate_language, translate_command
from tests.project import catalogue
from tests.project.raise_sites import iter_literals
from tests.support.paths import CHECKOUT
from tests.support.project import committed, list_nodes

HOW = "run .venv/bin/python -m tests.project.catalogue and translate what it names in " + str(
    catalogue.FILE.relative_to(CHECKOUT)
)
PLACEHOLDER = re.compile(r"\{[^{}]*\}|%(?:\([a-z]+\))?[ds]")


@pytest.fixture(scope="module")
def known():
    return catalogue.read()


def test_every_text_is_translated_or_marked_for_a_translator(known):
    keys = [(_first(key), context or None) for key, context in catalogue.collect_texts()]
    missing = [text for text, context in keys if known.get(text, context) is None]
    assert missing + catalogue.untranslated(known) == [], HOW


def test_the_catalogue_has_no_unused_texts(known):
    used = {(_first(key), context or None) for key, context in catalogue.collect_texts()}
    stale = [each.id for each in known if each.id and (_first(each.id), each.context) not in used]
    assert stale == [], HOW


def test_a_translation_has_the_same_placeholders(known):
    wrong = []
    for message in known:
        # the last plural form contains all placeholders
        text = message.id if isinstance(message.id, str) else message.id[-1]
        spoken = catalogue.get_translation(message)
        if text and spoken and _list_placeholders(text) != _list_placeholders(spoken):
            wrong.append(text)
    assert wrong == []


def _list_placeholders(text: str) -> tuple[set[str], list[str]]:
    """Return all placeholders, and in their order those that are filled by position."""
    found = PLACEHOLDER.findall(re.sub(r":%[^}]*\}", "}", text))  # the form of a date may differ
    return set(found), [each for each in found if re.match(r"%[ds]|\{[:}]", each)]


def test_a_text_gets_exactly_the_values_that_it_names():
    wrong = [
        text
        for path in committed("axis/*.py", "adapters/*.py", "adapters/*.html")
        for text, _, values, _ in catalogue.list_label_calls(path)
        if text and values and values != {field[1] for field in Formatter().parse(text)} - {None}
    ]
    assert wrong == []


def test_the_compiled_catalogues_are_up_to_date(known):
    for path, content in catalogue.compile_catalogue(known).items():
        files = path.read_bytes(), content
        stored, compiled = (gettext.GNUTranslations(io.BytesIO(file)) for file in files)
        # The header, which has the empty key, names the version of Babel.
        assert stored._catalog | {"": ""} == compiled._catalog | {"": ""}, HOW
        assert stored.info()["plural-forms"] == compiled.info()["plural-forms"], HOW


def test_every_text_is_looked_up_as_gettext_would_do():
    reference = gettext.translation(translations.GETTEXT_DOMAIN, translations.LOCALE_FOLDER, ["vi"])
    for text, context in [*catalogue.collect_texts(), ("unknown", ""), ("Usage:", "unknown")]:
        if isinstance(text, str):
            expected = reference.pgettext(context, text) if context else reference.gettext(text)
            assert localize(text, context=context) == BilingualText(en=text, vi=expected)
    assert localize("").vi == ""


def test_a_catalogue_from_another_compiler_may_have_plural_forms(monkeypatch):
    compiled = Catalog(locale="vi")
    compiled.add(("a file", "some files"), ("tệp",))
    compiled.add("an office", "cơ quan")
    write_mo(file := io.BytesIO(), compiled)
    monkeypatch.setattr(translations, "_load_catalogue", file.getvalue)
    texts = ("an office", "some files", "zone")
    find_uncached = translations.find_translation.__wrapped__
    assert list(map(find_uncached, texts)) == ["cơ quan", "some files", "zone"]


def test_an_entry_that_awaits_a_translator_keeps_its_mark_and_is_not_compiled():
    draft, empty, missing = [text for text in catalogue.said() if isinstance(text, str)][:3]
    edited = catalogue.read()
    edited[draft].flags.add("fuzzy")
    edited[empty].flags.add("fuzzy")
    edited[empty].string = edited[missing].string = ""
    renewed = catalogue.renewed(edited)
    assert {draft, empty, missing} & {*catalogue.untranslated(renewed)} == {missing}
    assert renewed[draft].string == edited[draft].string
    compiled = catalogue.compile_catalogue(renewed)[catalogue.FILE.with_suffix(".mo")]
    assert gettext.GNUTranslations(io.BytesIO(compiled)).gettext(draft) == draft


def test_a_value_is_never_read_as_a_template():
    template = BilingualText(en="{name} is {state}", vi="{state}: {name}")
    filled = template.format(name="{state} %s {", state=BilingualText(en="{0}", vi="{name}"))
    assert filled == BilingualText(en="{state} %s { is {0}", vi="{name}: {state} %s {")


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

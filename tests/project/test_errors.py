"""Every error code has two languages, a next step, a place that raises it, and a test."""

from __future__ import annotations

import ast
import re
import string
from collections.abc import Iterator

import adapters  # noqa: F401  adds its part of the catalogue
from axis.errors import (
    ErrorEntry,
    Refusal,
    load_detail_translations,
    load_error_catalogue,
    translate_detail,
)
from tests.project.raise_sites import find_raise_sites, iter_literals
from tests.support.project import committed, list_nodes

ALL = load_error_catalogue()
RETIRED = {code for code, entry in ALL.items() if entry.retired}
TEXTS = ("en", "vi", "hint_en", "hint_vi")
CODE = re.compile(r"[a-z]+(-[a-z]+)*\.[a-z0-9]+(-[a-z0-9]+)*")

#: Errors that no test can cause, each with the reason.
NEVER_RAISED = {
    "axis.error": "the code of every unexpected exception",
    "bench.package-refused": "the benchmark configures its own gateway to accept the package",
}


# Each test checks all codes: hundreds of separate tests would take a minute.


def test_an_error_code_is_a_package_and_a_reason():
    assert [code for code in ALL if not CODE.fullmatch(code)] == []


def test_an_error_has_english_and_vietnamese_texts_and_a_next_step():
    assert {code: wrong for code in ALL if (wrong := list(_wrong_texts(code, ALL[code])))} == {}


def _wrong_texts(code: str, entry: ErrorEntry) -> Iterator[str]:
    for name in TEXTS:
        text = getattr(entry, name)
        if not text or text.strip() != text or text.endswith("."):
            yield f"{name}: {text!r}"
        if code != "axis.error" and text == getattr(ALL["axis.error"], name):
            yield f"{name} is not its own"
    if re.match(r"[A-Z][a-z]+ [a-z]", entry.en) and not entry.en.startswith(_NAMES):
        yield "en begins with a capital"
    if entry.vi.isascii() or entry.hint_vi.isascii():
        yield "it is not Vietnamese"


def test_both_languages_have_the_same_placeholders():
    pairs = [
        (code, *pair)
        for code, entry in ALL.items()
        for pair in ((entry.en, entry.vi), (entry.hint_en, entry.hint_vi))
    ]
    assert [pair for pair in pairs if _facts(pair[1]) != _facts(pair[2])] == []


def _facts(text: str) -> set[str]:
    return {name for _, name, _, _ in string.Formatter().parse(text) if name}


def test_errors_are_raised_with_codes_of_the_catalogue_and_each_code_is_used():
    used = set()
    for path in committed("axis/*.py", "adapters/*.py"):
        for node in list_nodes(path.read_text(encoding="utf-8")):
            if isinstance(node, ast.Call) and ast.unparse(node.func).endswith("Error"):
                codes = [arg.value for arg in node.args[:1] if isinstance(arg, ast.Constant)]
                assert [
                    code for code in codes if CODE.fullmatch(str(code)) and code not in ALL
                ] == []
            if isinstance(node, ast.Constant) and node.value in ALL:
                used.add(node.value)
    assert ALL.keys() - used == RETIRED


def test_every_error_is_raised_by_a_test():
    words = "\n".join(
        path.read_text(encoding="utf-8").replace("\\", "")
        for path in committed("tests/*.py")
        if path.parent.name != "project"
    )
    classes = {
        match[2]: match[1]
        for path in committed("axis/*.py", "adapters/*.py")
        for match in re.finditer(
            r'^class (\w+)\(.*\):\n(?:    .*\n|\n)*?    code = "([^"]+)"',
            path.read_text(encoding="utf-8"),
            re.MULTILINE,
        )
    }
    assert [
        code
        for code in sorted(ALL.keys() - NEVER_RAISED.keys() - RETIRED)
        if f'"{code}"' not in words
        and f'"^{code}:' not in words
        and classes.get(code, code) not in words
    ] == []


#: Names that keep their capital letter at the start of a sentence.
_NAMES = ("Base64", "XML", "SHA", "RabbitMQ", "PostgreSQL", "OrganId", "DocumentId")


def test_every_placeholder_is_supplied_where_the_error_is_raised():
    missing = {}
    for site in find_raise_sites():
        if site.code and site.complete:
            entry = ALL[site.code]
            supplied = {re.sub(r"_(en|vi)$", "", name) for name in site.facts}
            supplied |= {"rule"} if entry.rule else set()
            if names := (_facts(entry.en) | _facts(entry.hint_en)) - supplied:
                missing[site.where] = names
    assert missing == {}


#: The code prefixes of errors that refuse a package. Reports count these errors by title.
_PACKAGE_PREFIXES = {
    *("attachment", "business", "certificate", "change", "document", "envelope", "examine"),
    *("intake", "order", "part", "package", "policy", "recipient", "schema", "sender"),
    *("signature", "status", "type"),
}


def test_the_title_of_a_refused_package_has_no_gap():
    refusals = [
        Refusal(code=code, fault=entry.fault)
        for code, entry in ALL.items()
        if code.partition(".")[0] in _PACKAGE_PREFIXES
    ]
    assert [each.code for each in refusals if "…" in each.title("en") + each.title("vi")] == []


#: Values with spaces that are the same in both languages: settings, commands and formats.
_NOT_PROSE = {
    "read.id | order",
    "yyyy-MM-dd | yyyy-MM-ddTHH:mm:ss+07:00",
    "[audit] people",
    "[amqp] url",
    "[database] url",
    "vi, en",
    "axis relay",
    "axis ledger verify",
    "deadline.by = due",
}


def test_every_english_detail_has_a_vietnamese_translation():
    sections = load_detail_translations()
    assert [
        (site.where, name, text)
        for site in find_raise_sites()
        if not site.where.startswith("adapters/tools/")
        for name, value in site.facts.items()
        if not name.endswith(("_en", "_vi")) and name != "rule"
        for text in iter_literals(value)
        if " " in text and re.search(r"\b[a-z]{2,}\b", text) and text not in _NOT_PROSE
        if text not in {**sections.get(name, {}), **sections.get(f"{site.code}:{name}", {})}
    ] == []


def test_a_translated_detail_keeps_its_variable_parts():
    for name, section in load_detail_translations().items():
        code, _, fact = name.rpartition(":")
        assert not code or code in ALL
        for english, vietnamese in section.items():
            values = [f"<{number}>" for number in range(english.count("{}"))]
            assert vietnamese.count("{}") == len(values)
            translated = translate_detail(code, fact, english.format(*values))
            assert translated == vietnamese.format(*values)

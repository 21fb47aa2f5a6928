"""Every error code has two languages, a next step, a place that raises it, and a test."""

from __future__ import annotations

import ast
import re
import string
from collections.abc import Iterator

import adapters  # noqa: F401  adds its part of the catalogue
from axis.errors import ErrorEntry, load_error_catalogue
from tests.support.project import committed

ALL = load_error_catalogue()
RETIRED = {code for code, entry in ALL.items() if entry.retired}
TEXTS = ("en", "vi", "hint_en", "hint_vi")
CODE = re.compile(r"[a-z]+(-[a-z]+)*\.[a-z0-9]+(-[a-z0-9]+)*")

#: Errors that no test can cause, each with the reason.
NEVER_RAISED = {"axis.error": "the code of every unexpected exception"}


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
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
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

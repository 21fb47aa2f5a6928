"""The code is written in English, and leaves the choice of a language to the catalogue."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from tests.project import catalogue
from tests.support.paths import CHECKOUT
from tests.support.project import committed, list_nodes

#: These two link to the other language under its own name.
_LANGUAGE_LINKS = "adapters/web/templates/base.html adapters/agent/web/templates/mailbox.html"

#: The files with Vietnamese words that are not labels, by the reason.
VIETNAMESE_DATA = {
    "words that are recognised in dates, lists, file names and certificates": """
        axis/formats/citations.py axis/formats/days.py axis/formats/lines.py axis/formats/lists.py
        axis/formats/mistakes.py axis/formats/old_fonts.py axis/formats/periods.py
        axis/formats/spelling.py axis/formats/syllables.py axis/envelope/filenames.py
        axis/trust/names.py axis/trust/pdf/validation.py
        axis/services/certificates/files.py axis/services/deliveries/reconciliation.py
        adapters/agent/document_folders.py adapters/agent/outbox.py adapters/agent/register.py
        adapters/console/paging.py""",
    "the names of places and offices, and the column names of their lists": "axis/directory/*",
    "values that are written into packages, settings and exports, whatever the language": """
        axis/envelope/conforming.py axis/envelope/document_types.py axis/envelope/form.py
        axis/settings.py axis/operations/setup/answers.py axis/services/audit/formats.py
        axis/services/audit/rows.py adapters/agent/web/compose.py""",
    "protocols that answer only in Vietnamese": """
        adapters/vxp/* adapters/portal/responses.py adapters/portal/endpoint.py
        adapters/agent/vxp_values.py""",
    "the contents of sample documents": """
        adapters/tools/* adapters/peer/check/exchange.py adapters/peer/check/packages.py
        axis/services/peers/trial_document.py adapters/rest/receiving_table.py""",
    "the fixed parts of evidence and audit files, which have both languages at once": """
        axis/services/audit/evidence/page.py axis/services/audit/evidence/readme.py
        axis/services/audit/evidence/seal.py axis/services/audit/archive/page.py
        axis/services/audit/*/assets/body.html""",
    "the words around the values of the error files": "axis/errors.py",
    "the name of the language": _LANGUAGE_LINKS,
}

#: The files that compare a language with ``vi`` or ``en``, by the reason.
LANGUAGE_COMPARISONS = {
    "they choose among the two texts": """
        axis/bilingual.py axis/errors.py axis/commands/support/language.py""",
    "they format numbers and times": "axis/formats/numbers.py axis/formats/periods.py",
    "the English headings of a list are its keys": "axis/directory/list_templates.py",
    "they link to the other language": _LANGUAGE_LINKS,
}

#: Abbreviations such as QĐ and HĐND are also used in English texts.
_VIETNAMESE = re.compile(r"[À-ÏÑ-ÖØ-öø-ďđ-ưẠ-ỹ]|Đ[a-z]")
_CODE = r"""["'](?:vi|en)["']"""
_COMPARISON = re.compile(
    rf"(?:[=!]= |\bcase |startswith\(){_CODE}|{_CODE} [=!]=|\bin [(\[{{]{_CODE},?[)\]}}]"
)


def _list_sources() -> dict[str, Path]:
    paths = committed("axis/*.py", "axis/*.html", "adapters/*.py", "adapters/*.html", "cli.py")
    return {path.relative_to(CHECKOUT).as_posix(): path for path in paths}


def _iter_vietnamese(path: Path) -> Iterator[str]:
    """Yield the Vietnamese of a file. An English text of the catalogue may quote some."""
    source = path.read_text(encoding="utf-8")
    if not _VIETNAMESE.search(source):
        return
    english = {text for text, _ in catalogue.collect_texts() if isinstance(text, str)}
    if path.suffix == ".html":
        literals = re.split("['\n]", source)
    else:
        nodes = list_nodes(source)
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        literals = [n.value for n in nodes if _is_string(n) and n not in docstrings]
    yield from (text for text in literals if _VIETNAMESE.search(text) and text not in english)


def _iter_comparisons(path: Path) -> Iterator[str]:
    yield from _COMPARISON.findall(path.read_text(encoding="utf-8"))


def _is_string(node: ast.AST) -> bool:
    return isinstance(node, ast.Constant) and isinstance(node.value, str)


@pytest.mark.parametrize(
    ("search", "exceptions"),
    [(_iter_vietnamese, VIETNAMESE_DATA), (_iter_comparisons, LANGUAGE_COMPARISONS)],
    ids=["vietnamese", "comparisons"],
)
def test_only_the_listed_files_depend_on_the_language(
    search: Callable[[Path], Iterator[str]], exceptions: dict[str, str]
):
    patterns = " ".join(exceptions.values()).split()
    found = {name: hits for name, path in _list_sources().items() if (hits := [*search(path)])}
    unlisted = {
        name: hits
        for name, hits in found.items()
        if not any(fnmatchcase(name, pattern) for pattern in patterns)
    }
    assert unlisted == {}, "write the English text, and pass it to localize or say"
    assert [each for each in patterns if not any(fnmatchcase(name, each) for name in found)] == []


def test_no_label_has_its_translation_in_the_code():
    """This also covers the listed files, and Vietnamese without diacritics."""
    found = []
    for name, path in _list_sources().items():
        if path.suffix == ".py" and name != "axis/errors.py":
            for node in list_nodes(path.read_text(encoding="utf-8")):
                if isinstance(node, ast.keyword):
                    fields = [(node.arg, node.value)]
                elif isinstance(node, ast.Dict):
                    keys = (getattr(key, "value", None) for key in node.keys)
                    fields = list(zip(keys, node.values, strict=True))
                else:
                    continue
                found += [
                    f"{name}:{value.lineno}"
                    for field, value in fields
                    if re.fullmatch(r"(\w+_)?vi", str(field)) and _has_words(value)
                ]
    assert found == []


def _has_words(node: ast.expr) -> bool:
    parts = node.values if isinstance(node, ast.JoinedStr) else [node]
    return any(_is_string(part) and re.search(r"\w\w", part.value) for part in parts)


def test_only_the_wrappers_look_up_a_text_that_is_not_a_literal():
    """The catalogue cannot find such a text, unless it collects the table that holds it."""
    found = {
        name
        for name, path in _list_sources().items()
        for call in catalogue.list_label_calls(path)
        if call.context is None or (call.text is None and not call.may_be_label)
    }
    assert found == {
        "axis/services/accounts/action_texts.py",
        "adapters/agent/web/request.py",
        "adapters/console/request.py",
    }

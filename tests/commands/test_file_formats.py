"""The format of an output file follows its extension."""

from __future__ import annotations

from pathlib import PurePath

import click
import pytest

from axis.commands.support.file_formats import choose_file_format

FORMATS = ("html", "pdf", "json")


@pytest.mark.parametrize(
    ("name", "given", "expected"),
    [
        ("year.2026.PDF", None, "pdf"),
        ("year.jsonl", None, "json"),
        ("year", None, "html"),
        ("year.html", "pdf", "pdf"),
        ("year.tmp", "pdf", "pdf"),
    ],
)
def test_extension_decides_unless_a_format_is_given(
    name: str, given: str | None, expected: str
) -> None:
    assert choose_file_format(PurePath(name), FORMATS, given=given, default="html") == expected


@pytest.mark.parametrize(("name", "default"), [("a.docx", "html"), ("a.txt", "html"), ("a", None)])
def test_unknown_extension_is_refused(name: str, default: str | None) -> None:
    with pytest.raises(click.UsageError):
        choose_file_format(PurePath(name), FORMATS, default=default)

"""Errors in JSON name the field and the defect, and do not quote the parser."""

from __future__ import annotations

from uuid import UUID

import msgspec
import pytest

from axis.structs import describe_json_error


class ExampleRequest(msgspec.Struct, forbid_unknown_fields=True):
    why: str | None
    ids: list[UUID] = []


@pytest.mark.parametrize(
    ("body", "words"),
    [
        (b"{}", {"why", "missing"}),
        (b'{"why": 1}', {"why", "string", "null"}),
        (b'{"why": null, "wyh": 1}', {"wyh", "unknown"}),
        (b'{"why": null, "ids": ["x"]}', {"ids[0]", "UUID"}),
        (b"[]", {"object"}),
        (b"{why}", {"syntax", "1"}),
        (b'{"why": ', {"incomplete"}),
        (b'{"why": "\xff"}', {"UTF-8"}),
    ],
)
def test_the_field_and_its_defect_are_named(body: bytes, words: set[str]) -> None:
    with pytest.raises((msgspec.MsgspecError, UnicodeDecodeError)) as caught:
        msgspec.json.decode(body, type=ExampleRequest)
    text = describe_json_error(caught.value)
    assert words <= set(text.split())
    assert "`" not in text

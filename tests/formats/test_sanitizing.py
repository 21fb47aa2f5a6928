"""Text from outside is shown as text, whatever it contains."""

from __future__ import annotations

import json

import pytest

from axis.formats.sanitizing import (
    escape_nonprintable,
    redact_url_to_host,
    strip_control_chars,
    to_single_line,
)

ESC = "\x1b"


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("V/v họp giao ban", "V/v họp giao ban"),
        ("", ""),
        ("\n", ""),
        ("  thụt\u00a0đầu  dòng", "  thụt\u00a0đầu  dòng"),
        ("a\r\n   b\u2028c\x85d\te", "a b c d e"),
        (f"{ESC}]0;title\a{ESC}[31mred\x9b0m", "]0;title[31mred0m"),
        ("\u202egnp.exe\u2066\u200b\ufeff", "gnp.exe"),
        ("half \ud800 and private \ue000", "half  and private "),
    ],
)
def test_a_line_stays_one_visible_line(text: str, line: str) -> None:
    assert to_single_line(text) == line


def test_longer_text_keeps_its_lines() -> None:
    assert strip_control_chars(f"a\n\tb{ESC}[2J") == "a\n\tb[2J"


@pytest.mark.parametrize(
    ("url", "host"),
    [
        ("https://a.vn/hook/s3cret", "https://a.vn/…"),
        ("https://u:s3cret@a.vn:8443?k=s3cret", "https://a.vn:8443/…"),
        ("https://a.vn#s3cret@b", "https://a.vn/…"),
        ("s3cret", "…"),
        ("https://[", "https://[/…"),
    ],
)
def test_of_a_web_address_only_the_host_is_shown(url: str, host: str) -> None:
    assert redact_url_to_host(url) == host


def test_escaped_json_has_the_same_value() -> None:
    value = {"x": "".join(map(chr, (*range(0x2100), 0xFEFF, 0xE0041, 0x1F600)))}
    escaped = escape_nonprintable(json.dumps(value, ensure_ascii=False))
    assert escaped.isprintable()
    assert json.loads(escaped) == value

"""The command line speaks Vietnamese or English: help, usage, remarks and refusals."""

from __future__ import annotations

import os
import re

import pytest
from click.testing import CliRunner, Result

import cli
from axis.commands.support.language import activate_language, detect_requested_language, translate
from cli import axis
from tests.support.project import commands, examples


@pytest.mark.parametrize("lang", ["en", "vi"])
def test_the_help_fits_a_screen_and_another_command_lists_the_rest(lang):
    short, whole = (
        _call("--lang", lang, *w, COLUMNS="80").output for w in (["--help"], ["help", "--all"])
    )
    assert len(short.splitlines()) <= 40
    assert "axis help --all" in short
    assert all(f"\n  {name} " in whole for name in cli.COMMANDS)


def _call(*words: str, **environment: str) -> Result:
    names = ("AXIS_LANG", "LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG")
    return CliRunner().invoke(axis, words, env=dict.fromkeys(names) | environment)


def test_help_is_vietnamese_by_the_option_the_variable_or_the_locale():
    by_option = _call("--lang", "vi", "send", "--help")
    assert by_option.exit_code == 0
    for heading in ("Cách dùng: ", "Ví dụ:\n", "Tùy chọn:\n"):
        assert heading in by_option.output
    assert "[mặc định: 30.0]" in " ".join(by_option.output.split())  # may wrap at any space
    assert _call("send", "--help", "--lang", "vi").output == by_option.output
    assert _call("send", "--help", AXIS_LANG="vi").output == by_option.output
    assert _call("send", "--help", LANG="vi_VN.UTF-8").output == by_option.output
    assert _call("--lang=vi", "send", "--help", LANG="en_US.UTF-8").output == by_option.output


def test_help_is_english_if_the_call_asks_for_it():
    english = _call("send", "--help").output
    assert english.startswith("Usage: ")
    assert _call("--lang", "en", "send", "--help", LANG="vi_VN.UTF-8").output == english
    assert _call("send", "--help", LANG="vi_VN.UTF-8", AXIS_LANG="en").output == english


def test_the_lists_of_commands_and_subcommands_are_vietnamese():
    assert "Cơ quan và hệ thống:\n" in _call("--lang", "vi", "--help").output
    below = _call("--lang", "vi", "office", "--help").output
    assert "Các lệnh:\n" in below
    assert "Sáp nhập các cơ quan" in below


def test_examples_are_the_same_calls_in_both_languages():
    english = {words: examples(command) for words, command in commands()}
    with activate_language("vi"):
        for words, command in commands():
            spoken = re.sub(r"(?m)^( *)Ví dụ:$", r"\1Examples:", command.help or "")
            command.help = spoken
            calls = [re.split("  # ", line)[0] for line in examples(command)]
            assert calls == [re.split("  # ", line)[0] for line in english[words]]


@pytest.mark.parametrize(
    ("words", "answer"),
    [
        (["send"], "Lỗi: Thiếu đối số 'FILES...'."),
        (["send", "--stem", "x"], "Lỗi: Không có tùy chọn '--stem'."),
        (["inbox", "a", "--limit", "-1"], "Lỗi: Giá trị không hợp lệ cho '--limit'"),
        (["offcie"], "Lỗi: Không có lệnh 'offcie'. Các lệnh tương tự: axis office."),
        (["trace", "a", "b"], "Lỗi: Thừa đối số (b)"),
    ],
)
def test_usage_errors_are_vietnamese(words: list[str], answer: str):
    done = _call("--lang", "vi", *words)
    assert done.exit_code == 2
    assert "Cách dùng: " in done.output
    assert answer in done.output


def test_an_unknown_command_suggests_similar_commands_and_subcommands():
    assert "Similar commands: axis system token new" in _call("token").output
    assert "Similar commands: axis system token" in _call("system", "tokne").output
    assert "Similar commands" not in _call("qqqqqq").output


def test_an_unsupported_language_is_a_usage_error():
    assert _call("--lang", "fr", "send").exit_code == 2
    assert _call("send", AXIS_LANG="fr").exit_code == 2


def test_the_language_of_a_call_does_not_affect_the_next_one():
    before = os.environ.get("LANGUAGE")
    with activate_language("vi"):
        assert translate("yes") == "có"
    assert translate("yes") == "yes"
    assert os.environ.get("LANGUAGE") == before


def test_an_argument_of_a_command_does_not_set_the_language(monkeypatch: pytest.MonkeyPatch):
    for name in ("AXIS_LANG", "LC_ALL", "LC_MESSAGES", "LANG"):
        monkeypatch.delenv(name, raising=False)
    assert detect_requested_language(["send", "--lang", "vi"]) == "en"
    assert detect_requested_language(["--config", "axis.toml", "--lang", "vi", "send"]) == "vi"
    assert detect_requested_language(["--lang"]) == "en"

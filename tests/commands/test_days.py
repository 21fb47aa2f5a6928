"""Options take a day or an hour as people write it."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import click
import pytest

from axis.commands.office.directory import parse_time_option, parse_until_option
from axis.commands.support.dates import DATE_PARAM_TYPE
from axis.commands.support.selection import DurationParamType


def test_a_day_is_taken_in_every_usual_form() -> None:
    for text in ("2026-11-01", "1/11/2026", "01-11-2026", "20261101", "1.11.26"):
        assert DATE_PARAM_TYPE.convert(text, None, None).date().isoformat() == "2026-11-01"
    for text in ("31/11/2026", "hôm nào", "09:30", "2h"):
        with pytest.raises(click.BadParameter):
            DATE_PARAM_TYPE.convert(text, None, None)


def test_the_help_does_not_restrict_a_day_to_one_format() -> None:
    command = click.Command("report", params=[click.Option(["--from"], type=DATE_PARAM_TYPE)])
    assert "--from DAY" in command.get_help(click.Context(command))


def test_a_length_of_time_is_taken_in_words_too() -> None:
    for text in ("2h", "2 H", "2 giờ", "120m", "120 phút"):
        assert DurationParamType().convert(text, None, None) == timedelta(hours=2)
    with pytest.raises(click.BadParameter):
        DurationParamType().convert("2 thế kỷ", None, None)


def test_an_hour_without_an_offset_is_vietnams() -> None:
    at = datetime(2025, 7, 1, 7, 30, tzinfo=UTC)
    for text in (
        "14h30 1/7/2025",
        "2025-07-01 14:30:00 UTC+7",  # as the axis shows it
        "14:30 01/07/2025 giờ Việt Nam",
        "2025-07-01T07:30:00Z",
    ):
        assert parse_time_option(text) == at
    with pytest.raises(click.BadParameter):
        parse_time_option("25h 1/7/2025")


def test_a_range_includes_its_last_day_but_ends_at_its_last_instant() -> None:
    assert parse_until_option("1/7/2025") == parse_time_option("2/7/2025")
    assert parse_until_option("14h30 1/7/2025") == parse_time_option("14h30 1/7/2025")
    assert parse_until_option("2025-07-01T00:00:00+07:00") == parse_time_option("1/7/2025")
    assert (DATE_PARAM_TYPE.convert("9999-12-31", None, None) + timedelta(days=1)).year == 9999

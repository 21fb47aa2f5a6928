"""The demo of message types: three example systems, and the daily report of 17:00 about them."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import pytest
from click.testing import CliRunner

from adapters.tools.demo.types.run import choose_reporting_day, run_message_types_demo
from cli import axis


@pytest.mark.slow
def test_three_example_systems_carry_all_four_types(tmp_path: Path, amqp_url: str) -> None:
    lines: list[str] = []
    wrong = run_message_types_demo(
        tmp_path / "demo", lang="vi", echo=lines.append, broker_url=amqp_url
    )
    told = "\n".join(lines)
    assert wrong == [], told
    # The data that the demo's checks use really existed.
    assert told.count("danh sách tồn lúc 17:00 có") == 3
    assert (
        "H41-0003 (3): phiên bản được gửi không đúng thứ tự: "
        "phiên bản 3 của H41-0003 đến trước phiên bản 2 [sender]"
    ) in told
    assert "báo cáo lúc 17:00 có số liệu đúng cho cả bốn loại" in told


@pytest.mark.parametrize(
    ("now", "day"),
    [
        ("2026-03-02T00:00:00+07:00", "2026-03-02"),
        ("2026-03-02T16:57:00+07:00", "2026-03-02"),
        ("2026-03-02T16:59:50+07:00", "2026-03-03"),
        ("2026-03-02T23:59:50+07:00", "2026-03-03"),
    ],
)
def test_all_steps_fall_into_one_daily_report(now, day):
    assert choose_reporting_day(datetime.fromisoformat(now)).key == day


def test_types_and_a_door_are_not_asked_for_at_once() -> None:
    for words in (["--types", "--door", "rest"], ["--types", "--two-axes"]):
        assert CliRunner().invoke(axis, ["demo", *words]).exit_code == 2

"""An agent's report is read tolerantly, and shows whether the agent needs attention."""

from datetime import UTC, datetime, timedelta

import pytest

from axis.directory.agents import AgentReport, list_agent_problems, parse_agent_report

NOW = datetime(2026, 3, 2, 8, tzinfo=UTC)
BUILD = "1.9.0-20260301.022000"


@pytest.mark.parametrize("version", ["", "<b>1.0.0</b>", "1.0.0, 1.0.0", "١.٠.٠", "9" * 60_000])
def test_a_malformed_version_counts_as_missing(version):
    assert parse_agent_report(version, NOW.isoformat(), NOW) == AgentReport()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("2026-03-02T14:00:00+07:00", NOW - timedelta(hours=1)),
        ("2026-03-02T08:05:00Z", NOW),
        ("2026-03-04T08:00:00Z", None),
        ("9999-12-31T23:59:59-23:00", None),
        ("0001-01-01T00:00:00+23:00", None),
        ("2026-03-02T07:00:00", None),
        ("<b>", None),
    ],
)
def test_only_a_plausible_backup_time_is_kept(text, expected):
    assert parse_agent_report(BUILD, text, NOW) == AgentReport(BUILD, expected)


@pytest.mark.parametrize(
    ("version", "problems"),
    [
        *((version, []) for version in (BUILD, "1.9.0", "1.10.0-20260101.000000")),
        *((version, ["outdated"]) for version in ("", "1.8.9", "1.9.0-20260301.021959")),
    ],
)
def test_versions_are_compared_by_release_and_then_by_revision(version, problems):
    assert list_agent_problems(NOW, AgentReport(version, NOW), latest=BUILD, now=NOW) == problems

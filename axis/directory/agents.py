"""Read what an office agent reports about itself, and decide whether it needs attention."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from axis.directory.reach import RECENT_ACTIVITY_WINDOW

#: A release, optionally followed by the revision of an installer's build.
AGENT_VERSION_PATTERN: Final = re.compile(
    r"\d{1,4}(\.\d{1,4}){2}(-\d{1,14}(\.\d{1,14})?)?", re.ASCII
)
MAX_BACKUP_AGE: Final = timedelta(days=2)
_MAX_CLOCK_ERROR: Final = timedelta(days=1)


@dataclass(frozen=True, slots=True)
class AgentReport:
    """An agent's version and last backup. An agent of 1.0.0 reports neither."""

    version: str = ""
    backup_at: datetime | None = None


def parse_agent_report(version: str, backup: str, now: datetime) -> AgentReport:
    """Return the report in two headers. A malformed or implausible value counts as missing."""
    if not AGENT_VERSION_PATTERN.fullmatch(version):
        return AgentReport()
    with suppress(ValueError, TypeError):  # a time without an offset cannot be compared
        at = datetime.fromisoformat(backup)
        if at.year >= 2000 and at <= now + _MAX_CLOCK_ERROR:
            return AgentReport(version, min(at, now))
    return AgentReport(version)


def parse_agent_version(version: str) -> list[int]:
    """Return the numbers of a version and its revision, by which versions are ordered."""
    return [int(number) for number in re.findall(r"\d+", version)]


def list_agent_problems(
    contact_at: datetime | None, report: AgentReport, *, latest: str, now: datetime
) -> list[str]:
    """Return those of ``silent``, ``outdated`` and ``backup`` that apply to an agent.

    A version without a revision is compared with ``latest`` by its release alone.
    """
    own, wanted = parse_agent_version(report.version), parse_agent_version(latest)
    problems = {
        "silent": contact_at is None or now - contact_at > RECENT_ACTIVITY_WINDOW,
        "outdated": not own or own < wanted[: len(own)],
        "backup": report.backup_at is None or now - report.backup_at > MAX_BACKUP_AGE,
    }
    return [name for name, applies in problems.items() if applies]

"""Determine which scheduled reports are due."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import datetime, time, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import parse_language
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.values import OfficeLevel
from axis.errors import Lang
from axis.sections import ScheduledReport
from axis.services.reports.errors import InvalidScheduleError
from axis.services.reports.periods import (
    PeriodKind,
    ReportingPeriod,
    get_last_closable_period,
    parse_period,
)
from axis.services.reports.rendering import ReportFormat
from axis.services.reports.scope import ReportGrouping

#: Delay before a report is closed, so that all earlier events have been recorded.
CLOSING_DELAY: Final = timedelta(minutes=1)
_NAME_PATTERN: Final = re.compile(r"[a-z0-9][a-z0-9-]{0,47}")


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportScheduleEntry:
    """The validated configuration of a scheduled report."""

    name: str
    kind: PeriodKind
    by: ReportGrouping
    forms: tuple[ReportFormat, ...]
    folder: str
    at: time | None
    lang: Lang
    office: str
    province: str
    level: str
    mail_to: tuple[str, ...]

    def due_at(self, period: ReportingPeriod, days: WorkdayCalendar) -> datetime:
        """Return the time at which a period's report file is due.

        That is after the period closes, and not before the configured time of day.
        """
        closed = period.closes_at(days) + CLOSING_DELAY
        if self.at is None:
            return closed
        local = closed.astimezone(VIETNAM_TIMEZONE)
        wanted = datetime.combine(local.date(), self.at, VIETNAM_TIMEZONE)
        return wanted if wanted >= local else wanted + timedelta(days=1)

    def find_next_due(
        self, last: str | None, now: datetime, days: WorkdayCalendar
    ) -> ReportingPeriod | None:
        """Return the oldest period whose report file is due but has not been written.

        A new entry begins with the most recent period. After an outage, all missed periods are
        returned in turn.

        Args:
            last: the last period whose file was written.
            now: the current time.
            days: the working days.
        """
        if last is not None:
            period = parse_period(self.kind, last).next()
            return period if self.due_at(period, days) <= now else None
        period = get_last_closable_period(self.kind, now, days)
        while self.due_at(period, days) > now:
            period = period.previous()
        return period

    def get_file_name(self, period: ReportingPeriod, form: ReportFormat) -> str:
        """Return the file name for a period and format."""
        return f"{self.name}-{period.key}.{form.value}"


def parse_schedule_entry(said: ScheduledReport) -> ReportScheduleEntry:
    """Parse and validate a scheduled report from the settings.

    Raises:
        InvalidScheduleError: the entry is invalid.
    """

    def wrong(reason: str) -> InvalidScheduleError:
        return InvalidScheduleError(name=said.name[:48] or "–", reason=reason)

    if not _NAME_PATTERN.fullmatch(said.name):
        raise wrong("a name that contains only a-z, 0-9 and hyphens")
    if sum(bool(place) for place in (said.office, said.province, said.level)) > 1:
        raise wrong("at most one of the keys office, province and level")
    if said.level and said.level not in set(OfficeLevel):
        raise wrong(f"one of these values for level: {', '.join(OfficeLevel)}")
    if not said.formats:
        raise wrong(f"one or more of these values for formats: {', '.join(ReportFormat)}")
    if said.lang not in ("vi", "en"):
        raise wrong("vi or en as the value of lang")
    for name, given, known in (
        ("report", (said.report,), PeriodKind),
        ("by", (said.by,), ReportGrouping),
        ("formats", said.formats, ReportFormat),
    ):
        for value in given:
            if value not in {member.value for member in known}:
                raise wrong(f"{name}: {', '.join(member.value for member in known)}")
    if said.by == ReportGrouping.TYPE and said.report != PeriodKind.DAILY:
        raise wrong("a daily report when by is set to type")
    try:
        at = time.fromisoformat(said.at) if said.at else None
    except ValueError as error:
        raise wrong("a time in the format HH:MM for the key at") from error
    return ReportScheduleEntry(
        name=said.name,
        kind=PeriodKind(said.report),
        by=ReportGrouping(said.by),
        forms=tuple(ReportFormat(form) for form in dict.fromkeys(said.formats)),
        folder=said.folder,
        at=at.replace(tzinfo=None) if at else None,
        lang=parse_language(said.lang),
        office=said.office,
        province=said.province,
        level=said.level,
        mail_to=said.mail_to,
    )

"""Determine which scheduled reports are due."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import datetime, time, timedelta
from typing import Final

from axis.delivery.workdays import VIETNAM, Workdays
from axis.directory.values import Level
from axis.errors import Lang
from axis.sections import ScheduledReport
from axis.services.reports.errors import ScheduleWrongError
from axis.services.reports.periods import Kind, Period, last_closed, parse_period
from axis.services.reports.rendering import Form
from axis.services.reports.scope import By

#: Delay before a report is closed, so that all earlier events have been recorded.
SETTLE: Final = timedelta(minutes=1)
_NAME: Final = re.compile(r"[a-z0-9][a-z0-9-]{0,47}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """A validated entry of the report schedule."""

    name: str
    kind: Kind
    by: By
    forms: tuple[Form, ...]
    folder: str
    at: time | None
    lang: Lang
    office: str
    province: str
    level: str
    mail_to: tuple[str, ...]

    def due_at(self, period: Period, days: Workdays) -> datetime:
        """Return when the report file of a period is due.

        That is after the period closes, and not before the configured time of day.
        """
        closed = period.closes_at(days) + SETTLE
        if self.at is None:
            return closed
        local = closed.astimezone(VIETNAM)
        wanted = datetime.combine(local.date(), self.at, VIETNAM)
        return wanted if wanted >= local else wanted + timedelta(days=1)

    def next_due(self, last: str | None, now: datetime, days: Workdays) -> Period | None:
        """Return the oldest period whose file is due and not written yet.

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
        period = last_closed(self.kind, now, days)
        while self.due_at(period, days) > now:
            period = period.before()
        return period

    def file_of(self, period: Period, form: Form) -> str:
        """Return the file name for a period and format."""
        return f"{self.name}-{period.key}.{form.value}"


def entry_of(said: ScheduledReport) -> Entry:
    """Parse and validate a scheduled report from the settings.

    Raises:
        ScheduleWrongError: the entry is invalid.
    """

    def wrong(reason: str) -> ScheduleWrongError:
        return ScheduleWrongError(name=said.name[:48] or "–", reason=reason)

    if not _NAME.fullmatch(said.name):
        raise wrong("name: a-z 0-9 -")
    if sum(bool(place) for place in (said.office, said.province, said.level)) > 1:
        raise wrong("office, province, level: one of them")
    if said.level and said.level not in set(Level):
        raise wrong(f"level: {', '.join(Level)}")
    if not said.formats:
        raise wrong(f"formats: {', '.join(Form)}")
    if said.lang not in ("vi", "en"):
        raise wrong("lang: vi, en")
    for name, given, known in (
        ("report", (said.report,), Kind),
        ("by", (said.by,), By),
        ("formats", said.formats, Form),
    ):
        for value in given:
            if value not in {member.value for member in known}:
                raise wrong(f"{name}: {', '.join(member.value for member in known)}")
    if said.by == By.TYPE and said.report != Kind.DAILY:
        raise wrong("by: type goes with daily")
    try:
        at = time.fromisoformat(said.at) if said.at else None
    except ValueError as error:
        raise wrong("at: HH:MM") from error
    return Entry(
        name=said.name,
        kind=Kind(said.report),
        by=By(said.by),
        forms=tuple(Form(form) for form in dict.fromkeys(said.formats)),
        folder=said.folder,
        at=at.replace(tzinfo=None) if at else None,
        lang="vi" if said.lang == "vi" else "en",
        office=said.office,
        province=said.province,
        level=said.level,
        mail_to=said.mail_to,
    )

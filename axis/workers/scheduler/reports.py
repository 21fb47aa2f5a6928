"""Close each reporting period, and write and mail each scheduled report file once.

A file is written before the database records it. After a crash between the two steps, it is written
again with the same bytes, because closed reports do not change.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError
from axis.operations.alerts.recipients import load_mail_settings
from axis.operations.alerts.send import build_recipient_error
from axis.operations.alerts.targets import parse_mail_addresses
from axis.services.reports.closing import close_period
from axis.services.reports.creation import load_report_sheet
from axis.services.reports.days import close_daily_report
from axis.services.reports.errors import InvalidScheduleError
from axis.services.reports.files import write_report_file
from axis.services.reports.periods import (
    PeriodKind,
    ReportingPeriod,
    get_last_closable_period,
    get_period_containing,
    parse_period,
)
from axis.services.reports.presentation import complete_letterhead
from axis.services.reports.rendering import ReportFormat, render_report
from axis.services.reports.schedule import CLOSING_DELAY, ReportScheduleEntry, parse_schedule_entry
from axis.services.reports.scope import ReportScope, resolve_report_scope
from axis.services.reports.sheets import ReportSheet
from axis.settings import Settings
from axis.store.alarms import mark_alarms_ended, save_alarm
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.reports import (
    ReportFile,
    find_first_verdict_time,
    find_last_closed_period,
    find_last_written_period,
    insert_report_file,
    list_unmailed_report_files,
    mark_report_mailed,
    save_report_recipients,
)
from axis.workers.scheduler.report_mail import mail_report_file

log = logging.getLogger(__name__)

MAIL_RETRY_DELAY: Final = timedelta(minutes=5)  #: wait after the mail server refused a message
MAX_MAIL_AGE: Final = timedelta(
    days=7
)  #: messages that could not be sent for this long are dropped
#: SQL patterns for the period keys of each kind.
PERIOD_KEY_PATTERNS: Final = {
    PeriodKind.DAILY: "____-__-__",
    PeriodKind.WEEKLY: "____-W__",
    PeriodKind.MONTHLY: "____-__",
}


@dataclass(kw_only=True)
class ReportScheduler:
    """A job that closes reporting periods and generates and emails scheduled reports.

    The scheduler calls it regularly.
    """

    engine: sa.Engine
    settings: Settings
    clock: Callable[[], datetime]
    days: WorkdayCalendar = field(init=False)
    _entries: list[ReportScheduleEntry] = field(init=False, default_factory=list)
    _wrong: list[InvalidScheduleError] = field(init=False, default_factory=list)
    _has_reported_errors: bool = field(init=False, default=False)
    _mail_at: datetime = field(init=False, default=datetime.min.replace(tzinfo=UTC))
    #: The next attempt for each file with refused recipients, by the file's path.
    _retry_at: dict[str, datetime] = field(init=False, default_factory=dict)
    #: When the next period of each kind can be closed. Other processes can only postpone that.
    _close_at: dict[PeriodKind, datetime] = field(init=False, default_factory=dict)

    def __post_init__(self) -> None:
        """Read the report schedule from the settings.

        Invalid entries are skipped and raise an alarm.
        """
        self.days = WorkdayCalendar.from_settings(self.settings.workdays)
        self._entries, self._wrong = read_report_schedule(self.settings)

    def run_round(self) -> int:
        """Perform the next reporting steps that are due.

        Each call closes at most one period of each kind, writes one file per schedule entry and
        format, and emails one file.

        Returns:
            The number of completed steps; 0: nothing is due.

        Raises:
            DatabaseUnavailableError: the rest is done in the next round.
        """
        if not self._has_reported_errors:
            self._report_schedule_errors()
        now = self.clock()
        return (
            sum(self._close_next(kind, now) for kind in PeriodKind)
            + sum(
                self._write_next(entry, form, now)
                for entry in self._entries
                for form in entry.forms
            )
            + self._mail_next(now)
        )

    def _close_next(self, kind: PeriodKind, now: datetime) -> int:
        if now < self._close_at.get(kind, now):
            return 0
        with transaction(self.engine) as connection:
            last = find_last_closed_period(connection, like=PERIOD_KEY_PATTERNS[kind])
            first = None if last else find_first_verdict_time(connection)
        if last is not None:
            period = parse_period(kind, last).next()
        elif first is None:
            return 0
        elif (
            kind is PeriodKind.DAILY
        ):  # days long past are skipped: their causes are no longer known
            period = get_last_closable_period(kind, now - CLOSING_DELAY, self.days)
        else:
            period = get_period_containing(kind, first.astimezone(VIETNAM_TIMEZONE).date())
        self._close_at[kind] = period.closes_at(self.days) + CLOSING_DELAY
        if now < self._close_at[kind]:
            return 0
        if kind is PeriodKind.DAILY:
            close_daily_report(self.engine, period, now=now, deadlines=self._deadlines)
        else:
            close_period(self.engine, period, now=now, express=self._express, days=self.days)
        return 1

    def _write_next(self, entry: ReportScheduleEntry, form: ReportFormat, now: datetime) -> int:
        with transaction(self.engine) as connection:
            last = find_last_written_period(
                connection, entry.name, form.value, like=PERIOD_KEY_PATTERNS[entry.kind]
            )
        period = entry.find_next_due(last, now, self.days)
        if period is None:
            return 0
        try:
            sheet = self._build_sheet(entry, period, now)
            path = self.settings.path(entry.folder) / entry.get_file_name(period, form)
            content = render_report(sheet, form, complete_letterhead(self.settings))
            write_report_file(path, content)
        except DatabaseUnavailableError:
            raise
        except AxisError as error:  # missing folder or office; continue with the other files
            self._raise_alarm(error, entry.name)
            return 0
        with transaction(self.engine) as connection:
            insert_report_file(
                connection,
                ReportFile(
                    name=entry.name,
                    period=period.key,
                    form=form.value,
                    path=str(path),
                    digest=hashlib.sha256(content).digest(),
                    written_at=now,
                ),
            )
            mark_alarms_ended(connection, "report.file-unwritable", [entry.name], at=now)
        log.info("scheduled report written", extra={"report": entry.name, "period": period.key})
        return 1

    def _mail_next(self, now: datetime) -> int:
        wanted = {entry.name: entry for entry in self._entries if entry.mail_to}
        if not wanted or now < self._mail_at:
            return 0
        with transaction(self.engine) as connection:
            files = list_unmailed_report_files(connection, wanted, since=now - MAX_MAIL_AGE)
        # A file with a refused recipient waits on its own, so that it delays no other file.
        self._retry_at = {f.path: self._retry_at[f.path] for f in files if f.path in self._retry_at}
        file = next((f for f in files if self._retry_at.get(f.path, now) <= now), None)
        if file is None:
            return 0
        entry = wanted[file.name]
        try:
            refused = mail_report_file(file, entry, load_mail_settings(self.engine, self.settings))
        except AxisError as error:
            self._mail_at = now + MAIL_RETRY_DELAY
            self._raise_alarm(error, file.name)
            return 0
        # After a crash here it is sent again, with the same Message-ID.
        if refused:
            self._defer_refused_recipients(file, entry, refused, now)
            return 1
        self._retry_at.pop(file.path, None)
        with transaction(self.engine) as connection:
            mark_report_mailed(connection, file, at=now)
            mark_alarms_ended(connection, "report.file-unwritable", [file.name], at=now)
            if not any(f.name == file.name and f.path in self._retry_at for f in files):
                mark_alarms_ended(connection, "alert.mail-unsent", [file.name], at=now)
        return 1

    def _defer_refused_recipients(
        self, file: ReportFile, entry: ReportScheduleEntry, refused: dict[str, str], now: datetime
    ) -> None:
        accepted = set(parse_mail_addresses(entry.mail_to)) - refused.keys()
        with transaction(self.engine) as connection:
            save_report_recipients(connection, file, accepted.union(file.mailed_to))
        self._retry_at[file.path] = now + MAIL_RETRY_DELAY
        self._raise_alarm(build_recipient_error(self.settings.alerts.smtp_host, refused), file.name)

    def _build_sheet(
        self, entry: ReportScheduleEntry, period: ReportingPeriod, now: datetime
    ) -> ReportSheet:
        scope = self._resolve_scope(entry, period)
        return load_report_sheet(
            self.engine, self.settings, period, scope=scope, by=entry.by, lang=entry.lang, now=now
        )

    def _resolve_scope(self, entry: ReportScheduleEntry, period: ReportingPeriod) -> ReportScope:
        directory = None
        if entry.office or entry.province:
            with transaction(self.engine) as connection:
                directory = load_directory(connection)
        return resolve_report_scope(
            directory,
            at=period.end - timedelta(microseconds=1),
            office=entry.office,
            province=entry.province,
            level=entry.level,
        )

    def _report_schedule_errors(self) -> None:
        for error in self._wrong:
            self._raise_alarm(error, str(error.refusal.facts["name"]))
        valid_names = [entry.name for entry in self._entries]
        with transaction(self.engine) as connection:
            mark_alarms_ended(connection, InvalidScheduleError.code, valid_names, at=self.clock())
        self._has_reported_errors = True

    def _raise_alarm(self, error: AxisError, subject: str) -> None:
        with transaction(self.engine) as connection:
            save_alarm(connection, error.refusal, subject, at=self.clock())
        log.error(
            "could not generate a scheduled report", extra={"report": subject, "code": error.code}
        )

    @property
    def _deadlines(self) -> DeliveryDeadlines:
        return DeliveryDeadlines(express=self._express, days=self.days)

    @property
    def _express(self) -> timedelta:
        return timedelta(minutes=self.settings.clock.late_express_minutes)


def read_report_schedule(
    settings: Settings,
) -> tuple[list[ReportScheduleEntry], list[InvalidScheduleError]]:
    """Return the valid entries of the report schedule, and an error for each invalid entry."""
    entries: dict[str, ReportScheduleEntry] = {}
    errors = []
    for text in settings.reports.schedule:
        try:
            entry = parse_schedule_entry(text)
            if entry.name in entries:
                raise InvalidScheduleError(
                    name=entry.name, reason="a name that no other entry uses"
                )
            entries[entry.name] = entry
        except InvalidScheduleError as error:
            errors.append(error)
    return list(entries.values()), errors

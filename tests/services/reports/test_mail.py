"""A report goes by mail to those whom the schedule names, once, when the mail server takes it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.operations.embedded.ports import find_free_ports
from axis.sections import AlertSettings, ReportSettings, ScheduledReport
from axis.settings import Settings
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from tests.services.reports.scheduling import Working
from tests.support.mail_server import PASSWORD, USER, Inbox, mail_server
from tests.support.report_rows import at, keep, package
from tests.support.webhook_endpoint import endpoint_at

MANAGER = "chanhvanphong@example.vn"
CLERK = "vanthu@example.vn"


def _configure_mail(home: Path, inbox: Inbox) -> AlertSettings:
    password = home / "smtp.password"
    password.write_bytes(PASSWORD + b"\n")
    password.chmod(0o600)
    return AlertSettings(
        mail_from="axis@example.vn",
        smtp_host="127.0.0.1",
        smtp_port=inbox.port,
        smtp_user=USER.decode(),
        smtp_password="smtp.password",
        smtp_ca="endpoint-ca.pem",
    )


def test_a_report_is_mailed_once_though_the_server_was_away_and_the_file_goes_with_it(
    sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    keep(sqlite_engine, package("a", at("03 09:00")))
    (port,) = find_free_ports(1)
    inbox = Inbox(port=int(port))
    settings = Settings(
        home=str(tmp_path),
        alerts=_configure_mail(tmp_path, inbox),
        reports=ReportSettings(
            schedule=(
                ScheduledReport(name="tuan", report="weekly", formats=("csv",), mail_to=(MANAGER,)),
                ScheduledReport(name="khac", report="weekly", formats=("csv",)),
            )
        ),
    )

    def wrong() -> list[tuple[str, str]]:
        with transaction(sqlite_engine) as connection:
            return [(alarm.code, alarm.subject) for alarm in select_alarms(connection)]

    with endpoint_at(tmp_path):  # its certificate is the mail server's, too
        work = Working(sqlite_engine, settings)
        work.until_nothing_is_due("10 08:00")
        assert wrong() == [("alert.mail-unsent", "tuan")]
        with mail_server(tmp_path / "endpoint.pem", inbox):
            work.now += timedelta(minutes=4)
            assert work.clerk.run_round() == 0  # a server that is away is not asked all the time
            work.now += timedelta(minutes=2)
            assert work.clerk.run_round() == 1
            work.until_nothing_is_due("10 09:00")
    (mail,) = inbox.of(MANAGER)
    assert mail["Subject"] == "Báo cáo tuan 2026-W45"
    (attached,) = mail.iter_attachments()
    file = tmp_path / "reports" / "tuan-2026-W45.csv"
    assert attached.get_filename() == file.name
    assert attached.get_payload(decode=True) == file.read_bytes()
    assert wrong() == []


@dataclass
class Mailing:
    """A running mail server, and a weekly report that is due in two formats."""

    engine: sa.Engine
    home: Path
    inbox: Inbox

    def start_scheduler(self, *mail_to: str) -> Working:
        entry = ScheduledReport(
            name="tuan", report="weekly", formats=("csv", "html"), mail_to=mail_to
        )
        settings = Settings(
            home=str(self.home),
            alerts=_configure_mail(self.home, self.inbox),
            reports=ReportSettings(schedule=(entry,)),
        )
        return Working(self.engine, settings)

    def list_alarms(self) -> list[tuple[str, object]]:
        with transaction(self.engine) as connection:
            return [(alarm.code, alarm.facts["target"]) for alarm in select_alarms(connection)]


@pytest.fixture
def mailing(engine: sa.Engine, tmp_path: Path) -> Iterator[Mailing]:
    keep(engine, package("a", at("03 09:00")))
    (port,) = find_free_ports(1)
    inbox = Inbox(port=int(port))
    with endpoint_at(tmp_path), mail_server(tmp_path / "endpoint.pem", inbox):
        yield Mailing(engine, tmp_path, inbox)


def test_only_a_refused_recipient_is_reported_and_retried(mailing: Mailing) -> None:
    inbox, mail_to = mailing.inbox, (f"Chánh văn phòng <{MANAGER}>", CLERK)
    inbox.refusals[CLERK] = "450 mailbox busy"
    mailing.start_scheduler(*mail_to).until_nothing_is_due("10 08:00")
    assert inbox.recipients == [MANAGER, MANAGER]  # the first file does not delay the second
    assert mailing.list_alarms() == [("alert.mail-unsent", CLERK)]

    restarted = mailing.start_scheduler(*mail_to)
    assert restarted.until_nothing_is_due("10 08:10") == 2
    inbox.refusals.clear()
    assert restarted.until_nothing_is_due("10 08:14") == 0
    restarted.now = at("10 08:16")
    assert restarted.clerk.run_round() == 1
    assert mailing.list_alarms() == [("alert.mail-unsent", CLERK)]  # the second file is pending
    restarted.until_nothing_is_due("10 09:00")
    assert inbox.recipients == [MANAGER, MANAGER, CLERK, CLERK]
    assert mailing.list_alarms() == []


def test_removing_a_refused_recipient_ends_the_alarm(mailing: Mailing) -> None:
    mailing.inbox.refusals[CLERK] = "550 no such user"
    mailing.start_scheduler(MANAGER, CLERK).until_nothing_is_due("10 08:00")
    mailing.start_scheduler(MANAGER).until_nothing_is_due("10 08:10")
    assert (mailing.inbox.recipients, mailing.list_alarms()) == ([MANAGER, MANAGER], [])


def test_no_recipient_counts_as_sent_if_the_server_closes_the_session(mailing: Mailing) -> None:
    mailing.inbox.refusals[CLERK] = "421 shutting down"
    work = mailing.start_scheduler(MANAGER, CLERK)
    work.until_nothing_is_due("10 08:00")
    assert mailing.list_alarms() == [("alert.mail-unsent", f"{MANAGER}, {CLERK}")]
    mailing.inbox.refusals.clear()
    work.until_nothing_is_due("10 08:10")
    assert mailing.inbox.recipients == [MANAGER, CLERK, MANAGER, CLERK]

"""A full disk leads to one mail and one signed webhook call: none is lost, none is sent twice."""

from __future__ import annotations

import asyncio
import dataclasses
import json
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest
import sqlalchemy as sa
from click.testing import CliRunner, Result
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from msgspec.structs import replace

from axis.broker.errors import BusUnavailableError
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.operations.alerts.send import check_alert_settings
from axis.operations.alerts.watch import HealthMonitor
from axis.operations.doctor import runner
from axis.operations.doctor.runner import run_checks
from axis.sections import AlertSettings
from axis.services.systems.webhooks.keys import read_webhook_key
from axis.services.systems.webhooks.notice import compute_webhook_key_id
from axis.settings import AmqpSettings, DatabaseSettings, Settings, WebhookSenderSettings
from axis.store.alarms import (
    count_pending_alerts,
    list_check_results,
    select_alarms,
    select_alert_messages,
)
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.workers.scheduler.process import SchedulerProcess
from axis.workers.serve.prepare import prepare_installation
from cli import axis
from tests.support import webhook_endpoint
from tests.support.mail_server import PASSWORD, USER, Inbox, mail_server
from tests.support.ports import REFUSING, free_port
from tests.support.webhook_endpoint import Endpoint, endpoint_at

OPERATOR, CHIEF = "truc@example.vn", "lanhdao@example.vn"


@dataclass
class Installation:
    """An installation that has only the problem that the test causes."""

    settings: Settings
    engine: sa.Engine
    endpoint: Endpoint
    inbox: Inbox
    certificate: Path
    stack: ExitStack
    now: datetime = field(default_factory=lambda: datetime.now(UTC))

    def watch(self, settings: Settings | None = None) -> HealthMonitor:
        return HealthMonitor(
            self.engine,
            settings or self.settings,
            clock=lambda: self.now,
            look=lambda settings: run_checks(replace(settings, doctor=PATIENT), ["disk"]),
        )

    def full(self) -> Settings:
        """Return the settings under which the disk counts as full."""
        return replace(self.settings, intake=replace(self.settings.intake, free_bytes=1 << 60))

    async def round(self, settings: Settings | None = None, **later: float) -> None:
        self.now += timedelta(**later)
        await self.watch(settings or self.full()).run_once()

    def serve_mail(self) -> None:
        self.stack.enter_context(mail_server(self.certificate, self.inbox))

    def waiting(self) -> int:
        with transaction(self.engine) as connection:
            return count_pending_alerts(connection)

    def call(self, *words: str) -> Result:
        config = Path(self.settings.home, "axis.toml")
        config.write_bytes(msgspec.toml.encode(self.settings))
        return CliRunner().invoke(axis, ["--config", str(config), *words], env={"LANG": "C"})

    def kinds(self, address: str) -> list[str]:
        return [str(mail["X-Axis-Kind"]) for mail in self.inbox.of(address)]


PATIENT = Settings().doctor.__class__(answer_s=30.0)


@pytest.fixture
def installation(
    tmp_path: Path, engine: sa.Engine, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Installation]:
    """An installation on SQLite and one on PostgreSQL; the mail server is not started yet."""
    password = tmp_path / "smtp.password"
    password.write_bytes(PASSWORD + b"\n")
    password.chmod(0o600)
    settings = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=engine.url.render_as_string(hide_password=False)),
        amqp=AmqpSettings(url=f"amqp://axis:x@127.0.0.1:{REFUSING}/"),
        courier=WebhookSenderSettings(allow=("127.0.0.0/8",), ca="endpoint-ca.pem", timeout_s=5),
    )
    prepare_installation(settings)
    key = read_webhook_key(settings.path(settings.courier.key)).public_key()
    page = webhook_endpoint.verified_by_the_page

    def for_alerts(keys: dict[str, bytes]) -> Any:
        # Verify signatures as the documentation for systems says, with the tag of alerts.
        verified = page(keys)
        text = webhook_endpoint.PAGE.read_text(encoding="utf-8")
        assert "axis-notice" in text
        names = dict(verified.__globals__)
        import re

        (code,) = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
        exec(compile(code.replace("axis-notice", "axis-alert"), "webhook.md", "exec"), names)
        return names["verified"]

    monkeypatch.setattr(webhook_endpoint, "verified_by_the_page", for_alerts)
    with ExitStack() as stack:
        endpoint = stack.enter_context(endpoint_at(tmp_path))
        endpoint.keys = {
            compute_webhook_key_id(key.public_bytes_raw()): key.public_bytes(
                Encoding.PEM, PublicFormat.SubjectPublicKeyInfo
            )
        }
        inbox = Inbox(port=free_port())
        alerts = AlertSettings(
            mail_to=(OPERATOR,),
            escalate_to=(CHIEF,),
            webhooks=(endpoint.url,),
            name="thử",
            mail_from="axis@example.vn",
            smtp_host="127.0.0.1",
            smtp_port=inbox.port,
            smtp_user=USER.decode(),
            smtp_password="smtp.password",
            smtp_ca="endpoint-ca.pem",
            smtp_timeout_s=10,
        )
        yield Installation(
            settings=replace(settings, alerts=alerts),
            engine=engine,
            endpoint=endpoint,
            inbox=inbox,
            certificate=tmp_path / "endpoint.pem",
            stack=stack,
        )


@pytest.mark.parametrize("has_found_another", [False, True])
@pytest.mark.parametrize(
    "error", [DatabaseUnavailableError.code, BusUnavailableError.code, "a bug"]
)
async def test_an_alert_is_not_over_because_its_check_was_interrupted(
    installation, monkeypatch, error, has_found_another
):
    def interrupted(_, findings):
        if has_found_another:
            findings.add(AxisError("doctor.slot-behind", slot="backup"))
        raise ValueError(error) if error == "a bug" else AxisError(error)

    installation.serve_mail()
    await installation.round()
    await installation.round(minutes=3)
    with monkeypatch.context() as patch:
        checks = [dataclasses.replace(runner.CHECKS["disk"], look=interrupted)]
        patch.setattr(runner, "ALL_CHECKS", checks)
        await installation.round(minutes=1)
    await installation.round(minutes=1)
    await installation.round(minutes=3)
    assert installation.kinds(OPERATOR) == ["raised"]
    await installation.round(installation.settings, minutes=1)
    assert installation.kinds(OPERATOR) == ["raised", "over"]


async def test_a_full_disk_sends_one_alert_after_the_mail_server_was_down(
    installation: Installation,
) -> None:
    # 1. The alarm is raised at once, its alerts are due later; the mail server is down.
    await installation.round()
    assert installation.waiting() == 0
    await installation.round(minutes=3)
    assert (installation.waiting(), installation.inbox.mails) == (1, [])
    assert [notice["type"] for notice in installation.endpoint.notices] == ["alert.raised"]
    assert installation.endpoint.refused == []
    (alarm,) = installation.endpoint.notices[0]["alarms"]
    assert (alarm["code"], installation.endpoint.notices[0]["installation"]) == (
        "doctor.disk-full",
        "thử",
    )
    with transaction(installation.engine) as connection:
        assert {result.name: result.verdict for result in list_check_results(connection)} == {
            "disk": "wrong"
        }
        (unsent,) = [
            message for message in select_alert_messages(connection) if message.sent_at is None
        ]
    assert unsent.tries == 1
    assert unsent.answer

    # 2. The mail server starts, refuses once, and then accepts the mail exactly once.
    installation.serve_mail()
    installation.inbox.answers = ["451 later"]
    await installation.round(minutes=2)
    assert installation.inbox.mails == []
    await installation.round(minutes=5)
    (mail,) = installation.inbox.mails
    assert (mail["To"], mail["X-Axis-Kind"]) == (OPERATOR, "raised")
    assert "cảnh báo mới" in str(mail["Subject"])
    text = mail.get_content()
    assert "Cách xử lý" in text
    assert "axis alert ack doctor.disk-full" in text
    for _ in range(3):
        await installation.round(minutes=1)
    assert len(installation.inbox.mails) == 1
    assert len(installation.endpoint.notices) == 1

    # 3. Nobody acknowledges the alarm: it is escalated. After an acknowledgement no more is sent.
    await installation.round(hours=1)
    assert installation.kinds(CHIEF) == ["escalated"]
    assert installation.call("alert", "list").exit_code == 1
    seen = installation.call("alert", "ack", alarm["code"], alarm["subject"], "--why", "đã xem")
    assert seen.exit_code == 0
    assert installation.call("alert", "list").exit_code == 0
    await installation.round(days=3)
    assert (installation.kinds(OPERATOR), installation.kinds(CHIEF)) == (["raised"], ["escalated"])

    # 4. The disk has space again: everybody who got an alert is told that it is over.
    await installation.round(installation.settings, minutes=1)
    assert installation.kinds(OPERATOR) == ["raised", "over"]
    assert installation.waiting() == 0
    assert installation.call("alert", "list").stderr == "no active alerts\n"


async def test_a_message_that_was_not_marked_as_sent_is_resent_with_the_same_id(
    installation: Installation,
) -> None:
    installation.serve_mail()
    await installation.round()
    installation.now += timedelta(minutes=3)

    class Dies(HealthMonitor):
        def _record_success(self, message: Any, answer: str) -> None:
            if message.channel != "mail":
                super()._record_success(message, answer)
                return
            raise DatabaseUnavailableError(reason="the power is cut")

    watch = Dies(
        installation.engine, installation.full(), clock=lambda: installation.now, look=lambda _: []
    )
    with pytest.raises(DatabaseUnavailableError):
        await watch.run_once()
    assert len(installation.inbox.mails) == 1
    await installation.round(minutes=1)
    assert len(installation.inbox.mails) == 1  # another process may still be sending it
    await installation.round(minutes=6)
    first, second = installation.inbox.mails
    assert first["Message-ID"] == second["Message-ID"]
    await installation.round(minutes=6)
    assert len(installation.inbox.mails) == 2


async def test_a_silenced_alarm_that_still_lasts_is_sent_after_the_silence(
    installation: Installation,
) -> None:
    installation.serve_mail()
    made = installation.call("alert", "silence", "doctor.*", "--for", "2h", "--json")
    silence = json.loads(made.stdout)
    await installation.round()
    await installation.round(minutes=30)
    assert (installation.inbox.mails, installation.endpoint.notices) == ([], [])
    (shown,) = installation.call("alert", "list", "--silences", "--json").stdout.splitlines()
    assert json.loads(shown)["code"] == "doctor.*"
    (row,) = [
        json.loads(line)
        for line in installation.call("alert", "list", "--json").stdout.splitlines()
    ]
    assert row["silenced"] is True
    installation.now = datetime.now(UTC) + timedelta(hours=2, minutes=1)
    await installation.round()
    assert installation.kinds(OPERATOR) == ["raised"]
    assert installation.call("alert", "silence", "--end", silence["id"]).exit_code == 0
    refused = installation.call("alert", "silence", "--end", silence["id"]).exception
    assert isinstance(refused, AxisError)
    assert refused.code == "alert.silence-unknown"
    assert installation.call("alert", "silence", "doctor.*").exit_code == 2


async def test_only_a_refused_address_is_retried(installation: Installation) -> None:
    alerts = replace(installation.settings.alerts, mail_to=(f"{OPERATOR},{CHIEF}",))
    installation.settings = replace(installation.settings, alerts=alerts)
    installation.inbox.refusals[CHIEF] = "450 mailbox busy"
    installation.serve_mail()
    await installation.round()
    await installation.round(minutes=5)
    assert (installation.inbox.recipients, installation.waiting()) == ([OPERATOR], 1)
    installation.inbox.refusals.clear()
    await installation.round(minutes=5)
    assert (installation.inbox.recipients, installation.waiting()) == ([OPERATOR, CHIEF], 0)


def test_the_test_message_reports_each_receiver(installation: Installation) -> None:
    reached = installation.call("alert", "test", "--json")
    assert reached.exit_code == 1  # the mail server is down
    rows = [json.loads(line) for line in reached.stdout.splitlines()]
    assert {(row["channel"], row["sent"]) for row in rows} == {("mail", False), ("webhook", True)}
    assert {row["code"] for row in rows} == {None, "alert.mail-unsent"}
    installation.serve_mail()
    assert installation.call("alert", "test").exit_code == 0
    assert installation.kinds(OPERATOR) == installation.kinds(CHIEF) == ["test"]
    told = installation.call("alert", "list", "--messages", "--json").stdout.splitlines()
    assert {json.loads(line)["kind"] for line in told} == {"test"}
    installation.settings = replace(installation.settings, alerts=AlertSettings())
    nobody = installation.call("alert", "test").exception
    assert isinstance(nobody, AxisError)
    assert nobody.code == "alert.nobody"
    unknown = installation.call("alert", "ack", "doctor.disk", "nowhere").exception
    assert isinstance(unknown, AxisError)
    assert unknown.code == "alert.unknown"


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"smtp_security": "ssl"}, "alert.settings"),
        ({"lang": "fr"}, "alert.settings"),
        ({"mail_to": ("a@b",), "smtp_host": ""}, "alert.settings"),
        ({"mail_to": ("a@b\r\nBcc: c@d",), "smtp_host": "mail"}, "alert.settings"),
        ({"webhooks": ("http://example.vn/",)}, "webhook.url"),
    ],
)
def test_settings_without_a_valid_receiver_are_refused(changes: dict[str, Any], code: str) -> None:
    with pytest.raises(AxisError) as refused:
        check_alert_settings(AlertSettings(**changes))
    assert refused.value.code == code


async def test_the_clock_runs_the_checks_periodically(
    tmp_path: Path, sqlite_engine: sa.Engine
) -> None:
    settings = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=sqlite_engine.url.render_as_string()),
        amqp=AmqpSettings(url=f"amqp://axis:x@127.0.0.1:{REFUSING}/"),
        doctor=PATIENT,
        alerts=AlertSettings(every_s=0.05),
    )
    prepare_installation(settings)
    clock = SchedulerProcess(sqlite_engine, settings, EntrySealer(b"k" * 32))
    stop = asyncio.Event()
    running = asyncio.create_task(clock.run(stop))
    try:
        async with asyncio.timeout(60):
            while not (found := _results(sqlite_engine)):
                await asyncio.sleep(0.05)
    finally:
        stop.set()
        await running
    assert found["clock"] == "good"  # `axis clock` runs the checks
    assert found["notary"] == "wrong"
    with transaction(sqlite_engine) as connection:
        codes = {alarm.code for alarm in select_alarms(connection)}
    assert {"doctor.process-away", "bus.unavailable"} <= codes


def _results(engine: sa.Engine) -> dict[str, str]:
    with transaction(engine) as connection:
        return {result.name: result.verdict for result in list_check_results(connection)}

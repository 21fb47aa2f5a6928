"""A full disk leads to one mail and one signed webhook call: none is lost, none is sent twice."""

from __future__ import annotations

import asyncio
import dataclasses
import json
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from email.utils import formatdate
from functools import partial
from itertools import product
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
from axis.operations.alerts import direct
from axis.operations.alerts.direct import MonitorWatchdog
from axis.operations.alerts.probes import probe_supporting_servers
from axis.operations.alerts.recipients import MAIL_RECORD
from axis.operations.alerts.send import check_alert_settings
from axis.operations.alerts.watch import HealthMonitor, send_test_alerts
from axis.operations.doctor import runner
from axis.operations.doctor.runner import run_checks
from axis.operations.doctor.values import get_problem_subject
from axis.sections import AlertSettings, ProxySettings
from axis.services.installation.alarms import list_alert_messages
from axis.services.installation.records import save_record
from axis.services.ledger.witness_monitor import run_witness_round
from axis.services.systems.webhooks.keys import read_webhook_key
from axis.services.systems.webhooks.notice import compute_webhook_key_id
from axis.settings import (
    AmqpSettings,
    ConsoleSettings,
    DatabaseSettings,
    NotarySettings,
    Settings,
    WebhookSenderSettings,
)
from axis.store.alarms import (
    count_pending_alerts,
    list_check_results,
    select_alarms,
    select_alert_messages,
)
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.scheduler.maintenance import MaintenanceJob
from axis.workers.scheduler.periodic import run_periodically
from axis.workers.scheduler.process import SchedulerProcess
from axis.workers.serve.prepare import prepare_installation
from cli import axis
from tests.support import webhook_endpoint
from tests.support.crl_server import site
from tests.support.mail_server import PASSWORD, USER, Inbox, mail_server
from tests.support.outgoing_proxy import run_proxy
from tests.support.portal import wait_until
from tests.support.ports import REFUSING, free_port
from tests.support.webhook_endpoint import Endpoint, endpoint_at
from tests.support.witness import SIGNER

__all__ = ["site"]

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


@pytest.mark.slow_after(4)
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


on_sqlite = pytest.mark.parametrize("engine", ["sqlite"], indirect=True)


def configure(installation: Installation, **changes: Any) -> None:
    alerts = replace(installation.settings.alerts, **changes)
    installation.settings = replace(installation.settings, alerts=alerts, doctor=PATIENT)


def diagnose(installation: Installation, check: str) -> set[tuple[str, str]]:
    (outcome,) = run_checks(replace(installation.settings, doctor=PATIENT), [check])
    return {(problem.code, get_problem_subject(problem)) for problem in outcome.troubles}


@on_sqlite
async def test_each_invalid_recipient_is_named_and_fails_alone(installation):
    valid, typos = installation.settings, ("it@", "@vn", "a@b..vn", "a b@c.vn", "", "a@b\nc", '"')
    webhooks = ("http://127.0.0.1/secret", "https://[", installation.endpoint.url)
    configure(installation, mail_to=(*typos, OPERATOR), escalate_to=("x",), webhooks=webhooks)
    configure(installation, mail_from="axis@")
    installation.serve_mail()
    await installation.round()
    await installation.round(minutes=3)
    assert (installation.inbox.recipients, len(installation.endpoint.notices)) == ([OPERATOR], 1)
    keys = "mail_to", "escalate_to", "webhooks", "mail_from"
    assert diagnose(installation, "alerts") == {("doctor.alert-setting", key) for key in keys}
    installation.settings = valid
    await installation.round(minutes=1)
    assert (diagnose(installation, "alerts"), installation.waiting()) == (set(), 0)


async def test_the_token_in_a_webhook_url_stays_out_of_the_database(installation):
    (url,) = installation.settings.alerts.webhooks
    engine, settings = installation.engine, installation.settings
    results = await asyncio.to_thread(send_test_alerts, engine, settings)
    assert [error for message, error in results if message.channel == "webhook"] == [None]
    assert url not in repr(stored := list_alert_messages(engine))
    with transaction(engine) as connection:  # as 1.1.0 has stored it
        connection.exec_driver_sql(
            f"update alert_message set target = '{url}' where channel = 'webhook'"
        )
    HealthMonitor(engine, settings, clock=lambda: datetime.now(UTC))._load_recipients()
    assert {m.target for m in list_alert_messages(engine)} == {m.target for m in stored}


@on_sqlite
async def test_an_unknown_encryption_sends_no_mail_but_still_calls_the_webhook(installation):
    configure(installation, smtp_security="ssl")
    results = await asyncio.to_thread(send_test_alerts, installation.engine, installation.settings)
    outcomes = {(message.channel, error and error.code) for message, error in results}
    assert outcomes == {("mail", "alert.settings"), ("webhook", None)}


@on_sqlite
async def test_a_check_that_stays_unknown_is_an_alert_and_keeps_its_findings(
    installation, monkeypatch
):
    found, released = threading.Event(), threading.Event()

    def hang(_, findings):
        findings.add(AxisError("doctor.slot-behind", slot="backup"))
        found.set()
        released.wait()

    check = dataclasses.replace(runner.CHECKS["disk"], look=hang, needs=())
    hurried = replace(installation.settings, doctor=replace(PATIENT, answer_s=0.01))
    with monkeypatch.context() as patch:
        patch.setattr(runner, "ALL_CHECKS", [check])
        monitor = HealthMonitor(installation.engine, hurried, clock=lambda: installation.now)
        for _ in range(3):
            await monitor.run_once()
            assert found.wait(60)
            installation.now += timedelta(minutes=2)
    released.set()
    await installation.round(installation.settings)
    sent = [(n["type"], a["code"]) for n in installation.endpoint.notices for a in n["alarms"]]
    codes = "doctor.no-answer", "doctor.slot-behind"
    assert sorted(sent) == list(product(["alert.over", "alert.raised"], codes))


@on_sqlite
async def test_the_heartbeat_stops_while_no_alert_gets_through(installation, site):
    configure(installation, heartbeat=f"{site.url}/ping", webhooks=())
    await installation.round()
    server = site.url.removeprefix("http://")
    assert diagnose(installation, "services") == {("alert.heartbeat-failed", server)}
    site.files["/ping"] = b"OK"
    await installation.round()
    assert diagnose(installation, "services") == set()
    await installation.round(minutes=3)  # the mail server is down
    assert diagnose(installation, "alerts") == {("doctor.alert-undelivered", "127.0.0.1")}
    assert len(site.requested) == 2
    installation.serve_mail()
    await installation.round(minutes=1)
    assert (len(site.requested), diagnose(installation, "alerts")) == (3, set())


@on_sqlite
@pytest.mark.parametrize("cause", ["store.unavailable", "alert.round-overdue"])
async def test_recipients_from_the_console_are_alerted_without_the_database(
    installation, monkeypatch, cause
):
    save_record(installation.engine, MAIL_RECORD, {"smtp_host": "127.0.0.1"})
    configure(installation, smtp_host="", every_s=0.04, settle_s=0)
    installation.serve_mail()
    await installation.round(installation.settings)
    watchdog = MonitorWatchdog(installation.settings)
    with watchdog.run():
        with monkeypatch.context() as patch:
            patch.setattr(direct, "_ROUND_PATIENCE_S", 0)
            watchdog.record_round(AxisError(cause) if cause == "store.unavailable" else None)
            await wait_until(lambda: installation.inbox.mails)
        watchdog.record_round()
        await wait_until(lambda: len(installation.inbox.mails + installation.endpoint.notices) > 3)
    assert installation.kinds(OPERATOR) == ["raised", "over"]
    (alarm,) = installation.endpoint.notices[0]["alarms"]
    assert (alarm["code"], alarm["facts"]["cause_code"]) == ("alert.monitor-stopped", cause)


@on_sqlite
async def test_a_failing_task_has_an_alarm_until_it_succeeds(installation):
    divisors = [0]

    async def work():
        return 1 / divisors[-1]

    def list_causes():
        with transaction(installation.engine) as connection:
            return [(alarm.code, alarm.facts["cause_code"]) for alarm in select_alarms(connection)]

    task = asyncio.create_task(
        run_periodically(installation.engine, lambda: installation.now, "sums", work, every_s=0.05)
    )
    await wait_until(lambda: list_causes() == [("doctor.task-failing", "alert.exception")])
    divisors.append(1)
    await wait_until(lambda: not list_causes())
    task.cancel()


@on_sqlite
async def test_an_alarm_from_a_clock_that_was_ahead_is_still_sent(installation):
    await installation.round(days=365)
    await installation.round(days=-365)
    assert len(installation.endpoint.notices) == 1


@on_sqlite
def test_a_proxy_is_blamed_only_for_its_own_failure(installation, site):
    def probe(proxy: str) -> set[str]:
        settings = Settings(
            proxy=ProxySettings(url=proxy),
            console=ConsoleSettings(openid_issuer=f"https://127.0.0.1:{REFUSING}"),
            notary=NotarySettings(tsa_url=site.url),
        )
        probe_supporting_servers(installation.engine, settings, installation.now)
        return {code for code, _ in diagnose(installation, "services")}

    assert probe(f"http://127.0.0.1:{REFUSING}") == {"doctor.proxy-unreachable"}
    with run_proxy() as proxy:
        assert probe(proxy.url) == probe("none") == {"doctor.openid-unreachable"}
        proxy.status = 503
        assert probe(proxy.url) == {"doctor.proxy-unreachable"}
        proxy.needs_password = True
        assert probe(proxy.url) == {"doctor.proxy-unreachable"}


@on_sqlite
def test_the_clock_is_compared_with_the_supporting_servers(installation, site):
    settings = Settings(notary=NotarySettings(tsa_url=site.url))
    for hours, codes in ((-7, {("clock.disagrees", "axis")}), (0, set())):
        date = formatdate(installation.now.timestamp() + hours * 3600, usegmt=True)
        site.server.RequestHandlerClass.date_time_string = lambda _, date=date: date
        probe_supporting_servers(installation.engine, settings, installation.now)
        assert diagnose(installation, "services") == codes


@on_sqlite
async def test_each_absent_server_has_one_alert_which_replaces_those_of_its_users(installation):
    url, engine = f"https://127.0.0.1:{REFUSING}", installation.engine
    configure(installation, webhooks=(url, installation.endpoint.url))
    installation.settings = settings = replace(
        installation.settings,
        notary=NotarySettings(tsa_url=url, witnesses=(f"{url} {SIGNER.verifier}",)),
        trust=replace(installation.settings.trust, crl_urls=(f"{url}/a.crl", f"{url}/b.crl")),
        portal=replace(installation.settings.portal, forward_url=url),
    )
    assert installation.call("system", "add", "eoffice").exit_code == 0
    sequence_pending_entries(engine, settings)
    run_witness_round(engine, settings, lambda: installation.now)
    assert diagnose(installation, "timestamps") == {("doctor.timestamps-failing", url[8:])}
    MaintenanceJob(engine=engine, settings=settings, clock=lambda: installation.now).run_round()
    probe_supporting_servers(engine, settings, installation.now)
    look = partial(run_checks, only=["timestamps", "alerts"])
    for _ in range(4):
        await HealthMonitor(engine, settings, clock=lambda: installation.now, look=look).run_once()
        installation.now += timedelta(minutes=3)
    assert sorted(a["code"] for n in installation.endpoint.notices for a in n["alarms"]) == [
        *("doctor.mail-unreachable", "doctor.portal-unreachable", "doctor.revocation-unreachable"),
        *("doctor.tsa-unreachable", "doctor.webhook-unreachable", "doctor.witness-unreachable"),
    ]

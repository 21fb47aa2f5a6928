"""Checks of the supporting services and of the recipients of alerts."""

from __future__ import annotations

from collections import defaultdict

from axis.addresses import get_server_name
from axis.errors import AxisError
from axis.operations.alerts.probes import PROBE_CODES
from axis.operations.alerts.recipients import list_latest_notifications, load_mail_settings
from axis.operations.alerts.targets import iter_setting_problems
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.operations.list_settings import iter_entry_problems
from axis.store.alarms import AlertMessage, select_alarms
from axis.store.checkpoints import find_last_timestamp
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log


def check_supporting_services(context: CheckContext, findings: CheckFindings) -> None:
    """Report the servers and the tasks that the scheduler has found to be failing."""
    codes = {*PROBE_CODES, "alert.heartbeat-failed", "doctor.task-failing"}
    with transaction(context.engine) as connection:
        for alarm in select_alarms(connection):
            if alarm.code in codes:
                findings.add(AxisError(alarm.code, place=None, **alarm.facts))


def check_alert_recipients(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the alert settings are valid, and that each recipient got its latest message."""
    settings = load_mail_settings(context.engine, context.settings).alerts
    for key, error in (invalid := list(iter_setting_problems(settings))):
        findings.add(AxisError("doctor.alert-setting", key=key, **error.describe_cause()))
    latest = list_latest_notifications(context.engine, context.settings, with_escalation=True)
    findings.note(recipients=len(latest), heartbeat="yes" if settings.heartbeat else "no")
    failed: dict[str, list[AlertMessage]] = defaultdict(list)
    reported = {error.code for _, error in invalid}
    for target, message in latest.items():
        if message and not message.sent_at and message.answer not in reported:
            failed[get_server_name(target) if "://" in target else settings.smtp_host] += [message]
    for host, messages in failed.items():
        names = ", ".join(m.target for m in messages if "://" not in m.target) or "webhook"
        reason = messages[0].answer
        findings.add(AxisError("doctor.alert-undelivered", host=host, names=names, reason=reason))


def check_list_settings(context: CheckContext, findings: CheckFindings) -> None:
    """Check that each entry of a list setting names something."""
    for problem in iter_entry_problems(context.settings, context.engine):
        findings.add(problem)


def check_timestamps(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the latest request to the timestamp authority has succeeded."""
    if not (url := context.settings.notary.tsa_url):
        return
    with transaction(context.engine) as connection:
        log = find_latest_log(connection)
        last = None if log is None else find_last_timestamp(connection, log)
    if last and last.token is None:
        host = get_server_name(url)
        findings.add(AxisError("doctor.timestamps-failing", host=host, reason=last.failure))

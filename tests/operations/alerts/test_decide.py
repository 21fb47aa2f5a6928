"""Alerts are due once, again after a day, escalated after an hour, and when the alarm ends."""

from __future__ import annotations

import tomllib
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from uuid import uuid4

import pytest

from axis.operations.alerts.compose import build_alert_mail, build_alert_messages
from axis.operations.alerts.decide import (
    CONSEQUENCES,
    STAGES,
    AlertDecision,
    AlertKind,
    decide_alerts,
)
from axis.sections import AlertSettings
from axis.store.alarms import AlarmRecord, AlertState, SilenceRule
from tests.support.paths import CHECKOUT

START = datetime(2026, 3, 2, 1, tzinfo=UTC)
SETTINGS = AlertSettings(
    mail_to=("a@example.vn",),
    escalate_to=("b@example.vn",),
    settle_s=120,
    escalate_after_s=3600,
    again_s=86400,
)
ALARM = AlarmRecord(
    code="doctor.disk",
    subject="/var/lib/axis",
    facts={},
    first_at=START,
    last_at=START,
    times=1,
    ended_at=None,
)


class Course:
    """Calls ``decide`` repeatedly, and keeps the state that it returns."""

    def __init__(self, settings: AlertSettings = SETTINGS) -> None:
        self.settings = settings
        self.cares: dict[tuple[str, str], AlertState] = {}

    def at(self, seconds: float, *alarms: AlarmRecord, silences: list[SilenceRule] | None = None):
        now = START + timedelta(seconds=seconds)
        decision: AlertDecision = decide_alerts(
            alarms, self.cares, silences or [], self.settings, now=now
        )
        for care in decision.cares:
            self.cares[care.code, care.subject] = care
        for key in decision.forgotten:
            del self.cares[key]
        return [kind for kind, told in decision.told.items() for _ in told]


def test_an_alarm_sends_one_alert_then_daily_escalated_and_final_ones() -> None:
    course = Course()
    assert course.at(0, ALARM) == []  # the alarm may end within seconds
    assert course.at(121, ALARM) == [AlertKind.RAISED]
    assert course.at(180, ALARM) == []
    assert course.at(121 + 3600, ALARM) == [AlertKind.ESCALATED]
    assert course.at(121 + 7200, ALARM) == []
    assert course.at(121 + 86400, ALARM) == [AlertKind.AGAIN]
    over = replace(ALARM, ended_at=START + timedelta(days=2))
    assert course.at(2 * 86400, over) == [AlertKind.OVER]
    assert course.at(2 * 86400 + 60, over) == []
    assert course.cares == {}


def test_an_alarm_that_ends_at_once_sends_no_alert() -> None:
    course = Course()
    assert course.at(0, ALARM) == []
    assert course.at(90, replace(ALARM, ended_at=START + timedelta(seconds=60))) == []
    again = replace(ALARM, first_at=START + timedelta(hours=1))
    assert course.at(3600, again) == []
    assert course.at(3600 + 121, again) == [AlertKind.RAISED]


def test_an_acknowledged_alarm_sends_no_alert_until_it_ends() -> None:
    course = Course()
    course.at(121, ALARM)
    key = (ALARM.code, ALARM.subject)
    course.cares[key] = replace(course.cares[key], acked_at=START, acked_by="hoa")
    assert course.at(7200, ALARM) == []
    assert course.at(3 * 86400, ALARM) == []
    # It comes back: the new occurrence is not acknowledged yet.
    back = replace(ALARM, first_at=START + timedelta(days=4))
    assert course.at(4 * 86400 + 121, back) == [AlertKind.RAISED]
    assert course.cares[key].acked_by is None


def test_a_silence_covers_only_its_time_and_its_alarms() -> None:
    course = Course()
    quiet = SilenceRule(
        id=uuid4(),
        code="doctor.*",
        subject="/var/*",
        until=START + timedelta(hours=2),
        made_at=START,
        made_by="hoa",
        why=None,
    )
    other = replace(ALARM, code="store.unavailable", subject="db-2")
    assert course.at(121, ALARM, other, silences=[quiet]) == [AlertKind.RAISED]
    assert course.at(7300, ALARM, other) == [AlertKind.RAISED, AlertKind.ESCALATED]


def test_nothing_is_escalated_without_an_address_for_it() -> None:
    course = Course(AlertSettings(mail_to=("a@example.vn",), settle_s=0))
    assert course.at(0, ALARM) == [AlertKind.RAISED]
    assert course.at(86000, ALARM) == []


def test_a_subject_adds_no_line_to_a_mail() -> None:
    told = replace(ALARM, subject="a\x1b[2J\u202e\nTHƯ KHÁC: ok\r\nBcc: x@example.vn")
    message = build_alert_messages(
        AlertKind.RAISED, [told], [("mail", "a@example.vn")], round_of="1", now=START
    )[0]
    mail = build_alert_mail(
        message, sender="axis@example.vn", name="x\nBcc: y@example.vn", lang="vi"
    )
    assert mail["Bcc"] is None
    lines = mail.get_content().splitlines()
    assert all(map(str.isprintable, lines))
    assert not any(line.startswith(("THƯ KHÁC", "Bcc")) for line in lines)


def test_a_consequence_is_sent_only_if_it_outlasts_its_cause_or_a_day() -> None:
    cause = replace(ALARM, code="doctor.disk-full")
    effect = replace(ALARM, code="doctor.peer-down", subject="vdxp")
    ended = replace(cause, ended_at=START + timedelta(seconds=600))
    course = Course()
    assert course.at(121, effect, cause) == [AlertKind.RAISED]
    assert course.at(610, effect, ended) == [AlertKind.OVER]
    assert course.at(700, effect, ended) == []
    assert course.at(721, effect, ended) == [AlertKind.RAISED]

    course = Course(AlertSettings(mail_to=SETTINGS.mail_to))
    assert course.at(121, effect, cause) == [AlertKind.RAISED]
    assert course.at(86400, effect, cause) == [AlertKind.RAISED]


def test_a_link_outage_hides_nothing_about_other_systems() -> None:
    cause = replace(ALARM, code="doctor.peer-down", subject="vdxp")
    own, other = (replace(cause, code="doctor.system-quiet", subject=s) for s in ("vdxp", "xa"))
    course = Course()
    course.at(121, cause, own, other)
    assert set(course.cares) == {(alarm.code, alarm.subject) for alarm in (cause, other)}


def test_an_expired_revocation_list_does_not_hide_a_revoked_certificate() -> None:
    cause = replace(ALARM, code="doctor.list-ended", subject="CN=CA")
    unchecked, revoked = (
        replace(ALARM, code="doctor.path-invalid", subject=f"certificate.{problem} CA")
        for problem in ("revocation-old-list", "revoked")
    )
    course = Course()
    course.at(121, cause, unchecked, revoked, replace(ALARM, code="doctor.packages-unjudged"))
    assert set(course.cares) == {(alarm.code, alarm.subject) for alarm in (cause, revoked)}


@pytest.mark.parametrize(
    ("first", "second", "is_worse"),
    [
        ("disk /srv", "disk-full /srv", True),
        ("disk /srv", "disk-full /var", False),
        ("disk-full /srv", "disk /srv", False),
        ("list-stale CN=CA", "list-ended CN=CA", True),
        ("certificate-ends chain.pem 60 d", "certificate-ends chain.pem 30 d", True),
        ("certificate-ends chain.pem 30 d", "certificate-ends chain.pem 60 d", False),
        ("certificate-ends chain.pem 30 d", "certificate-urgent chain.pem 7 d", True),
        ("certificate-urgent chain.pem 7 d", "tls-expired chain.pem 0 d", True),
        ("token-ends a1 30 d", "token-ends a1 7 d", True),
        ("token-ends a1 30 d", "token-ends b2 7 d", False),
        ("system-unreached xa", "urgent-waiting xa", True),
    ],
)
def test_a_problem_that_gets_worse_is_not_reported_as_resolved(first, second, is_worse) -> None:
    before, after = (
        replace(ALARM, code=f"doctor.{code}", subject=subject)
        for code, subject in (first.split(" ", 1), second.split(" ", 1))
    )
    course, end = Course(), START + timedelta(seconds=200)
    assert course.at(121, before) == [AlertKind.RAISED]
    before = replace(before, ended_at=end)
    kinds = course.at(400, before, after)
    assert AlertKind.RAISED in kinds
    assert (AlertKind.OVER not in kinds) == is_worse
    assert course.at(500, before, replace(after, ended_at=end)) == [AlertKind.OVER] * (1 + is_worse)
    assert not course.cares


def test_causes_and_consequences_are_error_codes() -> None:
    codes = tomllib.loads((CHECKOUT / "axis/errors.toml").read_text("utf-8"))
    assert set(CONSEQUENCES).union(*CONSEQUENCES.values(), *STAGES) <= set(codes)

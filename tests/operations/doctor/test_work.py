"""Checks find stalled deliveries, silent systems, expiring certificates and an unsigned ledger."""

from __future__ import annotations

import json
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import uuid4

import pytest
import sqlalchemy as sa
from msgspec import structs
from msgspec.structs import replace

from axis.broker.notices import IntakeNotice
from axis.delivery.transport.backoff import NotificationHealth
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.reach import LastSystemActivity
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.ledger.note import COSIGNATURE, VerifierKey
from axis.operations.doctor.runner import run_checks
from axis.operations.doctor.traffic import compute_working_time, find_unusual_silence
from axis.operations.doctor.trust import check_paths
from axis.operations.doctor.values import CheckContext, CheckFindings, CheckStatus
from axis.sections import DoctorSettings
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import has_signing_key
from axis.services.systems.policies import set_signature_policy
from axis.settings import NotarySettings
from axis.store import ledger
from axis.store.access import insert_token
from axis.store.checks import list_recent_send_times
from axis.store.engine import transaction
from axis.store.lock import hold_role_lock, is_role_lock_held
from axis.store.pending_packages import insert_pending_packages, mark_packages_set_aside
from axis.store.systems import save_last_requests, save_queue_health
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.trust.access.values import CredentialValidity, StoredToken
from axis.trust.pki import write_crls
from axis.trust.values import SignaturePolicy
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.notary.term import ActiveNotary
from tests.operations.doctor.conftest import answer_of, codes, now
from tests.support.commands import call
from tests.support.installation import Installation
from tests.support.ledger import sealed
from tests.support.ports import REFUSING

UNCONNECTED = "000.09.09.H41"
MONDAY = datetime(2026, 3, 2, 1, tzinfo=UTC)  # 8:00 in Hà Nội


def insert_deliveries(axis, at, *deliveries):
    """Store a package with a delivery for each tuple of system, state and reason."""
    package = {"id": uuid4(), "system_id": "vpcp", "digest": b"d" * 32, "size_bytes": 1}
    package |= {"door": "test", "received_at": at, "decided_at": at, "accepted": True}
    common = {"package_id": package["id"], "office_id": "o", "lane": "normal", "routed_at": at}
    with transaction(axis.engine) as connection:
        connection.execute(sa.insert(PACKAGE).values(package))
        for position, (system_id, state, reason) in enumerate(deliveries):
            row = {"id": uuid4(), "position": position, "address": "ab"[position], "state": state}
            row |= {"system_id": system_id, "held_reason": reason, "last_entry": uuid4()}
            connection.execute(sa.insert(DELIVERY).values(common | row))


def test_offices_without_a_connected_system_are_named(axis: Installation) -> None:
    found = answer_of(axis.settings, "offices")
    assert found.verdict is CheckStatus.REMARK
    (trouble,) = found.troubles
    assert (trouble.code, trouble.facts["count"]) == ("doctor.offices-unconnected", 1)
    assert UNCONNECTED in str(trouble.facts["names"])
    (listed,) = map(
        json.loads, call(axis, "office", "list", "--unconnected", "--json").stdout.splitlines()
    )
    assert listed["code"] == UNCONNECTED


def test_systems_that_answer_no_connection_check_are_found_in_working_hours(
    axis: Installation,
) -> None:
    last = LastSystemActivity(at=MONDAY, door="rest", answers_checks=True, answered_at=MONDAY)
    with transaction(axis.engine) as connection:
        save_last_requests(connection, {"khac": last, "nobody": last})
    soon, late = MONDAY + timedelta(minutes=30), MONDAY + timedelta(hours=15)
    assert codes(axis.settings, "systems", now=lambda: soon) == []
    answer = answer_of(axis.settings, "systems", now=lambda: late)
    _, trouble = answer.troubles
    assert trouble.code == "doctor.system-unreached"
    assert trouble.facts == {"system": "khac", "name": "khac", "hours": 9, "offices": 3}
    assert answer.facts["silent_offices"] == 3


def test_a_system_that_leaves_documents_unfetched_is_reported_once(axis: Installation) -> None:
    insert_deliveries(axis, now(), ("khac", "routed", None))
    late = now() + timedelta(days=9)
    assert codes(axis.settings, "systems") == []
    found = codes(axis.settings, "systems", now=lambda: late)
    assert found == ["doctor.system-unreached", "doctor.systems-disconnected"]
    with transaction(axis.engine) as connection:
        save_last_requests(connection, {"khac": LastSystemActivity(at=late, door="rest")})
    assert codes(axis.settings, "systems", now=lambda: late) == ["doctor.system-not-fetching"]


def test_disconnected_systems_are_reported_on_a_weekend(axis: Installation) -> None:
    saturday = MONDAY + timedelta(days=5)
    last = LastSystemActivity(at=saturday, door="rest", answers_checks=True, answered_at=saturday)
    for system_id, code, verdict in (
        ("vpcp", "doctor.systems-disconnected", CheckStatus.REMARK),
        ("khac", "doctor.most-disconnected", CheckStatus.WARNING),
    ):
        with transaction(axis.engine) as connection:
            save_last_requests(connection, {system_id: last})
        answer = answer_of(axis.settings, "systems", now=lambda: saturday + timedelta(hours=2))
        assert ([trouble.code for trouble in answer.troubles], answer.verdict) == ([code], verdict)


@pytest.mark.parametrize(("earlier_days", "reported"), [(0, []), (2, ["vpcp"])])
def test_a_system_keeps_its_alert_while_most_others_are_disconnected(
    axis: Installation, earlier_days: int, reported: list[str]
) -> None:
    friday = MONDAY + timedelta(days=4)
    for system_id, at in (("vpcp", friday - timedelta(days=earlier_days)), ("khac", friday)):
        last = LastSystemActivity(at=at, door="rest", answers_checks=True, answered_at=at)
        with transaction(axis.engine) as connection:
            save_last_requests(connection, {system_id: last})
    found = answer_of(axis.settings, "systems", now=lambda: friday + timedelta(days=1)).troubles
    assert "doctor.most-disconnected" in [problem.code for problem in found]
    assert [p.facts["system"] for p in found if p.code == "doctor.system-unreached"] == reported


def test_a_permission_for_weak_signatures_is_reported_before_it_ends(axis: Installation) -> None:
    def find(policy, days_left):
        until = now() + timedelta(days=days_left)
        set_signature_policy(axis.engine, "vpcp", policy, until=until, reason="cũ", now=now())
        return codes(axis.settings, "weak-signatures")

    assert codes(axis.settings, "weak-signatures") == []
    for policy in SignaturePolicy:
        ending = [] if policy is SignaturePolicy.STRICT else ["doctor.policy-ends"]
        assert [find(policy, days) for days in (31, 29, -1, -31)] == [[], ending, ending, []]


def test_expiring_certificates_and_revocation_lists_are_found_in_time(axis: Installation) -> None:
    settings = axis.settings
    folder = settings.path("certs")
    assert codes(settings, "revocation") == []
    assert codes(settings, "certificates") == []

    def later(days: float):
        return lambda: now() + timedelta(days=days)

    with transaction(axis.engine) as connection:
        end = connection.scalar(sa.text("select min(not_after) from certificate"))
    end = end if isinstance(end, datetime) else datetime.fromtimestamp(end / 1e6, UTC)
    left = (end - now()).days
    assert codes(settings, "certificates", now=later(left - 40)) == ["doctor.certificate-ends"]
    (outcome,) = run_checks(settings, ["certificates"], now=later(left - 40))
    assert outcome.troubles[0].facts["problem"] == "doctor.office-certificate"
    with transaction(axis.engine) as connection:
        term = CredentialValidity(created_at=now(), expires_at=end)
        insert_token(
            connection,
            StoredToken(
                id="t",
                system_id="vpcp",
                digest=bytes(32),
                scopes=frozenset(),
                term=term,
                note="",
                created_by="x",
            ),
        )
    assert codes(settings, "tokens") == []
    assert codes(settings, "tokens", now=later(left - 40)) == ["doctor.token-ends"]
    urgent = codes(settings, "certificates", now=later(left - 3))
    assert "doctor.certificate-urgent" in urgent
    gateway = structs.replace(settings.gateway, tls_certificate=str(next(folder.glob("anchors/*"))))
    expired = codes(structs.replace(settings, gateway=gateway), "certificates", now=later(365 * 40))
    assert expired.count("doctor.tls-expired") == 1
    write_crls(folder, now=now(), days=30)
    assert codes(settings, "revocation", now=later(29.8)) == ["doctor.list-stale"]
    assert codes(settings, "revocation", now=later(31)) == ["doctor.list-ended"]
    for path in settings.path(settings.trust.crls).glob("issuing*"):
        path.unlink()
    assert codes(settings, "revocation") == ["doctor.list-absent"]


def test_unusable_trust_files_and_invalid_paths_are_found(axis: Installation) -> None:
    settings = axis.settings
    assert (codes(settings, "trust-files"), codes(settings, "paths")) == ([], [])
    issuing = settings.path(settings.trust.intermediates) / "issuing.pem"
    issuing.write_bytes(issuing.read_bytes()[:300])
    unreadable, foreign_list = answer_of(settings, "trust-files").troubles
    assert (unreadable.code, unreadable.facts["path"]) == (
        "certificate.file-unreadable",
        str(issuing),
    )
    assert foreign_list.code == "certificate.file-unusable"
    (trouble,) = answer_of(settings, "paths").troubles
    assert (trouble.code, trouble.facts["count"]) == ("doctor.path-invalid", 4)
    assert trouble.facts["cause_code"] == "certificate.no-issuer"
    assert trouble.facts["cause_vi"] in trouble.refusal.text("vi")


def test_paths_that_the_time_does_not_suffice_for_are_counted(axis: Installation) -> None:
    findings, hurried = CheckFindings(), replace(axis.settings, doctor=DoctorSettings(answer_s=0))
    check_paths(CheckContext(hurried, axis.engine, now), findings)
    (trouble,) = findings.troubles
    assert (trouble.code, trouble.facts) == ("doctor.paths-unchecked", {"checked": 1, "total": 4})


def test_parked_and_unannounced_deliveries_are_found(axis: Installation) -> None:
    assert codes(axis.settings, "deliveries") == []
    at = now() - timedelta(hours=3)
    insert_deliveries(axis, at, ("nghean", "routed", None), ("khac", "parked", "not-confirmed"))
    answer = answer_of(axis.settings, "deliveries")
    assert {trouble.code for trouble in answer.troubles} == {
        "doctor.parked-deliveries",
        "doctor.untold",
    }
    assert answer.facts["parked"] == 1


def test_packages_without_a_verdict_are_found(axis: Installation) -> None:
    assert codes(axis.settings, "packages") == []
    notices = [
        IntakeNotice(
            package_id=uuid4(),
            system_id="vpcp",
            digest="00" * 32,
            size_bytes=1,
            door="test",
            received_at=now() - timedelta(minutes=minutes),
        )
        for minutes in (1, 20, 30)
    ]
    with transaction(axis.engine) as connection:
        insert_pending_packages(connection, notices[:1])
    assert codes(axis.settings, "packages") == []
    with transaction(axis.engine) as connection:
        insert_pending_packages(connection, notices)
        mark_packages_set_aside(connection, [(notices[2], "KeyError")], at=now())
    answer = answer_of(axis.settings, "packages")
    assert {trouble.code: trouble.facts["count"] for trouble in answer.troubles} == {
        "doctor.packages-set-aside": 1,
        "doctor.packages-unjudged": 2,
    }


def test_a_system_that_refuses_notifications_or_is_silent_is_found(axis: Installation) -> None:
    with transaction(axis.engine) as connection:
        failure = AxisError("webhook.failed", url="u", reason="HTTP 500", timeout_s=1)
        health = NotificationHealth(failures=7, next_try_at=now(), opened_at=None)
        save_queue_health(connection, "nghean", health, str(failure.facts["reason"]))
        connection.execute(
            sa.insert(PACKAGE),
            [
                {
                    "id": uuid4(),
                    "system_id": "vpcp",
                    "digest": number.to_bytes(32),
                    "size_bytes": 1,
                    "door": "test",
                    "received_at": MONDAY + timedelta(minutes=5 * number),
                    "decided_at": MONDAY + timedelta(minutes=5 * number),
                    "accepted": True,
                }
                for number in range(40)
            ],
        )
    friday = MONDAY + timedelta(days=4)
    found = answer_of(axis.settings, "systems", now=lambda: friday)
    assert {(trouble.code, trouble.facts["system"]) for trouble in found.troubles} == {
        ("doctor.system-failing", "nghean"),
        ("doctor.system-quiet", "vpcp"),
    }
    same_day = answer_of(axis.settings, "systems", now=lambda: MONDAY + timedelta(hours=5))
    assert {trouble.code for trouble in same_day.troubles} == {"doctor.system-failing"}
    with transaction(axis.engine) as connection:  # only an idle system's history is read
        sent = list_recent_send_times(connection, most=30, is_idle=lambda _: False)
        assert (sent["vpcp"], sent["nghean"]) == ([MONDAY + timedelta(minutes=5 * 39)], [])
        assert len(list_recent_send_times(connection, most=30)["vpcp"]) == 30


def test_silence_is_counted_in_working_hours_against_the_usual_one() -> None:
    days = WorkdayCalendar()
    assert compute_working_time(MONDAY, MONDAY + timedelta(hours=2), days) == timedelta(hours=2)
    friday_evening = MONDAY + timedelta(days=4, hours=8)  # 16:00
    next_monday = MONDAY + timedelta(days=7)
    assert compute_working_time(friday_evening, next_monday, days) == timedelta(hours=1, minutes=30)
    sent = [MONDAY + timedelta(minutes=30 * step) for step in range(10, -1, -1)]
    least = timedelta(hours=4)
    # too few packages
    assert find_unusual_silence(sent, next_monday, factor=3, least=least, days=days) is None
    sent = [MONDAY + timedelta(minutes=10 * step) for step in range(30, -1, -1)]
    assert (
        find_unusual_silence(sent, sent[0] + timedelta(hours=2), factor=3, least=least, days=days)
        is None
    )
    found = find_unusual_silence(sent, next_monday, factor=3, least=least, days=days)
    assert found is not None
    assert found[1] == timedelta(minutes=10)


def test_a_missing_or_late_notary_and_late_witnesses_are_found(
    axis: Installation,
) -> None:
    settings = axis.settings
    create_notary_key(settings.path(settings.notary.key))
    assert has_signing_key(settings)
    assert codes(settings, "notary") == ["doctor.process-away"]
    assert not is_role_lock_held(axis.engine, "notary")
    with hold_role_lock(axis.engine):
        assert is_role_lock_held(axis.engine, "notary")
        assert codes(settings, "notary") == []
        with transaction(axis.engine) as connection:
            ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), 5))
        soon = lambda: now() + timedelta(days=365 * 30)  # noqa: E731
        answer = answer_of(settings, "notary", now=soon)
        assert [trouble.code for trouble in answer.troubles] == ["doctor.notary-behind"]
        assert answer.facts["unsigned"] == 5
    sequence_pending_entries(axis.engine, settings)
    with hold_role_lock(axis.engine):
        assert codes(settings, "notary", now=soon) == []
        with transaction(axis.engine) as connection:
            ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), 7)[5:])
        notary = ActiveNotary(axis.engine, settings, holder="test", now=now, elapsed=time.monotonic)
        notary.run_round(publish=False)
        assert codes(settings, "notary") == []
        assert codes(settings, "notary", now=soon) == ["ledger.folder-behind"]
        notary.run_round()
        assert codes(settings, "notary", now=soon) == []

    key = VerifierKey(name="w.example", kind=COSIGNATURE, public=b"w" * 32)
    witness = f"http://127.0.0.1:{REFUSING} {key}"
    Path(settings.home, "seen.split.json").write_text("{}")
    assert "doctor.split-view" in codes(settings, "witnesses")
    asked = NotarySettings(witnesses=(witness,), witness_quorum=1, witness_within_s=1)
    assert codes(replace(settings, notary=asked), "witnesses", now=soon) == [
        "doctor.split-view",
        "doctor.witness-late",
        "notary.cosigners-overdue",
    ]

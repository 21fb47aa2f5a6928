"""Enrolling and renewing at the axis, with the requests that an agent really makes."""

from __future__ import annotations

import base64
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import pairwise
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from adapters.agent import enrollment
from axis.directory.errors import DirectoryRefusedError
from axis.directory.importing import plan_office_import
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.systems import plan_system_registration
from axis.directory.values import ReceiveMethod, SuccessionKind, to_micros
from axis.errors import AxisError
from axis.operations.doctor.authority import check_authority
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.offices.changes import (
    apply_reorganisation_plan,
    reorganise_offices,
    revert_directory_change,
)
from axis.services.systems.credentials import revoke_token
from axis.services.systems.enrollment.renewal import (
    TOKEN_OVERLAP,
    RenewedCredentials,
    renew_credentials,
)
from axis.services.systems.enrollment.request import (
    VerifiedEnrollmentRequest,
    compute_key_fingerprint,
    verify_enrollment_request,
)
from axis.services.systems.enrollment.steps import (
    IssuedCredentials,
    approve_enrollment,
    list_other_active_enrollments,
    offer_enrollment,
    reject_enrollment,
    submit_enrollment_request,
)
from axis.services.systems.registry import assign_offices
from axis.settings import Settings
from axis.store.access import find_token, mark_token_revoked, revoke_system_tokens, select_tokens
from axis.store.directory_changes import insert_connected_system, update_directory
from axis.store.engine import transaction
from axis.store.enrollment import EnrollmentRecord
from axis.trust.access.tokens import parse_token
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.pki import certify_public_key, init_authority, renew_certificate
from axis.trust.sign import create_signer

OFFICES = """\
code,name,level,parent_code
H49.12,UBND xã Một,commune,
H49-12,UBND xã Hai,commune,
"""


class Office:
    """An office's agent and the axis, without a network between them."""

    def __init__(self, engine: sa.Engine, home: Path) -> None:
        self.engine, self.home = engine, home
        self.now = datetime.now(UTC).replace(microsecond=0)
        self.key = enrollment._load_or_create_key(home / "office.key")
        self.token = enrollment.load_or_create_token(home / "token")
        init_authority(home / "ca", now=self.now)
        update_directory(
            engine,
            lambda empty: plan_office_import(
                empty, OFFICES.encode(), self.now, source="offices.csv"
            ),
            kind="import",
            by="test",
            at=self.now,
        )
        self.code = offer_enrollment(
            engine, office_code="H49.12", system_id="xa", by="test", now=self.now, days=7
        )
        self.bundle = enrollment.AgentEnrollmentBundle(
            url="https://axis", office="H49.12", code=self.code.text, log_key=""
        )

    def ask(
        self, token: str | None = None, *, old: bool = False
    ) -> EnrollmentRecord | IssuedCredentials:
        asking = enrollment._build_request_with_csr(self.key, self.bundle, token or self.token)
        if old:  # the form of agents of earlier versions
            proof = enrollment._UncertifiedKey(self.key).sign_bytes(
                f"axis enrolment v1\n{self.code.text}\n{asking['at']}\n".encode()
            )
            asking |= {"proof": base64.b64encode(proof).decode(), "token_sha256": ""}
        return submit_enrollment_request(
            self.engine, self.code.text, self._reading(asking), now=self.now, token_days=365
        )

    def approve(self) -> EnrollmentRecord:
        asked = self.ask()
        assert isinstance(asked, EnrollmentRecord)
        return approve_enrollment(
            self.engine,
            self.code.id,
            fingerprint=compute_key_fingerprint(asked.spki or b""),
            certify=lambda one: certify_public_key(
                self.home / "ca", one.spki or b"", name="x", now=self.now
            ),
            by="test",
            now=self.now,
        )

    def renew(self, token: str, following: str, certificate: Certificate) -> RenewedCredentials:
        asking = enrollment.build_request_with_certificate(
            token, create_signer(self.key, certificate), following
        )
        return renew_credentials(
            self.engine,
            token,
            self._reading(asking),
            now=self.now,
            token_days=365,
            certify=lambda one, name: renew_certificate(
                self.home / "ca", one, name=name, now=self.now
            ),
        )

    def holds(self, token: str) -> bool:
        with transaction(self.engine) as connection:
            found = find_token(connection, parse_token(token).id)
        return found is not None and found.term.holds(self.now)

    def _reading(self, asking: dict[str, str]) -> Callable[[], VerifiedEnrollmentRequest]:
        given = {"request": None, "certificate": None} | asking
        made = datetime.fromisoformat(asking["at"])
        return lambda: verify_enrollment_request(**given, now=made)


@pytest.fixture
def office(sqlite_engine: sa.Engine, tmp_path: Path) -> Office:
    return Office(sqlite_engine, tmp_path)


def code_of(call: Callable[[], object]) -> str:
    with pytest.raises(AxisError) as caught:
        call()
    return caught.value.code


def merge(office: Office, into: SuccessorOffice, system: str = "") -> None:
    act = OfficeReorganisation(
        kind=SuccessionKind.MERGE,
        old=("H49.12",),
        at=to_micros(office.now + timedelta(days=1)),
        legal_basis="NQ 1",
        new=(into,),
        system=system,
    )
    reorganise_offices(office.engine, act, by="test", now=office.now)


def test_a_successor_cannot_inherit_an_agent_unless_it_keeps_the_code(office: Office) -> None:
    office.approve()
    new, day = SuccessorOffice(code="H49.20", name="UBND xã Mới"), office.now + timedelta(days=2)
    row = f"merge,H49.12,H49.20=UBND xã Mới,{day:%Y-%m-%d},NQ 1"
    plan = f"kind,from,to,effective,legal_basis\n{row}\n".encode()
    for change in (
        lambda: merge(office, new),
        lambda: merge(office, new, "xa"),
        lambda: merge(office, SuccessorOffice(code="H49-12")),
        lambda: apply_reorganisation_plan(office.engine, plan, source="", by="t", now=office.now),
    ):
        with pytest.raises(DirectoryRefusedError) as refused:
            change()
        assert [problem.code for problem in refused.value.problems] == ["directory.agent-system"]
    merge(office, SuccessorOffice(code="H49.12", name="UBND xã Mới"))


def assign(office: Office, system: str, code: str, start: datetime | None = None) -> int:
    return assign_offices(office.engine, system, [code], start=start, by="t", now=office.now)[1]


def add_systems(office: Office, *systems: str) -> None:
    for system in systems:
        plan = partial(
            plan_system_registration,
            system_id=system,
            name=system,
            receives_by=ReceiveMethod.POLL,
            connected=True,
        )
        update_directory(office.engine, plan, kind="system", by="test", at=office.now)


def test_an_agent_gets_no_second_office_until_its_enrollment_is_rejected(office: Office) -> None:
    office.approve()
    add_systems(office, "other")
    later = office.now + timedelta(days=9)
    assert code_of(lambda: assign(office, "xa", "H49-12")) == "directory.agent-system"
    assign(office, "other", "H49.12")
    assert code_of(lambda: assign(office, "xa", "H49-12", later)) == "directory.agent-system"
    assign(office, "xa", "H49.12", later)  # its own office may return
    reject_enrollment(office.engine, office.code.id, why="eOffice", by="test", now=office.now)
    assign(office, "xa", "H49-12")


def test_the_doctor_reports_a_second_office_from_an_earlier_release(office, monkeypatch) -> None:
    office.approve()
    monkeypatch.setattr("axis.store.directory_changes.select_agent_systems", lambda *_: {})
    assign(office, "xa", "H49-12")
    check_authority(
        CheckContext(Settings(), office.engine, lambda: office.now), found := CheckFindings()
    )
    assert [(each.code, each.facts["code"]) for each in found.troubles] == [
        ("doctor.agent-system", "H49-12")
    ]


@pytest.mark.parametrize("is_closed", [False, True])
def test_a_reversal_cannot_return_an_office_to_a_system_that_is_now_an_agent(office, is_closed):
    add_systems(office, "xa", "other")
    assign(office, "xa", "H49.12")
    assign(office, "xa", "H49-12")
    if is_closed:
        act = OfficeReorganisation(
            kind=SuccessionKind.MERGE,
            old=("H49-12",),
            at=to_micros(office.now),
            legal_basis="NQ 1",
            new=(SuccessorOffice(code="H49.20", name="UBND xã Mới"),),
            system="other",
        )
        _, version = reorganise_offices(office.engine, act, by="test", now=office.now)
    else:
        version = assign(office, "other", "H49-12")
    office.approve()
    revert = partial(revert_directory_change, by="test", at=office.now, basis="mistake")
    assert code_of(lambda: revert(office.engine, version)) == "directory.agent-system"


def test_a_system_that_will_get_a_second_office_cannot_become_an_agent(office: Office) -> None:
    add_systems(office, "xa")
    assign(office, "xa", "H49.12")
    assign(office, "xa", "H49-12", office.now + timedelta(days=9))
    assert code_of(office.approve) == "enrollment.system"


def test_calls_that_overtake_each_other_mean_the_same_token(office: Office) -> None:
    office.approve()
    for _ in range(3):  # whichever the agent hears of, and in whatever order
        collected = office.ask()
        assert isinstance(collected, IssuedCredentials)
        assert not collected.token
    assert office.holds(office.token)
    with transaction(office.engine) as connection:
        assert len(select_tokens(connection)) == 1
    # An agent of an earlier version is given a token, as before.
    old = office.ask(old=True)
    assert isinstance(old, IssuedCredentials)
    assert office.holds(old.token)
    assert not office.holds(office.token)


def test_a_token_that_somebody_revoked_cannot_be_had_again(office: Office) -> None:
    office.approve()
    office.ask()
    with transaction(office.engine) as connection:
        assert mark_token_revoked(connection, parse_token(office.token).id, at=office.now)
    thief = enrollment.load_or_create_token(office.home / "another")
    for call in (office.ask, lambda: office.ask(thief), lambda: office.ask(old=True)):
        assert code_of(call) == "enrollment.ended"


def test_an_enrolment_can_be_rejected_in_every_state(office: Office) -> None:
    def say_no() -> Certificate | None:
        return reject_enrollment(
            office.engine, office.code.id, why="mất máy", by="test", now=office.now
        )

    office.approve()
    office.ask()
    certificate = say_no()
    assert certificate is not None  # which the operator is told to revoke
    assert not office.holds(office.token)
    assert code_of(office.ask) == "enrollment.rejected"
    assert say_no() is None


def test_whoever_approves_is_told_of_an_earlier_agent(office: Office) -> None:
    first = office.approve()
    assert list_other_active_enrollments(office.engine, first, now=office.now) == []
    office.ask()
    code = offer_enrollment(
        office.engine, office_code="H49.12", system_id="xa", by="test", now=office.now, days=7
    )
    second = replace(first, id=code.id)
    (earlier,) = list_other_active_enrollments(office.engine, second, now=office.now)
    assert earlier.id == first.id
    reject_enrollment(office.engine, earlier.id, why="thay máy", by="test", now=office.now)
    assert list_other_active_enrollments(office.engine, second, now=office.now) == []


def test_an_approved_office_has_time_to_collect(office: Office) -> None:
    office.ask()
    office.now += timedelta(days=6)
    office.approve()
    office.now += timedelta(days=6)  # the code alone would have ended
    assert isinstance(office.ask(), IssuedCredentials)
    office.now += timedelta(days=2)
    assert code_of(office.ask) == "enrollment.unknown"


def test_an_agent_is_not_let_into_the_system_of_another_office(office: Office) -> None:
    office.ask()
    by_poll = {"receives_by": ReceiveMethod.POLL, "by": "test", "at": office.now}
    insert_connected_system(office.engine, "xa", ["H49-12"], name="another commune's", **by_poll)
    assert code_of(office.approve) == "enrollment.system"
    with pytest.raises(AxisError) as caught:
        offer_enrollment(
            office.engine, office_code="H49.12", system_id="xa", by="x", now=office.now, days=7
        )
    assert caught.value.facts["office"] == "H49-12"


def test_an_agent_does_not_get_what_another_office_left_in_a_system(office: Office) -> None:
    office.ask()
    by_poll = {"receives_by": ReceiveMethod.POLL, "by": "test", "at": office.now}
    insert_connected_system(office.engine, "xa", ["H49-12"], name="another commune's", **by_poll)
    office.now += timedelta(days=1)
    insert_connected_system(office.engine, "new", [], name="its next one", **by_poll)
    assign_offices(office.engine, "new", ["H49-12"], start=office.now, by="test", now=office.now)
    office.now += timedelta(days=1)
    assert code_of(office.approve) == "enrollment.system"
    # Once the axis delivers the office's documents to that system anyway, nothing is in the way.
    assign_offices(office.engine, "xa", ["H49.12"], start=None, by="test", now=office.now)
    assert office.approve().system_id == "xa"


def test_a_token_and_a_certificate_are_renewed_before_they_end(office: Office) -> None:
    office.approve()
    collected = office.ask()
    assert isinstance(collected, IssuedCredentials)
    first = parse_der_certificate(collected.certificate_der)
    following = enrollment.load_or_create_token(office.home / "next")
    assert office.renew(office.token, following, first) == RenewedCredentials(False, first)
    # 1. In time, and as often as the answer is lost.
    office.now += timedelta(days=300)
    for _ in range(2):
        assert office.renew(office.token, following, first) == RenewedCredentials(True, first)
    assert office.holds(office.token)
    assert office.holds(following)
    office.now += TOKEN_OVERLAP
    assert not office.holds(office.token)
    assert office.renew(following, following, first).is_new  # the answer was lost for an hour
    # 2. The certificate, by the authority that issued it.
    office.now += timedelta(days=200)
    last = enrollment.load_or_create_token(office.home / "last")
    renewed = office.renew(following, last, first)
    assert renewed.certificate.not_after > first.not_after
    assert renewed.certificate.spki_sha256 == first.spki_sha256
    # 3. Not after somebody set an end to it or said no, and not for another key.
    with transaction(office.engine) as connection:
        revoke_system_tokens(connection, "xa", at=office.now + timedelta(days=14))
    assert code_of(lambda: office.renew(following, last, first)) == "enrollment.ended"
    own, office.key = office.key, enrollment._load_or_create_key(office.home / "other.key")
    public = office.key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    thiefs = certify_public_key(office.home / "ca", public, name="x", now=office.now)
    assert code_of(lambda: office.renew(following, last, thiefs)) == "enrollment.used"
    office.key = own
    reject_enrollment(office.engine, office.code.id, why="mất máy", by="test", now=office.now)
    assert code_of(lambda: office.renew(following, last, first)) == "access.expired"


def test_a_token_that_was_just_renewed_is_revoked_with_its_successor(office: Office) -> None:
    office.approve()
    collected = office.ask()
    assert isinstance(collected, IssuedCredentials)
    first = parse_der_certificate(collected.certificate_der)
    tokens = [
        office.token,
        *(enrollment.load_or_create_token(office.home / name) for name in ("next", "last")),
    ]
    for present, following in pairwise(tokens):
        office.now += timedelta(days=300)
        assert office.renew(present, following, first).is_new
    former = parse_token(tokens[0]).id
    assert not revoke_token(office.engine, former, office.now)  # it ended long ago
    assert office.holds(tokens[2])
    assert revoke_token(office.engine, parse_token(tokens[1]).id, office.now)
    assert not office.holds(tokens[2])

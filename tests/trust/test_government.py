"""The Government's real certificates, and a model of its first generation (G1) with known keys."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtensionOID, NameOID

from adapters.client.trust import Trust
from axis.delivery.admission.admit import admit_package
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.services.certificates.registry import register_certificate
from axis.trust.certificates import (
    format_subject,
    load_certificate,
    parse_der_certificate,
    parse_leaf_certificate,
)
from axis.trust.inspection.explain import InspectionOutcome, explain_inspection
from axis.trust.inspection.inspect import inspect_package
from axis.trust.links import parse_path_certificate
from axis.trust.material import G1_FINGERPRINTS, TrustMaterial, load_trust_material
from axis.trust.ocsp import OcspResponseIndex, parse_ocsp_response
from axis.trust.path import PathValidator
from axis.trust.policies import PathRules
from axis.trust.sign import create_signer, sign_package
from axis.trust.values import SignatureWeakness
from tests.support import documents
from tests.support.authority import Made, crl, make, malformed, name, resign_with_sha1, with_sha1
from tests.support.installation import build
from tests.support.signing import package

DECEMBER_2026 = datetime(2026, 12, 26, tzinfo=UTC)
EMPTY_ISSUER_NAME = (malformed(ExtensionOID.ISSUER_ALTERNATIVE_NAME), False)


def judge(
    material: TrustMaterial, certificate: x509.Certificate, at: datetime, **rules: bool
) -> str:
    """Return ``strong``, ``weak``, or the most exact code of the error."""
    try:
        path = PathValidator(material).find(
            parse_path_certificate(certificate), at, PathRules(**rules)
        )
    except AxisError as error:
        return str(error.facts.get("problem", error.code))
    return "weak" if path.weak else "strong"


@pytest.fixture
def government(shared: Path) -> Path:
    return shared / "data" / "government"


def test_all_real_authorities_load(government: Path) -> None:
    material = load_trust_material(government)
    links = [parse_path_certificate(each) for each in (*material.anchors, *material.intermediates)]
    assert (len(material.anchors), len(material.intermediates)) == (3, 4)
    assert all(link.is_authority and link.key is not None for link in links)
    assert {link.fingerprint for link in links} > G1_FINGERPRINTS


@pytest.mark.parametrize(
    ("seal", "at", "expected"),
    [
        ("ministry-of-education-g1", DECEMBER_2026, "weak"),
        ("social-security-g2", DECEMBER_2026, "strong"),
        ("gazette-g2", DECEMBER_2026, "strong"),
        ("ministry-of-health-g1-expired", DECEMBER_2026, "certificate.expired"),
        ("ministry-of-health-g1-expired", datetime(2024, 5, 3, tzinfo=UTC), "weak"),
    ],
)
def test_real_seals_have_their_expected_path(
    government: Path, seal: str, at: datetime, expected: str
) -> None:
    material = load_trust_material(government)
    certificate = load_certificate(government / "seals" / f"{seal}.pem").x509
    if expected in {"weak", "strong"}:
        assert judge(material, certificate, at) == "certificate.revocation-no-list"
    # Only the real authorities can sign revocation data for these certificates.
    assert judge(material, certificate, at, check_revocation=False) == expected


def test_the_real_g1_authority_is_not_accepted_from_a_document(government: Path) -> None:
    material = load_trust_material(government)
    carried = replace(material, intermediates=(), carried=material.intermediates)
    seal = load_certificate(government / "seals" / "ministry-of-education-g1.pem").x509
    assert judge(carried, seal, DECEMBER_2026) == "certificate.weak-hash"


def test_the_real_ocsp_response_is_authentic_for_three_hours(government: Path) -> None:
    (answer,) = parse_ocsp_response(
        (government / "ocsp-response-2024.der").read_bytes(), source="real"
    )
    issuer = parse_path_certificate(load_trust_material(government).intermediates[0])
    # The response identifies its certificate by issuer and serial number only.
    stand_in = make("Signer", now=DECEMBER_2026, serial=answer.single.serial_number)
    link, answers = parse_path_certificate(stand_in.certificate), OcspResponseIndex([answer])
    good = answers.check(link, issuer, datetime(2024, 5, 3, 4, tzinfo=UTC))
    assert good is not None
    assert good.until - good.since == timedelta(hours=3)
    assert answers.check(link, issuer, good.until + timedelta(seconds=1)) is None


class FirstGeneration:
    """A pinned root and an issuing authority with the faults of G1: SHA-1 and an empty name."""

    def __init__(self, now: datetime) -> None:
        self.now = now
        root = make("Root", now=now, ca=True, key=rsa.generate_private_key(65537, 2048))
        self.root = with_sha1(root, root)
        self.issuing = self.issue(
            "Finance", self.root, ca=True, key=rsa.generate_private_key(65537, 2048)
        )
        self.office = self.issue("Office", self.issuing)
        self.material = TrustMaterial(
            anchors=(self.root.certificate,),
            intermediates=(self.issuing.certificate,),
            crls=(self.list_revoked(self.root), self.list_revoked(self.issuing)),
            legacy_pins=frozenset({self.root.certificate.fingerprint(hashes.SHA256())}),
        )

    def issue(self, subject: str, issuer: Made, **more: object) -> Made:
        made = make(subject, now=self.now, issuer=issuer, extensions=[EMPTY_ISSUER_NAME], **more)
        return with_sha1(made, issuer)

    def list_revoked(self, issuer: Made, *revoked: Made) -> x509.CertificateRevocationList:
        certificates = [made.certificate for made in revoked]
        made = crl(issuer, now=self.now, revoked=certificates, extensions=[EMPTY_ISSUER_NAME])
        return x509.load_der_x509_crl(resign_with_sha1(made.public_bytes(Encoding.DER), issuer))

    def judge(self, end: Made | None = None, **changes: object) -> str:
        return judge(replace(self.material, **changes), (end or self.office).certificate, self.now)


@pytest.fixture(scope="module")
def g1() -> FirstGeneration:
    return FirstGeneration(DECEMBER_2026)


def test_an_installed_authority_under_the_pinned_root_may_use_sha1(g1: FirstGeneration) -> None:
    assert g1.judge() == "weak"
    assert g1.judge(make("Office", now=g1.now, issuer=g1.issuing)) == "weak"
    assert g1.judge(carried=(g1.issuing.certificate,)) == "weak"


def test_sha1_is_refused_without_the_pin(g1: FirstGeneration) -> None:
    assert g1.judge(legacy_pins=G1_FINGERPRINTS) == "certificate.weak-hash"


def test_a_carried_authority_never_gets_the_exception(g1: FirstGeneration) -> None:
    assert g1.judge(intermediates=(), carried=(g1.issuing.certificate,)) == "certificate.weak-hash"
    strong = make("Finance", now=g1.now, issuer=g1.root, ca=True, key=g1.issuing.key)
    assert g1.judge(intermediates=(), carried=(strong.certificate,)) == "certificate.weak-hash"
    below = g1.issue("Below", g1.issuing, ca=True)
    end = make("End", now=g1.now, issuer=below)
    assert g1.judge(end, carried=(below.certificate,)) == "certificate.weak-hash"


def test_a_carried_authority_with_a_strong_signature_completes_a_path(now: datetime) -> None:
    root = make("Root", now=now, ca=True)
    issuing = make("Issuing", now=now, ca=True, issuer=root)
    material = TrustMaterial(
        anchors=(root.certificate,),
        carried=(issuing.certificate,),
        crls=(crl(root, now=now), crl(issuing, now=now)),
    )
    assert judge(material, make("End", now=now, issuer=issuing).certificate, now) == "strong"


def test_the_exception_ends_when_the_authority_expires(g1: FirstGeneration) -> None:
    lasting = g1.issue("Office", g1.issuing, until=timedelta(days=900))
    later = g1.now + timedelta(days=400)
    assert judge(g1.material, lasting.certificate, later) == "certificate.expired"


def test_a_sha1_crl_of_a_legacy_authority_revokes(g1: FirstGeneration) -> None:
    crls = (g1.material.crls[0], g1.list_revoked(g1.issuing, g1.office))
    assert g1.judge(crls=crls) == "certificate.revoked"


def test_a_package_under_a_legacy_authority_passes_every_verifier(g1: FirstGeneration) -> None:
    certificate = parse_der_certificate(g1.office.certificate.public_bytes(Encoding.DER))
    body = sign_package(package(), create_signer(g1.office.key, certificate))
    report = explain_inspection(body, at=g1.now, limits=PackageLimits(), material=g1.material)
    assert {step.outcome for step in report.steps} == {InspectionOutcome.PASSED}


def test_the_axis_and_the_receiver_mark_such_a_package_as_weak(
    g1: FirstGeneration, tmp_path: Path, sqlite_engine: sa.Engine
) -> None:
    axis = build(tmp_path, sqlite_engine, "amqp://unused.invalid", now=g1.now, authority="G1")
    certificate = parse_der_certificate(g1.office.certificate.public_bytes(Encoding.DER))
    register_certificate(
        axis.engine, certificate, office=documents.G22, valid_from=None, valid_to=None, now=g1.now
    )
    body = sign_package(
        documents.package(documents.document(1)), create_signer(g1.office.key, certificate)
    )
    reference = axis.make_worker().reference.get_current()
    admission = admit_package(
        inspect_package(body, limits=PackageLimits(), second_opinion=True),
        system_id="vpcp",
        directory=reference.directory,
        registry=reference.registry.replace_material(g1.material),
        now=g1.now,
    )
    _, signature = Trust(anchors=g1.material).open(body, at=g1.now)
    assert admission.weak is signature.weak is SignatureWeakness.AUTHORITY


def test_an_authority_with_a_malformed_extension_is_not_taken_for_the_owner(
    g1: FirstGeneration,
) -> None:
    chain = b"".join(
        made.certificate.public_bytes(Encoding.PEM) for made in (g1.issuing, g1.office, g1.root)
    )
    assert parse_leaf_certificate(chain, source="chain.pem").x509 == g1.office.certificate


@pytest.mark.parametrize(
    ("oid", "critical", "expected"),
    [
        (ExtensionOID.ISSUER_ALTERNATIVE_NAME, False, "weak"),
        (ExtensionOID.SUBJECT_ALTERNATIVE_NAME, False, "weak"),
        (ExtensionOID.SUBJECT_KEY_IDENTIFIER, False, "weak"),
        (ExtensionOID.ISSUER_ALTERNATIVE_NAME, True, "certificate.no-path"),
        (ExtensionOID.EXTENDED_KEY_USAGE, False, "certificate.no-path"),
        (ExtensionOID.INHIBIT_ANY_POLICY, False, "certificate.no-path"),
    ],
)
def test_only_an_unused_malformed_extension_is_tolerated(
    g1: FirstGeneration, oid: x509.ObjectIdentifier, critical: bool, expected: str
) -> None:
    end = make("End", now=g1.now, issuer=g1.issuing, extensions=[(malformed(oid), critical)])
    assert g1.judge(end) == expected


def test_malformed_names_do_not_escape_name_constraints(g1: FirstGeneration) -> None:
    constraints = x509.NameConstraints(None, [x509.DNSName("example.org")])
    limited = make("Limited", now=g1.now, issuer=g1.root, ca=True, extensions=[(constraints, True)])
    names = (malformed(ExtensionOID.SUBJECT_ALTERNATIVE_NAME), False)
    end = make("End", now=g1.now, issuer=limited, extensions=[names])
    assert g1.judge(end, intermediates=(limited.certificate,)) == "certificate.no-path"


def test_a_missing_path_names_its_true_cause(g1: FirstGeneration) -> None:
    now, stranger = g1.now, make("Stranger", now=g1.now, ca=True)
    broken = (malformed(ExtensionOID.INHIBIT_ANY_POLICY), False)
    unusable = make("Finance", now=now, issuer=g1.root, ca=True, extensions=[broken])
    renewed = make("Finance", now=now, issuer=g1.root, ca=True)
    end = make("End", now=now, issuer=g1.issuing)
    assert g1.judge(end, intermediates=()) == "certificate.no-issuer"
    assert g1.judge(end, intermediates=(unusable.certificate,)) == "certificate.issuer-unusable"
    assert g1.judge(end, intermediates=(renewed.certificate,)) == "certificate.other-issuer-key"
    misplaced = (stranger.certificate,)
    below = make("End", now=now, issuer=stranger)
    assert g1.judge(below, intermediates=misplaced) == "certificate.root-not-trusted"
    with pytest.raises(AxisError) as caught:
        PathValidator(replace(g1.material, anchors=misplaced)).find(
            parse_path_certificate(end.certificate), now, PathRules()
        )
    assert (caught.value.facts["subject"], caught.value.facts["issuer"]) == (
        "CN=Finance",
        "CN=Root",
    )


@pytest.mark.parametrize(
    ("oid", "value", "shown"),
    [
        (NameOID.USER_ID, "CMND:012345678", "UID=CMND:***"),
        (NameOID.USER_ID, "CCCD:001234567890", "UID=CCCD:***"),
        (NameOID.USER_ID, "MST:001234567890", "UID=MST:***"),
        (NameOID.USER_ID, "B1234567", "UID=***"),
        (NameOID.USER_ID, "MST:0101234567", "UID=MST:0101234567"),
        (NameOID.USER_ID, "MST:0101234567-001", "UID=MST:0101234567-001"),
        (NameOID.SERIAL_NUMBER, "IDCVN-001234567890", "2.5.4.5=IDCVN-***"),
        (NameOID.SERIAL_NUMBER, "12345678", "2.5.4.5=***"),
        (NameOID.COMMON_NAME, "Nguyễn Văn A - 001234567890", "CN=Nguyễn Văn A - ***"),
        (NameOID.COMMON_NAME, "Nguyễn Văn A (001 234 567 890)", "CN=Nguyễn Văn A (***)"),
        (NameOID.COMMON_NAME, "Nguyễn Văn A hộ chiếu C1234567", "CN=Nguyễn Văn A hộ chiếu ***"),
        (NameOID.COMMON_NAME, "Phường 12 000.00.12.H29", "CN=Phường 12 000.00.12.H29"),
    ],
)
def test_a_subject_is_shown_without_identity_numbers(
    now: datetime, oid: x509.ObjectIdentifier, value: str, shown: str
) -> None:
    subject = x509.Name([x509.NameAttribute(oid, value), *name("Người ký")])
    assert format_subject(make(subject, now=now).certificate) == f"CN=Người ký,{shown}"

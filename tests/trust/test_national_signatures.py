"""On a VXP link that may submit unsigned packages, a bad signature counts as no signature."""

from __future__ import annotations

import hashlib
import random
import re
from dataclasses import replace
from datetime import timedelta

import pytest

from axis.delivery.admission.admit import AdmissionResult, admit_package
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.trust.inspection.inspect import inspect_package
from axis.trust.material import TrustMaterial
from axis.trust.registry import CertificateBinding, CertificateRegistry, RegisteredCertificate
from axis.trust.sign import sign_package
from axis.trust.values import SignaturePolicy, SignatureShape
from axis.trust.weaknesses import SystemSignaturePolicy
from tests.delivery.builders import build_directory
from tests.support.signing import CONTENT, DS, NOW, Office, package

LENIENT = SignaturePolicy.LEGACY_UNSIGNED
DAY = timedelta(days=1)


def admit(
    body: bytes,
    *certificates: RegisteredCertificate,
    material: TrustMaterial | None = None,
    policy: SignaturePolicy = LENIENT,
    door: str = VXP_LINK_DOOR,
    system_id: str = "peer",
    sender_system: str | None = None,
) -> AdmissionResult:
    allowed = SystemSignaturePolicy(system_id=system_id, policy=policy, until=NOW + DAY, reason="")
    return admit_package(
        inspect_package(body, limits=PackageLimits(), second_opinion=True),
        system_id=system_id,
        directory=build_directory(systems={"G22": sender_system or system_id, "H49": "sys-a"}),
        registry=CertificateRegistry(1, certificates, [allowed], material),
        now=NOW,
        door=door,
    )


def register(office: Office, **changes) -> RegisteredCertificate:
    certificate = office.certificate
    registered = RegisteredCertificate(
        sha256=certificate.sha256,
        spki_sha256=certificate.spki_sha256,
        der=certificate.der,
        subject="",
        issuer="",
        serial="",
        not_before=NOW - DAY,
        not_after=NOW + DAY,
        registered_at=NOW - DAY,
        bindings=(CertificateBinding(office_id="g22", valid_from=NOW - DAY, valid_to=None),),
    )
    return replace(registered, **changes)


def damage(signed: bytes, chance: random.Random) -> bytes:
    """Break the signature of a package in one random way, and keep the package well-formed."""
    text = signed.decode()
    start, end = re.search(r"(?s)<(\w+:)?Signature[ >].*</(\w+:)?Signature>", text).span()
    head, signature, tail = text[:start], text[start:end], text[end:]

    def change(pattern: str, *values: str) -> str:
        first, last = chance.choice(list(re.finditer(pattern, signature))).span(1)
        return head + signature[:first] + chance.choice(values) + signature[last:] + tail

    leaf = r"(<(?:\w+:)?(\w+)>[^<]+</(?:\w+:)?\2>)"
    return chance.choice(
        [
            head.replace("Subject>", "Subject>x", 1) + signature + tail,
            head.replace("<edXML:Subject", "<edXML:Subject xmlns:a='relative'") + signature + tail,
            head + re.sub(rf' xmlns(:\w+)?="{DS}"|(?<=[</])ds:', "", signature) + tail,
            change(r'Algorithm="([^"]+)"', "", "urn:other", f"{DS}dsa-sha1", f"{DS}hmac-sha1"),
            change(r'URI="([^"]*)"', "#nothing", "cid:nothing", "other.xml"),
            change(r">([^<\s][^<]+)<", "", "AAAA", "not Base64 – ký", "MIIB" * 90),
            change(r">[^<]{12}([^<]{8})", "AAAAAAAA", "////////"),
            change(leaf, "", "<Object/>", '<a xmlns="relative"><b/></a>'),
        ]
    ).encode()


def test_only_a_lenient_link_accepts_a_broken_signature_and_never_as_signed(
    offices, material, shape
):
    chance = random.Random(f"broken {shape}")
    for office in offices.values():
        signed, known = sign_package(package(), office.signer, shape), register(office)
        intact = admit(signed, known, material=material)
        assert (intact.weak, intact.certificate) == (None, office.certificate.sha256)
        for _ in range(20):
            broken = damage(signed, chance)
            result = admit(broken, known, material=material)
            assert (result.weak, result.certificate, result.lists) == ("legacy-unsigned", None, ())
            others = [{"policy": SignaturePolicy.STRICT}, {"policy": SignaturePolicy.LEGACY_SHA1}]
            others.append({"sender_system": "sys-s"})
            if result.signature_problem:  # otherwise only a placeholder is left
                others += [{"door": "rest"}, {"door": "vxp", "system_id": "sys-s"}]
                others.append({"system_id": "sys-s"})
            for options in others:
                with pytest.raises(AxisError):
                    admit(broken, known, material=material, **options)


@pytest.mark.parametrize(
    ("changes", "problem", "weak"),
    [
        ({"not_after": NOW - DAY}, "certificate.expired", "legacy-unsigned"),
        ({"revoked_at": NOW - DAY}, "certificate.revoked", "legacy-unsigned"),
        ({"registered_at": NOW + DAY}, "certificate.unregistered", "legacy-unregistered"),
        ({"bindings": ()}, "certificate.not-for-office", "legacy-unregistered"),
        ({}, "certificate.no-anchors", "legacy-unregistered"),
    ],
)
def test_a_refused_certificate_does_not_stop_a_national_package(office, changes, problem, weak):
    signed, known = sign_package(package(), office.signer), register(office, **changes)
    result = admit(signed, known)
    assert (result.weak, result.signature_problem) == (weak, problem)
    assert (result.certificate is None) == (weak == "legacy-unsigned")
    for options in ({"door": "rest"}, {"policy": SignaturePolicy.STRICT}):
        with pytest.raises(AxisError) as refused:
            admit(signed, known, **options)
        assert refused.value.code == problem


def test_a_broken_signature_does_not_stand_in_for_a_detached_attachment(office):
    unsigned = re.sub(rb"<AttachmentEncoded>.*</AttachmentEncoded>", b"", package({"a": CONTENT}))
    apart = {"a": hashlib.sha256(CONTENT).digest()}
    signed = sign_package(unsigned, office.signer, SignatureShape.MANIFEST, apart=apart)
    with pytest.raises(AxisError) as refused:
        admit(signed.replace(b"Subject>", b"Subject>x", 1))
    assert refused.value.code == "attachment.missing"


def test_a_package_that_the_governments_library_has_rebuilt_counts_as_unsigned(shared):
    rebuilt = (shared / "data/rebuilt/signed.after.edxml").read_bytes()
    sender, recipient = re.findall(rb"OrganId>([\w.]+)<", rebuilt)[:2]
    result = admit(rebuilt.replace(sender, b"G22").replace(recipient, b"H49"))
    assert (result.weak, result.certificate) == ("legacy-unsigned", None)


def test_a_package_without_a_canonical_form_has_a_signature_error(office):
    signed = sign_package(package(), office.signer)
    broken = signed.replace(b"<edXML:Subject", b'<edXML:Subject xmlns:a="relative"')
    assert admit(broken).signature_problem == "signature.relative-namespace"

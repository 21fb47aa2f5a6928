"""Legacy signatures are accepted as weak, only for permitted systems, and only until a date."""

from __future__ import annotations

import base64
import hashlib
import re
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from lxml import etree

from adapters.agent.compose import sign_if_unsigned
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.trust.inspection.inspect import PackageInspection, inspect_package
from axis.trust.legacy import verify_legacy_signature
from axis.trust.pki import issue_certificate
from axis.trust.registry import CertificateRegistry, SignaturePolicy
from axis.trust.sign import sign_package
from axis.trust.values import SignatureWeakness
from axis.trust.weaknesses import SystemSignaturePolicy
from tests.support.signing import DS, NOW, Office, Q, package, tree
from tests.trust.wrapping import SHAPES, Wrap, a_signed_info_in_an_object

SHA1 = f"{DS}sha1"
INCLUSIVE = "http://www.w3.org/TR/2001/REC-xml-c14n-20010315"
EXCLUSIVE = "http://www.w3.org/2001/10/xml-exc-c14n#"
UNREGISTERED = "http://www.w3.org/TR/xml-exc-c14n#"
LEAVE = ("old-eoffice", "older-eoffice")


@pytest.fixture(scope="module")
def signing(authority) -> tuple[rsa.RSAPrivateKey, bytes]:
    key, certificate = issue_certificate(authority, name="Hệ thống cũ", now=NOW)
    assert isinstance(key, rsa.RSAPrivateKey)
    return key, certificate.der


def registry(now: datetime) -> CertificateRegistry:
    day = timedelta(days=1)
    policies = [
        SystemSignaturePolicy(
            system_id=LEAVE[0], policy=SignaturePolicy.LEGACY_SHA1, until=now + day, reason="cũ"
        ),
        SystemSignaturePolicy(
            system_id=LEAVE[1], policy=SignaturePolicy.LEGACY_UNSIGNED, until=now + day, reason="cũ"
        ),
    ]
    return CertificateRegistry(1, [], policies)


def today(
    key: rsa.RSAPrivateKey,
    certificate: bytes,
    *,
    namespace: str = DS,
    c14n: str = INCLUSIVE,
    content: str | None = UNREGISTERED,
    body: bytes | None = None,
) -> bytes:
    """Return a package signed as the systems of today do, with SHA-1."""
    root = tree(body or package())
    header = root.find(f"{{{Q}}}edXMLEnvelope/{{{Q}}}edXMLHeader")
    assert header is not None

    def canonical(element: etree._Element, uri: str) -> bytes:
        alone = etree.fromstring(etree.tostring(element, with_tail=False))
        return etree.tostring(alone, method="c14n", exclusive=uri != INCLUSIVE, with_comments=False)

    digest = base64.b64encode(hashlib.sha1(canonical(root, content or INCLUSIVE)).digest())
    more = f'<Transform Algorithm="{content}"/>' if content else ""
    text = (
        f'<Signature xmlns="{namespace}"><SignedInfo><CanonicalizationMethod Algorithm="{c14n}"/>'
        f'<SignatureMethod Algorithm="{DS}rsa-sha1"/><Reference URI=""><Transforms>'
        f'<Transform Algorithm="{DS}enveloped-signature"/>{more}</Transforms>'
        f'<DigestMethod Algorithm="{SHA1}"/><DigestValue>{digest.decode()}</DigestValue>'
        "</Reference></SignedInfo><SignatureValue/><KeyInfo><X509Data><X509SubjectName/>"
        f"<X509Certificate>{base64.b64encode(certificate).decode()}</X509Certificate>"
        "</X509Data></KeyInfo></Signature>"
    )
    signature = etree.fromstring(text)
    header.append(signature)
    value = key.sign(canonical(signature[0], c14n), padding.PKCS1v15(), hashes.SHA1())
    signature[1].text = base64.b64encode(value).decode()
    return etree.tostring(root, xml_declaration=True, encoding="UTF-8")


def look(body: bytes) -> PackageInspection:
    return inspect_package(body, limits=PackageLimits(), second_opinion=True)


def outcome(inspection: PackageInspection, system: str, at: datetime) -> str:
    try:
        accepted = registry(NOW).accept(
            inspection.signature, inspection.weak, system_id=system, at=at
        )
    except AxisError as error:
        return error.code
    return accepted.weak or "strict"


@pytest.mark.parametrize("namespace", [DS, Q])
@pytest.mark.parametrize("c14n", [INCLUSIVE, EXCLUSIVE, UNREGISTERED])
@pytest.mark.parametrize("content", [None, INCLUSIVE, EXCLUSIVE, UNREGISTERED])
def test_signatures_of_today_count_as_weak_for_a_system_that_has_leave(
    signing: tuple[rsa.RSAPrivateKey, bytes], namespace: str, c14n: str, content: str | None
) -> None:
    inspection = look(today(*signing, namespace=namespace, c14n=c14n, content=content))
    assert outcome(inspection, LEAVE[0], NOW) == SignatureWeakness.SHA1
    assert outcome(inspection, LEAVE[1], NOW) == SignatureWeakness.SHA1
    assert inspection.weak is not None
    assert inspection.weak.certificate_der == signing[1]


def test_a_strict_system_sends_no_sha1_whatever_others_may(
    signing: tuple[rsa.RSAPrivateKey, bytes],
) -> None:
    inspection = look(today(*signing))
    assert outcome(inspection, "another", NOW) == "signature.canonicalization"
    in_the_other_namespace = look(today(*signing, namespace=Q))
    assert outcome(in_the_other_namespace, "another", NOW) == "signature.missing"


def test_leave_ends_at_its_date(signing: tuple[rsa.RSAPrivateKey, bytes]) -> None:
    inspection = look(today(*signing))
    end = NOW + timedelta(days=1)
    assert outcome(inspection, LEAVE[0], end - timedelta(seconds=1)) == SignatureWeakness.SHA1
    assert outcome(inspection, LEAVE[0], end) == "signature.canonicalization"


@pytest.mark.parametrize(
    "signature",
    ["", "<Signature/>", "<edXML:Signature></edXML:Signature>", "<edXML:DigitalSignature/>"],
)
def test_an_unsigned_package_counts_only_with_leave_for_it(signature: str) -> None:
    inspection = look(package(signature=signature))
    assert outcome(inspection, LEAVE[1], NOW) == SignatureWeakness.UNSIGNED
    assert outcome(inspection, LEAVE[0], NOW) == "signature.missing"
    assert outcome(inspection, "another", NOW) == "signature.missing"


def test_taking_the_signature_away_opens_no_door_for_a_strict_system(office: Office, shape) -> None:
    root = tree(sign_package(package(), office.signer, shape))
    signature = next(root.iter(f"{{{DS}}}Signature"))
    parent = signature.getparent()
    assert parent is not None
    parent.remove(signature)
    inspection = look(etree.tostring(root))
    for system in ("another", LEAVE[0]):
        assert outcome(inspection, system, NOW) == "signature.missing"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b">7816<", b">7817<"),
        (b"<SignatureValue>", b"<SignatureValue>AAAA"),
        (b"rsa-sha1", b"hmac-sha1"),
        (b"rsa-sha1", b"dsa-sha1"),
        (b'URI=""', b'URI="#x"'),
        (b'URI=""', b'URI="document.xml"'),
        (b"enveloped-signature", b"base64"),
        (UNREGISTERED.encode(), b"http://www.w3.org/TR/1999/REC-xpath-19991116"),
        (b"</Transforms>", b'<Transform Algorithm="urn:x"/></Transforms>'),
        (b"#sha1", b"#md5"),
        (b"<X509SubjectName/>", b"<X509Certificate>AAAA</X509Certificate>"),
    ],
)
def test_a_broken_signature_of_today_counts_under_no_policy(
    signing: tuple[rsa.RSAPrivateKey, bytes], old: bytes, new: bytes
) -> None:
    body = today(*signing)
    assert old in body
    inspection = look(body.replace(old, new, 1))
    for system in ("another", *LEAVE):
        assert outcome(inspection, system, NOW).startswith("signature.")


def test_wrapping_a_signature_of_today_does_not_help(
    signing: tuple[rsa.RSAPrivateKey, bytes], office: Office
) -> None:
    body = today(*signing)
    double = body.replace(
        b"<edXML:MessageHeader>", b"<Signature>x</Signature><edXML:MessageHeader>"
    )
    assert outcome(look(double), LEAVE[1], NOW).startswith("signature.")


@pytest.mark.parametrize(
    "wrap",
    # What stands in an Object is neither signed nor read, so that one changes nothing.
    [pytest.param(wrap, id=f"{wrap.__name__}{number}")
     for number, (wrap, _) in enumerate(SHAPES) if wrap is not a_signed_info_in_an_object],
)  # fmt: skip
def test_a_wrapped_signature_of_today_is_refused(
    signing: tuple[rsa.RSAPrivateKey, bytes], wrap: Wrap
) -> None:
    root = tree(today(*signing))
    assert verify_legacy_signature(root).weak is SignatureWeakness.SHA1
    wrap(root)
    with pytest.raises(AxisError) as caught:
        verify_legacy_signature(tree(etree.tostring(root)))
    assert caught.value.code.startswith("signature.")


def test_a_strong_signature_is_never_counted_as_weak(office: Office, shape) -> None:
    inspection = look(sign_package(package(), office.signer, shape))
    assert inspection.weak is None
    assert outcome(inspection, LEAVE[1], NOW) == "strict"


def build_placeholder(*, namespace: str = Q, value: str = "QUJD", certificate: str = "MII") -> str:
    return (
        f'<Signature xmlns="{namespace}"><SignedInfo><SignatureMethod Algorithm="{DS}rsa-sha1"/>'
        f"</SignedInfo><SignatureValue>{value}</SignatureValue><KeyInfo><X509Data>"
        f"<X509Certificate>{certificate}</X509Certificate></X509Data></KeyInfo></Signature>"
    )


@pytest.mark.parametrize("namespace", [DS, Q])
def test_a_placeholder_counts_as_no_signature(
    signing: tuple[rsa.RSAPrivateKey, bytes], office: Office, namespace: str
) -> None:
    real = base64.b64encode(signing[1]).decode()
    for placeholder in (
        build_placeholder(namespace=namespace),
        build_placeholder(namespace=namespace, value="", certificate=real),
        build_placeholder(namespace=namespace, value="AAAA", certificate=real),
        f'<Signature xmlns="{namespace}">\n  <SignedInfo/>\n</Signature>',
    ):
        body = package(signature=placeholder)
        assert outcome(look(body), LEAVE[1], NOW) == SignatureWeakness.UNSIGNED
        assert outcome(look(body), LEAVE[0], NOW).startswith("signature.")
        assert outcome(look(sign_if_unsigned(body, office.signer)), "another", NOW) == "strict"


def test_the_official_samples_count_as_unsigned(shared: Path) -> None:
    samples = {path.stem: path.read_bytes() for path in (shared / "data/edxml").glob("*.edxml")}
    del samples["edoc"]  # it is not well-formed XML
    assert len(samples) > 10
    for name, body in samples.items():
        assert outcome(look(body), LEAVE[1], NOW) == SignatureWeakness.UNSIGNED, name


def test_the_sample_value_is_a_placeholder_with_any_certificate(
    shared: Path, signing: tuple[rsa.RSAPrivateKey, bytes]
) -> None:
    sample = (shared / "data/edxml/edoc_new.edxml").read_bytes()
    body = re.sub(rb"(?<=<X509Certificate>)\w+", base64.b64encode(signing[1]), sample)
    assert body != sample
    assert outcome(look(body), LEAVE[1], NOW) == SignatureWeakness.UNSIGNED


def test_a_modern_signature_with_a_damaged_certificate_is_no_placeholder(office: Office) -> None:
    damaged = re.sub(rb"(X509Certificate>)MII", rb"\1AAA", sign_package(package(), office.signer))
    assert outcome(look(damaged), LEAVE[1], NOW) == "certificate.unreadable"


@pytest.mark.parametrize("namespace", [DS, Q])
def test_a_change_after_legacy_signing_is_reported_as_a_change(
    signing: tuple[rsa.RSAPrivateKey, bytes], namespace: str
) -> None:
    body = today(*signing, namespace=namespace)
    changed = body.replace(b">7816<", b">7817<", 1)
    indented = body.replace(b"SignedInfo>", b"SignedInfo>\n  ", 1)
    for system in LEAVE:
        assert outcome(look(changed), system, NOW) == "signature.digest-mismatch"
        assert outcome(look(indented), system, NOW) == "signature.value-mismatch"


def test_indenting_a_signed_package_is_refused_with_both_possible_causes(office: Office) -> None:
    root = tree(sign_package(package(), office.signer))
    etree.indent(root)
    with pytest.raises(AxisError) as caught:
        look(etree.tostring(root)).verified()
    assert caught.value.code == "signature.value-mismatch"
    assert {"changed", "key"} <= set(caught.value.refusal.text("en").split())

"""signxml confirms a valid package or says why it cannot, and refuses only an invalid one."""

from __future__ import annotations

import base64
import hashlib
import logging
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding

from adapters.client.trust import Trust
from axis.errors import AxisError
from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.sign import sign_package
from axis.trust.signxml_check import check_with_signxml
from axis.trust.values import SignatureShape, SignatureWeakness
from tests.support.signing import CONTENT, DS, NOW, Office, package, verdict
from tests.trust.forge import WHOLE, forge

MANIFEST = SignatureShape.MANIFEST
MORE = "http://www.w3.org/2001/04/xmldsig-more#"


def test_a_failure_of_the_library_refuses_nothing(office: Office, monkeypatch) -> None:
    body = sign_package(package(), office.signer)
    monkeypatch.setattr("signxml.verifier.XMLVerifier.verify", lambda *_, **__: {}["key"])
    assert check_with_signxml(body) == "unsupported"


def check_valid(body: bytes) -> str:
    assert verdict(body) == "passed"
    return check_with_signxml(body)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b"<?xml", b"\xef\xbb\xbf<?xml"),
        (b"\n", b"\r\n"),
        (b">7816<", b"><![CDATA[78]]>&#49;6<"),
        (b"<ds:X509Data>", b'<ds:X509Data Id="">'),
        (b"<ds:X509Data>", b"<ds:X509Data><ds:X509IssuerSerial/>"),
    ],
)
def test_other_spellings_of_a_package_are_confirmed(office: Office, old: bytes, new: bytes) -> None:
    body = sign_package(package(), office.signer)
    assert old in body
    assert check_valid(body.replace(old, new)) == "agreed"


def test_other_digests_and_a_default_namespace_are_confirmed(authority: Path) -> None:
    key, certificate = issue_certificate(authority, name="A", now=NOW)
    form = WHOLE.but(
        method=f'<SignatureMethod Algorithm="{MORE}rsa-sha512"/>',
        sign=lambda key, data: key.sign(data, padding.PKCS1v15(), hashes.SHA512()),
        digest_method=f'<DigestMethod Algorithm="{MORE}sha384"/>',
        digest=lambda data: hashlib.sha384(data).digest(),
    )
    assert check_valid(forge(package(), form, key, certificate.der)) == "agreed"


def test_an_expired_certificate_is_no_disagreement(office: Office, time_machine) -> None:
    body = sign_package(package(), office.signer)
    time_machine.move_to(NOW.replace(year=2090))
    assert check_valid(body) == "agreed"


def test_a_text_over_ten_megabytes_is_signed_and_confirmed(office: Office) -> None:
    assert check_valid(sign_package(package({"a": bytes(7_600_000)}), office.signer)) == "agreed"


def test_many_attachments_are_confirmed(office: Office) -> None:
    files = {f"a{number}": bytes(number * 1000) for number in range(40)}
    assert check_valid(sign_package(package(files), office.signer, MANIFEST)) == "agreed"


def test_the_reason_is_given_if_signxml_cannot_check(offices, office: Office, monkeypatch) -> None:
    signer, signed = office.signer, sign_package(package(), office.signer)
    assert check_with_signxml(package()) == "unsigned"
    assert check_with_signxml(signed.replace(f"{MORE}rsa-sha256".encode(), b"sha1")) == "weak"
    assert check_valid(sign_package(package(), offices[KeyKind.ED25519].signer)) == "ed25519"
    page = package({"a": b"\n<!DOCTYPE html><html/>"})
    assert check_valid(sign_package(page, signer, MANIFEST)) == "unsupported"
    returned = package().replace(b"</edXML:edXMLEnvelope>", b"</edXML:edXMLEnvelope>&#13;")
    assert check_valid(sign_package(returned, signer, MANIFEST)) == "unsupported"
    # Each reference costs a copy of the envelope.
    monkeypatch.setattr("axis.trust.signxml_check.MAX_SIGNXML_BYTES", 2 * len(signed))
    files = dict.fromkeys("abc", b"")
    assert check_valid(sign_package(package(files), signer, MANIFEST)) == "too-large"
    assert check_valid(sign_package(package({"a": CONTENT * 9}), signer)) == "too-large"


def test_the_envelope_is_checked_although_an_attachment_is_detached(office, tmp_path) -> None:
    (tmp_path / "a").write_bytes(CONTENT)
    body = office.signer.sign(package(), {"a-1": tmp_path / "a"})
    assert check_valid(body) == "detached"
    with pytest.raises(AxisError, match=r"^signature\.verifiers-disagree"):
        check_with_signxml(body.replace(b">7816<", b">7817<"))


@pytest.mark.parametrize(
    "part", [b">7816<", base64.b64encode(CONTENT)[:8], b"<ds:SignatureValue>", b"</edXML>"]
)
def test_a_changed_package_is_a_disagreement(office: Office, shape, part: bytes) -> None:
    body = sign_package(package(), office.signer, shape)
    at = body.index(part) + (len(part) if b"Value" in part else 1)
    changed = body[:at] + (b"B" if body[at] == ord("A") else b"A") + body[at + 1 :]
    with pytest.raises(AxisError, match=r"^signature\.verifiers-disagree"):
        check_with_signxml(changed)


def test_the_client_reports_the_outcome_and_no_weakness_excuses_a_disagreement(
    offices, office: Office, authority: Path, monkeypatch
) -> None:
    trust = Trust(anchors=authority, weak=list(SignatureWeakness))
    body = sign_package(package(), office.signer)
    bodies = (body, sign_package(package(), offices[KeyKind.ED25519].signer), package())
    outcomes = [trust.open(each, at=NOW)[1].signxml for each in bodies]
    assert outcomes == ["agreed", "ed25519", "unsigned"]
    monkeypatch.setattr("signxml.XMLVerifier._get_digest", lambda *_: b"another digest")
    with pytest.raises(AxisError, match=r"^signature\.verifiers-disagree"):
        trust.open(body, at=NOW)


def test_the_client_writes_no_document_to_the_debug_log(office: Office, authority, caplog) -> None:
    with caplog.at_level(logging.DEBUG):
        Trust(anchors=authority).open(sign_package(package(), office.signer), at=NOW)
    assert DS not in caplog.text

"""The verifiers accept what the signer produces; it refuses packages that it cannot sign."""

from __future__ import annotations

import base64
from unittest.mock import patch

import pytest
from lxml import etree
from signxml import XMLSigner

from axis.errors import AxisError
from axis.trust.keys import load_key, write_key
from axis.trust.pki import KeyKind, generate_key, issue_certificate
from axis.trust.sign import create_signer, sign_package
from axis.trust.signxml_check import check_with_signxml
from axis.trust.values import SignatureShape
from axis.trust.verify import verify_package_signature
from tests.support.signing import CONTENT, DS, NOW, Office, Q, package, read_fields, tree, verdict


@pytest.mark.parametrize("kind", list(KeyKind))
def test_what_is_signed_verifies_with_every_kind_of_key(
    offices: dict[KeyKind, Office], kind: KeyKind, shape: SignatureShape
) -> None:
    signed = sign_package(package(), offices[kind].signer, shape)
    verified = verify_package_signature(tree(signed))
    assert verified.shape is shape
    assert verified.certificate_sha256 == offices[kind].certificate.sha256
    assert verified.spki_sha256 == offices[kind].certificate.spki_sha256
    assert verified.weak is None
    check_with_signxml(signed, verified)


def test_an_rsa_key_signs_with_pss_too(authority, shape: SignatureShape) -> None:
    key, certificate = issue_certificate(authority, name="PSS", now=NOW)
    signed = sign_package(package(), create_signer(key, certificate, pss=True), shape)
    verified = verify_package_signature(tree(signed))
    assert verified.algorithm.endswith("sha256-rsa-MGF1")
    check_with_signxml(signed, verified)


@pytest.mark.parametrize("kind", list(KeyKind))
def test_signxml_signs_with_every_key_but_ed25519(
    offices: dict[KeyKind, Office], kind: KeyKind, shape: SignatureShape
) -> None:
    made, sign = [], XMLSigner.sign

    def record(*arguments, **options):
        made.append(sign(*arguments, **options))
        return made[-1]

    with patch.object(XMLSigner, "sign", record):
        signed = sign_package(package(), offices[kind].signer, shape)
    expected = [] if kind is KeyKind.ED25519 else [etree.tostring(tree(signed))]
    assert list(map(etree.tostring, made)) == expected


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b"", b""),
        (b"\n", b"\r\n"),
        (b"</edXML:edXMLEnvelope>", b"</edXML:edXMLEnvelope>&#13;"),
        (b"<edXML xmlns", b'<edXML xmlns:ds="urn:other" xmlns'),
        (b"<edXML:edXMLEnvelope", b'<edXML:edXMLEnvelope Id="other"'),
        (b"V/v tri", b"<![CDATA[<&>]]>&#13;&#x1F600;"),
    ],
)
def test_a_package_too_large_for_signxml_gets_the_same_signature(
    office: Office, shape: SignatureShape, monkeypatch, old: bytes, new: bytes
) -> None:
    unsigned = package().replace(old, new)
    signed = sign_package(unsigned, office.signer, shape)
    verify_package_signature(tree(signed))
    monkeypatch.setattr("axis.trust.sign.MAX_SIGNXML_BYTES", 100)
    monkeypatch.delattr(XMLSigner, "sign")
    assert sign_package(unsigned, office.signer, shape) == signed


def test_the_root_may_declare_another_prefix_for_signatures(office: Office, shape) -> None:
    unsigned = package().replace(b"<edXML xmlns", f'<edXML xmlns:dsig="{DS}" xmlns'.encode())
    assert verdict(sign_package(unsigned, office.signer, shape)) == "passed"


def test_a_root_with_an_id_is_signed_as_a_whole(office: Office) -> None:
    signed = sign_package(package().replace(b"<edXML x", b'<edXML Id="r" x'), office.signer)
    assert verify_package_signature(tree(signed)).shape is SignatureShape.WHOLE


def test_signing_changes_no_field(office: Office, shape: SignatureShape) -> None:
    before, after = tree(package()), tree(sign_package(package(), office.signer, shape))
    assert read_fields(before) == read_fields(after)


def test_the_signature_is_the_last_child_of_the_header(
    office: Office, shape: SignatureShape
) -> None:
    header = tree(sign_package(package(), office.signer, shape)).find(f".//{{{Q}}}edXMLHeader")
    assert header is not None
    assert header[-1].tag == f"{{{DS}}}Signature"


@pytest.mark.parametrize(
    "placeholder",
    [
        "<Signature/>",
        f'<Signature xmlns="{DS}"><SignedInfo/></Signature>',
        "<edXML:DigitalSignature/>",
        "<edXML:Signature><edXML:SignedInfo/></edXML:Signature>",
    ],
)
def test_a_placeholder_or_an_old_signature_is_replaced(
    office: Office, shape: SignatureShape, placeholder: str
) -> None:
    signed = tree(sign_package(package(signature=placeholder), office.signer, shape))
    verify_package_signature(signed)
    assert len(list(signed.iter("{*}Signature"))) == 1
    assert next(signed.iter("{*}DigitalSignature"), None) is None


def test_signing_twice_leaves_one_signature(office: Office, shape: SignatureShape) -> None:
    again = sign_package(sign_package(package(), office.signer, shape), office.signer, shape)
    verify_package_signature(tree(again))
    assert len(list(tree(again).iter(f"{{{DS}}}Signature"))) == 1


def test_comments_are_dropped_and_the_text_around_them_becomes_one(office: Office) -> None:
    unsigned = package().replace(b"<edXML:OrganId>H49<", b"<edXML:OrganId>H<!-- x -->49<", 1)
    unsigned = unsigned.replace(b"<edXML xmlns", b"<!-- top --><edXML xmlns", 1) + b"<!-- end -->"
    root = tree(sign_package(unsigned, office.signer))
    verify_package_signature(root)
    assert [element.text for element in root.iter(f"{{{Q}}}OrganId")][1] == "H49"


@pytest.mark.parametrize(
    "unsigned",
    [
        b"",
        b"not xml",
        b"<edXML/>",
        package().replace(b"<edXML xmlns", b"<!DOCTYPE edXML><edXML xmlns", 1),
        package().replace(b"<edXML xmlns", b"<?go now?><edXML xmlns", 1),
        package().replace(b"<edXML:edXMLBody>", b"<?go?><edXML:edXMLBody>", 1),
        package().replace(b"<edXML:edXMLBody>", b"<edXML:edXMLHeader/><edXML:edXMLBody>", 1),
    ],
    ids=["empty", "text", "root", "doctype", "instruction", "inner instruction", "two headers"],
)
def test_what_the_axis_would_refuse_is_not_signed(office: Office, unsigned: bytes) -> None:
    with pytest.raises(AxisError, match=r"^signature\.not-signable:") as caught:
        sign_package(unsigned, office.signer)
    expected = {b"": "envelope.empty", b"not xml": "envelope.not-xml"}.get(unsigned)
    assert caught.value.facts.get("problem") == expected


def test_the_manifest_shape_covers_each_attachment_by_its_decoded_bytes(office: Office) -> None:
    verified = verify_package_signature(
        tree(sign_package(package(), office.signer, SignatureShape.MANIFEST))
    )
    assert [attachment.content_id for attachment in verified.attachments] == ["a-1", "a-2"]
    assert all(attachment.inline for attachment in verified.attachments)
    assert verified.apart == ()


def test_attachments_may_leave_the_package_and_the_signature_still_holds(office: Office) -> None:
    root = tree(sign_package(package(), office.signer, SignatureShape.MANIFEST))
    for attachment in list(root.iter(f"{{{Q}}}Attachment")):
        parent = attachment.getparent()
        assert parent is not None
        parent.remove(attachment)
    verified = verify_package_signature(root)
    assert [attachment.content_id for attachment in verified.apart] == ["a-1", "a-2"]


def test_line_breaks_in_base64_are_no_part_of_an_attachment(office: Office) -> None:
    text = base64.b64encode(CONTENT)
    signed = sign_package(package(), office.signer, SignatureShape.MANIFEST)
    folded = signed.replace(text, b"\n".join(text[i : i + 76] for i in range(0, len(text), 76)))
    assert folded != signed
    verify_package_signature(tree(folded))


def test_an_attachment_that_is_not_listed_is_not_signed(office: Office) -> None:
    unsigned = package().replace(b"<ContentId>a-2<", b"<ContentId>a-9<")
    with pytest.raises(AxisError, match=r"^signature\.attachment:"):
        sign_package(unsigned, office.signer, SignatureShape.MANIFEST)


def test_a_key_that_does_not_belong_to_the_certificate_is_refused(office: Office) -> None:
    with pytest.raises(AxisError, match=r"^key\.unreadable:") as caught:
        create_signer(generate_key(KeyKind.RSA2048), office.certificate)
    assert caught.value.facts["problem"] == "key.of-another"


def test_a_key_file_that_others_may_read_is_refused(tmp_path) -> None:
    path = tmp_path / "office.key"
    write_key(path, generate_key(KeyKind.P256))
    assert path.stat().st_mode & 0o777 == 0o600
    load_key(path)
    path.chmod(0o640)
    with pytest.raises(Exception, match=r"key\.permissions"):
        load_key(path)


def test_verifying_leaves_the_tree_as_it_was(office: Office, shape: SignatureShape) -> None:
    root = tree(sign_package(package(), office.signer, shape))
    before = etree.tostring(root)
    verify_package_signature(root)
    verify_package_signature(root)
    assert etree.tostring(root) == before

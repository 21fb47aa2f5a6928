"""The meaning of a package survives rebuilding, and tells different packages apart."""

from __future__ import annotations

import base64
import hashlib

import pytest
from lxml import etree
from msgspec.structs import replace

from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.meaning import compute_meaning_digest, list_differences
from axis.envelope.values import BusinessType
from axis.envelope.writer import SdkProfile, describe_attachment, encode_package
from axis.errors import AxisError
from tests.support import edxml
from tests.support.rebuilding import rebuild
from tests.support.traffic import build_archive

SAMPLES = {kind.name: edxml.document_bytes(kind) for kind in BusinessType}
SAMPLES["STATUS"] = edxml.status_bytes()


def digest(body: bytes) -> bytes:
    return compute_meaning_digest(body, DEFAULT_LIMITS)


def attach(name: str, content: bytes, content_type: str = "application/zip") -> bytes:
    reference, _ = describe_attachment("1", name, content, content_type=content_type)
    return encode_package(replace(edxml.document(), manifest=(reference,)), {"1": content})


@pytest.mark.parametrize("name", SAMPLES)
def test_rebuilding_and_signing_keep_the_digest(name: str):
    body = SAMPLES[name]
    signed = edxml.put(body, "</edXML:edXMLHeader>", edxml.signature())
    assert len(digest(body)) == 32
    assert digest(body) == digest(signed) == digest(rebuild(rebuild(signed)))


@pytest.mark.parametrize("name", ["signed", "unsigned", "no-place"])
def test_the_real_library_keeps_the_digest(shared, name: str):
    before, after = (shared / f"data/rebuilt/{name}.{end}.edxml" for end in ("before", "after"))
    assert list_differences(before.read_bytes(), after.read_bytes(), DEFAULT_LIMITS) == []


def test_the_order_of_elements_and_recipients_has_no_meaning():
    document = edxml.document()
    reordered = replace(document, recipients=document.recipients[::-1])
    body = encode_package(reordered, {"209": edxml.PDF}, order=SdkProfile.JAVA)
    assert digest(body) == digest(SAMPLES["NEW"])


@pytest.mark.parametrize("name", SAMPLES)
def test_each_field_that_survives_rebuilding_changes_the_digest(name: str):
    tree = etree.fromstring(rebuild(SAMPLES[name]))
    other = {"0": "1", "1": "0", "2": "1", "3": "0", "false": "true", "01": "03", "22": "23"}
    fields = tree.xpath(
        "//*[local-name()='MessageHeader' or local-name()='Bussiness']//*[not(*) and text()]"
    )
    assert len(fields) > 10
    for field in fields:
        text = field.text
        field.text = other.get(text) or (text.replace("2015", "2016") if "2015" in text else "x")
        if etree.QName(field).localname == "BussinessDocType":
            field.text = "0" if text != "0" else "1"
        changed, field.text = etree.tostring(tree), text
        [difference] = list_differences(SAMPLES[name], changed, DEFAULT_LIMITS)
        assert difference.rpartition("/")[2] in etree.ElementTree(tree).getpath(field)
        assert digest(changed) != digest(SAMPLES[name])


def test_a_day_that_does_not_exist_equals_the_day_that_the_library_writes():
    body = edxml.swap(SAMPLES["NEW"], "2015/10/30", "2015/02/30")
    assert b"2015/03/02" in rebuild(body)
    assert digest(rebuild(body)) == digest(body)


def test_files_are_compared_by_name_and_unwrapped_content():
    plain = attach("a.txt", b"one", "text/plain")
    for other, expected in (
        (attach("a.txt", build_archive(x=b"one")), []),
        (attach("b.txt", build_archive(x=b"one")), ["Attachment/AttachmentName"]),
        (attach("a.txt", build_archive(x=b"two")), ["Attachment/ContentTransferEncoded"]),
        (attach("a.txt", build_archive(x=b"one", y=b"")), ["Attachment/ContentTransferEncoded"]),
    ):
        assert list_differences(plain, other, DEFAULT_LIMITS) == expected


def test_a_very_compressible_file_is_compared_by_its_content():
    zeros = bytes(3 * 2**20)
    assert digest(attach("a.txt", build_archive(x=zeros))) == digest(attach("a.txt", zeros, "a/b"))


def test_a_file_over_the_limits_is_compared_without_the_name_in_its_wrapper():
    wrapper = build_archive(random=bytes(65 * 2**20))
    renamed, changed = (
        wrapper.replace(b"random", b"second"),
        wrapper.replace(bytes(99), b"1" * 99, 1),
    )
    one, same, other = (digest(attach("a.bmp", each)) for each in (wrapper, renamed, changed))
    assert one == same != other


def test_detached_files_are_compared_by_their_signed_digests():
    body = edxml.put(
        encode_package(edxml.document()), "</edXML:edXMLHeader>", edxml.signature("cid:209")
    )
    assert digest(body) != digest(edxml.swap(body, "<DigestValue>AAAA", "<DigestValue>BBBB"))
    signed = base64.b64encode(hashlib.sha256(edxml.PDF).digest()).decode()
    inlined = edxml.swap(SAMPLES["NEW"], "<Description>bản chính</Description>", "")
    assert digest(edxml.swap(body, "<DigestValue>AAAA", f"<DigestValue>{signed}")) == digest(
        inlined
    )


def test_a_package_that_cannot_be_read_has_no_digest():
    with pytest.raises(AxisError) as raised:
        compute_meaning_digest(SAMPLES["NEW"], PackageLimits(package_bytes=100))
    assert raised.value.code == "envelope.too-large"

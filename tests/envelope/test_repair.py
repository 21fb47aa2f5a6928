"""Only faults with one possible repair are mended, and no repair changes what a document says."""

from __future__ import annotations

import unicodedata

import pytest

from axis.envelope.errors import EnvelopeError
from axis.envelope.package import parse_package
from axis.envelope.repair import repair_package
from axis.envelope.values import BusinessType
from tests.support.edxml import document_bytes, status_bytes

XSI = "http://www.w3.org/2001/XMLSchema-instance"
ISSUED = "<edXML:PromulgationDate>2015/09/30</edXML:PromulgationDate>"
DUE = "<edXML:DueDate>2015/10/30</edXML:DueDate>"


def changed(*pairs: tuple[str, str], body: bytes | None = None) -> bytes:
    text = (body or document_bytes()).decode()
    for old, new in pairs:
        assert old in text, old
        text = text.replace(old, new, 1)
    return text.encode()


def dates(issued: str, due: str) -> bytes:
    return changed(
        (ISSUED, ISSUED.replace("2015/09/30", issued)), (DUE, DUE.replace("2015/10/30", due))
    )


def test_a_valid_package_stays_as_it_is():
    body = document_bytes()
    mended = repair_package(body)
    assert (mended.body, mended.repairs) == (body, ())


@pytest.mark.parametrize(
    ("issued", "due"),
    [
        ("30/09/2015", "30/10/2015"),
        ("9/30/2015 12:00:00 AM", "10/30/2015 12:00:00 AM"),
        ("30-9-2015", "30.10.2015"),
        ("20150930", "2015.10.30"),
    ],
)
def test_a_date_in_another_form_is_written_in_the_standards(issued: str, due: str):
    body = dates(issued, due)
    with pytest.raises(EnvelopeError):
        parse_package(body)
    mended = repair_package(body)
    assert parse_package(mended.body).envelope == parse_package(document_bytes()).envelope
    assert [(repair.before, repair.after) for repair in mended.repairs] == [
        (issued, "2015/09/30"),
        (due, "2015/10/30"),
    ]


@pytest.mark.parametrize(
    ("issued", "document_id", "expected"),
    [
        ("05/07/2015", "2015/07/05", "2015/07/05"),
        ("05/07/2015", "2015/05/07", "2015/05/07"),
        ("05/07/2015", "2015/09/30", "05/07/2015"),
    ],
)
def test_day_and_month_are_told_apart_by_the_document_id_or_left(issued, document_id, expected):
    body = changed(
        (ISSUED, ISSUED.replace("2015/09/30", issued)),
        ("G22,2015/09/30,7816", f"G22,{document_id},7816"),
    )
    assert f"Date>{expected}</edXML:PromulgationDate" in repair_package(body).body.decode()


@pytest.mark.parametrize(
    "pair",
    [
        ("<edXML:edXMLHeader>", "<edXML:edXMLHeader><!-- eOffice 3.1 -->"),
        ("<edXML:edXMLHeader>", "<?eoffice 3.1?><edXML:edXMLHeader>"),
        ("<edXML:edXMLHeader>", f'<edXML:edXMLHeader xmlns:xsi="{XSI}" xsi:schemaLocation="a b">'),
        ("<edXML:OrganId>000.00.00.H41", "<edXML:OrganId>000.00.00.H41\u200b"),
        ("nối, liên", unicodedata.normalize("NFD", "nối, liên")),
    ],
)
def test_what_nobody_sees_is_removed(pair):
    mended = repair_package(
        changed(pair), current_code=lambda code, is_sender: code.removesuffix("\u200b")
    )
    assert parse_package(mended.body).envelope == parse_package(document_bytes()).envelope
    assert len(mended.repairs) == 1


@pytest.mark.parametrize("encoding", ["utf-16", "windows-1258"])
def test_a_package_in_another_encoding_becomes_utf_8(encoding: str):
    text = document_bytes().decode().replace("UTF-8", encoding, 1)
    if encoding == "windows-1258":
        text = unicodedata.normalize("NFD", text)
        for composed in "âêôăơưđÂÊÔĂƠƯĐ":
            text = text.replace(unicodedata.normalize("NFD", composed), composed)
    mended = repair_package(text.encode(encoding, "xmlcharrefreplace"))
    assert parse_package(mended.body).envelope == parse_package(document_bytes()).envelope


def test_a_recall_without_a_reason_gets_the_one_that_is_given():
    body = document_bytes(BusinessType.RECALL)
    reason = parse_package(body).envelope.business.reason
    bare = changed(
        (f">{reason}</edXML:BussinessDocReason>", "></edXML:BussinessDocReason>"), body=body
    )
    assert repair_package(bare).repairs == ()
    assert (
        parse_package(repair_package(bare, reason="Sai phụ lục").body).envelope.business.reason
        == "Sai phụ lục"
    )
    assert repair_package(body, reason="Sai phụ lục").repairs == ()


def test_a_status_code_gets_its_zero_back():
    body = status_bytes()
    code = parse_package(body).envelope.status_code
    mended = repair_package(
        changed((f">{code}</edXML:StatusCode>", f">{code[1:]}</edXML:StatusCode>"), body=body)
    )
    assert parse_package(mended.body).envelope.status_code is code


@pytest.mark.parametrize(
    "pair", [("<edXML:edXML ", "<!DOCTYPE a><edXML:edXML "), ("</edXML:edXMLHeader>", "")]
)
def test_what_needs_a_decision_is_refused_as_before(pair):
    body = changed(pair) if pair[0] in document_bytes().decode() else b"<!DOCTYPE a><a/>"
    with pytest.raises(EnvelopeError):
        repair_package(body)


def test_a_package_in_an_unclear_encoding_is_not_guessed():
    with pytest.raises(EnvelopeError, match=r"^envelope\.encoding:"):
        repair_package(document_bytes().replace(b"V/v", b"V\xeb", 1))


def test_letters_that_belong_to_a_text_stay():
    body = changed(("V/v kết", "👨\u200d💻 V/v kết"))
    assert repair_package(body).repairs == ()


def test_a_comment_inside_a_text_stays():
    body = changed(("Nội dung &amp; &lt;ghi chú&gt;", "<![CDATA[<!-- chữ -->]]><!-- x -->"))
    assert parse_package(repair_package(body).body).envelope.content == "<!-- chữ -->"

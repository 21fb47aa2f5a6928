"""The conversion of packages that only the Government's library reads keeps every guard."""

from __future__ import annotations

import re
from datetime import date

import pytest

from axis.envelope.conforming import conform_package
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessType, SignatureKind
from axis.errors import AxisError
from tests.envelope.make_bad import BAD, GOOD, declared, rename
from tests.support import edxml
from tests.support.traffic import read_fields, read_files

#: The refusals that remain for every malformed sample that has them.
GUARDS = {
    *("envelope.doctype", "envelope.too-large", "envelope.part-too-large", "envelope.too-deep"),
    *(
        "envelope.too-many-elements",
        "envelope.too-many-attributes",
    ),
    *("envelope.namespace-declarations", "envelope.tag-mismatch", "envelope.truncated"),
    *("envelope.undefined-entity", "envelope.compressed"),
}


def read(body: bytes):
    return parse_package(conform_package(body, DEFAULT_LIMITS)).envelope


def test_a_valid_package_keeps_its_bytes():
    assert conform_package(GOOD, DEFAULT_LIMITS) is GOOD


@pytest.mark.parametrize("name", [name for name, (code, _) in BAD.items() if code in GUARDS])
def test_guards_and_limits_still_refuse(name: str):
    code, make = BAD[name]
    with pytest.raises(AxisError) as raised:
        read(make())
    assert raised.value.code == code


def test_the_conversion_raises_nothing_and_removes_the_faults_that_the_library_ignores():
    remaining = set()
    for code, make in BAD.values():
        converted = GOOD if code in GUARDS else conform_package(make(), DEFAULT_LIMITS)
        try:
            parse_package(converted)
        except AxisError as error:
            remaining.add(error.code)
    assert "schema.missing-element" in remaining
    assert remaining.isdisjoint(
        {"envelope.comment", "envelope.processing-instruction", "envelope.schema-instance"}
        | {"schema.unexpected-element", "schema.unexpected-attribute", "schema.unexpected-text"}
        | {"schema.repeated-element", "attachment.unlisted", "attachment.repeated"}
        | {"attachment.missing", "attachment.name-mismatch", "business.receivers-missing"}
    )


@pytest.mark.parametrize("opening", [b"<!--", b"<?", b"<![CDATA["])
def test_unclosed_markup_is_searched_only_once(opening: bytes):
    body = b"<edXML>" + opening * 500_000
    assert conform_package(body, DEFAULT_LIMITS) == body


def test_removing_a_comment_cannot_uncover_an_accepted_doctype():
    with pytest.raises(AxisError) as raised:
        read(edxml.put(GOOD, "<edXML ", "<!DOC<!---->TYPE edXML>"))
    assert raised.value.code == "envelope.doctype"


@pytest.mark.parametrize(
    "body",
    [
        declared("UTF-16").decode().encode("utf-16"),
        declared("ISO-8859-1").decode().encode("latin-1", "xmlcharrefreplace"),
        edxml.swap(GOOD, 'version="1.0"', 'version="1.1"'),
        b"\xef\xbb\xbf" + edxml.put(GOOD, "<edXML ", "<!-- <![CDATA[ -->"),
        edxml.swap(edxml.swap(GOOD, "<edXML ", "<Root "), "</edXML>", "</Root>"),
        edxml.swap(GOOD, "=</edXML:ContentTransferEncoded>", "</edXML:ContentTransferEncoded>"),
        edxml.swap(GOOD, "      <ContentId>cid:209", "      <ContentId>cid:210"),
    ],
    ids=["utf-16", "latin-1", "xml-1.1", "comment", "root", "padding", "manifest"],
)
def test_other_forms_have_the_same_fields_and_files(body: bytes):
    converted = conform_package(body, DEFAULT_LIMITS)
    parse_package(converted)
    assert (read_fields(converted), read_files(converted)) == (read_fields(GOOD), read_files(GOOD))


def test_text_that_looks_like_a_comment_stays_text():
    body = edxml.swap(GOOD, "<edXML:Subject>", "<edXML:Subject><!--a--><![CDATA[<!--b-->]]>")
    assert read(body).subject.startswith("<!--b-->V/v")


@pytest.mark.parametrize(
    ("text", "day"),
    [("03/04/2015", date(2015, 4, 3)), ("9/30/2015", date(2015, 9, 30)), ("hôm qua", None)],
)
def test_other_dates_are_converted_or_omitted(text: str, day: date | None):
    assert read(edxml.swap(GOOD, "DueDate>2015/10/30", f"DueDate>{text}")).due_date == (
        day and edxml.format_edxml_date(day)
    )


def test_long_and_unsafe_file_names_keep_their_extension():
    [long], [unsafe] = (read(rename(n)).attachments for n in ("ộ" * 99 + ".pdf", "a\u202efdp.exe"))
    assert re.fullmatch(r"ộ+…ộ+~\w{16}\.pdf", long.attachment_name)
    assert re.fullmatch(r"a_fdp~\w{16}\.exe", unsafe.attachment_name)


def test_look_alikes_are_replaced_only_in_latin_words():
    [file] = read(rename("B\u0430\u03bf \u0430\u043e.\u0435xe")).attachments
    assert re.fullmatch("Bao \u0430\u043e~\\w{16}\\.exe", file.attachment_name)


def test_a_long_description_is_shortened_but_a_long_identifier_is_refused():
    subject = read(edxml.swap(GOOD, "<edXML:Subject>", "<edXML:Subject>" + "ộ" * 11_700)).subject
    assert (len(subject), subject[:9_900]) == (10_000, "ộ" * 9_900)
    for field in ("CodeNumber", "OrganId", "DocumentId"):
        with pytest.raises(AxisError) as raised:
            read(edxml.swap(GOOD, f"<edXML:{field}>", f"<edXML:{field}>" + "7" * 255))
        assert raised.value.code == "schema.too-long"


def test_a_missing_document_id_is_the_same_in_every_attempt():
    body = BAD["no-document-id"][1]()
    other = edxml.swap(body, "V/v", "Về việc")
    assert read(body).document_id == read(body).document_id != read(other).document_id


def test_a_change_without_a_target_gets_the_only_candidate():
    recall, replacement = read(BAD["recall-of-nothing"][1]()), BAD["replacement-of-nothing"][1]()
    assert recall.business.doc_type is BusinessType.RECALL
    assert recall.business.document_id == recall.document_id
    assert [each.document_id for each in read(replacement).business.replacements] == [edxml.EARLIER]


def test_a_converted_package_still_shows_that_it_had_a_signature():
    assert read(BAD["two-signatures"][1]()).signature is SignatureKind.XMLDSIG

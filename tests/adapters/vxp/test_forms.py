"""Peculiar formats of clients: shortened hashes, appended line ends, two kinds of ids."""

from __future__ import annotations

import hashlib
from uuid import UUID, uuid4

import pytest
from hypothesis import given
from hypothesis import strategies as st

from adapters.vxp.codes import describe_refusal, get_vxp_error_number
from adapters.vxp.hashfile import UploadBodyDecoder, format_short_hex, is_matching_hash
from adapters.vxp.ids import format_doc_id, parse_doc_id
from axis.errors import AxisError, ErrorLocation, FaultCategory, Refusal, load_error_catalogue

PIECES = st.lists(st.binary(max_size=5), max_size=8)


def taken(pieces: list[bytes], told: str | None) -> bytes:
    file = UploadBodyDecoder(told)
    return b"".join([*map(file.feed, pieces), file.finish()])


@given(pieces=PIECES, full=st.booleans(), appended=st.booleans())
def test_the_file_is_found_in_either_form_with_and_without_the_line_end(
    pieces: list[bytes], full: bool, appended: bool
):
    body = b"".join(pieces)
    digest = hashlib.sha256(body).digest()
    told = digest.hex() if full else format_short_hex(digest)
    assert taken([*pieces, b"\r\n"] if appended else pieces, told) == body
    assert taken([*pieces, b"\r", b"\n"] if appended else pieces, told.upper()) == body


@given(pieces=PIECES)
def test_a_body_that_is_another_file_is_refused(pieces: list[bytes]):
    told = format_short_hex(hashlib.sha256(b"".join(pieces) + b"x").digest())
    with pytest.raises(AxisError, match=r"^vxp\.hash-file:") as no:
        taken(pieces, told)
    assert no.value.code == "vxp.hash-file"


def test_only_one_line_end_is_taken_off_and_only_where_the_hash_says_so():
    file = b"<edXML/>\r\n"
    assert taken([file], format_short_hex(hashlib.sha256(file).digest())) == file
    assert taken([file, b"\r\n"], format_short_hex(hashlib.sha256(file).digest())) == file
    assert taken([file], format_short_hex(hashlib.sha256(b"<edXML/>").digest())) == b"<edXML/>"
    assert taken([file], None) == file
    with pytest.raises(AxisError, match=r"^vxp\.hash-file:"):
        taken([file, b"\r\n"], format_short_hex(hashlib.sha256(b"<edXML/>").digest()))
    with pytest.raises(AxisError, match=r"^vxp\.hash-file:"):
        taken([b"<edXML/>\n"], format_short_hex(hashlib.sha256(b"<edXML/>").digest()))


def test_the_short_form_leaves_the_zero_of_each_byte_away():
    digest = bytes.fromhex("000f10a0" + "00" * 27 + "0c")
    assert format_short_hex(digest) == "0f10a0" + "0" * 27 + "c"
    assert is_matching_hash(digest, format_short_hex(digest))
    assert is_matching_hash(digest, digest.hex())
    assert not is_matching_hash(digest, "0f10a0" + "0" * 26 + "c")


@given(value=st.uuids())
def test_an_id_is_understood_in_every_form(value: UUID):
    for text in (str(value), value.hex, value.hex.upper(), str(value).upper()):
        assert parse_doc_id(text).first == parse_doc_id(text).last == value
    short = format_doc_id(value, short=True)
    assert len(short) == 24
    span = parse_doc_id(short)
    assert span.first <= value <= span.last
    assert format_doc_id(value, short=False) == str(value)
    other = uuid4()
    assert not span.first <= other <= span.last


@pytest.mark.parametrize(
    "text", ["", "x", "../etc", "5f0c", "g" * 24, "5" * 25, "1" * 40, "é" * 24]
)
def test_what_is_no_id_names_nothing(text: str):
    with pytest.raises(AxisError, match=r"^vxp\.document-unknown:") as no:
        parse_doc_id(text)
    assert no.value.code == "vxp.document-unknown"


def test_every_refusal_has_a_number_that_clients_know():
    for code, kind in load_error_catalogue().items():
        number = get_vxp_error_number(Refusal(code=code, fault=kind.fault))
        assert number in {"10", "15", "18", "19", "20", "21", "22", "23"}
        assert (number == "20") == (kind.fault is not FaultCategory.INPUT)


@pytest.mark.parametrize(
    ("code", "number"),
    [
        ("access.denied", "15"),
        ("recipient.unknown", "18"),
        ("recipient.not-yet", "23"),
        ("sender.not-of-system", "19"),
        ("schema.missing-element", "22"),
        ("envelope.not-xml", "10"),
        ("signature.digest-mismatch", "10"),
        ("status.not-addressed", "21"),
        ("intake.busy", "20"),
        ("axis.error", "20"),
        ("http.rate", "20"),
    ],
)
def test_the_numbers_of_the_common_refusals(code: str, number: str):
    kind = load_error_catalogue()[code]
    assert get_vxp_error_number(Refusal(code=code, fault=kind.fault)) == number


def test_an_error_description_names_every_reason_with_its_place():
    refusal = AxisError(place=ErrorLocation(xpath="/edXML/A", line=3, column=7)).refusal
    two = AxisError(place=ErrorLocation(xpath="/edXML/B")).refusal
    text = describe_refusal(refusal, [refusal, two])
    assert "(/edXML/A; dòng 3, cột 7) | " in text
    assert "(/edXML/B)" in text
    assert text.endswith("[axis.error]")

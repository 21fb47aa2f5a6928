"""Every malformed package is refused with its own code, in both languages, with its place."""

from __future__ import annotations

import pytest
import xmlschema
from lxml import etree

from axis.envelope import schema
from axis.envelope.diagnosis import diagnose_package, find_xmlschema_errors
from axis.envelope.errors import EnvelopeError
from axis.envelope.package import parse_package
from axis.envelope.prescan import prescan_package
from axis.envelope.translation import RawSchemaError, translate_schema_error
from axis.envelope.tree import parse_tree
from axis.envelope.values import BusinessType, StatusCode
from axis.envelope.vocabulary import PackageKind
from axis.errors import AxisError, ErrorLocation, FaultCategory
from tests.envelope.make_bad import BAD, BYTES, RULES, SCHEMA
from tests.support.cpu_time import assert_bounded_cost
from tests.support.edxml import document_bytes, put, status_bytes, swap


def refusal(body: bytes) -> AxisError:
    with pytest.raises(EnvelopeError) as caught:
        parse_package(body)
    return caught.value


@pytest.mark.parametrize("name", BAD)
def test_a_malformed_package_is_refused_with_its_code(name: str):
    code, make = BAD[name]
    error = refusal(make())
    assert error.code == code
    assert error.fault is FaultCategory.INPUT


@pytest.mark.parametrize("name", BAD)
def test_a_refusal_says_the_rule_what_was_expected_and_what_came_in_two_languages(name: str):
    error = refusal(BAD[name][1]())
    assert {"rule", "expected", "got"} <= error.facts.keys()
    for fact in ("expected", "got"):
        assert str(error.facts[fact]).strip()
        assert len(str(error.facts[fact])) < 400
    value = error.refusal
    assert value.text("en") != value.text("vi")
    assert "{" not in value.text("vi").replace("{http", "").replace("${", "").replace('{"', "")


@pytest.mark.parametrize("name", [*SCHEMA, *RULES])
def test_a_refusal_of_content_names_the_element_and_the_line(name: str):
    place = refusal(BAD[name][1]()).place
    assert place is not None
    assert place.xpath is not None
    assert place.line is not None


@pytest.mark.parametrize("name", BAD)
def test_a_diagnosis_names_what_the_gate_refused(name: str):
    code, make = BAD[name]
    assert code in {refusal.code for refusal in diagnose_package(make())}


@pytest.mark.parametrize("name", BAD)
def test_a_refusal_costs_little(name: str):
    body = BAD[name][1]()
    assert_bounded_cost(lambda: refusal(body))


def reaches_a_schema(name: str) -> bool:
    try:
        schema.select_schema_kind(parse_tree(BAD[name][1]()))
    except EnvelopeError:
        return False
    return True


@pytest.mark.parametrize("name", list(filter(reaches_a_schema, [*SCHEMA, *RULES])))
def test_libxml2_and_xmlschema_agree_on_the_schemas(name: str):
    body = BAD[name][1]()
    tree = parse_tree(body)
    kind = schema.select_schema_kind(tree)
    ours = {error.code for error in schema.list_schema_errors(tree)}
    theirs = {error.code for error in find_xmlschema_errors(body, prescan_package(body), kind)}
    assert bool(ours) == bool(theirs)
    assert ours <= theirs  # xmlschema also validates inside elements that libxml2 skips


@pytest.mark.parametrize("kind", PackageKind)
def test_the_schemas_are_valid_xsd_1_0_for_both_processors(kind: PackageKind):
    from axis.envelope.vocabulary import get_schema_path

    path = str(get_schema_path(kind.value))
    etree.XMLSchema(file=path)
    xmlschema.XMLSchema10(path, allow="local", defuse="always")


_OLE = bytes.fromhex("d0cf11e0a1b11ae1")


@pytest.mark.parametrize(
    ("body", "code", "problem"),
    [
        (b"%PDF-1.7\n", "envelope.not-xml", "envelope.document"),
        (b"PK\x03\x04" + bytes(26) + b"word/x", "envelope.compressed", "envelope.document"),
        (b"PK\x03\x04" + bytes(26) + b"a.edxml", "envelope.compressed", None),
        (b"Rar!\x1a\x07\x01\0", "envelope.compressed", None),
        (_OLE + bytes(600), "envelope.not-xml", "envelope.document"),
        (b"\xff\xd8\xff\xe0\0\x10JFIF", "envelope.not-xml", "envelope.document"),
        (_OLE + "__substg1.0_1000".encode("utf-16-le"), "envelope.not-xml", "envelope.other-file"),
        (b"Subject: a\r\nMIME-Version: 1.0\r\n\r\n", "envelope.not-xml", "envelope.other-file"),
        (b"L\0\0\0\x01\x14\x02\0" + bytes(300), "envelope.not-xml", "envelope.other-file"),
        (b"<!doctype html>\n<html>", "envelope.doctype", "envelope.other-file"),
        (b"0\x82\x10\0\x06", "envelope.not-xml", None),
        (bytes(3000), "envelope.empty", None),
        (b"\n<?xml version='1.0'?><a/>", "envelope.processing-instruction",
         "envelope.late-declaration"),
        (b"<?php x ?><a/>", "envelope.processing-instruction", None),
    ],
)  # fmt: skip
def test_what_was_handed_over_instead_is_named(body: bytes, code: str, problem: str | None):
    error = refusal(body)
    assert (error.code, error.facts.get("problem")) == (code, problem)


@pytest.mark.parametrize("kind", BusinessType)
def test_a_good_document_has_no_diagnosis(kind: BusinessType):
    assert diagnose_package(document_bytes(kind)) == []


@pytest.mark.parametrize("code", StatusCode)
def test_a_good_status_has_no_diagnosis(code: StatusCode):
    assert diagnose_package(status_bytes(code)) == []


def test_places_are_local_names_with_positions():
    body = swap(document_bytes(), "<edXML:OrganId>H14.12", "<edXML:OrganId> ")
    assert refusal(body).place == ErrorLocation(
        xpath="/edXML/edXMLEnvelope/edXMLHeader/MessageHeader/To[2]/OrganId", line=21
    )


def test_a_place_in_the_bytes_is_that_of_the_open_element():
    body = put(document_bytes(), "<edXML:OrganId>H14.12", "<!-- -->")
    place = refusal(body).place
    assert place is not None
    assert place.xpath == "/edXML/edXMLEnvelope/edXMLHeader/MessageHeader/To[2]"
    assert place.line == 21


def test_a_line_behind_an_attachment_is_counted_with_the_attachments_lines():
    body = swap(document_bytes(), "JVBERi", "JVBE\n\n\nRi")
    body = put(body, "</AttachmentEncoded>", "<!-- -->")
    place = refusal(body).place
    assert place is not None
    assert place.line == body[: body.index(b"<!-- -->")].count(b"\n") + 1
    [only] = diagnose_package(swap(body, "<!-- -->", "<x/>"))
    assert only.place is not None
    assert only.place.line == place.line


def test_all_faults_of_a_package_are_diagnosed_at_once_in_order():
    body = swap(document_bytes(), "<edXML:Priority>2", "<edXML:Priority>9")
    body = swap(body, "<edXML:PromulgationDate>2015/09/30", "<edXML:PromulgationDate>x")
    body = put(body, "<edXML:Subject>", "<edXML:Urgency/>")
    body = swap(body, "      <ContentId>cid:209", "      <ContentId>cid:210")
    refusals = diagnose_package(body)
    assert [refusal.code for refusal in refusals] == [
        "schema.invalid-value",
        "schema.unexpected-element",
        "schema.invalid-value",
    ]
    lines = [refusal.place.line for refusal in refusals if refusal.place and refusal.place.line]
    assert lines == sorted(lines)


def test_a_class_of_fault_that_nobody_knows_is_still_a_refusal():
    tree = parse_tree(document_bytes())
    error = translate_schema_error(
        RawSchemaError("SCHEMAV_SOMETHING_NEW", tree, PackageKind.DOCUMENT)
    )
    assert error.code == "schema.violation"
    assert error.place == ErrorLocation(xpath="/edXML", line=2)


@pytest.mark.parametrize("declaration", ["xmlns:xml='u:x'", "xmlns:a=''", "xmlns:xmlns='u:x'"])
def test_a_fault_that_has_no_code_of_its_own_is_still_a_refusal(declaration: str):
    with pytest.raises(EnvelopeError) as caught:
        parse_tree(f"<a {declaration}/>".encode())
    assert caught.value.code == "envelope.not-well-formed"


def test_every_code_has_a_package_of_its_own():
    assert len({code for code, _ in BYTES.values()}) >= 20

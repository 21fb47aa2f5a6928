"""Packages keep their fields and files in the Government's EdXML102 library and its imitation.

The imitation gets a share of the cases, and the real library gets all of them.
"""

from __future__ import annotations

import base64
import itertools
import random
import re
from contextlib import suppress

import pytest
from msgspec.structs import replace

from axis.envelope.composing import FileToAttach, compose_package
from axis.envelope.conforming import conform_package
from axis.envelope.form import PackageForm
from axis.envelope.library_damage import find_damaged_attachments
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.lint import lint_package
from axis.envelope.meaning import compute_meaning_digest, list_differences
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessType, StatusCode
from axis.errors import AxisError
from tests.envelope.variants import iter_variants
from tests.support import edxml
from tests.support.rebuilding import mask_random_parts, rebuild
from tests.support.traffic import build_archive, generate_story, read_fields, read_files

#: Variants that do not say who sent the package, whom it is for or what it does.
UNROUTABLE = re.compile(
    r"(/(edXMLHeader|MessageHeader|From|StatusCode|ReceiverType)|From/OrganId"
    r"|STATUS \w*/?ResponseFor(/OrganId)?) (removed|empty|blank)$"
    r"|/(BussinessDocType|ReceiverType|StatusCode) (abc|7|[+-]1|2015.*)$"
    r"|STATUS .*/(MessageHeader|StatusCode) repeated"
    r"|ReplacementInfoList (removed|empty|blank)"
)
#: Variants in which the library loses a value, or makes one up.
DAMAGED = re.compile(
    r"(Attachment/AttachmentName|MessageHeader/DocumentId) (removed|empty|blank)"
    r"|Direction (\+1|01)|STATUS MessageHeader/Timestamp 2015/\d+/\d+$"
)


def rebuild_or_none(library, body: bytes) -> bytes | None:
    with suppress(ValueError):
        return library(body)
    return None


@pytest.fixture(params=["imitation", "real"])
def library(request):
    """The imitation, or the real library after a check that the imitation agrees with it."""
    if request.param == "imitation":
        return rebuild
    real = request.getfixturevalue("real_rebuild")

    def compare(body: bytes) -> bytes:
        expected, imitated = rebuild_or_none(real, body), rebuild_or_none(rebuild, body)
        if expected is None:
            assert imitated is None
            raise ValueError("the library cannot rebuild the package")
        assert mask_random_parts(imitated or b"") == mask_random_parts(expected)
        return expected

    return compare


@pytest.mark.parametrize("name", ["signed", "unsigned", "no-place"])
def test_the_imitation_reproduces_recorded_output_of_the_library(shared, name: str):
    before, after = (shared / f"data/rebuilt/{name}.{end}.edxml" for end in ("before", "after"))
    assert mask_random_parts(rebuild(before.read_bytes())) == mask_random_parts(after.read_bytes())


def test_seeded_packages_are_valid_and_keep_their_meaning_in_every_pass(library):
    seeds = range(40 if library is rebuild else 250)
    letters = [letter for seed in seeds for letter in generate_story(seed, "G22", "H41")]
    digests = set()
    for letter in letters:
        once = library(letter.body)
        passes = (letter.body, once, library(once))
        for body in passes:
            assert (read_fields(body), read_files(body)) == (read_fields(letter.body), letter.files)
            lint_package(body)  # as from a local system, without conversion
        [digest] = {compute_meaning_digest(body, DEFAULT_LIMITS) for body in passes}
        digests.add(digest)
    assert len(digests) == len(letters)


def test_whatever_the_library_reads_is_accepted_if_it_can_be_routed(library):
    variants = list(iter_variants())
    accepted = 0
    for name, make in random.Random(1).sample(variants, 300) if library is rebuild else variants:
        body = make()
        converted, rebuilt = conform_package(body, DEFAULT_LIMITS), rebuild_or_none(library, body)
        if rebuilt is None:
            continue
        try:
            parse_package(converted)
        except AxisError:
            assert UNROUTABLE.search(name), name
            continue
        accepted += 1
        if not DAMAGED.search(name):
            assert list_differences(converted, rebuilt, DEFAULT_LIMITS) == [], name
            assert read_files(converted) == read_files(rebuilt), name
    assert accepted > 250


@pytest.mark.parametrize(
    "name", ["HoSo.ZIP", "hồ sơ.zip", "không đuôi", "a.lạ", "a.docx", "a.xlsx", "a.txt", "a.pdf"]
)
def test_composed_files_pass_through_the_library(library, now, name: str):
    form = PackageForm(
        sender="G22", recipients=["H41"], number="1", notation="A", subject="B", signer="C"
    )
    for content in (b"text", build_archive(a=b"1"), build_archive(a=b"1", b=b"2")):
        body = compose_package(form, [FileToAttach(name, content)], DEFAULT_LIMITS, now=now)
        rebuilt = library(body)
        assert (read_fields(rebuilt), read_files(rebuilt)) == (read_fields(body), [(name, content)])
        assert list_differences(body, rebuilt, DEFAULT_LIMITS) == []


def with_file(name: str | None, content_type: str | None, content: bytes | None) -> bytes:
    """Return a document with one attachment, which lacks the elements that are None."""
    encoded = None if content is None else base64.b64encode(content).decode()
    fields = {
        "AttachmentName": name,
        "ContentType": content_type,
        "ContentTransferEncoded": encoded,
    }
    inner = "".join(f"<{tag}>{text}</{tag}>" for tag, text in fields.items() if text is not None)
    body = edxml.swap(edxml.document_bytes(), "7816 công văn.pdf", name or "a.pdf")
    attachment = f"<Attachment><ContentId>cid:209</ContentId>{inner}</Attachment>"
    return re.sub(rb"(?s)<Attachment>.*</Attachment>", attachment.encode(), body)


def test_exactly_the_files_that_do_not_survive_are_found(library):
    pair = build_archive(a=b"1", b=b"2")
    wrapped = {build_archive(x=inner): inner for inner in (b"text", pair)}
    odd = (build_archive(**{"d/a": b"1"}), build_archive(abc=b"1").replace(b"abc", b"a\xe0c"))
    for name, content_type, content in itertools.product(
        (None, "a.pdf", "a.xlsx", "a", "a.zip", "HoSo.ZIP"),
        (None, "", "application/zip", " application/zip", "application/pdf"),
        (None, b"", b"%PDF", pair, *odd, *wrapped),
    ):
        body, intact = with_file(name, content_type, content), [content]
        if content in wrapped and (wrapped[content] == pair or "zip" not in str(name).lower()):
            intact.append(wrapped[content])
        rebuilt = rebuild_or_none(library, body)
        survives = rebuilt is not None and read_files(rebuilt)[0][1] in intact
        for lean in (True, False):
            damaged = find_damaged_attachments(parse_package(body, lean=lean))
            assert bool(damaged) != survives, (name, content_type, content)


def test_a_blank_scan_has_the_same_meaning_in_every_copy(library):
    def digest_copy(content: bytes) -> bytes:
        body = with_file("scan.bmp", "application/zip", build_archive(x=content))
        return compute_meaning_digest(library(body), DEFAULT_LIMITS)

    blank = bytes(3_000_000)
    assert digest_copy(blank) == digest_copy(blank) != digest_copy(blank + b"1")


def test_long_texts_and_look_alikes_are_converted_but_stay_different(library):
    long, document = "ộ " * 5850, edxml.document_bytes()
    bodies = [
        re.sub(rf"(?<=<edXML:{field}>)[^<]*".encode(), (long + end).encode(), document)
        for field in ("Subject", "Content", "OrganName", "Telephone", "Place", "BussinessDocReason")
        for end in "12"
    ]
    names = ["Bao.pdf", "B\u0430o.pdf", "Ba\u043e.pdf", "Ba\u03bf.pdf", "Bao.\u0440df"]
    names += [f"{long}{middle}{long}.pdf" for middle in "12"]
    bodies += [with_file(name, "application/pdf", b"%PDF") for name in names]
    digests = set()
    for body in bodies:
        copies = (body, library(body), conform_package(library(body), DEFAULT_LIMITS))
        assert parse_package(copies[2]).envelope.attachments[0].attachment_name.endswith(".pdf")
        [digest] = {compute_meaning_digest(copy, DEFAULT_LIMITS) for copy in copies}
        digests.add(digest)
    assert len(digests) == len(bodies)


@pytest.mark.parametrize(("text", "kept"), [("2", 2), ("02", 2), (" 2", 0), ("\n  2\n", 0)])
def test_a_priority_is_lost_only_with_surrounding_whitespace(library, text: str, kept: int):
    body = re.sub(rb"(?<=<edXML:Priority>)\d", text.encode(), edxml.document_bytes())
    assert parse_package(library(body)).envelope.priority == kept


def test_the_largest_number_of_attachments_is_accepted_from_the_library(library, now):
    form = PackageForm(
        sender="G22", recipients=["H41"], number="1", notation="A", subject="B", signer="C"
    )
    files = [FileToAttach(f"{n}.pdf", b"x") for n in range(DEFAULT_LIMITS.attachments)]
    rebuilt = library(compose_package(form, files, DEFAULT_LIMITS, now=now))
    assert len(parse_package(rebuilt).envelope.attachments) == len(files)


def test_an_empty_file_is_accepted_from_the_library(library):
    body = re.sub(rb"(ContentTransferEncoded>)JVBER[^<]*", rb"\1", edxml.document_bytes())
    rebuilt = library(body)
    assert b"ContentTransferEncoded" not in rebuilt
    assert [each.size_bytes for each in parse_package(rebuilt).envelope.attachments] == [0]


def test_the_lists_that_the_library_repeats_are_joined(library):
    update, expected = (
        edxml.document_bytes(BusinessType.UPDATE),
        edxml.business(BusinessType.UPDATE),
    )
    for name in (b"ReceiverList", b"BussinessDocumentInfo", b"StaffInfo"):
        update = re.sub(rb"(?s)<edXML:%b>.*</edXML:%b>" % (name, name), rb"\g<0>\g<0>", update)
    business = parse_package(library(update)).envelope.business
    assert business == replace(expected, receivers=expected.receivers * 4)


def test_a_status_may_have_a_business_element(library):
    trace = "<TraceHeaderList><Bussiness><Paper>0</Paper></Bussiness></TraceHeaderList>"
    body = library(edxml.put(edxml.status_bytes(), "</edXML:edXMLHeader>", trace))
    assert parse_package(body).envelope == edxml.status(StatusCode.ARRIVED)

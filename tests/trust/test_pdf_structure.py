"""The structure of a PDF file does not make it invalid. Poppler is the oracle.

``PDF_SEEDS=0-199`` tries twelve restructured files for each of these seeds.
"""

import os
import random
import shutil
import subprocess
import zlib
from datetime import UTC, datetime
from email.message import EmailMessage

import pytest
from asn1crypto import cms

from axis.envelope.file_formats import is_pdf
from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
from axis.trust.material import load_trust_material
from axis.trust.pdf.reading import read_pdf_signatures
from axis.trust.pdf.validation import PdfValidator
from axis.trust.pki import KeyKind, issue_certificate
from tests.support import pdf_structure as structure
from tests.support.pdf_authority import DAY, Authority
from tests.support.pdf_structure import (
    DIRECT,
    FLAWS,
    INDIRECT,
    UNSIGNED,
    change_cms,
    sign_placeholder,
    write_revision,
    write_stream,
)

FIRST, LAST = map(int, os.environ.get("PDF_SEEDS", "0-3").split("-"))
needs_poppler = pytest.mark.skipif(
    not (shutil.which("pdfsig") and shutil.which("pdftoppm")), reason="needs poppler-utils"
)
FORMS = ("table", "stream", "packed")
#: The fields that a parser may not find, although readers do.
ODD_FIELDS = [
    INDIRECT | {6: INDIRECT[6].replace(b"/T(S)", b"")},
    INDIRECT | {1: UNSIGNED[1]},
    INDIRECT | {1: INDIRECT[1].replace(b"6 0 R", INDIRECT[6]), 6: UNSIGNED[6]},
    INDIRECT | {6: b"<</FT/Sig/Kids[10 0 R]>>", 10: b"<</Parent 6 0 R/V 7 0 R>>"},
]
ODD_RANGES = [
    lambda start, gap, rest, length: (start, gap + 1, rest - 1, length + 1),
    lambda start, gap, rest, length: (start, gap, rest, length - 9),
    lambda start, gap, rest, length: (start, 9, 9, gap - 9, rest, length),
    lambda start, gap, rest, length: (1, gap - 1, rest, length),
]


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("structure") / "ca")
    made.signer = issue_certificate(made.folder, name="A", now=made.now - DAY, kind=KeyKind.RSA2048)
    return made


@pytest.fixture(scope="module")
def sign(authority):
    return lambda pdf, **options: sign_placeholder(pdf, *authority.signer, **options)


def is_verified_by_pdfsig(pdf, path):
    path.write_bytes(pdf)
    command = ["pdfsig", "-nocert", "-no-ocsp", path]
    printed = subprocess.run(command, capture_output=True, check=False).stdout
    return 0 < printed.count(b"Signature is Valid") == printed.count(b"Signature Validation")


def render(pdf):
    command = ["pdftoppm", "-r", "36", "-gray", "-l", "3", "-"]
    return subprocess.run(command, input=pdf, capture_output=True, check=False).stdout


def restructure(pdf, rng):
    """Return a signed file with another structure, and the names of the changes."""
    steps = []
    if rng.random() < 0.5:
        steps.append(index := rng.randrange(len(structure.CMS_CHANGES)))
        pdf = change_cms(pdf, *structure.CMS_CHANGES[index])
    if rng.random() < 0.75:
        rewriter = structure.Rewriter(pdf, rng)
        pdf = rewriter.write()
        steps += [rewriter.quirk, *rewriter.objects]
    if rng.random() < 0.4:
        steps.append(flaw := rng.choice(list(FLAWS)))
        pdf = FLAWS[flaw](pdf)
    return pdf, steps


def check_verdict(authority, signed, pdf, steps, path):
    """Compare the verdict on a restructured file with Poppler's, and return both."""
    report, is_verified = authority.validate(pdf).report, is_verified_by_pdfsig(pdf, path)
    assert report.status != "unsigned", (steps, report.reason)
    if report.status == "invalid" and is_verified:
        assert render(pdf) != render(signed), (steps, report.reason)
    if report.status == "valid":
        assert render(pdf) == render(signed), steps
    return is_verified, report.reason


@needs_poppler
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_no_file_that_pdfsig_verifies_is_invalid_unless_its_pages_differ(
    authority, sign, seed, tmp_path
):
    rng, verified = random.Random(seed), []
    for _ in range(12):
        objects = rng.choice([INDIRECT, DIRECT] * 4 + ODD_FIELDS)
        options = {"ranges": rng.choice(ODD_RANGES)} if rng.random() < 0.1 else {}
        signed = sign(write_revision(objects, form=rng.choice(FORMS)), **options)
        verified.append(check_verdict(authority, signed, *restructure(signed, rng), tmp_path / "a"))
    assert any(is_verified for is_verified, _ in verified)


@needs_poppler
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_no_restructured_real_document_is_invalid(authority, shared, seed, tmp_path):
    rng = random.Random(seed)
    names = ("gazette-signed", "decision-4440", "decision-4469", "decision-23-signatures")
    signed = (shared / f"data/government/documents/{names[seed % 4]}.pdf").read_bytes()
    check_verdict(authority, signed, *restructure(signed, rng), tmp_path / "a")


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_no_structure_makes_a_changed_file_valid_or_unsigned(authority, sign, seed):
    rng = random.Random(seed)
    for _ in range(12):
        objects = rng.choice([INDIRECT, DIRECT, *ODD_FIELDS])
        signed = sign(write_revision(objects, form=rng.choice(FORMS)))
        changed = rng.choice((signed.replace(b"Pay 100", b"Pay 900"), replace_page(signed)))
        pdf, steps = restructure(changed, rng)
        assert authority.validate(pdf).report.status in ("invalid", "indeterminate"), steps


def replace_page(pdf, others=None):
    return write_revision({4: write_stream(b"0 0 99 99 re f")} | (others or {}), pdf, size=20)


def summarize(report):
    return report.reason, [signature.intact for signature in report.signatures]


@pytest.mark.parametrize("name", ["pss-parameters.pdf", "direct-dictionary.pdf"])
def test_the_forms_of_other_signing_programs_are_verified(shared, name):
    folder = shared / "cases/reports/files"
    facts = read_pdf_signatures((folder / name).read_bytes())
    validator = PdfValidator(load_trust_material(folder / "trust"), check_revocation=False)
    now = facts.signatures[0].claimed_at or datetime.now(UTC)
    assert summarize(validator.validate(facts, now=now).report) == ("pdf.valid", [True])


@pytest.mark.parametrize(
    ("path", "change"),
    [
        (structure.ALGORITHM, structure.set_algorithm(structure.RSA, structure.PSS_PARAMETERS)),
        (structure.ALGORITHM, structure.set_algorithm(structure.SHA256_RSA, b"\x30\0")),
        ((*structure.ATTRIBUTES, 0), structure.make_long),
    ],
)
@pytest.mark.parametrize("objects", [INDIRECT, DIRECT])
def test_an_unusual_form_is_verified_like_any_other(authority, sign, objects, path, change):
    signed = sign(write_revision(objects))
    forged = change_cms(signed, structure.VALUE, lambda old: old[:-1] + bytes([old[-1] ^ 1]))
    pdf = change_cms(signed, path, change)
    assert authority.reason(pdf) == "pdf.valid"
    assert authority.reason(change_cms(forged, path, change)) == "pdf.signature-broken"
    assert authority.reason(pdf.replace(b"Pay 100", b"Pay 900")) == "pdf.signature-broken"
    assert authority.reason(replace_page(pdf)) == "pdf.modified-after-signing"


def test_a_second_signature_inside_its_field_may_add_only_its_appearance(authority, sign):
    added = {
        1: DIRECT[1].replace(b"6 0 R", b"6 0 R 20 0 R"),
        3: DIRECT[3].replace(b"6 0 R", b"6 0 R 20 0 R"),
        20: DIRECT[6].replace(b"(S)", b"(T)"),
    }
    signed = sign(write_revision(DIRECT))
    assert authority.reason(sign(write_revision(added, signed))) == "pdf.valid"
    assert authority.reason(sign(replace_page(signed, added))) == "pdf.modified-between-signatures"


@pytest.mark.parametrize(
    ("path", "change", "if_changed"),
    [
        ((), lambda _: b"", "pdf.signature-unsupported"),
        ((), lambda old: old[:99], "pdf.signature-unsupported"),
        (structure.SIGNER, lambda old: old * 2, "pdf.signature-unsupported"),
        (structure.ALGORITHM, structure.set_algorithm(b"\x06\x02\x2a\x03"), "pdf.signature-broken"),
        (structure.ALGORITHM, structure.set_algorithm(structure.SHA1_RSA), "pdf.signature-broken"),
        ((*structure.SIGNED_DATA, 3), lambda _: b"", "pdf.signature-broken"),
    ],
)
def test_a_signature_is_broken_only_if_a_comparison_fails(
    authority, sign, path, change, if_changed
):
    pdf = change_cms(sign(write_revision(INDIRECT)), path, change)
    assert authority.reason(pdf) == "pdf.signature-unsupported"
    assert authority.reason(pdf.replace(b"Pay 100", b"Pay 900")) == if_changed


@pytest.mark.parametrize("ranges", ODD_RANGES)
def test_an_unusual_byte_range_is_checked_but_never_valid(authority, sign, ranges):
    pdf = sign(write_revision(INDIRECT), ranges=ranges)
    assert summarize(authority.validate(pdf).report) == ("pdf.unsigned-data", [True])
    assert authority.validate(pdf.replace(b"Pay 100", b"Pay 900")).report.status == "invalid"


@pytest.mark.parametrize("flaw", ["wrong startxref", "no table", "no end marker"])
def test_a_file_that_was_signed_with_a_flaw_is_checked_but_never_valid(authority, sign, flaw):
    pdf = sign(FLAWS[flaw](write_revision(INDIRECT)))
    assert summarize(authority.validate(pdf).report) == ("pdf.unreadable", [True])
    assert authority.reason(pdf.replace(b"Pay 100", b"Pay 1000")) == "pdf.signature-destroyed"


@needs_poppler
@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b"BT", b"1.0 0.0 0.0 1.0 0.0 0.0 cm 0 g 0 G BT"),
        (b"BT", b"0 0 200 200 re W n /Ocr Do BT"),
        (b"20 160 Td (Pay 100) Tj", b"1 0 0 1 20 160 Tm [(Pay )(100)] TJ () Tj"),
        (b"/F1", b"/F2"),
        (b"(Pay 100) Tj", b"[(Pay )(900)] TJ"),
        (b"BT", b"1 g BT"),
        (b"BT", b"2 0 0 2 0 0 cm BT"),
        (b"BT", b"90 0 0 90 0 0 cm /Fm Do BT"),
        (b"160 Td", b"60 Td"),
    ],
)
def test_rewritten_content_is_invalid_only_if_it_looks_different(authority, sign, old, new):
    signed = sign(write_revision(INDIRECT))
    content = INDIRECT[4].partition(b"stream\n")[2].rpartition(b"endstream")[0]
    hidden = write_stream(b"BT 3 Tr /F1 9 Tf (Pay) Tj ET", b"/Subtype/Form/BBox[0 0 99 99]")
    page = INDIRECT[3].replace(b"/Im 9", b"/Ocr 19 0 R/Im 9").replace(b"/F1", b"/F2 5 0 R/F1")
    objects = {3: page, 4: write_stream(content.replace(old, new)), 19: hidden}
    pdf = write_revision(objects, signed, size=20)
    expected = "indeterminate" if render(pdf) == render(signed) else "invalid"
    assert authority.validate(pdf).report.status == expected


@pytest.mark.parametrize("key", [b"", b"/Outlines", b"/PageLabels", b"/AF"])
def test_validation_data_does_not_cover_new_bookmarks_or_labels(authority, sign, key):
    catalog = INDIRECT[1][:-2] + b"/DSS 18 0 R" + (key and key + b" 19 0 R") + b">>"
    objects = {1: catalog, 18: b"<</Certs[]>>", 19: b"<</Title(Pay 900)>>"}
    pdf = write_revision(objects, sign(write_revision(INDIRECT)), size=20)
    assert authority.validate(pdf).report.status == ("indeterminate" if key else "valid")


def test_a_signature_without_a_field_is_invalid_only_if_the_pages_have_changed(authority, sign):
    signed = sign(write_revision(INDIRECT | {6: INDIRECT[6].replace(b"9 9 40 30", b"0 0 0 0")}))
    removed = {1: UNSIGNED[1], 6: b"null"}
    assert authority.reason(write_revision(removed, signed, size=20)) == "pdf.unreadable"
    assert authority.reason(replace_page(signed, removed)) == "pdf.modified-after-signing"


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("flaw", FLAWS)
def test_an_unsigned_file_with_a_flaw_that_readers_repair_is_unsigned(flaw, form):
    pdf = FLAWS[flaw](write_revision(UNSIGNED, form=form))
    is_cut_off = flaw == "no startxref" and form != "table"
    assert read_pdf_signatures(pdf).reasons == ("pdf.unreadable" if is_cut_off else "pdf.unsigned",)


def test_changed_line_ends_leave_a_file_unsigned_and_destroy_a_signature(authority, sign):
    unsigned, signed = write_revision(UNSIGNED), sign(write_revision(INDIRECT))
    assert authority.reason(unsigned.replace(b"\n", b"\r\n")) == "pdf.unsigned"
    assert authority.reason(signed.replace(b"\n", b"\r\n")) == "pdf.signature-destroyed"


@pytest.mark.parametrize(
    "hidden",
    [
        b"<</Contents<00>/Byte#52ange 20 0 R>>",
        write_stream(zlib.compress(b"<</ByteRange[0 1 2 3]>>"), b"/Type/ObjStm/Filter/FlateDecode"),
        write_stream(zlib.compress(bytes(33 << 20), 1), b"/Type/ObjStm/Filter/FlateDecode"),
        write_stream(b"00>", b"/Type/ObjStm/Filter/ASCIIHexDecode"),
    ],
    ids=["escaped", "compressed", "too large", "other filter"],
)
def test_a_flawed_file_that_may_hold_a_signature_is_not_unsigned(authority, hidden):
    pdf = FLAWS["wrong startxref"](write_revision(UNSIGNED | {7: hidden}))
    assert authority.reason(pdf) == "pdf.unreadable"


def test_a_file_that_ends_inside_its_signature_is_neither_unsigned_nor_invalid(authority, sign):
    pdf = sign(write_revision(INDIRECT, write_revision(UNSIGNED)))
    assert authority.reason(pdf[:-4000]) == "pdf.unreadable"


def test_a_container_is_not_read_as_the_pdf_file_inside_it(sign):
    pdf = sign(write_revision(INDIRECT))
    content = {
        "version": "v1",
        "digest_algorithms": [],
        "encap_content_info": {"content_type": "data", "content": pdf},
        "signer_infos": [],
    }
    signed = cms.ContentInfo({"content_type": "signed_data", "content": content}).dump()
    message = EmailMessage()
    message["Date"], message["From"] = "Mon, 2 Nov 2026 10:00:00 +0700", "a@example.org"
    message.add_attachment(pdf, "application", "pdf", cte="8bit")
    containers = [signed, structure.make_indefinite(signed), message.as_bytes(), b"<?xml ?>" + pdf]
    for data in containers:
        assert b"%PDF-1.7" in data[:1024]
        assert not any(is_pdf(name, data[:1024]) for name in ("a.pdf.p7m", "a.pdf", "a", None))


def test_the_reader_process_accepts_a_file_without_an_end_marker():
    with PdfReaderProcess() as reader:
        facts = reader.read(FLAWS["no end marker"](write_revision(UNSIGNED)))
    assert facts.reasons == ("pdf.unsigned",)


def test_a_header_after_unknown_bytes_counts_unless_the_name_gives_another_type():
    names = {"a.pdf": True, "a": True, "CV 12.2026": True, "a.pdf.gpg": False, "a.sqlite": False}
    assert {name: is_pdf(name, b"\x90\x0d\x03%PDF-1.7\n") for name in names} == names
    assert is_pdf("a.doc", b"\xef\xbb\xbf\r\n%PDF-1.7\n")

"""The signature report of real government documents, and of files that are changed on purpose."""

from __future__ import annotations

import io
import json
import random
import re
import shutil
import subprocess
import sys
from datetime import UTC, datetime

import pytest
from asn1crypto import x509 as asn1
from click.testing import CliRunner
from cryptography import x509
from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.incremental_writer import IncrementalPdfFileWriter
from pyhanko.pdf_utils.reader import PdfFileReader
from pyhanko.pdf_utils.writer import copy_into_new_writer
from pyhanko.sign import fields, signers
from pyhanko.sign.validation.dss import DocumentSecurityStore

from adapters.agent.completeness import find_file_problem
from adapters.tools.signed_pdfs import create_pdf, resave_pdf, sign_pdf
from axis.errors import AxisError
from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
from axis.trust.attachments import AttachmentReport, describe_status
from axis.trust.certificates import parse_der_certificate
from axis.trust.material import load_trust_material
from axis.trust.pdf.reading import read_pdf_signatures
from axis.trust.pdf.validation import PdfValidator
from axis.trust.pdf.values import MAX_PDF_BYTES
from axis.trust.pki import (
    issue_certificate,
    revoke_certificate,
    write_crls,
)
from cli import axis
from tests.support.attachments import PROGRAM, build_zip
from tests.support.pdf_authority import DAY, TSA_KEY, Authority

#: file → status, signatures, intact signatures
GOVERNMENT = {
    "gazette-signed.pdf": ("valid", 1, 1),
    "decision-4440.pdf": ("valid", 4, 4),
    "decision-4469.pdf": ("valid", 7, 7),
    "decision-23-signatures.pdf": ("valid", 23, 23),
    "decision-130-rewritten.pdf": ("invalid", 4, 0),
    "gazette-saved-again.pdf": ("invalid", 1, 0),
}


def check(*words):
    result = CliRunner().invoke(axis, ["attachment", "check", *map(str, words), "--json"])
    return result.exit_code, [json.loads(line) for line in result.stdout.splitlines()]


@pytest.fixture(scope="module")
def government(shared):
    folder = shared / "data/government"
    files = sorted((folder / "documents").iterdir())
    code, results = check(*files, "--trust", folder, "--skip-revocation")
    assert code == 1
    return dict(zip(files, results, strict=True))


def test_every_government_document_gives_its_expected_result(government):
    assert {
        file.name: (
            result["status"],
            len(result["signatures"]),
            sum(signature["intact"] for signature in result["signatures"]),
        )
        for file, result in government.items()
    } == GOVERNMENT


def test_signers_seals_and_times_are_reported(government):
    (result,) = [result for file, result in government.items() if "4440" in file.name]
    shown = [(s["signer"], s["office_seal"], s["time"], s["weak"]) for s in result["signatures"]]
    assert shown[:2] == [
        ("Nguyễn Trường Sơn", False, "2020-10-27T03:02:43Z", True),
        ("Bộ Y tế", True, "2020-10-27T03:25:41Z", True),
    ]
    assert {signature["time_source"] for signature in result["signatures"]} == {"timestamp"}


@pytest.mark.skipif(not shutil.which("pdfsig"), reason="needs pdfsig from poppler-utils")
def test_pdfsig_agrees_on_integrity(government):
    for file, result in government.items():
        command = ["pdfsig", "-nocert", "-no-ocsp", file]
        printed = subprocess.run(command, capture_output=True, check=False).stdout
        intact = sum(signature["intact"] for signature in result["signatures"])
        assert printed.count(b"Signature is Valid") == intact, file.name


def test_a_real_document_is_indeterminate_without_revocation_data(shared):
    folder = shared / "data/government"
    facts = read_pdf_signatures((folder / "documents/gazette-signed.pdf").read_bytes())
    report = PdfValidator(load_trust_material(folder)).validate(facts, now=datetime.now(UTC)).report
    assert (report.status, report.reason) == ("indeterminate", "pdf.revocation-unknown")


def test_a_page_replaced_after_the_seals_of_a_real_document_is_invalid(shared):
    signed = (shared / "data/government/documents/decision-4440.pdf").read_bytes()
    assert (
        "pdf.modified-after-signing" in read_pdf_signatures(update(signed, replace_content)).reasons
    )


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path / "ca")


@pytest.fixture(scope="module")
def unsigned():
    return create_pdf("Quyết định")


@pytest.fixture
def signed(authority, unsigned):
    return sign_pdf(unsigned, *authority.signer)


def update(pdf, change):
    """Apply a change as an incremental update; it gets the writer and the first page."""
    writer = IncrementalPdfFileWriter(io.BytesIO(pdf), strict=False)
    reference = writer.find_page_for_modification(0)[0]
    change(writer, reference.get_object())
    writer.mark_update(reference)
    written = io.BytesIO()
    writer.write(written)
    return written.getvalue()


def replace_content(writer, page):
    reference = page.raw_get("/Contents")
    if isinstance(reference.get_object(), list):
        reference = reference.get_object().raw_get(0)
    writer.objects[0, reference.idnum] = generic.StreamObject(stream_data=b"0 0 99 99 re f")


def add_content(writer, page):
    writer.add_stream_to_page(
        0, writer.add_object(generic.StreamObject(stream_data=b"0 0 9 9 re f"))
    )


def add_annotation(writer, page):
    note = {"/Type": "/Annot", "/Subtype": "/FreeText"}
    note = generic.DictionaryObject(
        {generic.NameObject(k): generic.NameObject(v) for k, v in note.items()}
    )
    writer.register_annotation(writer.find_page_for_modification(0)[0], writer.add_object(note))


def add_empty_signature_field(writer, page):
    fields.append_signature_field(writer, fields.SigFieldSpec("Cover", box=(0, 0, 600, 800)))


def crop_page(writer, page):
    page["/CropBox"] = generic.ArrayObject(map(generic.NumberObject, (0, 0, 9, 9)))


def hide_signature(writer, page):
    page["/Annots"] = generic.ArrayObject()


CHANGES = [
    *(replace_content, add_content, add_annotation),
    *(crop_page, hide_signature),
]


def test_signatures_of_a_person_and_an_office_are_valid(authority, signed):
    validated = authority.validate(sign_pdf(signed, *authority.issue("UBND xã Ba Chẽ")))
    assert (validated.report.status, validated.report.reason) == ("valid", "pdf.valid")
    assert [signature.office_seal for signature in validated.report.signatures] == [False, True]
    assert sorted(kind for kind, _ in validated.evidence.values()) == ["cer", "cer", "crl", "crl"]


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_after_the_last_signature_is_invalid(authority, signed, change):
    report = authority.validate(update(signed, change)).report
    assert (report.status, report.reason) == ("invalid", "pdf.modified-after-signing")
    assert report.unsigned_bytes > 0


@pytest.mark.parametrize("change", CHANGES[:3])
def test_a_change_between_two_signatures_is_indeterminate(authority, signed, change):
    sealed = sign_pdf(update(signed, change), *authority.signer)
    assert authority.reason(sealed) == "pdf.modified-between-signatures"


def append_xref(pdf, number, entry, body=b""):
    """Append a revision with one hand-written cross-reference entry."""
    trailer = PdfFileReader(io.BytesIO(pdf), strict=False).trailer
    previous = int(re.findall(rb"startxref\s+(\d+)", pdf)[-1])
    root, size = trailer.raw_get("/Root").idnum, trailer["/Size"]
    start = pdf + b"\n" + body
    table = b"xref\n0 1\n0000000000 65535 f \n%d 1\n%s \n" % (number, entry)
    end = b"trailer\n<</Size %d/Root %d 0 R/Prev %d>>\nstartxref\n%d\n%%%%EOF\n"
    return start + table + end % (size, root, previous, len(start))


def content_number(pdf):
    page = PdfFileReader(io.BytesIO(pdf), strict=False).root["/Pages"]["/Kids"][0]
    return page.raw_get("/Contents").idnum


@pytest.mark.parametrize("generation", [0, 1, 65535])
def test_freeing_the_content_of_a_page_is_invalid(authority, signed, generation):
    changed = append_xref(signed, content_number(signed), b"0000000000 %05d f" % generation)
    assert authority.reason(changed) == "pdf.modified-after-signing"


def rewrite(pdf, number, change):
    """Append a revision in which the text of one object is changed."""
    text = re.findall(rb"(?<!\d)%d 0 obj\s(.*?)\sendobj" % number, pdf, re.DOTALL)[-1]
    body = b"%d 0 obj\n%s\nendobj\n" % (number, change(text.strip()))
    return append_xref(pdf, number, b"%010d 00000 n" % (len(pdf) + 1), body)


@pytest.mark.parametrize("entry", [b"/Contents 99 0 R", b"/Cont#65nts 99 0 R", b"/Rotate 90.0"])
def test_an_entry_that_readers_parse_differently_is_a_change(authority, unsigned, entry):
    turned = update(unsigned, lambda _, page: page.__setitem__("/Rotate", generic.NumberObject(90)))
    signed = sign_pdf(turned, *authority.signer)
    page = PdfFileReader(io.BytesIO(signed)).root["/Pages"]["/Kids"].raw_get(0).idnum

    def change(text):
        return (
            (text.replace(b"/Rotate 90", b"") if b"Rotate" in entry else text)[:-2] + entry + b">>"
        )

    for edit, is_valid in ((bytes, True), (change, False)):
        changed = io.BytesIO(rewrite(signed, page, edit))
        DocumentSecurityStore.add_dss(changed, None, force_write=True, strict=False)
        assert (authority.validate(changed.getvalue()).report.status == "valid") == is_valid


@pytest.mark.parametrize(
    ("added", "reason"),
    [
        (b"q BT 3 Tr /F1 9 Tf (recognised text) Tj ET Q", "pdf.unsigned-data"),
        (b"q 1 0 0 1 0 0 cm 0 g Q", "pdf.unsigned-data"),
        (b"q 3 Tr Q BT /F1 9 Tf (text) Tj ET", "pdf.modified-after-signing"),
    ],
)
def test_only_content_that_draws_something_is_a_proven_change(authority, signed, added, reason):
    def append(writer, page):
        stream = writer.add_object(generic.StreamObject(stream_data=added))
        page["/Contents"] = generic.ArrayObject([page.raw_get("/Contents"), stream])

    assert authority.reason(update(signed, append)) == reason


def test_a_byte_range_outside_a_signature_is_not_a_destroyed_signature(authority, unsigned):
    writer = copy_into_new_writer(PdfFileReader(io.BytesIO(unsigned)))
    writer.encrypt("owner", "")  # its authentication code has a byte range
    writer.write(encrypted := io.BytesIO())
    assert b"/ByteRange" in encrypted.getvalue()
    text = generic.StreamObject(stream_data=b"(/Contents /ByteRange [0 10 20 30]) Tj")
    for pdf in (encrypted.getvalue(), update(unsigned, lambda writer, _: writer.add_object(text))):
        assert authority.reason(pdf) == "pdf.unsigned"


def test_a_later_signer_may_free_objects_that_are_not_displayed(authority, signed):
    writer = IncrementalPdfFileWriter(io.BytesIO(signed), strict=False)
    unused = writer.add_object(generic.NumberObject(1)).idnum
    writer.write(written := io.BytesIO())
    freed = append_xref(written.getvalue(), unused, b"0000000000 00001 f")
    assert authority.reason(sign_pdf(freed, *authority.signer)) == "pdf.valid"


@pytest.mark.parametrize("tail", [b"more text", b"x" * 5000, b"1 0 obj null endobj"])
def test_bytes_after_the_end_of_a_signed_file_are_reported(authority, signed, tail):
    report = authority.validate(signed + tail).report
    assert (report.reason, report.unsigned_bytes) == ("pdf.unsigned-data", len(tail))


def test_an_unsigned_update_is_not_valid_even_if_it_shows_nothing_new(authority, signed):
    assert authority.reason(update(signed, lambda *_: None)) == "pdf.unsigned-data"
    assert authority.reason(update(signed, add_empty_signature_field)) == "pdf.unsigned-data"


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("no-copying.pdf", "pdf.valid"),
        ("prev-zero.pdf", "pdf.valid"),
        ("stamped-with-sha1.pdf", "pdf.valid-with-validation-data"),
        ("page-size-rounded.pdf", "pdf.unsigned-data"),
        ("older-form.pdf", "pdf.weak-algorithm"),
    ],
)
def test_what_pdf_readers_open_gets_a_true_report(shared, name, reason):
    folder = shared / "cases/public/files"
    _, (result,) = check(folder / name, "--trust", folder / "trust", "--skip-revocation")
    assert (result["reason"], [s["intact"] for s in result["signatures"]]) == (reason, [True])


@pytest.mark.parametrize(
    ("before", "after", "reason"),
    [
        (b"", bytes(80_000), "pdf.valid"),
        (b"\xef\xbb\xbf\r\n", b"\x1a", "pdf.valid"),
        (b"Content-Type: application/pdf\r\n\r\n", b"", "pdf.unsigned-data"),
        (b"", b"<html>%%EOF</html>" * 900, "pdf.unsigned-data"),
    ],
    ids=["zeros", "mark", "header", "page"],
)
def test_bytes_around_the_pdf_data_do_not_hide_its_signatures(
    authority, signed, before, after, reason, tmp_path
):
    assert authority.reason(before + signed + after) == reason
    (path := tmp_path / "a.pdf").write_bytes(before + signed + after)
    assert find_file_problem(path) is None
    path.write_bytes(before + signed[:-300] + bytes(len(after)))
    assert find_file_problem(path).code == "agent.incomplete"


@pytest.mark.parametrize("end", [b"", b"%EOF\n", b"%%EOF\n0\r\n\r\n"])
def test_the_agent_sends_a_file_with_an_unusual_end(signed, tmp_path, end):
    (path := tmp_path / "a.pdf").write_bytes(signed.rpartition(b"%%EOF")[0] + end)
    assert find_file_problem(path) is None


def test_an_object_that_only_a_repairing_reader_finds_is_not_validation_data(authority, signed):
    hidden = b"\n%d 0 obj <</Length 0>> stream\nendstream endobj\n" % content_number(signed)
    stream = io.BytesIO(append_xref(signed, 900, b"0000000000 00001 f", hidden))
    DocumentSecurityStore.add_dss(stream, None, certs=[], strict=False)
    assert authority.reason(stream.getvalue()) == "pdf.unsigned-data"


def test_padding_and_added_validation_data_keep_a_file_valid(authority, signed):
    assert authority.reason(signed + b"\r\n\0\0") == "pdf.valid"
    certificate = asn1.Certificate.load(authority.signer[1].der)
    DocumentSecurityStore.add_dss(stream := io.BytesIO(signed), None, certs=[certificate])
    assert authority.reason(stream.getvalue()) == "pdf.valid-with-validation-data"


def test_a_document_time_stamp_is_validation_data_and_dates_the_signature(authority, signed):
    writer = IncrementalPdfFileWriter(io.BytesIO(signed))
    stamper = signers.PdfTimeStamper(authority.timestamper(authority.now))
    report = authority.validate(stamper.timestamp_pdf(writer, "sha256").getvalue()).report
    assert report.reason == "pdf.valid-with-validation-data"
    assert [signature.time_source for signature in report.signatures] == ["timestamp"]


def test_a_changed_byte_breaks_the_signature(authority, signed):
    assert authority.reason(signed.replace(b"%PDF-1.", b"%PDF-2.", 1)) == "pdf.signature-broken"


def test_a_file_that_was_saved_again_is_invalid(authority, signed):
    report = authority.validate(resave_pdf(signed)).report
    assert (report.status, report.reason) == ("invalid", "pdf.signature-destroyed")
    assert report.signatures[0].signer == "Nguyễn Văn Mẫu"


def test_a_file_without_a_signature_is_unsigned(authority, unsigned):
    assert authority.reason(unsigned) == "pdf.unsigned"
    assert authority.reason(update(unsigned, add_empty_signature_field)) == "pdf.unsigned"


def test_a_certified_file_may_be_signed_again(authority, unsigned):
    permission = fields.MDPPerm.FILL_FORMS
    certified = sign_pdf(unsigned, *authority.signer, certify=True, docmdp_permissions=permission)
    assert authority.reason(sign_pdf(certified, *authority.signer)) == "pdf.valid"


def test_sha1_is_not_accepted_for_the_document(authority, unsigned):
    signer = issue_certificate(authority.folder, name="A", now=authority.now - DAY)
    assert (
        authority.reason(sign_pdf(unsigned, *signer, md_algorithm="sha1")) == "pdf.weak-algorithm"
    )


def test_an_unknown_format_of_signature_is_indeterminate(authority, signed):
    changed = signed.replace(b"adbe.pkcs7.detached", b"adbe.pkcs7.unknown1")
    assert authority.reason(changed) == "pdf.signature-unsupported"
    listed = AttachmentReport(content_id="1", name="a.pdf", sha256="", size_bytes=1)
    report = listed.with_results(authority.validate(changed).report, None)
    assert "intact" not in describe_status(report, "en")


def test_a_signer_of_another_authority_is_indeterminate(authority, unsigned, tmp_path):
    other = Authority(tmp_path / "other")
    assert authority.reason(sign_pdf(unsigned, *other.signer)) == "pdf.signer-untrusted"


def test_a_certificate_for_another_purpose_is_indeterminate(authority, unsigned):
    certificate = parse_der_certificate(authority.timestamper(authority.now).tsa_cert.dump())
    pdf = sign_pdf(unsigned, TSA_KEY, certificate)
    assert authority.reason(pdf) == "pdf.certificate-unsuitable"


def test_a_certificate_is_validated_at_the_time_of_a_trusted_time_stamp(authority, unsigned):
    expired, then = authority.issue(since=90, days=30), authority.now - 80 * DAY
    stamped = sign_pdf(unsigned, *expired, timestamper=authority.timestamper(then))
    write_crls(authority.folder, now=then + DAY, days=365)  # later ones could have dropped it
    assert authority.reason(stamped) == "pdf.valid"
    assert authority.reason(sign_pdf(unsigned, *expired)) == "pdf.certificate-expired"
    no_authority = authority.timestamper(then, x509.ExtendedKeyUsageOID.CLIENT_AUTH)
    forged = sign_pdf(unsigned, *expired, timestamper=no_authority)
    assert authority.reason(forged) == "pdf.certificate-expired"


def test_revocation_counts_only_if_it_precedes_the_signature(authority, unsigned, signed):
    earlier = authority.timestamper(authority.now - 9 * DAY)
    stamped = sign_pdf(unsigned, *authority.signer, timestamper=earlier)
    revoke_certificate(authority.folder, authority.signer[1], now=authority.now - 5 * DAY)
    assert authority.reason(stamped) == "pdf.valid"
    validated = authority.validate(signed)
    assert validated.report.reason == "pdf.certificate-revoked"
    listed = (authority.folder / "crls/issuing.crl").read_bytes()
    assert ("crl", listed) in validated.evidence.values()


def test_a_later_revocation_makes_a_signature_without_time_stamp_indeterminate(authority, signed):
    revoke_certificate(authority.folder, authority.signer[1], now=authority.now + DAY / 48)
    assert authority.reason(signed) == "pdf.signing-time-unproven"


def test_the_signatures_of_an_encrypted_file_are_indeterminate(authority, unsigned):
    writer = copy_into_new_writer(PdfFileReader(io.BytesIO(unsigned)))
    writer.encrypt("owner", "user", pdf_mac=False)
    writer.write(written := io.BytesIO())
    assert authority.reason(written.getvalue()) == "pdf.unsigned"
    signed = sign_pdf(written.getvalue(), *authority.signer, password="user")
    assert authority.reason(signed) == "pdf.encrypted"


def test_the_command_reports_every_kind_of_file_and_continues_after_bad_ones(
    authority, signed, tmp_path
):
    rng = random.Random(7)
    files = {
        "truncated.pdf": (signed[:2000], "pdf.unreadable"),
        "noise.pdf": (b"%PDF-1.7" + rng.randbytes(9999) + b"%%EOF", "pdf.unreadable"),
        "empty.pdf": (b"", "pdf.unreadable"),
        "large.pdf": (b"%PDF-1.7", "pdf.too-large"),
        "damaged.zip": (b"PK\x03\x04", "pdf.unreadable"),
        "wrapped.pdf": (build_zip({"1.pdf": signed}), "pdf.valid"),
        "signed.pdf": (signed, "pdf.valid"),
    }
    for name, (content, _) in files.items():
        (tmp_path / name).write_bytes(content)
    with (tmp_path / "large.pdf").open("r+b") as file:
        file.truncate(MAX_PDF_BYTES + 1)
    code, results = check(*(tmp_path / name for name in files), "--trust", authority.folder)
    assert code == 3
    assert [result["reason"] for result in results] == [reason for _, reason in files.values()]


def test_the_command_fails_for_an_executable(authority, tmp_path):
    (tmp_path / "Chi thi.pdf.exe").write_bytes(PROGRAM)
    code, (result,) = check(tmp_path / "Chi thi.pdf.exe", "--trust", authority.folder)
    assert (code, result["reason"]) == (1, "pdf.other-format")
    assert result["finding"] == "attachment.executable"


@pytest.mark.system
def test_a_file_that_exceeds_the_cpu_limit_does_not_affect_the_next_one(unsigned):
    root = PdfFileReader(io.BytesIO(unsigned)).trailer.raw_get("/Root").idnum
    catalog = b"%d 0 obj <</Long [%s]>> endobj\n" % (root, b"1 " * 5_000_000)
    slow = append_xref(unsigned, root, b"%010d 00000 n" % (len(unsigned) + 1), catalog)
    with PdfReaderProcess(cpu_s=0.3) as reader:
        assert reader.read(slow).reasons == ("pdf.resource-limit",)
        assert reader.read(unsigned).reasons == ("pdf.unsigned",)


def test_a_reader_that_cannot_start_is_an_outage_and_not_a_result(unsigned, monkeypatch):
    monkeypatch.setattr(sys, "executable", shutil.which("false"))
    with PdfReaderProcess() as reader, pytest.raises(AxisError) as raised:
        reader.read(unsigned)
    assert raised.value.code == "attachment.checker-unavailable"

"""A corrected verdict is recorded beside the one that an earlier release has given."""

import json
from datetime import UTC, datetime, timedelta

from msgspec import structs

from adapters.tools.signed_pdfs import create_pdf, resave_pdf, sign_pdf
from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
from axis.services.documents.history import load_document_history
from axis.trust.pdf.values import SignatureReason
from axis.trust.pki import KeyKind, issue_certificate
from tests.support.attachments import build_package, check_all
from tests.support.batch_axis import MINISTRY, World, build_country
from tests.support.commands import call
from tests.support.documents import document


def test_only_wrong_verdicts_are_corrected_and_the_old_ones_stay(tmp_path, monkeypatch):
    (tmp_path / "country").mkdir()
    world = World(build_country(tmp_path / "country"), tmp_path / "axis")
    axis, read = world.axis, PdfReaderProcess.read
    signer = issue_certificate(
        axis.settings.path("certs"), name="A", now=datetime.now(UTC), kind=KeyKind.P256
    )
    signed = sign_pdf(create_pdf("Quyết định"), *signer)
    files = {"a.pdf": signed, "b.pdf": resave_pdf(signed)}
    packages = world.relay(
        *(axis.sign(MINISTRY, build_package(document(n), files)) for n in (1, 2))
    )

    def misread(reader, data):
        facts = read(reader, data)
        return structs.replace(facts, reasons=(*facts.reasons, SignatureReason.MODIFIED))

    def recheck(*options):
        result = call(axis, "attachment", "recheck", "--json", *options)
        assert result.exit_code == 0, result.exception
        return [
            (row["sent"], row["old"], row["new"])
            for row in map(json.loads, result.stdout.splitlines())
        ]

    def list_statuses():
        histories = {key: load_document_history(world.engine, str(key)) for key in packages}
        return [
            report.status for key, each in histories.items() for report in each.attachments[key]
        ]

    with monkeypatch.context() as patch:
        patch.setattr(PdfReaderProcess, "read", misread)
        check_all(axis, world.now + timedelta(minutes=1))
    corrected = [(2, "pdf.modified-after-signing", "pdf.valid")]
    assert (recheck("--dry-run"), list_statuses()) == (corrected, ["invalid"] * 4)
    assert (recheck(), list_statuses()) == (corrected, ["valid", "invalid"] * 2)
    assert (recheck(), axis.count("signature_report")) == ([], 3)
    entries = load_document_history(world.engine, str(packages[0])).entries
    assert sum(b"AttachmentCheck" in entry.leaf for entry in entries) == 3
    world.engine.dispose()

"""The agent checks the signatures and the content of a file before it is sent."""

from __future__ import annotations

import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest

from adapters.agent import signature_check
from adapters.agent.folders import AgentFolders
from adapters.agent.settings import AgentSettings
from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
from axis.trust.attachments import AttachmentReport
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from tests.support.attachments import PROGRAM
from tests.support.mailbox import serve_offline, sign_in
from tests.support.memory import measure_peak_bytes


def check(path: Path, trust: Path) -> AttachmentReport:
    settings = AgentSettings(url="https://axis.invalid", office="H41", trust=str(trust))
    return signature_check.check_attachment(path, settings, AgentFolders(path.parent))


@pytest.mark.system
@pytest.mark.parametrize(
    ("name", "status", "reason", "intact"),
    [
        ("decision-4440.pdf", "indeterminate", "pdf.revocation-unknown", 4),
        ("gazette-saved-again.pdf", "invalid", "pdf.signature-destroyed", 0),
    ],
)
def test_government_documents_are_checked_offline(shared, name, status, reason, intact):
    folder = shared / "data/government"
    report = check(folder / "documents" / name, folder)
    assert (report.name, report.status, report.reason) == (name, status, reason)
    assert sum(signature.intact for signature in report.signatures) == intact


@pytest.mark.system
def test_a_signature_is_valid_only_with_a_readable_trust_folder(tmp_path):
    now, trust, path = datetime.now(UTC), tmp_path / "trust", tmp_path / "a.pdf"
    init_authority(trust, name="Test", now=now)
    key, certificate = issue_certificate(trust, name="H41", code="H41", now=now, kind=KeyKind.P256)
    path.write_bytes(sign_pdf(create_pdf("Báo cáo"), key, certificate))
    assert check(path, trust).status == "valid"
    (trust / "anchors/damaged.cer").write_bytes(b"damaged")
    assert check(path, trust).reason == "pdf.signer-untrusted"


@pytest.mark.system
def test_an_unsigned_pdf_is_reported(tmp_path):
    (tmp_path / "a.pdf").write_bytes(create_pdf("Báo cáo"))
    assert check(tmp_path / "a.pdf", tmp_path / "trust").status == "unsigned"


def test_previews_share_one_reader_and_replace_it_when_it_dies(tmp_path, monkeypatch):
    children, start = [], PdfReaderProcess._start

    def record(reader):
        children.append(start(reader))
        return children[-1]

    monkeypatch.setattr(PdfReaderProcess, "_start", record)
    monkeypatch.setattr(signature_check, "PARSE_TIMEOUT_S", 100.0)  # no earlier test has its reader
    files = {f"{number}.pdf": create_pdf("Báo cáo") for number in range(3)}
    with serve_offline(tmp_path), sign_in(tmp_path) as clerk:
        preview = clerk.draft(files, recipients="H14").raise_for_status().url
        assert clerk.http.get(preview).is_success
    assert len(children) == 1
    children[0].kill()
    children[0].wait()
    (tmp_path / "a.pdf").write_bytes(files["0.pdf"])
    assert check(tmp_path / "a.pdf", tmp_path / "trust").status == "unsigned"


@pytest.mark.system
def test_parsing_stops_at_the_time_limit(shared, tmp_path, monkeypatch):
    monkeypatch.setattr(signature_check, "PARSE_TIMEOUT_S", 0.0)
    path = shutil.copy(shared / "data/government/documents/decision-23-signatures.pdf", tmp_path)
    report = check(Path(path), tmp_path / "trust")
    assert (report.status, report.reason) == ("indeterminate", "pdf.resource-limit")


@pytest.mark.parametrize(
    ("name", "content", "status", "finding"),
    [
        ("a.txt", b"text", None, None),
        ("a.exe", PROGRAM, None, "attachment.executable"),
        ("a.zip", b"PK\x03\x04damaged", None, "attachment.archive-unreadable"),
        ("empty.pdf", b"", "indeterminate", None),
        ("truncated.pdf", b"%PDF-1.7\n1 0 obj", "indeterminate", None),
        ("missing.pdf", None, "indeterminate", None),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_other_and_damaged_files_get_a_report(tmp_path, name, content, status, finding):
    if content is not None:
        (tmp_path / name).write_bytes(content)
    report = check(tmp_path / name, tmp_path / "trust")
    assert (report.status, report.finding) == (status, finding)


@pytest.mark.slow
@pytest.mark.system
def test_a_large_pdf_is_not_loaded_into_memory(tmp_path):
    with (tmp_path / "a.pdf").open("wb") as file:
        file.write(b"%PDF-1.7\n")
        file.truncate(500_000_000)

    def refuse():
        report = check(tmp_path / "a.pdf", tmp_path / "trust")
        assert (report.status, report.reason) == ("indeterminate", "pdf.too-large")

    assert measure_peak_bytes(refuse) < 5_000_000

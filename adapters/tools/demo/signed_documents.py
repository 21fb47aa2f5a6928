"""Send signed PDF files in the demo and print their signature reports."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime
from uuid import UUID

from adapters.tools.demo.country import CENTRE, COMMUNES, system_of
from adapters.tools.demo.installation import DemoAxis
from adapters.tools.demo.sending import ANSWER_TIMEOUT_S, DemoOffices
from adapters.tools.demo.steps import Teller
from adapters.tools.documents import document
from axis.envelope.writer import encode
from axis.services.attachments.inspection.reports import list_attachment_reports
from axis.trust.attachments import PENDING, AttachmentReport, describe_report
from axis.trust.certificates import read_one
from axis.trust.keys import load_key
from axis.trust.pki import KeyKind, issue


async def show_signed_documents(axis: DemoAxis, offices: DemoOffices, teller: Teller) -> None:
    """Send an intact and an altered signed PDF file, and print their signature reports."""
    teller.head(
        "6. A signed decision goes to a commune, and then a copy that was saved again",
        "6. Một quyết định đã ký số được gửi tới xã, sau đó là bản bị lưu lại sau khi ký",
    )
    intact, destroyed = await asyncio.to_thread(_sign_decision, axis)
    system = system_of(COMMUNES[0])
    for number, pdf, expected, en, vi in (
        (4440, intact, "valid", "the signatures are valid", "các chữ ký số hợp lệ"),
        (4441, destroyed, "invalid", "the copy is reported as invalid", "bản sao không hợp lệ"),
    ):
        envelope = document(number, CENTRE, COMMUNES[:1], subject="Quyết định ban hành quy chế")
        package = await offices.send(CENTRE, offices.sign(CENTRE, encode(envelope, {"1": pdf})))
        await offices.receive(system.system_id, system.receives_by, 1)
        report = await _wait_for_report(axis, package.id)
        teller.check(report.status == expected, en, vi)
        for line in describe_report(report, teller.lang):
            teller.note(f"  {line}")


def _sign_decision(axis: DemoAxis) -> tuple[bytes, bytes]:
    """Return a PDF file signed by a person and an office, and a resaved copy of it."""
    from adapters.tools.signed_pdfs import create_pdf, resave_pdf, sign_pdf  # slow to import

    authority, now = axis.settings.path("certs"), datetime.now(UTC)
    person = issue(authority, name="Nguyễn Văn Mẫu", now=now, kind=KeyKind.P256)
    certificate, key = axis.files[CENTRE]
    seal = load_key(key), read_one(certificate.read_bytes(), source=str(certificate))
    signed = sign_pdf(sign_pdf(create_pdf("QUYẾT ĐỊNH ban hành quy chế"), *person), *seal)
    return signed, resave_pdf(signed)


async def _wait_for_report(axis: DemoAxis, package_id: UUID) -> AttachmentReport:
    async with asyncio.timeout(ANSWER_TIMEOUT_S):
        while True:
            found = await asyncio.to_thread(list_attachment_reports, axis.engine, [package_id])
            (report,) = found[package_id]
            if report.status != PENDING:
                return report
            await asyncio.sleep(0.1)

"""Send signed PDF files in the demo and check their signature reports."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime
from uuid import UUID

from adapters.tools.demo.country import COMMUNES, GOVERNMENT_OFFICE, get_office_system
from adapters.tools.demo.installation import DemoAxis
from adapters.tools.demo.sending import RESPONSE_TIMEOUT_S, DemoOffices
from adapters.tools.demo.steps import DemoReporter
from adapters.tools.documents import build_document_envelope
from axis.bilingual import localize
from axis.envelope.writer import encode_package
from axis.services.attachments.inspection.reports import list_attachment_reports
from axis.trust.attachments import PENDING_STATUS, AttachmentReport
from axis.trust.certificates import parse_leaf_certificate
from axis.trust.keys import load_key
from axis.trust.pki import KeyKind, issue_certificate


async def show_signed_documents(axis: DemoAxis, offices: DemoOffices, teller: DemoReporter) -> None:
    """Send a signed PDF and an altered copy, and check the signature report of each."""
    teller.print_heading(
        localize(
            "6. A commune receives a digitally signed PDF decision, and a copy that was saved again"
        ),
    )
    intact, destroyed = await asyncio.to_thread(_sign_decision, axis)
    system = get_office_system(COMMUNES[0])
    for number, pdf, expected, claim in (
        (
            4440,
            intact,
            "valid",
            localize("the axis reports the original's signature and office seal as valid"),
        ),
        (
            4441,
            destroyed,
            "invalid",
            localize(
                "the axis reports the copy as invalid, because saving it again broke its signatures"
            ),
        ),
    ):
        envelope = build_document_envelope(
            number, GOVERNMENT_OFFICE, COMMUNES[:1], subject="Quyết định ban hành quy chế"
        )
        package = await offices.send(
            GOVERNMENT_OFFICE, offices.sign(GOVERNMENT_OFFICE, encode_package(envelope, {"1": pdf}))
        )
        await offices.receive(system.system_id, system.receives_by, 1)
        report = await _wait_for_report(axis, package.id)
        teller.check(report.status == expected, claim)


def _sign_decision(axis: DemoAxis) -> tuple[bytes, bytes]:
    """Return a signed PDF file and a resaved copy of it.

    The file is signed by both a person and an office.
    """
    from adapters.tools.signed_pdfs import create_pdf, resave_pdf, sign_pdf  # slow to import

    authority, now = axis.settings.path("certs"), datetime.now(UTC)
    person = issue_certificate(authority, name="Nguyễn Văn Mẫu", now=now, kind=KeyKind.P256)
    certificate, key = axis.files[GOVERNMENT_OFFICE]
    seal = load_key(key), parse_leaf_certificate(certificate.read_bytes(), source=str(certificate))
    signed = sign_pdf(sign_pdf(create_pdf("QUYẾT ĐỊNH ban hành quy chế"), *person), *seal)
    return signed, resave_pdf(signed)


async def _wait_for_report(axis: DemoAxis, package_id: UUID) -> AttachmentReport:
    async with asyncio.timeout(RESPONSE_TIMEOUT_S):
        while True:
            found = await asyncio.to_thread(list_attachment_reports, axis.engine, [package_id])
            (report,) = found[package_id]
            if report.status != PENDING_STATUS:
                return report
            await asyncio.sleep(0.1)

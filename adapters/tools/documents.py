"""Build the documents and statuses that the offices of test installations send."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, date, datetime
from typing import Final

from axis.envelope.dates import format_edxml_date, format_edxml_time
from axis.envelope.values import (
    BusinessInfo,
    DocumentEnvelope,
    DocumentNumber,
    DocumentType,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    OtherInfo,
    PromulgationInfo,
    ResponseFor,
    SignerInfo,
    StatusCode,
    StatusEnvelope,
    compose_document_id,
)

PROMULGATION_DATE: Final = date(2015, 9, 30)


def build_document_envelope(
    number: int | str,
    sender: str,
    to: Iterable[str],
    *,
    subject: str = "V/v thử nghiệm",
    priority: int = 0,
    business: BusinessInfo = BusinessInfo(),  # noqa: B008  it is immutable
) -> DocumentEnvelope:
    """Build an envelope for a document with one attachment.

    The attachment's content id is ``1``.
    """
    code = DocumentNumber(number=str(number), notation="VPCP-TTĐT")
    return DocumentEnvelope(
        sender=EnvelopeOrganization(organ_id=OrganId(sender), organ_name="Nơi gửi"),
        recipients=tuple(EnvelopeOrganization(organ_id=OrganId(receiver)) for receiver in to),
        document_id=compose_document_id(sender, PROMULGATION_DATE, code),
        code=code,
        promulgation_info=PromulgationInfo(
            place="Hà Nội", promulgation_date=format_edxml_date(PROMULGATION_DATE)
        ),
        document_type=DocumentType(type=1, type_name="Công văn"),
        subject=subject,
        signer_info=SignerInfo(full_name="Nguyễn Văn Mẫu"),
        other_info=OtherInfo(priority=priority),
        business=business,
        manifest=(
            ManifestReference(
                content_id="1", attachment_name="van-ban.pdf", content_type="application/pdf"
            ),
        ),
    )


def build_status_envelope(
    code: StatusCode,
    about: DocumentEnvelope,
    *,
    reporter: str,
    target: str | None = None,
    text: str = "Đã đến",
    at: datetime = datetime(2015, 10, 1, 1, tzinfo=UTC),
) -> StatusEnvelope:
    """Build an envelope that reports the status of a document.

    It is addressed to ``target`` if given, and otherwise to the document's sender.
    """
    return StatusEnvelope(
        sender=EnvelopeOrganization(organ_id=OrganId(reporter), organ_name="Nơi báo"),
        response_for=ResponseFor(
            organ_id=OrganId(target or about.sender.organ_id),
            code=about.code.sign,
            promulgation_date=about.promulgation_info.promulgation_date,
            document_id=about.document_id,
        ),
        status_code=code,
        description=text,
        timestamp=format_edxml_time(at),
    )

"""Build the demo's packages from readdressed real samples or from generated ones.

The samples of the existing client are used if they are available. They keep their texts and
attachment, and get the demo's offices as sender and addressees.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date, datetime
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from adapters.tools.demo.country import get_office_name
from adapters.tools.documents import (
    PROMULGATION_DATE,
    build_document_envelope,
    build_status_envelope,
)
from axis.envelope.dates import format_edxml_date, format_edxml_time
from axis.envelope.reader import iter_attachment_bytes, read_envelope
from axis.envelope.tree import parse_tree
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentNumber,
    DocumentType,
    EnvelopeOrganization,
    OrganId,
    OtherInfo,
    PromulgationInfo,
    ResponseFor,
    StatusCode,
    StatusEnvelope,
    TraceHeader,
    compose_document_id,
)
from axis.envelope.writer import encode_package

DIRECTIVE_CODE: Final = DocumentNumber(number="7816", notation="VPCP-TTĐT")
REPORT_CODE: Final = DocumentNumber(number="12", notation="BC-UBND")
SUBJECT: Final = "V/v kết nối, liên thông phần mềm quản lý văn bản"
REPORT_SUBJECT: Final = "Báo cáo kết quả kết nối phần mềm quản lý văn bản"

_DIRECTIVE_TEXT: Final = (
    f"{SUBJECT}\nVăn phòng Chính phủ yêu cầu Ủy ban nhân dân tỉnh chỉ đạo kết nối phần mềm quản lý "
    "văn bản của tỉnh và các xã với trục liên thông văn bản quốc gia."
)
_RECALL_TEXT: Final = f"V/v thu hồi văn bản số {DIRECTIVE_CODE.sign}"


@dataclass(frozen=True, slots=True, kw_only=True)
class SamplePackage:
    """An unsigned package and its parsed envelope."""

    envelope: DocumentEnvelope | StatusEnvelope
    package: bytes


class SamplePackageBuilder:
    """A builder for demo packages based on real edXML samples."""

    def __init__(self, samples: Path | None, *, now: datetime) -> None:
        self.samples = samples if samples and samples.is_dir() else None
        self._now = now

    def build_directive(
        self, sender: str, recipients: tuple[str, ...], *, code: DocumentNumber = DIRECTIVE_CODE
    ) -> SamplePackage:
        """Build an urgent directive (Priority 1) with one attachment."""
        template, files = self._build_document(
            "edoc_new.edxml", _DIRECTIVE_TEXT, sender, recipients, PROMULGATION_DATE, code
        )
        envelope = replace(
            template,
            promulgation_info=PromulgationInfo(
                place="Hà Nội", promulgation_date=format_edxml_date(PROMULGATION_DATE)
            ),
            other_info=replace(template.other_info, priority=1),
            business=BusinessInfo(doc_type=BusinessType.NEW),
        )
        return SamplePackage(envelope=envelope, package=encode_package(envelope, files))

    def build_recall(self, sender: str, recipients: tuple[str, ...]) -> SamplePackage:
        """Build a package that recalls the demo's directive (BussinessDocType 1)."""
        template, files = self._build_document(
            "edoc_revocation.edxml",
            _RECALL_TEXT,
            sender,
            recipients,
            PROMULGATION_DATE,
            DIRECTIVE_CODE,
        )
        envelope = replace(
            template,
            response_for=(
                ResponseFor(
                    organ_id=OrganId(sender),
                    code=DIRECTIVE_CODE.sign,
                    promulgation_date=format_edxml_date(PROMULGATION_DATE),
                    document_id=template.document_id,
                ),
            ),
            business=BusinessInfo(
                doc_type=BusinessType.RECALL,
                reason="Thu hồi văn bản điện tử",
                document_id=template.document_id,
            ),
        )
        return SamplePackage(envelope=envelope, package=encode_package(envelope, files))

    def build_report(
        self, sender: str, recipient: str, *, code: DocumentNumber = REPORT_CODE
    ) -> SamplePackage:
        """Return a commune's report in reply to the directive."""
        today = self._now.date()
        template, files = self._build_document(
            "edoc_new.edxml", REPORT_SUBJECT, sender, (recipient,), today, code
        )
        envelope = replace(
            template,
            promulgation_info=PromulgationInfo(
                place="Nghệ An", promulgation_date=format_edxml_date(today)
            ),
            document_type=DocumentType(type=14, type_name="Báo cáo"),
            subject=REPORT_SUBJECT,
            content=None,
            due_date=None,
            other_info=OtherInfo(),
            steering_type=2,
            business=BusinessInfo(),
        )
        return SamplePackage(envelope=envelope, package=encode_package(envelope, files))

    def build_status(
        self, code: StatusCode, *, reporter: str, about: DocumentEnvelope, text: str
    ) -> SamplePackage:
        """Build a status package for the sender of a document."""
        envelope = build_status_envelope(code, about, reporter=reporter, text=text, at=self._now)
        return SamplePackage(envelope=envelope, package=encode_package(envelope, {}))

    def _build_document(
        self,
        sample: str,
        text: str,
        sender: str,
        recipients: tuple[str, ...],
        day: date,
        code: DocumentNumber,
    ) -> tuple[DocumentEnvelope, dict[str, bytes]]:
        """Adapt a sample document and return its envelope and attachments.

        The sample's offices, number and date are replaced with the given ones. Without samples, the
        attachment is a PDF file of ``text``.
        """
        if self.samples is None:
            from adapters.tools.signed_pdfs import create_pdf  # slow to import

            envelope = build_document_envelope(7816, sender, recipients, subject=SUBJECT)
            files = {"1": create_pdf(text, made_at=self._now)}
        else:
            tree = parse_tree((self.samples / sample).read_bytes())
            parsed = read_envelope(tree)
            assert isinstance(parsed, DocumentEnvelope)  # noqa: S101  so are these samples
            envelope = parsed
            files = {
                attachment.content_id: b"".join(iter_attachment_bytes(tree, attachment.content_id))
                for attachment in envelope.attachments
            }
        hop = TraceHeader(organ_id=OrganId(sender), timestamp=format_edxml_time(self._now))
        return replace(
            envelope,
            sender=_build_organization(sender),
            recipients=tuple(map(_build_organization, recipients)),
            code=code,
            document_id=compose_document_id(sender, day, code),
            trace=(hop,),
        ), files


def _build_organization(code: str) -> EnvelopeOrganization:
    return EnvelopeOrganization(organ_id=OrganId(code), organ_name=get_office_name(code))

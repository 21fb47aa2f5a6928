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

from adapters.tools.demo.country import name_of
from adapters.tools.documents import DAY, document, status
from axis.envelope.dates import write_date, write_time
from axis.envelope.reader import attachment_bytes, read
from axis.envelope.tree import parse_tree
from axis.envelope.values import (
    Business,
    BusinessType,
    Code,
    DocumentEnvelope,
    DocumentType,
    OrganId,
    Organization,
    OtherInfo,
    PromulgationInfo,
    ResponseFor,
    StatusCode,
    StatusEnvelope,
    TraceHeader,
    compose_document_id,
)
from axis.envelope.writer import encode

DIRECTIVE_CODE: Final = Code(number="7816", notation="VPCP-TTĐT")
REPORT_CODE: Final = Code(number="12", notation="BC-UBND")
SUBJECT: Final = "V/v kết nối, liên thông phần mềm quản lý văn bản"

_TEXT: Final = (
    "Văn phòng Chính phủ yêu cầu Ủy ban nhân dân tỉnh chỉ đạo kết nối phần mềm quản lý văn bản "
    "của tỉnh và các xã với trục liên thông văn bản quốc gia.\n"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class SamplePackage:
    """An unsigned package and its parsed envelope."""

    envelope: DocumentEnvelope | StatusEnvelope
    package: bytes


class SamplePackages:
    """A builder of demo packages that are modelled on the real samples."""

    def __init__(self, samples: Path | None, *, now: datetime) -> None:
        self.samples = samples if samples and samples.is_dir() else None
        self._now = now

    def directive(
        self, sender: str, recipients: tuple[str, ...], *, code: Code = DIRECTIVE_CODE
    ) -> SamplePackage:
        """Return a new document, urgent (Priority 1), with one attachment."""
        template, files = self._document("edoc_new.edxml", sender, recipients, DAY, code)
        envelope = replace(
            template,
            promulgation_info=PromulgationInfo(place="Hà Nội", promulgation_date=write_date(DAY)),
            other_info=replace(template.other_info, priority=1),
            business=Business(doc_type=BusinessType.NEW),
        )
        return SamplePackage(envelope=envelope, package=encode(envelope, files))

    def recall(self, sender: str, recipients: tuple[str, ...]) -> SamplePackage:
        """Return a recall of the directive (BussinessDocType 1)."""
        template, files = self._document(
            "edoc_revocation.edxml", sender, recipients, DAY, DIRECTIVE_CODE
        )
        envelope = replace(
            template,
            response_for=(
                ResponseFor(
                    organ_id=OrganId(sender),
                    code=DIRECTIVE_CODE.sign,
                    promulgation_date=write_date(DAY),
                    document_id=template.document_id,
                ),
            ),
            business=Business(
                doc_type=BusinessType.RECALL,
                reason="Thu hồi văn bản điện tử",
                document_id=template.document_id,
            ),
        )
        return SamplePackage(envelope=envelope, package=encode(envelope, files))

    def report(self, sender: str, recipient: str, *, code: Code = REPORT_CODE) -> SamplePackage:
        """Return a commune's report in reply to the directive."""
        today = self._now.date()
        template, files = self._document("edoc_new.edxml", sender, (recipient,), today, code)
        envelope = replace(
            template,
            promulgation_info=PromulgationInfo(
                place="Nghệ An", promulgation_date=write_date(today)
            ),
            document_type=DocumentType(type=14, type_name="Báo cáo"),
            subject="Báo cáo kết quả kết nối phần mềm quản lý văn bản",
            content=None,
            due_date=None,
            other_info=OtherInfo(),
            steering_type=2,
            business=Business(),
        )
        return SamplePackage(envelope=envelope, package=encode(envelope, files))

    def status(
        self, code: StatusCode, *, reporter: str, about: DocumentEnvelope, text: str
    ) -> SamplePackage:
        """Return a status package about a document, addressed to its sender."""
        envelope = status(code, about, reporter=reporter, text=text, at=self._now)
        return SamplePackage(envelope=envelope, package=encode(envelope, {}))

    def _document(
        self, sample: str, sender: str, recipients: tuple[str, ...], day: date, code: Code
    ) -> tuple[DocumentEnvelope, dict[str, bytes]]:
        """Return a sample with other offices, number and date, and its attachments."""
        if self.samples is None:
            envelope = document(7816, sender, recipients, subject=SUBJECT)
            files = {"1": (_TEXT * 40).encode()}
        else:
            tree = parse_tree((self.samples / sample).read_bytes())
            read_envelope = read(tree)
            assert isinstance(read_envelope, DocumentEnvelope)  # noqa: S101  so are these samples
            envelope = read_envelope
            files = {
                attachment.content_id: b"".join(attachment_bytes(tree, attachment.content_id))
                for attachment in envelope.attachments
            }
        hop = TraceHeader(organ_id=OrganId(sender), timestamp=write_time(self._now))
        return replace(
            envelope,
            sender=_office(sender),
            recipients=tuple(map(_office, recipients)),
            code=code,
            document_id=compose_document_id(sender, day, code),
            trace=(hop,),
        ), files


def _office(code: str) -> Organization:
    return Organization(organ_id=OrganId(code), organ_name=name_of(code))

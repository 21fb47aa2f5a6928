"""Define the results of attachment screening, which can be read without an XML parser."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from axis.errors import FaultCategory, Refusal


class FindingCode(StrEnum):
    """An error code that explains why an attachment may be harmful."""

    EXECUTABLE = "attachment.executable"
    ARCHIVE_UNREADABLE = "attachment.archive-unreadable"
    ARCHIVE_UNSUPPORTED = "attachment.archive-unsupported"
    MALWARE = "attachment.malware"
    NOT_SCANNED = "attachment.not-scanned"
    BLOCKED = "attachment.blocked"


class AttachmentFinding(msgspec.Struct, frozen=True, gc=False):
    """A reason not to trust the content of an attachment."""

    code: FindingCode
    detail: str = ""  #: such as the entry of an archive, or the name of the malware

    @property
    def is_indeterminate(self) -> bool:
        """Whether the attachment was flagged only because it could not be inspected."""
        return self.code not in (FindingCode.EXECUTABLE, FindingCode.MALWARE, FindingCode.BLOCKED)

    def explain(self, name: str) -> Refusal:
        """Return the error message for this finding, given the attachment's name."""
        facts = {"name": name, "detail": self.detail}
        return Refusal(code=self.code.value, fault=FaultCategory.INPUT, facts=facts)


class ScreenedAttachment(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An attachment with the result of its screening."""

    content_id: str
    name: str | None
    sha256: bytes
    size_bytes: int
    #: it is a PDF file, is named like a PDF file, or is a ZIP file that wraps a single PDF
    is_pdf: bool
    finding: AttachmentFinding | None = None
    quarantined: bool = False  #: the finding stops the deliveries of its package
    members: tuple[bytes, ...] = ()  #: SHA-256 of the files in an archive, within the limits

    @property
    def label(self) -> str:
        """The display name of the attachment."""
        return self.name or f"cid:{self.content_id}"

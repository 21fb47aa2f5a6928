"""Define the attachment report that all interfaces show, and format it as text."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Final

import msgspec

from axis.bilingual import BilingualText, localize, untranslated
from axis.envelope.findings import AttachmentFinding
from axis.errors import FaultCategory, Lang, Refusal, format_vietnam_time
from axis.trust.pdf.values import PdfSignature, SignatureReason, SignatureReport

PENDING_STATUS: Final = "pending"  #: the status of a PDF file that has not been checked yet

_TRANSLATIONS: Final[Mapping[str, BilingualText]] = {
    PENDING_STATUS: localize("signature verification is in progress"),
    "valid": localize("valid"),
    "invalid": localize("invalid"),
    "unsigned": localize("unsigned", context="attachment"),
    "indeterminate": localize("indeterminate", context="attachment"),
    "intact": localize("{intact} of {count} signatures intact"),
    "unchecked": localize("revocation status was not checked"),
    "skipped": localize("not checked"),
    "seal": localize("office seal"),
    "timestamp": localize("timestamp"),
    "signer": localize("stated by the signer"),
    "weak": localize("weak: the certificate chain uses SHA-1"),
    "unknown": localize("unknown signer"),
}


class AttachmentReport(msgspec.Struct, frozen=True, kw_only=True):
    """The signature check and malware screening results for one attachment."""

    content_id: str  #: The attachment's `ContentId` in the package.
    name: str | None  #: The name as the sender wrote it.
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int | None  #: The size of the content in bytes.
    #: The result for the file's signatures: `valid`, `invalid`, `unsigned`, `indeterminate` or
    #: `pending`. It is null if the file is no PDF file.
    status: str | None = None
    #: The code of the reason for the result, such as `pdf.signature-destroyed`.
    reason: str | None = None
    signatures: tuple[PdfSignature, ...] = ()  #: The result for each signature.
    unsigned_bytes: int = 0  #: The number of bytes after the last signature.
    revocation_checked: bool = False  #: Whether the certificates were checked for revocation.
    checked_at: datetime | None = None  #: When the signatures were checked.
    finding: str | None = None  #: The code of a screening warning, such as `attachment.executable`.
    finding_detail: str | None = None  #: The details of that warning.

    @property
    def label(self) -> str:
        """The display name of the attachment."""
        return self.name or f"cid:{self.content_id}"

    def with_results(
        self, signatures: SignatureReport | None, finding: AttachmentFinding | None
    ) -> AttachmentReport:
        """Return a copy of this report with the given check results added."""
        report = self
        if finding is not None:
            report = msgspec.structs.replace(
                report, finding=finding.code.value, finding_detail=finding.detail or None
            )
        if signatures is None:
            return report
        return msgspec.structs.replace(
            report,
            status=signatures.status.value,
            reason=signatures.reason.value,
            signatures=signatures.signatures,
            unsigned_bytes=signatures.unsigned_bytes,
            revocation_checked=signatures.revocation_checked,
            checked_at=signatures.checked_at,
        )

    def explain_finding(self) -> Refusal | None:
        """Return the screening warning for the attachment, if there is one."""
        if self.finding is None:
            return None
        facts = {"name": self.label, "detail": self.finding_detail or "–"}
        return Refusal(code=self.finding, fault=FaultCategory.INPUT, facts=facts)

    def explain_reason(self) -> Refusal | None:
        """Return the explanation of the signature status, if the file has been checked."""
        return None if self.reason is None else Refusal(code=self.reason, fault=FaultCategory.INPUT)


def are_final(reports: Iterable[AttachmentReport]) -> bool:
    """Return whether none of the attachments still waits for its signature check."""
    return all(report.status != PENDING_STATUS for report in reports)


def translate_status(status: str, lang: Lang) -> str:
    """Translate a signature status into the given language."""
    return _TRANSLATIONS.get(status, untranslated(status)).in_language(lang)


def describe_status(report: AttachmentReport, lang: Lang) -> str | None:
    """Describe an attachment's signature status and the reason for it in one line.

    The result is None if the file is not a PDF.
    """
    if report.status is None:
        return None
    text = translate_status(report.status, lang)
    details = [reason.text(lang)] if (reason := report.explain_reason()) else []
    checked = [s for s in report.signatures if s.reason != SignatureReason.UNSUPPORTED]
    if checked:
        intact = sum(signature.intact for signature in checked)
        details.append(translate_status("intact", lang).format(intact=intact, count=len(checked)))
        if report.status == "valid" and not report.revocation_checked:
            details.append(translate_status("unchecked", lang))
    return f"{text} ({'; '.join(details)})" if details else text


def describe_signature(signature: PdfSignature, lang: Lang) -> str:
    """Describe a signature's signer, time, status and its cause in one line."""
    signer = signature.signer or translate_status("unknown", lang)
    if signature.office_seal:
        seal = filter(None, (translate_status("seal", lang), signature.office))
        signer += f" ({' '.join(seal)})"
    if signature.organization not in (None, signature.signer):
        signer += f", {signature.organization}"
    if signature.time is not None:
        source = translate_status(signature.time_source or "signer", lang)
        signer += f", {format_vietnam_time(signature.time.isoformat(), lang)} ({source})"
    text = f"{signer}: {translate_status(signature.status, lang)}"
    if signature.status != "valid":
        text += f" ({Refusal(code=signature.reason, fault=FaultCategory.INPUT).text(lang)})"
    return f"{text}; {translate_status('weak', lang)}" if signature.weak else text


def describe_report(report: AttachmentReport, lang: Lang) -> list[str]:
    """Format an attachment report as lines of text.

    The lines give the warning, the signature status and each signature.
    """
    lines = [warning.text(lang)] if (warning := report.explain_finding()) else []
    if (status := describe_status(report, lang)) is not None:
        lines.append(f"{report.label}: {status}")
    return lines + [f"- {describe_signature(signature, lang)}" for signature in report.signatures]


def summarize_report(report: AttachmentReport, lang: Lang) -> str | None:
    """Summarise an attachment report in one line.

    Each signer is listed once. The result is None if there is nothing to report.
    """
    parts = [line for line in describe_report(report, lang) if not line.startswith("- ")]
    signers = Counter(signature.signer for signature in report.signatures if signature.signer)
    names = ", ".join(name if n == 1 else f"{name} ×{n}" for name, n in signers.items())
    return "; ".join(parts) + (f": {names}" if names else "") or None

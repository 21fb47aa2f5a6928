"""Value types for the data read from a signed PDF file and for its signature report."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import Final, Literal

import msgspec

from axis.errors import FaultCategory, Refusal

MAX_PDF_BYTES: Final = 100 * 1024 * 1024
MAX_SIGNATURES: Final = 200


class SignatureStatus(StrEnum):
    """The outcome of checking a signature, or all signatures of a file."""

    VALID = "valid"
    INVALID = "invalid"
    UNSIGNED = "unsigned"
    INDETERMINATE = "indeterminate"


class SignatureReason(StrEnum):
    """The reasons for a PDF signature status, ordered from most to least serious.

    Each value is a code in the error catalogue.
    """

    DESTROYED = "pdf.signature-destroyed"
    BROKEN = "pdf.signature-broken"
    MODIFIED = "pdf.modified-after-signing"
    REVOKED = "pdf.certificate-revoked"
    EXPIRED = "pdf.certificate-expired"
    UNREADABLE = "pdf.unreadable"
    ENCRYPTED = "pdf.encrypted"
    TOO_LARGE = "pdf.too-large"
    RESOURCE_LIMIT = "pdf.resource-limit"
    UNAVAILABLE = "pdf.content-unavailable"
    UNSIGNED_DATA = "pdf.unsigned-data"
    MODIFIED_BETWEEN = "pdf.modified-between-signatures"
    PERMITTED_CHANGES = "pdf.permitted-changes"
    UNSUPPORTED = "pdf.signature-unsupported"
    WEAK_ALGORITHM = "pdf.weak-algorithm"
    UNSUITABLE = "pdf.certificate-unsuitable"
    UNTRUSTED = "pdf.signer-untrusted"
    TIME_UNKNOWN = "pdf.signing-time-unproven"
    REVOCATION_UNKNOWN = "pdf.revocation-unknown"
    UNSIGNED = "pdf.unsigned"
    NOT_PDF = "pdf.other-format"
    VALIDATION_DATA = "pdf.valid-with-validation-data"
    VALID = "pdf.valid"

    @property
    def status(self) -> SignatureStatus:
        """The signature status that this reason implies."""
        return _STATUS_BY_REASON.get(self, SignatureStatus.INDETERMINATE)

    def explain(self) -> Refusal:
        """Return the user-facing explanation of this reason."""
        return Refusal(code=self.value, fault=FaultCategory.INPUT)


_STATUS_BY_REASON: Final[Mapping[SignatureReason, SignatureStatus]] = {
    SignatureReason.DESTROYED: SignatureStatus.INVALID,
    SignatureReason.BROKEN: SignatureStatus.INVALID,
    SignatureReason.MODIFIED: SignatureStatus.INVALID,
    SignatureReason.REVOKED: SignatureStatus.INVALID,
    SignatureReason.EXPIRED: SignatureStatus.INVALID,
    SignatureReason.UNSIGNED: SignatureStatus.UNSIGNED,
    SignatureReason.NOT_PDF: SignatureStatus.UNSIGNED,
    SignatureReason.VALIDATION_DATA: SignatureStatus.VALID,
    SignatureReason.VALID: SignatureStatus.VALID,
}


class TimestampFacts(msgspec.Struct, frozen=True, kw_only=True):
    """An intact RFC 3161 timestamp whose authority has not been validated yet."""

    at: datetime
    certificate: bytes  #: of the time-stamping authority, in DER
    #: what it was issued for: this signature, the whole file, or a later signature of the file
    covers: Literal["signature", "document", "later"] = "signature"


class SignatureFacts(msgspec.Struct, frozen=True, kw_only=True):
    """The cryptographic verification result of a PDF signature, before trust is evaluated."""

    certificate: bytes | None  #: of the signer, in DER; None if it cannot be read
    intact: bool = False  #: the signature matches the bytes that it covers
    problem: SignatureReason | None = None
    claimed_at: datetime | None = None  #: the time that the signer's computer recorded
    timestamps: tuple[TimestampFacts, ...] = ()


class PdfFacts(msgspec.Struct, frozen=True, kw_only=True):
    """The signatures, findings and validation data read from a PDF file.

    The signatures are in signing order.
    """

    signatures: tuple[SignatureFacts, ...] = ()
    reasons: tuple[SignatureReason, ...] = ()  #: findings about the file as a whole
    unsigned_bytes: int = 0  #: bytes after the last signature, or before the PDF data
    certificates: tuple[bytes, ...] = ()  #: further embedded certificates, in DER
    crls: tuple[bytes, ...] = ()
    ocsp_responses: tuple[bytes, ...] = ()


class PdfSignature(msgspec.Struct, frozen=True, kw_only=True):
    """The validation result for one signature in a PDF file."""

    status: str  #: `valid`, `invalid` or `indeterminate`.
    reason: str  #: The code of the reason for the result, such as `pdf.signature-broken`.
    intact: bool  #: The signature matches the bytes that it covers.
    signer: str | None = None  #: The common name in the certificate.
    organization: str | None = None  #: The organisation in the certificate.
    issuer: str | None = None  #: The certification authority.
    office_seal: bool = False  #: The certificate belongs to an organisation, not to a person.
    office: str | None = None  #: The code of the office for which the certificate is registered.
    time: datetime | None = None  #: The time of signing, at which the certificate was validated.
    time_source: str | None = None  #: `timestamp`, or `signer` if only the signer states the time.
    weak: bool = False  #: The certificate path depends on SHA-1.
    certificate_sha256: str | None = None  #: The SHA-256 fingerprint of the certificate.


class SignatureReport(msgspec.Struct, frozen=True, kw_only=True):
    """The result of checking all signatures of a file."""

    status: SignatureStatus
    reason: SignatureReason
    signatures: tuple[PdfSignature, ...] = ()
    unsigned_bytes: int = 0  #: bytes after the last signature, or before the PDF data
    revocation_checked: bool
    checked_at: datetime
    #: SHA-256 of the authorities' certificates, CRLs and OCSP responses that the check used
    evidence: tuple[str, ...] = ()

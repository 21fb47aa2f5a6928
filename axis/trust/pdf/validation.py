"""Validate the signers of a PDF file at the time of signing, and build its signature report."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from itertools import pairwise
from typing import Final, TypeVar

import msgspec
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from axis.errors import AxisError
from axis.trust.certificates import parse_der_certificate
from axis.trust.errors import CertificateRevokedError
from axis.trust.links import PathCertificate, parse_path_certificate
from axis.trust.material import TrustMaterial, read_crl
from axis.trust.names import hide_identity_numbers
from axis.trust.ocsp import parse_ocsp_response
from axis.trust.path import PathValidator, ValidCertificatePath, get_path_validator
from axis.trust.pdf.values import (
    PdfFacts,
    PdfSignature,
    SignatureFacts,
    SignatureReason,
    SignatureReport,
)
from axis.trust.policies import PathRules

T = TypeVar("T")

_SIGNER_RULES: Final = PathRules(check_revocation=False)
_TSA_RULES: Final = PathRules(check_revocation=False, for_documents=False)
_REASONS_BY_SEVERITY: Final = list(SignatureReason)
_REASON_BY_ERROR_CODE: Final = {
    "certificate.expired": SignatureReason.EXPIRED,
    "certificate.not-yet-valid": SignatureReason.EXPIRED,
    "certificate.key-usage": SignatureReason.UNSUITABLE,
    "certificate.weak-key": SignatureReason.WEAK_ALGORITHM,
    "certificate.weak-hash": SignatureReason.WEAK_ALGORITHM,
}
#: Words that begin the names of Vietnamese organizations, and never the name of a person.
_ORGANIZATION_PREFIX: Final = re.compile(
    r"(?:bộ|ban|sở|cục|vụ|viện|phòng|trường|hội|đảng|quỹ|cổng|ubnd|hđnd|(?:ủy|uỷ) ban|văn phòng"
    r"|công (?:an|báo|ty)|(?:tổng|chi) cục|trung tâm|bệnh viện|học viện|đại học|ngân hàng|kho bạc"
    r"|bảo hiểm|thanh tra|(?:tòa|toà) án|chính phủ|quốc hội|kiểm toán|thuế|\w+ (?:ủy|uỷ))\b"
)
_MAX_NAME_CHARS: Final = 200


@dataclass(frozen=True, slots=True, kw_only=True)
class ValidatedPdf:
    """A PDF signature report and the certificates and revocation data that support it."""

    report: SignatureReport
    evidence: dict[str, tuple[str, bytes]]  #: SHA-256 → file extension and DER


class PdfValidator:
    """A validator that builds PDF signature reports from one set of trust material.

    Args:
        material: trust anchors, intermediates and revocation data.
        check_revocation: False skips the revocation checks.
    """

    def __init__(self, material: TrustMaterial, *, check_revocation: bool = True) -> None:
        self.material = material
        self._check_revocation = check_revocation

    def validate(self, facts: PdfFacts, *, now: datetime) -> ValidatedPdf:
        """Validate the signatures in a PDF file and return a report.

        The most serious finding determines the status of the report.
        """
        embedded = self._load_embedded(facts)
        evidence: dict[str, tuple[str, bytes]] = {}
        signatures = tuple(
            self._validate_signature(signature, embedded, evidence, now)
            for signature in facts.signatures
        )
        reasons = (*facts.reasons, *(SignatureReason(signature.reason) for signature in signatures))
        reason = min(reasons, key=_REASONS_BY_SEVERITY.index)
        report = SignatureReport(
            status=reason.status,
            reason=reason,
            signatures=signatures,
            unsigned_bytes=facts.unsigned_bytes,
            revocation_checked=self._check_revocation,
            checked_at=now,
            evidence=tuple(evidence),
        )
        return ValidatedPdf(report=report, evidence=evidence)

    def _load_embedded(self, facts: PdfFacts) -> PathValidator:
        """Return a path validator that uses the file's own certificates and revocation data."""
        carried = _parse_each(facts.certificates, _read_x509)
        crls = _parse_each(facts.crls, lambda der: read_crl(der, source="PDF"))
        answers = _parse_each(
            facts.ocsp_responses, lambda der: parse_ocsp_response(der, source="PDF")
        )
        return PathValidator(
            replace(
                self.material,
                carried=tuple(carried),
                crls=tuple(crls),
                answers=tuple(answer for group in answers for answer in group),
            )
        )

    def _validate_signature(
        self,
        facts: SignatureFacts,
        embedded: PathValidator,
        evidence: dict[str, tuple[str, bytes]],
        now: datetime,
    ) -> PdfSignature:
        links = _parse_each([facts.certificate or b""], _read_path_certificate)
        if not links:
            reason = facts.problem or SignatureReason.UNTRUSTED
            return PdfSignature(
                status=reason.status.value, reason=reason.value, intact=facts.intact
            )
        stamped_at = self._find_stamped_time(facts, embedded, evidence, now)
        at = stamped_at or facts.claimed_at
        problem, weak = facts.problem, False
        if problem is None:
            try:
                path = embedded.find(links[0], min(at or now, now), _SIGNER_RULES)
            except AxisError as error:
                problem = _explain_path_error(error, has_time=at is not None)
            else:
                weak = path.weak
                problem = self._check_path(path, embedded, evidence, stamped_at, at or now, now)
        reason = problem or SignatureReason.VALID
        return msgspec.structs.replace(
            _describe_signer(links[0], reason, intact=facts.intact),
            time=at,
            time_source="timestamp" if stamped_at else "signer" if at else None,
            weak=weak,
        )

    def _find_stamped_time(
        self,
        facts: SignatureFacts,
        embedded: PathValidator,
        evidence: dict[str, tuple[str, bytes]],
        now: datetime,
    ) -> datetime | None:
        """Return the time from the first timestamp issued by a trusted, unrevoked authority."""
        for stamp in facts.timestamps:
            with suppress(AxisError):
                link = _read_path_certificate(stamp.certificate)
                if ExtendedKeyUsageOID.TIME_STAMPING.dotted_string in (link.extended_usage or ()):
                    path = embedded.find(link, stamp.at, _TSA_RULES)
                    # Even without revocation data, a timestamp is better than the claimed time.
                    problem = self._check_path(path, embedded, evidence, None, stamp.at, now)
                    if problem in (None, SignatureReason.REVOCATION_UNKNOWN):
                        return stamp.at
        return None

    def _check_path(
        self,
        path: ValidCertificatePath,
        embedded: PathValidator,
        evidence: dict[str, tuple[str, bytes]],
        stamped_at: datetime | None,
        signed_at: datetime,
        now: datetime,
    ) -> SignatureReason | None:
        """Check each certificate in a path for revocation, and collect the evidence."""
        problems = []
        for issuer, link in pairwise(path.links):
            der = issuer.certificate.public_bytes(Encoding.DER)
            evidence[issuer.fingerprint.hex()] = "cer", der
            if not self._check_revocation:
                continue
            try:
                sources = self._check_not_revoked(
                    link, issuer, path.links[0], embedded, signed_at, now
                )
            except CertificateRevokedError as error:
                sources = None
                if not _is_after(error.facts["at"], signed_at):
                    problems.append(SignatureReason.REVOKED)
                elif stamped_at is None:  # anyone with the key could have backdated the signature
                    problems.append(SignatureReason.TIME_UNKNOWN)
            except AxisError:
                problems.append(SignatureReason.REVOCATION_UNKNOWN)
                continue
            evidence |= self._select_revocation_data(link, sources)
        return min(problems, key=_REASONS_BY_SEVERITY.index, default=None)

    def _check_not_revoked(
        self,
        link: PathCertificate,
        issuer: PathCertificate,
        anchor: PathCertificate,
        embedded: PathValidator,
        signed_at: datetime,
        now: datetime,
    ) -> tuple[str, ...]:
        """Check that a certificate is not revoked, and return the evidence sources.

        Current revocation data is preferred to data from the time of signing.

        Raises:
            CertificateRevokedError: the certificate was revoked, possibly after the signing.
            AxisError: no revocation data is available.
        """
        installed = get_path_validator(self.material).revocation
        *earlier, last = (
            partial(
                revocation.check, link, issuer, anchor, at, frozenset(), accept_later_responses=True
            )
            for revocation, at in (
                (installed, now),
                (installed, signed_at),
                (embedded.revocation, signed_at),
            )
        )
        for check in earlier:
            try:
                return check().sources
            except CertificateRevokedError:
                raise
            except AxisError:
                continue
        return last().sources

    def _select_revocation_data(
        self, link: PathCertificate, sources: tuple[str, ...] | None
    ) -> dict[str, tuple[str, bytes]]:
        """Return the CRLs and OCSP responses to keep as evidence for a certificate.

        These are the ones with the given digests or, failing that, all data for the certificate.
        """
        revocation = get_path_validator(self.material).revocation
        found = {
            digest: ("crl", crl.public_bytes(Encoding.DER))
            for digest, crl in revocation.crls.items()
            if (crl.issuer == link.certificate.issuer if sources is None else digest in sources)
        }
        for answer in revocation.answers.list_for(link):
            if sources is None or answer.sha256 in sources:
                found[answer.sha256] = "ors", answer.response.public_bytes(Encoding.DER)
        return found


def list_certificates(facts: PdfFacts) -> tuple[list[x509.Certificate], list[x509.Certificate]]:
    """Return the certificates in a PDF file as two lists.

    The first list holds the signer and timestamp certificates. The second holds the other embedded
    certificates.
    """
    intact = [signature for signature in facts.signatures if signature.problem is None]
    stamps = [stamp.certificate for signature in intact for stamp in signature.timestamps]
    signers = dict.fromkeys([*(signature.certificate or b"" for signature in intact), *stamps])
    return _parse_each(signers, _read_x509), _parse_each(facts.certificates, _read_x509)


def _read_x509(der: bytes) -> x509.Certificate:
    return parse_der_certificate(der).x509


def _read_path_certificate(der: bytes) -> PathCertificate:
    return parse_path_certificate(_read_x509(der))


def _parse_each(values: Iterable[bytes], parse: Callable[[bytes], T]) -> list[T]:
    """Parse each embedded value, skipping the malformed ones."""
    parsed = []
    for value in values:
        with suppress(AxisError):
            parsed.append(parse(value))
    return parsed


def _explain_path_error(error: AxisError, *, has_time: bool) -> SignatureReason:
    code = str(error.facts.get("problem") or error.code)
    reason = _REASON_BY_ERROR_CODE.get(code) or _REASON_BY_ERROR_CODE.get(
        error.code, SignatureReason.UNTRUSTED
    )
    is_unproven = reason is SignatureReason.EXPIRED and not has_time
    return SignatureReason.TIME_UNKNOWN if is_unproven else reason


def _is_after(written: object, at: datetime) -> bool:
    try:
        return datetime.fromisoformat(str(written)) > at
    except ValueError:
        return False


def _describe_signer(
    link: PathCertificate, reason: SignatureReason, *, intact: bool
) -> PdfSignature:
    subject = link.certificate.subject
    name = _read_attribute(subject, NameOID.COMMON_NAME)
    organization = _read_attribute(subject, NameOID.ORGANIZATION_NAME)
    units = (organization, _read_attribute(subject, NameOID.ORGANIZATIONAL_UNIT_NAME))
    folded = (name or "").casefold()
    return PdfSignature(
        status=reason.status.value,
        reason=reason.value,
        intact=intact,
        signer=name,
        organization=organization,
        issuer=_read_attribute(link.certificate.issuer, NameOID.COMMON_NAME),
        office_seal=any(unit and unit.casefold() == folded for unit in units)
        or _ORGANIZATION_PREFIX.match(folded) is not None,
        certificate_sha256=link.fingerprint.hex(),
    )


def _read_attribute(name: x509.Name, oid: x509.ObjectIdentifier) -> str | None:
    for attribute in name.get_attributes_for_oid(oid):
        text = unicodedata.normalize("NFC", str(attribute.value))
        return hide_identity_numbers(text).replace("\x00", "")[:_MAX_NAME_CHARS]
    return None

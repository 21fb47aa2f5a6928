"""Validate the signers of a PDF file at the time of signing, and build its signature report."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from itertools import pairwise
from typing import Final, TypeVar

import msgspec
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from axis.errors import AxisError
from axis.trust.certificates import parse_der_certificate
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
from axis.trust.revocation import RevocationChecker

T = TypeVar("T")

_SIGNER_RULES: Final = PathRules(check_revocation=False)
_TSA_RULES: Final = PathRules(check_revocation=False, for_documents=False)
_REASONS_BY_SEVERITY: Final = list(SignatureReason)
_UNPROVEN_REASONS: Final = (SignatureReason.TIME_UNKNOWN, SignatureReason.REVOCATION_UNKNOWN)
_END_OF_TIME: Final = datetime.max.replace(tzinfo=UTC)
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

    def validate(
        self, facts: PdfFacts, *, now: datetime, received_at: datetime | None = None
    ) -> ValidatedPdf:
        """Validate the signatures in a PDF file and return a report.

        The most serious finding determines the status of the report. ``received_at`` is an earlier
        time at which the ledger proves that the file existed.
        """
        embedded = self._load_embedded(facts)
        evidence: dict[str, tuple[str, bytes]] = {}
        try:
            signatures = tuple(
                self._validate_signature(signature, embedded, evidence, now, received_at)
                for signature in facts.signatures
            )
        finally:
            embedded.revocation.close()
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
        received_at: datetime | None,
    ) -> PdfSignature:
        links = _parse_each([facts.certificate or b""], _read_path_certificate)
        if not links:
            reason = facts.problem or SignatureReason.UNTRUSTED
            return PdfSignature(
                status=reason.status.value, reason=reason.value, intact=facts.intact
            )
        unproven: list[datetime] = []
        find_stamp = partial(self._find_stamped_time, facts, embedded, evidence, unproven, now)
        judge = partial(self._judge_signer, links[0], embedded, evidence)
        stamped_at, problem, weak = find_stamp("signature"), facts.problem, False
        if problem is None and stamped_at is not None:
            problem, weak = judge(min(stamped_at, now), stated_at=stamped_at)
        elif problem is None:
            # The key must have been good at some time at which the signature is known to exist.
            stamped_at = find_stamp("document")
            problem, weak = judge(min(stamped_at or now, now), stated_at=facts.claimed_at)
            if problem in _UNPROVEN_REASONS:
                for known in filter(None, (find_stamp("later"), received_at, stamped_at and now)):
                    if (other := judge(min(known, now), stated_at=None))[0] is None:
                        problem, weak = other
        if problem is SignatureReason.TIME_UNKNOWN and unproven:
            problem = SignatureReason.REVOCATION_UNKNOWN  # the authority's CRL would prove the time
        at = stamped_at or facts.claimed_at
        return msgspec.structs.replace(
            _describe_signer(links[0], problem or SignatureReason.VALID, intact=facts.intact),
            time=at,
            time_source="timestamp" if stamped_at else "signer" if at else None,
            weak=weak,
        )

    def _judge_signer(
        self,
        link: PathCertificate,
        embedded: PathValidator,
        evidence: dict[str, tuple[str, bytes]],
        proven_at: datetime,
        *,
        stated_at: datetime | None,
    ) -> tuple[SignatureReason | None, bool]:
        """Return why a key was not good at a proven time, and whether its path is weak.

        The time that the signature states never counts in its favour. It only decides whether a
        problem makes the signature invalid, or leaves it unproven.
        """
        problem = None
        try:
            path = embedded.find(link, proven_at, _SIGNER_RULES)
        except AxisError as error:
            problem = _explain_path_error(error, has_time=stated_at is not None)
            if problem is not SignatureReason.EXPIRED or stated_at is None:
                return problem, False
            try:
                path = embedded.find(link, stated_at, _SIGNER_RULES)
            except AxisError:
                return problem, False
            problem = SignatureReason.TIME_UNKNOWN
        found = self._check_path(path, embedded, evidence, proven_at, stated_at)
        problems = filter(None, (problem, found))
        return min(problems, key=_REASONS_BY_SEVERITY.index, default=None), path.weak

    def _find_stamped_time(
        self,
        facts: SignatureFacts,
        embedded: PathValidator,
        evidence: dict[str, tuple[str, bytes]],
        unproven: list[datetime],
        now: datetime,
        covers: str,
    ) -> datetime | None:
        """Return the time from the first timestamp issued by a trusted, unrevoked authority.

        ``unproven`` collects the times that do not count only for lack of revocation data.
        """
        for stamp in (stamp for stamp in facts.timestamps if stamp.covers == covers):
            with suppress(AxisError):
                link = _read_path_certificate(stamp.certificate)
                if ExtendedKeyUsageOID.TIME_STAMPING.dotted_string in (link.extended_usage or ()):
                    path = embedded.find(link, stamp.at, _TSA_RULES)
                    # Whoever has the key of a revoked authority can state any time.
                    found = self._check_path(path, embedded, evidence, stamp.at, _END_OF_TIME)
                    is_unknown = found is SignatureReason.REVOCATION_UNKNOWN
                    is_current = now <= link.certificate.not_valid_after_utc
                    if found is None or (is_unknown and is_current):
                        return stamp.at
                    unproven += [stamp.at] if is_unknown else []
        return None

    def _check_path(
        self,
        path: ValidCertificatePath,
        embedded: PathValidator,
        evidence: dict[str, tuple[str, bytes]],
        proven_at: datetime,
        stated_at: datetime | None,
    ) -> SignatureReason | None:
        """Check each certificate in a path for revocation, and collect the evidence."""
        problems = []
        checkers = get_path_validator(self.material).revocation, embedded.revocation
        for issuer, link in pairwise(path.links):
            der = issuer.certificate.public_bytes(Encoding.DER)
            evidence[issuer.fingerprint.hex()] = "cer", der
            if not self._check_revocation:
                continue
            chain, sources = (link, issuer, path.links[0]), None
            dates = (checker.find_revocation_time(*chain, proven_at) for checker in checkers)
            if revoked_at := min(filter(None, dates), default=None):
                is_admitted = stated_at is not None and revoked_at <= stated_at
                if revoked_at <= proven_at or stated_at is _END_OF_TIME:
                    problems.append(
                        SignatureReason.REVOKED if is_admitted else SignatureReason.TIME_UNKNOWN
                    )
            elif (sources := _prove_unrevoked(checkers, chain, proven_at)) is None:
                # The file's own data may cover the time that it states, which proves nothing.
                is_backed = _prove_unrevoked(
                    checkers[1:], chain, min(stated_at or proven_at, proven_at)
                )
                problems.append(
                    SignatureReason.TIME_UNKNOWN
                    if is_backed
                    else SignatureReason.REVOCATION_UNKNOWN
                )
                continue
            evidence |= self._select_revocation_data(link, sources)
        return min(problems, key=_REASONS_BY_SEVERITY.index, default=None)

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


def _prove_unrevoked(
    checkers: Iterable[RevocationChecker],
    chain: tuple[PathCertificate, PathCertificate, PathCertificate],
    at: datetime,
) -> tuple[str, ...] | None:
    """Return the sources that show that a certificate was not revoked at a time, or None."""
    for checker in checkers:
        with suppress(AxisError):
            return checker.check(*chain, at, frozenset(), accept_later_responses=True).sources
    return None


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

"""Provide an immutable registry of the certificates that may sign for each office.

A certificate is bound by its SHA-256, never by a name in it. It is checked as of the time of
acceptance. A later revocation does not affect earlier results. A validated path is cached for as
long as nothing in it can change, so that a package costs one look-up.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from copy import copy
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

from axis.errors import AxisError
from axis.trust.certificates import parse_der_certificate
from axis.trust.errors import CertificateNotBoundError, CertificateRevokedError
from axis.trust.material import TrustMaterial
from axis.trust.path import PathValidator, ValidCertificatePath, get_path_validator
from axis.trust.values import SignaturePolicy as SignaturePolicy  # noqa: PLC0414  re-exported
from axis.trust.values import SignatureWeakness, VerifiedSignature
from axis.trust.weaknesses import SystemSignaturePolicy

#: The weaknesses that each policy accepts.
_ACCEPTED_WEAKNESSES: Final[Mapping[SignaturePolicy, frozenset[SignatureWeakness | None]]] = {
    SignaturePolicy.STRICT: frozenset(),
    SignaturePolicy.LEGACY_SHA1: frozenset({SignatureWeakness.SHA1}),
    SignaturePolicy.LEGACY_UNSIGNED: frozenset(
        {SignatureWeakness.SHA1, SignatureWeakness.UNSIGNED}
    ),
}


class CertificateState(StrEnum):
    """The status of a certificate in the registry at a given time."""

    UNREGISTERED = "unregistered"
    NOT_YET_VALID = "not-yet-valid"
    ACTIVE = "active"
    EXPIRED = "expired"
    REVOKED = "revoked"


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateBinding:
    """A period during which a certificate may sign for an office."""

    office_id: str
    valid_from: datetime
    valid_to: datetime | None  #: exclusive; None while no end is known

    def holds(self, at: datetime) -> bool:
        """Return whether the certificate may sign for the office at the given time."""
        return self.valid_from <= at and (self.valid_to is None or at < self.valid_to)


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisteredCertificate:
    """A certificate in the registry."""

    sha256: bytes
    spki_sha256: bytes
    der: bytes
    subject: str  #: for display
    issuer: str
    serial: str  #: hexadecimal
    not_before: datetime
    not_after: datetime
    registered_at: datetime
    #: revocation in this registry, independent of the authority's CRL
    revoked_at: datetime | None = None
    revocation_reason: str | None = None
    bindings: tuple[CertificateBinding, ...] = ()

    def state(self, at: datetime) -> CertificateState:
        """Return the certificate's status at a given time, ignoring the authority's CRLs."""
        if at < self.registered_at:
            return CertificateState.UNREGISTERED
        if self.revoked_at is not None and self.revoked_at <= at:
            return CertificateState.REVOKED
        if at < self.not_before:
            return CertificateState.NOT_YET_VALID
        ended = at >= self.not_after + timedelta(seconds=1)
        return CertificateState.EXPIRED if ended else CertificateState.ACTIVE


class CertificateRegistry:
    """A snapshot of the registered certificates, their bindings and the signature policies."""

    __slots__ = ("_bindings", "_certificates", "_judge", "_policies", "material", "version")

    def __init__(
        self,
        version: int,
        certificates: Iterable[RegisteredCertificate],
        policies: Iterable[SystemSignaturePolicy] = (),
        material: TrustMaterial | None = None,
    ) -> None:
        self.version: Final = version
        self.material = material or TrustMaterial()
        self._certificates: Final[Mapping[bytes, RegisteredCertificate]] = {
            certificate.sha256: certificate for certificate in certificates
        }
        # One certificate of a provincial system may be bound to every commune of the province.
        self._bindings: Final[dict[tuple[bytes, str], list[CertificateBinding]]] = {}
        for known in self._certificates.values():
            for binding in known.bindings:
                self._bindings.setdefault((known.sha256, binding.office_id), []).append(binding)
        self._policies: Final[Mapping[str, SystemSignaturePolicy]] = {
            policy.system_id: policy for policy in policies
        }
        self._judge: PathValidator = get_path_validator(self.material)

    def replace_material(self, material: TrustMaterial) -> CertificateRegistry:
        """Return a copy of the registry with different trust material, reusing its indexes."""
        other = copy(self)
        other.material, other._judge = material, get_path_validator(material)  # noqa: SLF001
        return other

    def certificate(self, certificate_sha256: bytes) -> RegisteredCertificate | None:
        """Return a certificate, or None if it is not registered."""
        return self._certificates.get(certificate_sha256)

    def certificates(self) -> Iterable[RegisteredCertificate]:
        """Return all registered certificates."""
        return self._certificates.values()

    def binding(self, certificate_sha256: bytes) -> tuple[CertificateBinding, ...] | None:
        """Return all office bindings for a certificate, including past and future ones."""
        known = self._certificates.get(certificate_sha256)
        return None if known is None else known.bindings

    def status(self, certificate_sha256: bytes, at: datetime) -> CertificateState:
        """Return the status of a certificate at the given time."""
        known = self._certificates.get(certificate_sha256)
        return CertificateState.UNREGISTERED if known is None else known.state(at)

    def policy(self, system_id: str, at: datetime) -> SignaturePolicy:
        """Return the signature policy of a system at the given time."""
        known = self._policies.get(system_id)
        return known.policy if known and at < known.until else SignaturePolicy.STRICT

    def accept(
        self,
        signature: VerifiedSignature | AxisError,
        weak: VerifiedSignature | None,
        *,
        system_id: str,
        at: datetime,
    ) -> VerifiedSignature:
        """Return the package signature that the sender's signature policy accepts.

        This is the strictly verified signature if there is one, and otherwise the weak signature.

        Args:
            signature: the result of the strict profile: the signature, or an error.
            weak: the signature by the legacy rules, if there is one.
            system_id: the calling system, which may be allowed to sign weakly until a date.
            at: the time of acceptance.

        Raises:
            AxisError: the error of the strict profile, if the system's policy does not accept the
                weak signature.
        """
        if isinstance(signature, VerifiedSignature):
            return signature
        if weak is not None and weak.weak in _ACCEPTED_WEAKNESSES[self.policy(system_id, at)]:
            return weak
        raise signature

    def admit(
        self, certificate_sha256: bytes, *, office_id: str, at: datetime
    ) -> ValidCertificatePath:
        """Check that a certificate may sign for an office, and return its certificate path.

        The path's ``sources`` are the digests of the CRLs and OCSP responses used.

        Raises:
            AxisError: ``certificate.unregistered``: the certificate was not registered then.
            CertificateRevokedError, AxisError: it is not valid then.
            CertificateNotBoundError: it is not bound to the office at that time.
            NoCertificatePathError, AxisError: no valid path leads to a trust anchor.
            AxisError: this cannot be determined now (fault OUTAGE).
        """
        known = self._certificates.get(certificate_sha256)
        state = CertificateState.UNREGISTERED if known is None else known.state(at)
        if known is None or state is CertificateState.UNREGISTERED:
            raise AxisError("certificate.unregistered", sha256=certificate_sha256.hex())
        if state is not CertificateState.ACTIVE:
            raise _build_inactive_error(known, state)
        bindings = self._bindings.get((certificate_sha256, office_id), ())
        if not any(binding.holds(at) for binding in bindings):
            raise CertificateNotBoundError(sha256=certificate_sha256.hex(), office=office_id)
        return self._judge.judge(parse_der_certificate(known.der), at)


def _build_inactive_error(known: RegisteredCertificate, state: CertificateState) -> AxisError:
    match state:
        case CertificateState.REVOKED:
            at = known.revoked_at.isoformat() if known.revoked_at else "–"
            reason = known.revocation_reason or "revoked on the axis"
            return CertificateRevokedError(subject=known.subject, at=at, reason=reason)
        case CertificateState.EXPIRED:
            return AxisError(
                "certificate.expired", subject=known.subject, until=known.not_after.isoformat()
            )
        case _:
            return AxisError(
                "certificate.not-yet-valid",
                subject=known.subject,
                since=known.not_before.isoformat(),
            )


def find_last_signing_times(certificates: Iterable[RegisteredCertificate]) -> dict[str, datetime]:
    """Return until when each office has a certificate that is not revoked."""
    times: dict[str, datetime] = {}
    for certificate in certificates:
        for binding in () if certificate.revoked_at else certificate.bindings:
            end = min(certificate.not_after, binding.valid_to or certificate.not_after)
            times[binding.office_id] = max(end, times.get(binding.office_id, end))
    return times


def find_renewal(
    certificate: RegisteredCertificate, times: Mapping[str, datetime]
) -> datetime | None:
    """Return until when all offices of a certificate can sign after it, if they have renewed."""
    ends = (times.get(binding.office_id, certificate.not_after) for binding in certificate.bindings)
    end = min(ends, default=certificate.not_after)
    return end if end > certificate.not_after else None

"""Check revocation with stored OCSP responses (RFC 6960, RFC 5019).

Responses are fetched on schedule, like revocation lists, and stored as files; there are no queries
while a package waits. A response is valid from ``thisUpdate`` to ``nextUpdate``; one without
``nextUpdate`` is never used.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from cryptography.x509 import ocsp
from cryptography.x509.oid import ExtendedKeyUsageOID

from axis.errors import AxisError
from axis.trust.der import read_children, read_content
from axis.trust.errors import CertificateRevokedError, NoPathError
from axis.trust.links import Link, is_signed_by, link_of


@dataclass(frozen=True, slots=True, kw_only=True)
class OcspAnswer:
    """The status of one certificate in a response; verified later, with its issuer."""

    response: ocsp.OCSPResponse
    single: ocsp.OCSPSingleResponse
    sha256: str


@dataclass(frozen=True, slots=True, kw_only=True)
class GoodUntil:
    """A response that the certificate is good, and its validity period."""

    since: datetime
    until: datetime
    source: str


def read_answers(data: bytes, *, source: str) -> list[OcspAnswer]:
    """Parse an OCSP response in DER; an unsuccessful one gives an empty result.

    Raises:
        AxisError: ``certificate.unreadable``: the data is not an OCSP response.
    """
    try:
        response = ocsp.load_der_ocsp_response(data)
        if response.response_status is not ocsp.OCSPResponseStatus.SUCCESSFUL:
            return []
        digest = hashlib.sha256(data).hexdigest()
        return [
            OcspAnswer(response=response, single=single, sha256=digest)
            for single in response.responses
        ]
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        reason = str(error).split("\n", 1)[0]
        raise AxisError("certificate.unreadable", source=source, reason=reason) from error


class OcspAnswers:
    """OCSP responses, indexed by the serial number of the certificate."""

    def __init__(self, answers: Iterable[OcspAnswer]) -> None:
        self._by_serial: dict[int, list[OcspAnswer]] = {}
        for answer in answers:
            self._by_serial.setdefault(answer.single.serial_number, []).append(answer)

    def check(
        self, link: Link, issuer: Link, at: datetime, *, allow_sha1: bool = False
    ) -> GoodUntil | None:
        """Return the newest response that a certificate is good at an instant, or None.

        ``allow_sha1`` is for legacy authorities and their delegated responders.

        Raises:
            CertificateRevokedError: an authentic response states that it was revoked by then.
        """
        good: GoodUntil | None = None
        for answer in self._by_serial.get(link.certificate.serial_number, ()):
            single = answer.single
            since, until = single.this_update_utc, single.next_update_utc
            if until is None or not since <= at <= until:
                continue
            if not _is_about(single, issuer):
                continue
            if not _is_authentic(answer.response, issuer, at, allow_sha1=allow_sha1):
                continue
            if single.certificate_status is ocsp.OCSPCertStatus.REVOKED:
                revoked = single.revocation_time_utc
                reason = single.revocation_reason
                raise CertificateRevokedError(
                    subject=link.name,
                    at=revoked.isoformat() if revoked else "–",
                    reason=reason.value if reason else "unspecified",
                )
            if single.certificate_status is ocsp.OCSPCertStatus.GOOD and (
                good is None or until > good.until
            ):
                good = GoodUntil(since=since, until=until, source=answer.sha256)
        return good


def _is_about(single: ocsp.OCSPSingleResponse, issuer: Link) -> bool:
    """Return whether a response refers to a certificate of this issuer, by name and key."""
    kind = single.hash_algorithm
    try:
        subject = issuer.certificate.subject.public_bytes()
        spki = issuer.certificate.public_key().public_bytes(
            Encoding.DER, PublicFormat.SubjectPublicKeyInfo
        )
    except (ValueError, UnsupportedAlgorithm):
        return False
    return single.issuer_name_hash == _hash(kind, subject) and single.issuer_key_hash == _hash(
        kind, _key_bits(spki)
    )


def _is_authentic(
    response: ocsp.OCSPResponse, issuer: Link, at: datetime, *, allow_sha1: bool
) -> bool:
    """Return whether the issuer or its delegated responder signed (RFC 6960 §4.2.2.2)."""
    if is_signed_by(response, issuer.key, allow_sha1=allow_sha1):
        return True
    for certificate in response.certificates:
        try:
            responder = link_of(certificate)
        except NoPathError:
            continue
        if (
            responder.issuer == issuer.subject
            and is_signed_by(
                certificate, issuer.key, allow_sha1=allow_sha1 and not responder.is_authority
            )
            and responder.extended_usage is not None
            and ExtendedKeyUsageOID.OCSP_SIGNING.dotted_string in responder.extended_usage
            and not responder.unprocessed
            and certificate.not_valid_before_utc <= at <= certificate.not_valid_after_utc
            and is_signed_by(response, responder.key, allow_sha1=allow_sha1)
        ):
            return True
    return False


def _hash(kind: hashes.HashAlgorithm, data: bytes) -> bytes:
    hasher = hashes.Hash(kind)  # SHA-1 is acceptable: it only identifies the issuer here
    hasher.update(data)
    return hasher.finalize()


def _key_bits(spki: bytes) -> bytes:
    """Return the bits of the key in a SubjectPublicKeyInfo: its last element, a BIT STRING."""
    return read_content(read_children(spki)[-1])[1:]

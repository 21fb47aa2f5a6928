"""Check revocation with stored OCSP responses (RFC 6960, RFC 5019).

Responses are fetched on schedule, like revocation lists, and there are no queries while a package
waits. A response is valid from ``thisUpdate`` to ``nextUpdate``; one without ``nextUpdate`` is
valid for a short time. A revocation never expires, unless it is a hold.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import lru_cache
from typing import Final, TypeAlias

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from cryptography.x509 import ReasonFlags, ocsp
from cryptography.x509.oid import ExtendedKeyUsageOID

from axis.errors import AxisError
from axis.trust.der import read_children, read_content
from axis.trust.errors import (
    CertificateRevokedError,
    NoCertificatePathError,
    build_revocation_data_error,
)
from axis.trust.links import PathCertificate, is_issued_by, is_signed_by, parse_path_certificate

#: Unparsed responses by the serial number, and then by the SHA-256, of their certificate.
StoredOcspResponses: TypeAlias = Mapping[int, Mapping[bytes, bytes]]
_DEFAULT_LIFETIME: Final = timedelta(hours=4)


@dataclass(frozen=True, slots=True, kw_only=True)
class OcspStatus:
    """The unverified status of one certificate in an OCSP response.

    It is verified later, together with the certificate's issuer.
    """

    response: ocsp.OCSPResponse
    single: ocsp.OCSPSingleResponse
    sha256: str

    @property
    def until(self) -> datetime:
        """The end of the time for which the status is given."""
        return self.single.next_update_utc or self.single.this_update_utc + _DEFAULT_LIFETIME

    @property
    def is_final(self) -> bool:
        """Whether it states a revocation that cannot be lifted."""
        is_revoked = self.single.certificate_status is ocsp.OCSPCertStatus.REVOKED
        return is_revoked and self.single.revocation_reason is not ReasonFlags.certificate_hold


@dataclass(frozen=True, slots=True, kw_only=True)
class GoodOcspStatus:
    """The validity period and source of an OCSP response with the status "good"."""

    since: datetime
    until: datetime
    source: str


def parse_ocsp_response(data: bytes, *, source: str) -> list[OcspStatus]:
    """Return the certificate statuses in a DER-encoded OCSP response.

    The list is empty if the response was unsuccessful.

    Raises:
        AxisError: ``certificate.unreadable``: the data is not an OCSP response.
    """
    try:
        response = ocsp.load_der_ocsp_response(data)
        if response.response_status is not ocsp.OCSPResponseStatus.SUCCESSFUL:
            return []
        digest = hashlib.sha256(data).hexdigest()
        return [
            OcspStatus(response=response, single=single, sha256=digest)
            for single in response.responses
        ]
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        reason = "the data is not a complete OCSP response in DER format"
        raise build_revocation_data_error(data, source, reason) from error


class OcspResponseIndex:
    """OCSP responses, indexed by the serial number of the certificate."""

    def __init__(
        self, answers: Iterable[OcspStatus], stored: StoredOcspResponses | None = None
    ) -> None:
        self._stored = stored if stored is not None else {}
        self._by_serial: dict[int, list[OcspStatus]] = {}
        for answer in answers:
            self._by_serial.setdefault(answer.single.serial_number, []).append(answer)

    def replace_stored(self, stored: StoredOcspResponses) -> OcspResponseIndex:
        """Return a copy of the index with a different set of stored responses."""
        other = copy(self)
        other._stored = stored  # noqa: SLF001
        return other

    def has_serial(self, serial: int) -> bool:
        """Return whether there is any response about a serial number."""
        return serial in self._by_serial or bool(self._stored.get(serial))

    def list_for(self, link: PathCertificate) -> list[OcspStatus]:
        """Return the unverified OCSP statuses for a certificate's serial number."""
        serial = link.certificate.serial_number
        found = list(self._by_serial.get(serial, ()))
        for data in self._stored.get(serial, {}).values():
            with suppress(AxisError):  # a damaged row gives no status, and is fetched again
                answers = parse_ocsp_response(data, source="database")
                found += [answer for answer in answers if answer.single.serial_number == serial]
        return found

    def find_newest(self, link: PathCertificate, issuer: PathCertificate) -> OcspStatus | None:
        """Return the newest status of a certificate, without verifying its signature."""
        about = (answer for answer in self.list_for(link) if _matches_issuer(answer.single, issuer))
        return max(about, key=lambda answer: answer.single.this_update_utc, default=None)

    def check(
        self,
        link: PathCertificate,
        issuer: PathCertificate,
        at: datetime,
        *,
        allow_sha1: bool = False,
        accept_later: bool = False,
    ) -> GoodOcspStatus | None:
        """Return the newest "good" OCSP status of a certificate at a given time, or None.

        Args:
            link: the certificate.
            issuer: its issuer.
            at: the time for which the status is needed.
            allow_sha1: the issuer is a legacy authority, so it and its responders may use SHA-1.
            accept_later: also accept a response issued after ``at``. It shows that the certificate
                was good then only if it was issued before the certificate expired, because a
                responder may forget the revocation of an expired certificate.

        Raises:
            CertificateRevokedError: an authentic response states that it was revoked by then.
        """
        good: GoodOcspStatus | None = None
        for answer in self.list_for(link):
            single = answer.single
            since, until = single.this_update_utc, answer.until
            is_later = at < since
            if (at > until and not answer.is_final) or (is_later and not accept_later):
                continue
            if not _matches_issuer(single, issuer):
                continue
            signed_at = since if answer.is_final else max(at, since)
            if not _is_authentic(answer.response, issuer, signed_at, allow_sha1=allow_sha1):
                continue
            if single.certificate_status is ocsp.OCSPCertStatus.REVOKED:
                revoked, reason = single.revocation_time_utc, single.revocation_reason
                if not is_later or revoked is None or revoked <= at:
                    raise CertificateRevokedError(
                        subject=link.name,
                        at=revoked.isoformat() if revoked else "–",
                        reason=reason.value if reason else "unspecified",
                    )
            elif single.certificate_status is not ocsp.OCSPCertStatus.GOOD or (
                is_later and since > link.certificate.not_valid_after_utc
            ):
                continue
            if is_later:
                since = until = at
            if good is None or until > good.until:
                good = GoodOcspStatus(since=since, until=until, source=answer.sha256)
        return good


def _matches_issuer(single: ocsp.OCSPSingleResponse, issuer: PathCertificate) -> bool:
    """Return whether an OCSP response matches the given issuer's name and key."""
    try:
        kind, (name, key) = single.hash_algorithm, _read_issuer_identity(issuer)
    except (ValueError, UnsupportedAlgorithm):
        return False
    return (single.issuer_name_hash, single.issuer_key_hash) == (
        _compute_hash(kind, name),
        _compute_hash(kind, key),
    )


@lru_cache(maxsize=256)
def _read_issuer_identity(issuer: PathCertificate) -> tuple[bytes, bytes]:
    """Return the encoded name and key bits that identify an issuer in an OCSP response."""
    key = issuer.certificate.public_key()
    spki = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return issuer.certificate.subject.public_bytes(), read_content(read_children(spki)[-1])[1:]


def _is_authentic(
    response: ocsp.OCSPResponse, issuer: PathCertificate, at: datetime, *, allow_sha1: bool
) -> bool:
    """Return whether the issuer or its delegate signed an OCSP response (RFC 6960 §4.2.2.2)."""
    if is_signed_by(response, issuer.key, allow_sha1=allow_sha1):
        return True
    for certificate in response.certificates:
        try:
            responder = parse_path_certificate(certificate)
        except NoCertificatePathError:
            continue
        if (
            responder.issuer == issuer.subject
            and is_issued_by(
                responder, issuer, allow_sha1=allow_sha1 and not responder.is_authority
            )
            and responder.extended_usage is not None
            and ExtendedKeyUsageOID.OCSP_SIGNING.dotted_string in responder.extended_usage
            and not responder.unprocessed
            and certificate.not_valid_before_utc <= at <= certificate.not_valid_after_utc
            and is_signed_by(response, responder.key, allow_sha1=allow_sha1)
        ):
            return True
    return False


def _compute_hash(kind: hashes.HashAlgorithm, data: bytes) -> bytes:
    hasher = hashes.Hash(kind)  # SHA-1 is acceptable: it only identifies the issuer here
    hasher.update(data)
    return hasher.finalize()


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedOcspResponse:
    """A verified OCSP response for one certificate, ready to be stored."""

    link: PathCertificate
    der: bytes
    this_update: datetime
    next_update: datetime
    refresh_at: datetime  #: halfway through its validity, or immediately if revoked

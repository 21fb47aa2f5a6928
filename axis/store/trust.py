"""Store the certificate registry and signature policies, with a common version number."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import sqlalchemy as sa

from axis.errors import AxisError
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.trust import (
    CERTIFICATE,
    CERTIFICATE_BINDING,
    SIGNATURE_POLICY,
    TRUST_VERSION,
)
from axis.store.trust_version import increment_registry_version
from axis.trust.certificates import Certificate
from axis.trust.material import TrustMaterial
from axis.trust.names import hide_identity_numbers
from axis.trust.registry import (
    CertificateBinding,
    CertificateRegistry,
    RegisteredCertificate,
    SignaturePolicy,
)
from axis.trust.values import SignatureWeakness
from axis.trust.weaknesses import SystemSignaturePolicy


@dataclass(frozen=True, slots=True, kw_only=True)
class WeakSignatureCount:
    """The number of weakly signed packages that were accepted from one system."""

    system_id: str
    weak: SignatureWeakness
    packages: int
    last_at: datetime


def select_registry_version(connection: sa.Connection) -> int:
    """Return the version of the certificate registry, or 0 while it is empty."""
    return connection.scalar(sa.select(TRUST_VERSION.c.version)) or 0


def load_certificate_registry(
    connection: sa.Connection, material: TrustMaterial | None = None
) -> CertificateRegistry:
    """Load the certificate registry from the database.

    The registry uses ``material`` to validate certificate paths.
    """
    version = select_registry_version(connection)
    policies = [
        SystemSignaturePolicy(
            system_id=row.system_id,
            policy=SignaturePolicy(row.policy),
            until=row.until,
            reason=row.reason,
        )
        for row in connection.execute(sa.select(SIGNATURE_POLICY))
    ]
    return CertificateRegistry(
        version, select_registered_certificates(connection), policies, material
    )


def select_registered_certificates(
    connection: sa.Connection,
    *,
    office_id: str | None = None,
    expiring_before: datetime | None = None,
    sha256: bytes | None = None,
) -> list[RegisteredCertificate]:
    """Return the registered certificates with their office bindings, sorted by expiry."""
    bindings: dict[bytes, list[CertificateBinding]] = defaultdict(list)
    listed = sa.select(CERTIFICATE_BINDING).order_by(CERTIFICATE_BINDING.c.valid_from)
    query = sa.select(CERTIFICATE).order_by(CERTIFICATE.c.not_after, CERTIFICATE.c.sha256)
    if sha256 is not None:
        listed = listed.where(CERTIFICATE_BINDING.c.certificate_sha256 == sha256)
        query = query.where(CERTIFICATE.c.sha256 == sha256)
    for row in connection.execute(listed):
        bindings[row.certificate_sha256].append(
            CertificateBinding(
                office_id=row.office_id, valid_from=row.valid_from, valid_to=row.valid_to
            )
        )
    if office_id is not None:
        bound = sa.select(CERTIFICATE_BINDING.c.certificate_sha256).where(
            CERTIFICATE_BINDING.c.office_id == office_id
        )
        query = query.where(CERTIFICATE.c.sha256.in_(bound))
    if expiring_before is not None:
        query = query.where(CERTIFICATE.c.not_after < expiring_before)
    return [
        RegisteredCertificate(
            # Rows that an earlier release wrote may contain identity numbers.
            **dict[str, Any](
                row._asdict(),
                subject=hide_identity_numbers(row.subject),
                issuer=hide_identity_numbers(row.issuer),
            ),
            bindings=tuple(bindings[row.sha256]),
        )
        for row in connection.execute(query)
    ]


def find_registered_certificate(
    connection: sa.Connection, sha256: bytes
) -> RegisteredCertificate | None:
    """Return the certificate with a SHA-256 fingerprint, or None."""
    return next(iter(select_registered_certificates(connection, sha256=sha256)), None)


def find_certificate_by_prefix(connection: sa.Connection, digest: str) -> RegisteredCertificate:
    """Return the certificate whose SHA-256 fingerprint starts with a given hex prefix.

    Raises:
        AxisError: ``certificate.not-found``: there is none, or more than one.
    """
    found = [
        certificate
        for certificate in select_registered_certificates(connection)
        if digest and certificate.sha256.hex().startswith(digest.lower())
    ]
    if len(found) != 1:
        raise AxisError("certificate.not-found", digest=digest)
    return found[0]


def find_certificate_der(connection: sa.Connection, sha256: bytes) -> bytes | None:
    """Look up a registered certificate by SHA-256 and return its DER bytes, or None."""
    der: bytes | None = connection.scalar(
        sa.select(CERTIFICATE.c.der).where(CERTIFICATE.c.sha256 == sha256)
    )
    return der


def select_certificate_ders(
    connection: sa.Connection, digests: Sequence[bytes]
) -> dict[bytes, bytes]:
    """Return the DER bytes of those certificates that are registered, by SHA-256."""
    query = sa.select(CERTIFICATE.c.sha256, CERTIFICATE.c.der)
    return {
        row.sha256: row.der
        for start in range(0, len(digests), 5000)
        for row in connection.execute(
            query.where(CERTIFICATE.c.sha256.in_(digests[start : start + 5000]))
        )
    }


def insert_certificate(
    connection: sa.Connection, certificate: Certificate, *, at: datetime
) -> bool:
    """Add a certificate to the registry, and return whether it is new."""
    known = connection.scalar(
        sa.select(CERTIFICATE.c.registered_at).where(CERTIFICATE.c.sha256 == certificate.sha256)
    )
    if known is not None:
        return False
    increment_registry_version(connection)
    connection.execute(
        sa.insert(CERTIFICATE).values(
            sha256=certificate.sha256,
            spki_sha256=certificate.spki_sha256,
            der=certificate.der,
            subject=certificate.subject,
            issuer=certificate.issuer,
            serial=certificate.serial,
            not_before=certificate.not_before,
            not_after=certificate.not_after,
            registered_at=at,
        )
    )
    return True


def insert_certificate_binding(
    connection: sa.Connection,
    certificate_sha256: bytes,
    office_id: str,
    *,
    valid_from: datetime,
    valid_to: datetime | None = None,
) -> bool:
    """Authorise a certificate to sign for an office.

    Return False if it is already authorised for the whole period. An office may have several
    certificates at a time, and an old certificate stays valid until its binding ends.
    """
    rows = connection.execute(
        sa.select(CERTIFICATE_BINDING.c.valid_from, CERTIFICATE_BINDING.c.valid_to).where(
            CERTIFICATE_BINDING.c.certificate_sha256 == certificate_sha256,
            CERTIFICATE_BINDING.c.office_id == office_id,
        )
    )
    for since, until in rows:
        if since <= valid_from and (until is None or (valid_to is not None and valid_to <= until)):
            return False
    increment_registry_version(connection)
    connection.execute(
        sa.insert(CERTIFICATE_BINDING).values(
            certificate_sha256=certificate_sha256,
            office_id=office_id,
            valid_from=valid_from,
            valid_to=valid_to,
        )
    )
    return True


def find_first_holder(connection: sa.Connection, sha256: bytes, now: datetime) -> str | None:
    """Return the office that registered a certificate first, among those that still use it."""
    c = CERTIFICATE_BINDING.c
    in_use = c.certificate_sha256 == sha256, c.valid_to.is_(None) | (c.valid_to > now)
    query: sa.Select[str] = sa.select(c.office_id).where(*in_use).order_by(c.id)
    return connection.scalar(query.limit(1))


def end_certificate_bindings(
    connection: sa.Connection, certificate_sha256: bytes, office_ids: Sequence[str], *, at: datetime
) -> None:
    """End a certificate's authorisation to sign for some offices, including future periods."""
    increment_registry_version(connection)
    c = CERTIFICATE_BINDING.c
    own = sa.and_(c.certificate_sha256 == certificate_sha256, c.office_id.in_(office_ids))
    connection.execute(sa.delete(CERTIFICATE_BINDING).where(own, c.valid_from >= at))
    current = sa.update(CERTIFICATE_BINDING).where(own, c.valid_to.is_(None) | (c.valid_to > at))
    connection.execute(current.values(valid_to=at))


def mark_certificate_revoked(
    connection: sa.Connection, certificate_sha256: bytes, *, at: datetime, reason: str
) -> bool:
    """Mark a certificate as revoked from a given time.

    The result is False if it was already revoked.
    """
    increment_registry_version(connection)
    result = connection.execute(
        sa.update(CERTIFICATE)
        .where(CERTIFICATE.c.sha256 == certificate_sha256, CERTIFICATE.c.revoked_at.is_(None))
        .values(revoked_at=at, revocation_reason=reason)
    )
    return result.rowcount > 0


def count_weak_signatures(
    connection: sa.Connection, *, since: datetime, until: datetime
) -> list[WeakSignatureCount]:
    """Count the weakly signed packages accepted in a period, grouped by system."""
    accepted = sa.and_(
        PACKAGE.c.weak.is_not(None),
        PACKAGE.c.accepted.is_(True),
        PACKAGE.c.decided_at >= since,
        PACKAGE.c.decided_at < until,
    )
    rows = connection.execute(
        sa.select(
            PACKAGE.c.system_id,
            PACKAGE.c.weak,
            sa.func.count().label("packages"),
            sa.func.max(PACKAGE.c.decided_at, type_=PACKAGE.c.decided_at.type).label("last_at"),
        )
        .where(accepted)
        .group_by(PACKAGE.c.system_id, PACKAGE.c.weak)
        .order_by(PACKAGE.c.system_id, PACKAGE.c.weak)
    )
    return [
        WeakSignatureCount(
            system_id=row.system_id,
            weak=SignatureWeakness(row.weak),
            packages=row.packages,
            last_at=row.last_at,
        )
        for row in rows
    ]

"""Register, list, revoke and check the certificates that offices sign with.

A ``digest`` argument is a hexadecimal prefix of a certificate's SHA-256. CertificateNotFoundError
is raised if it matches no certificate or more than one.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Literal

import sqlalchemy as sa

from axis.bilingual import BilingualText, localize
from axis.directory.scope import ProvinceScope
from axis.directory.snapshot import Directory
from axis.directory.values import Office
from axis.errors import AxisError, FaultCategory
from axis.services.certificates.trust_source import TrustSource
from axis.services.installation.cache import CachedValue
from axis.store import trust
from axis.store.access import mark_client_certificate_revoked, select_client_certificates
from axis.store.directory import load_latest_directory
from axis.store.directory_changes import open_directory_for_change
from axis.store.engine import transaction
from axis.store.review import get_acting_scope, review_change
from axis.trust.certificates import Certificate, get_common_name, parse_der_certificate
from axis.trust.effects import RightChange
from axis.trust.file_problems import find_file_problems
from axis.trust.links import parse_path_certificate
from axis.trust.path import check_key_usage, get_path_validator
from axis.trust.registry import RegisteredCertificate


def register_certificate(
    engine: sa.Engine,
    certificate: Certificate,
    *,
    office: str | None,
    valid_from: datetime | None,
    valid_to: datetime | None,
    now: datetime,
    directory: Directory | None = None,
) -> tuple[bool, bool]:
    """Register a certificate and assign it to an office, starting at ``valid_from``.

    Return whether the certificate is new and whether the binding is new. The directory is loaded if
    the caller passes none.

    Raises:
        AxisError: ``certificate.key-usage``: it is a CA certificate, or not for signing documents.
        AxisError: ``certificate.period-reversed`` or ``console.certificate-revoked``.
        OfficeUnknownError: no office has this code now; nothing was registered.
    """
    check_key_usage(parse_path_certificate(certificate.x509))
    start = valid_from or now
    if valid_to is not None and valid_to <= start:
        raise AxisError("certificate.period-reversed")
    with transaction(engine) as connection:
        holder = office and (directory or load_latest_directory(connection)).require_office(
            office, now
        )
        if holder:
            right = plan_signing_right(connection, certificate, holder, (start, valid_to))
            review_change(connection, right)
        else:
            text = localize("The certificate {} is registered.")
            review_change(connection, _build_right("register", certificate, text, is_national=True))
        is_new = trust.insert_certificate(connection, certificate, at=now)
        if not holder:
            return is_new, False
        return is_new, trust.insert_certificate_binding(
            connection, certificate.sha256, holder.office_id, valid_from=start, valid_to=valid_to
        )


def plan_signing_right(
    connection: sa.Connection,
    certificate: Certificate,
    office: Office,
    period: tuple[datetime, datetime | None],
) -> RightChange:
    """Return the effect of letting a certificate sign for an office.

    Raises:
        AxisError: ``console.certificate-revoked``: it has been revoked on the axis.
    """
    known = trust.find_registered_certificate(connection, certificate.sha256)
    if known is not None:
        require_unrevoked(known)
    named, (start, end) = f"{office.name} ({office.code})", period
    text = localize("{named} may sign with the certificate {{}}.", named=named)
    right = _build_right(
        "register",
        certificate,
        text,
        office_ids=(office.office_id,),
        subject=certificate.subject if known and known.bindings else "",
        period=(start, min(filter(None, (end, max(certificate.not_after, start))))),
    )
    return replace(right, key=f"{right.key} {end}")


def require_unrevoked(certificate: RegisteredCertificate) -> None:
    """Refuse a certificate that was revoked on the axis, because a revocation is final."""
    if certificate.revoked_at is not None:
        raise AxisError("console.certificate-revoked", subject=get_common_name(certificate.subject))


def list_certificate_users(
    connection: sa.Connection, certificate: RegisteredCertificate, now: datetime
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the offices that sign with a certificate, and the systems that log in with it."""
    offices = {b.office_id for b in certificate.bindings if b.valid_to is None or b.valid_to > now}
    systems = {
        client.system_id
        for client in select_client_certificates(connection)
        if client.sha256 == certificate.sha256 and client.term.holds(now)
    }
    return tuple(sorted(offices)), tuple(sorted(systems))


def _build_right(
    action: str,
    certificate: Certificate | RegisteredCertificate,
    text: BilingualText,
    **scope: Any,
) -> RightChange:
    subject = certificate.subject.replace("2.5.4.97=", "organizationIdentifier=")
    text = text.map(lambda each: subject.join(each.rsplit("{}", 1)))
    key, commands = certificate.sha256.hex(), (f"cert {action}",)
    return RightChange(commands=commands, text=text, key=key, **scope)


def list_certificates(
    engine: sa.Engine,
    now: datetime,
    *,
    office: str | None = None,
    expiring_before: datetime | None = None,
    directory: Directory | None = None,
) -> tuple[list[RegisteredCertificate], Directory]:
    """Return the registered certificates, ordered by expiry, and the office directory.

    With ``office``, only certificates that were ever bound to the office with this code are
    returned. The directory is loaded if the caller passes none.

    Raises:
        OfficeUnknownError: no office has this code now.
    """
    with transaction(engine) as connection:
        if directory is None:
            directory = load_latest_directory(connection)
        office_id = directory.require_office(office, now).office_id if office else None
        return trust.select_registered_certificates(
            connection, office_id=office_id, expiring_before=expiring_before
        ), directory


def create_certificate_cache(engine: sa.Engine) -> CachedValue[Sequence[RegisteredCertificate]]:
    """Create a cache of all certificates, ordered by expiry, that reloads after each change."""
    version = -1

    def reload(known: Sequence[RegisteredCertificate] | None) -> Sequence[RegisteredCertificate]:
        nonlocal version
        with transaction(engine) as connection:
            newest = trust.select_registry_version(connection)
            if known is None or newest != version:
                known, version = trust.select_registered_certificates(connection), newest
        return known

    return CachedValue(reload)


def find_certificate(engine: sa.Engine, digest: str) -> tuple[RegisteredCertificate, Directory]:
    """Look up a certificate by fingerprint prefix and return it with the office directory."""
    with transaction(engine) as connection:
        return trust.find_certificate_by_prefix(connection, digest), load_latest_directory(
            connection
        )


def revoke_certificate(
    engine: sa.Engine, digest: str, *, reason: str, now: datetime
) -> tuple[bytes, bool]:
    """Revoke a certificate and return its fingerprint and whether its status changed.

    Packages signed with it are refused from now on. Packages that were already accepted stay
    accepted. An account that is limited to a province ends only that province's use of it.
    """
    with transaction(engine) as connection:
        certificate = trust.find_certificate_by_prefix(connection, digest)
        sha256, scope = certificate.sha256, get_acting_scope()
        if scope is not None:
            return sha256, _end_use_in_province(connection, certificate, scope, now)
        offices, systems = list_certificate_users(connection, certificate, now)
        text = localize("The certificate {} is revoked.")
        users = {"office_ids": offices, "system_ids": systems}
        review_change(
            connection, _build_right("revoke", certificate, text, is_national=True, **users)
        )
        return sha256, trust.mark_certificate_revoked(connection, sha256, at=now, reason=reason)


def _end_use_in_province(
    connection: sa.Connection,
    certificate: RegisteredCertificate,
    scope: ProvinceScope,
    now: datetime,
) -> bool:
    all_offices, all_systems = list_certificate_users(connection, certificate, now)
    owned = scope.list_owned_systems(open_directory_for_change(connection, None, dry_run=False))
    offices = tuple(key for key in all_offices if key in scope)
    systems = tuple(key for key in all_systems if key in owned)
    if not (offices or systems):
        raise AxisError("certificate.not-found", digest=certificate.sha256.hex()[:12])
    text = localize(
        "The offices and systems of {name} stop using the certificate {{}}.",
        name=scope.province.name,
    )
    users = {"office_ids": offices, "system_ids": systems}
    review_change(connection, _build_right("revoke", certificate, text, **users))
    for system_id in systems:
        mark_client_certificate_revoked(connection, certificate.sha256, system_id, at=now)
    trust.end_certificate_bindings(connection, certificate.sha256, offices, at=now)
    return True


@dataclass(frozen=True, slots=True)
class CertificatePathStatus:
    """The result of validating a certificate chain."""

    error: AxisError | None = None  #: if it is an outage, the status cannot be determined now
    weak: bool = False  #: it has a path through a legacy authority, even if revocation is unknown

    @property
    def verdict(self) -> Literal["valid", "invalid", "unknown"]:
        """The validation result as ``valid``, ``invalid`` or ``unknown``."""
        if self.error is None:
            return "valid"
        return "invalid" if self.error.fault is FaultCategory.INPUT else "unknown"


class CertificatePathChecker:
    """A validator that checks certificate chains and reports unusable trust files."""

    def __init__(self, source: TrustSource, *, now: datetime) -> None:
        """Load the trust material, skipping unreadable files.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        self._source = source
        self._now = now
        self._validator = get_path_validator(source.get_material(skip_unreadable=True))

    def check_path(self, der: bytes) -> CertificatePathStatus:
        """Validate a certificate's chain at the current time and return its status.

        The rules are the same as for an incoming package.
        """
        try:
            path = self._validator.find_cached(hashlib.sha256(der).digest(), self._now)
            return CertificatePathStatus(
                weak=(path or self._validator.judge(parse_der_certificate(der), self._now)).weak
            )
        except AxisError as error:
            is_unknown = error.code == "certificate.revocation-unknown"
            return CertificatePathStatus(
                error=error, weak=is_unknown and self._has_legacy_issuer(der)
            )

    def _has_legacy_issuer(self, der: bytes) -> bool:
        authorities = self._validator.authorities
        issuer = authorities.find_issuer(parse_path_certificate(parse_der_certificate(der).x509))
        return issuer is not None and authorities.is_legacy(issuer)

    def list_file_problems(self) -> list[AxisError]:
        """Return an error for every trust file that cannot be used."""
        return list(find_file_problems(self._source.folder.load(), now=self._now))


def select_certificates(engine: sa.Engine, digest: str | None) -> list[RegisteredCertificate]:
    """Return the certificate that matches a fingerprint prefix, or all certificates.

    All certificates are returned if no prefix is given.
    """
    with transaction(engine) as connection:
        if digest:
            return [trust.find_certificate_by_prefix(connection, digest)]
        return trust.select_registered_certificates(connection)

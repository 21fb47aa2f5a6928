"""Decide which systems, certificates and enrollments an account may see and change.

A province's account gets the same error for another province's object as for one that does not
exist. It gets ``signin.other-province`` for an object that it shares, which it may only see.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis.directory.values import System
from axis.errors import AxisError
from axis.services.systems.enrollment.steps import list_enrollments
from axis.trust.registry import RegisteredCertificate

if TYPE_CHECKING:
    from axis.store.enrollment import EnrollmentRecord


def list_managed_systems(request: ConsoleRequest) -> Collection[str]:
    """Return the ids of the systems that the account administers. Peers are national."""
    directory = get_current_directory(request)
    if request.scope is None:
        return directory.get_systems().keys()
    return request.scope.list_owned_systems(directory)


def list_visible_systems(request: ConsoleRequest) -> Collection[str]:
    """Return the ids of the systems that the account administers or that serve its offices."""
    managed = list_managed_systems(request)
    if request.scope is None:
        return managed
    return {*managed, *request.scope.list_systems(get_current_directory(request), request.now)}


def require_visible_system(request: ConsoleRequest, system_id: str) -> System:
    """Return a system that the account may see, or raise ``system.unknown``."""
    system = get_current_directory(request).get_system(system_id)
    if system is None or system_id not in list_visible_systems(request):
        raise AxisError("system.unknown", system_id=system_id)
    return system


def require_unreserved_id(request: ConsoleRequest, system_id: str) -> None:
    """Check that a province does not take the system id of another province's enrollment."""
    if request.scope is not None and any(
        enrollment.system_id.lower() == system_id.lower()
        and enrollment.state != "rejected"
        and not _is_enrollment_visible(request, enrollment)
        for enrollment in list_enrollments(request.installation.engine)
    ):
        raise AxisError("system.id-taken", system_id=system_id)


def list_all_certificates(request: ConsoleRequest) -> Sequence[RegisteredCertificate]:
    """Return the certificates of all provinces, including those that were just changed."""
    request.installation.certificates.expire()
    return request.installation.certificates.get_value()


def list_visible_certificates(request: ConsoleRequest) -> Sequence[RegisteredCertificate]:
    """Return the certificates of the account's offices, ordered by expiry."""
    certificates, scope = list_all_certificates(request), request.scope
    if scope is None:
        return certificates
    return [c for c in certificates if any(binding.office_id in scope for binding in c.bindings)]


def require_visible_certificate(request: ConsoleRequest, digest: str) -> RegisteredCertificate:
    """Return the certificate with a fingerprint prefix, if the account may see it."""
    prefix = normalize_fingerprint(digest)
    found = [c for c in list_visible_certificates(request) if c.sha256.hex().startswith(prefix)]
    if not prefix or len(found) != 1:
        raise AxisError("certificate.not-found", digest=digest)
    return found[0]


def normalize_fingerprint(text: str) -> str:
    """Remove the separators and capitals with which other programs show a fingerprint."""
    return "".join(text.replace(":", " ").split()).lower()


def list_visible_enrollments(request: ConsoleRequest) -> list[EnrollmentRecord]:
    """Return the enrollments of the account's offices, newest first."""
    enrollments = list_enrollments(request.installation.engine)
    return [item for item in enrollments if _is_enrollment_visible(request, item)]


def _is_enrollment_visible(request: ConsoleRequest, enrollment: EnrollmentRecord) -> bool:
    if request.scope is None:
        return True
    if enrollment.office_id is not None:
        return enrollment.office_id in request.scope
    office = get_current_directory(request).find(enrollment.office_code, enrollment.created_at)
    return office is not None and office.office_id in request.scope

"""Check that an enrollment may be offered or approved, without changing anything."""

from __future__ import annotations

import hmac
from collections.abc import Callable
from datetime import datetime

from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from axis.directory.agent_systems import find_service_starts
from axis.directory.errors import OfficeUnknownError
from axis.directory.snapshot import Directory
from axis.directory.systems import check_system_id
from axis.directory.values import Office, OfficeState
from axis.errors import AxisError
from axis.services.systems.enrollment.request import compute_key_fingerprint
from axis.store.enrollment import EnrollmentRecord
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.links import parse_path_certificate
from axis.trust.path import check_key_usage


def check_enrollment_offer(
    directory: Directory, office_code: str, system_id: str, now: datetime
) -> Office:
    """Check that an office may enroll with a system id, and return the office.

    Raises:
        OfficeUnknownError: there is no such office now.
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
        AxisError: ``enrollment.system``: the system acts for another office.
    """
    office = directory.require_office(office_code, now)
    check_system_id(system_id)
    _require_no_other_office(directory, system_id, office, now)
    return office


def check_enrollment_request(
    enrollment: EnrollmentRecord,
    fingerprint: str,
    certify: Callable[[EnrollmentRecord], Certificate],
) -> Certificate:
    """Compare a request's key with the fingerprint, and return the certificate for that key.

    ``certify`` is called if the office has no certificate.

    Raises:
        AxisError: ``enrollment.state``: there is no request yet, or it was decided before.
        AxisError: ``enrollment.fingerprint``: the fingerprint belongs to another key.
        AxisError: ``enrollment.certificate``: there is no certificate for this key.
    """
    if enrollment.state != "requested" or enrollment.spki is None:
        raise AxisError(
            "enrollment.state", id=enrollment.id, got=enrollment.state, expected="requested"
        )
    expected = compute_key_fingerprint(enrollment.spki).replace("-", "")
    if not hmac.compare_digest(
        expected.encode(), "".join(filter(str.isalnum, fingerprint.lower())).encode()
    ):
        raise AxisError("enrollment.fingerprint", got=fingerprint)
    own_certificate = enrollment.certificate_der
    certificate = (
        parse_der_certificate(own_certificate)
        if own_certificate is not None
        else certify(enrollment)
    )
    if _get_public_key_der(certificate) != enrollment.spki:
        raise AxisError(
            "enrollment.certificate", reason="the certificate was issued for a different key"
        )
    check_key_usage(parse_path_certificate(certificate.x509))
    return certificate


def check_enrollment_office(
    directory: Directory, enrollment: EnrollmentRecord, now: datetime
) -> tuple[Office, list[Office]]:
    """Return an enrollment's office, and the offices that its system already acts for.

    Raises:
        AxisError: ``enrollment.system``: its system acts for another office.
        OfficeUnknownError: the office no longer exists, or its code has passed to another one.
    """
    office = directory.find(enrollment.office_code, now)
    if office is None or enrollment.office_id not in (None, office.office_id):
        raise OfficeUnknownError(code=enrollment.office_code, at=now.isoformat())
    return office, _require_no_other_office(directory, enrollment.system_id, office, now)


def _require_no_other_office(
    directory: Directory, system_id: str, office: Office, now: datetime
) -> list[Office]:
    """Check that a system acts for no other office, and return the offices it acts for.

    Raises:
        AxisError: ``enrollment.system``: the system acts for another office, will do so, or did so
            without acting for this office now. This office's agent would receive the other office's
            documents.
    """
    if directory.get_system(system_id) is None:
        return []
    acts_for = [
        found
        for found in directory.list_system_offices(system_id, now)
        if found.state is not OfficeState.CLOSED
    ]
    for other in acts_for:
        if other.office_id != office.office_id:
            raise AxisError("enrollment.system", system_id=system_id, office=other.code)
    for record in directory.list_all_system_offices(system_id):
        is_relevant = not acts_for or find_service_starts(record, {system_id}, now)
        if is_relevant and record.office_id != office.office_id:
            code = record.codes[-1].code if record.codes else record.office_id
            raise AxisError("enrollment.system", system_id=system_id, office=code)
    return acts_for


def _get_public_key_der(certificate: Certificate) -> bytes:
    return certificate.key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)

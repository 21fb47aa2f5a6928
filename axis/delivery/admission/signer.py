"""Check that the submitting system, the signing certificate and ``From`` belong to one office.

A package that its system's policy accepts as unsigned has no certificate to check. The Portal API
checks the right to send dossiers itself.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from axis.delivery.admission.context import AdmissionContext, UploadIndex
from axis.delivery.dossiers import PORTAL_DOOR
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.directory.grace import list_signing_offices
from axis.directory.inheritance import find_receiving_successor
from axis.directory.snapshot import Directory
from axis.envelope.errors import EnvelopeError
from axis.envelope.values import Envelope, StatusEnvelope
from axis.errors import AxisError
from axis.trust.errors import CertificateNotBoundError
from axis.trust.values import SignaturePolicy, SignatureWeakness, VerifiedSignature

if TYPE_CHECKING:  # readers of documents import this module, and need no XML or signature library
    from axis.trust.inspection.inspect import PackageInspection
    from axis.trust.path import ValidCertificatePath

#: The national axis decides how long a closed office may still send.
_NATIONAL_GRACE: Final = timedelta(days=36500)


@dataclass(frozen=True, slots=True, kw_only=True)
class AdmittedAttachment:
    """A separately uploaded attachment that belongs to an accepted package."""

    content_id: str  #: without ``cid:``
    position: int  #: position in the manifest, from 0
    name: str | None  #: signed name, for display only; never a path
    content_type: str | None
    sha256: bytes
    size_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class AuthorizedSender:
    """The office that sends a package, and what proves it."""

    office_id: str
    signature: VerifiedSignature
    path: ValidCertificatePath | None  #: None if no certificate was checked
    detached: tuple[AdmittedAttachment, ...]  #: the signed attachments outside the package
    problem: AxisError | None  #: an error in the signature or certificate that the policy tolerates


def check_signer(inspection: PackageInspection, context: AdmissionContext) -> AuthorizedSender:
    """Return the office that sends a package, if its system and its certificate may act for it.

    Raises:
        AxisError: the API, signature, certificate or sender is not accepted; see the code.
    """
    envelope, system_id, now = inspection.envelope, context.system_id, context.now
    registry, directory = context.reference.registry, context.reference.directory
    _check_api(envelope, context)
    # A link that may submit unsigned packages gains nothing from a bad signature or certificate.
    is_lenient = (
        context.is_national and registry.policy(system_id, now) is SignaturePolicy.LEGACY_UNSIGNED
    )
    problem: AxisError | None = None
    # 1. The system's policy accepts the signature. No field is trusted before that.
    try:
        signature = registry.accept(
            inspection.signature, inspection.weak, system_id=system_id, at=now
        )
    except AxisError as error:
        if not is_lenient:
            raise
        signature, problem = inspection.discard_signature(error), error
    # 2. Everything that it signs is here, inside the package or uploaded before it.
    detached = _match_detached_attachments(envelope, signature, context.uploads)
    # 3. The system and the certificate act for the office in From.
    try:
        office_id, path = _authorize_sender(envelope, signature, context)
    except AxisError as error:
        if not (is_lenient and error.code.startswith("certificate.")):
            raise
        signature, problem = inspection.downgrade_signature(signature, error), error
        office_id, path = _authorize_sender(envelope, signature, context)
    # 4. The national axis does not speak for our own offices.
    code = envelope.sender.organ_id
    is_outside = context.is_national and office_id != context.former_office
    if is_outside and _is_local_code(code, system_id, directory, now):
        raise AxisError("sender.not-of-system", system_id=system_id, sender=code)
    return AuthorizedSender(
        office_id=office_id, signature=signature, path=path, detached=detached, problem=problem
    )


def _check_api(envelope: Envelope, context: AdmissionContext) -> None:
    """Refuse a package that bypasses the API which creates and checks packages of its type."""
    api = context.reference.types.rules_of(envelope).send.api
    if api not in (None, context.api) and not context.is_from_peer:
        raise AxisError("type.wrong-api", type=envelope.type, api=api)


def _authorize_sender(
    envelope: Envelope, signature: VerifiedSignature, context: AdmissionContext
) -> tuple[str, ValidCertificatePath | None]:
    """Return the sending office and, for a signed package, its certificate path.

    A merged office may sign under its old code during the grace period. Its successor may always
    report on its documents, under the code that is written in them.
    """
    code, system_id, now = envelope.sender.organ_id, context.system_id, context.now
    reference, directory = context.reference, context.reference.directory
    if context.api == PORTAL_DOOR:  # that API has checked the separate right to send dossiers
        return directory.resolve(code, now).written_office_id, None
    grace = _NATIONAL_GRACE if context.is_national else reference.grace
    former_office = context.former_office if context.is_national else None
    successor = _find_reporting_successor(envelope, directory, now)
    signing_offices = [successor] if successor else []
    try:
        signing_offices += [
            signatory.office_id for signatory in list_signing_offices(directory, code, now, grace)
        ]
    except AxisError:  # the office was closed too long ago
        if successor is None:
            raise
    if not signing_offices:
        raise AxisError("sender.unknown-office", sender=code)
    acting = [
        office_id
        for office_id in signing_offices
        if office_id == former_office or directory.can_act_for(system_id, office_id, now)
    ]
    if not acting:
        raise AxisError("sender.not-of-system", system_id=system_id, sender=code)
    # The successor is the sender only if the calling system also acts for the successor.
    if successor not in acting:
        successor = None
    if signature.weak in {SignatureWeakness.UNSIGNED, SignatureWeakness.UNREGISTERED}:
        return successor or acting[0], None
    refusal: CertificateNotBoundError | None = None
    for office_id in acting:
        try:
            path = reference.registry.admit(
                signature.certificate_sha256, office_id=office_id, at=now
            )
        except CertificateNotBoundError as error:
            refusal = refusal or error
            continue
        return successor or office_id, path
    assert refusal is not None  # noqa: S101  every office was refused, and there is at least one
    raise refusal


def _is_local_code(code: str, link_id: str, directory: Directory, now: datetime) -> bool:
    """Return whether a code leads to an office that a link does not serve, even as a successor."""
    office = directory.find(code, now)
    office_id = find_receiving_successor(directory, code, now) or (office and office.office_id)
    system = directory.get_office_system(office_id, now) if office_id else None
    return system is not None and system.system_id != link_id


def _find_reporting_successor(
    envelope: Envelope, directory: Directory, now: datetime
) -> str | None:
    """Return the successor office that may report a status on behalf of a closed office."""
    if not isinstance(envelope, StatusEnvelope) or envelope.status_code.value in SENDER_STATUSES:
        return None
    return find_receiving_successor(directory, envelope.sender.organ_id, now)


def _match_detached_attachments(
    envelope: Envelope, signature: VerifiedSignature, uploaded: UploadIndex
) -> tuple[AdmittedAttachment, ...]:
    """Match a package's signed attachment references to the separately uploaded files.

    The result is in manifest order.

    Raises:
        EnvelopeError: ``attachment.missing``: this system has not uploaded one of them.
    """
    if not signature.apart:
        return ()
    listed = {
        reference.content_id: (place, reference)
        for place, reference in enumerate(envelope.manifest)
    }
    parts = []
    for attachment in signature.apart:
        upload = uploaded.get((attachment.digest_name, attachment.digest))
        position, reference = listed.get(attachment.content_id, (len(listed), None))
        if upload is None:
            raise EnvelopeError(
                "attachment.missing", expected=f"cid:{attachment.content_id}", got="–", apart=1
            )
        parts.append(
            AdmittedAttachment(
                content_id=attachment.content_id,
                position=position,
                name=reference.attachment_name if reference else None,
                content_type=reference.content_type if reference else None,
                sha256=upload.sha256,
                size_bytes=upload.size_bytes,
            )
        )
    return tuple(sorted(parts, key=lambda part: part.position))

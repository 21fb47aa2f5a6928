"""Check the authority of a package's sender, and find the route to each addressee.

R1: the calling system, the signing certificate and ``From`` must belong to the same office. R3:
everything is checked as of the time of acceptance. R5: only signed data determine the route.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from axis.delivery.admission.national import (
    check_national_attachments,
    check_national_transport,
    keep_listed_routes,
)
from axis.delivery.admission.policy import ALLOW_ALL_POLICY, SendingPolicy, enforce_policy
from axis.delivery.admission.routes import (
    AddressRouter,
    build_known_routes,
    build_no_local_recipient_error,
    build_peer_routes,
    build_removed_routes,
    build_routes,
)
from axis.delivery.admission.types import enforce_type_rules
from axis.delivery.dossiers import PORTAL_DOOR
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.delivery.transport.lanes import PriorityLane, get_priority_lane
from axis.delivery.transport.routing import DeliveryRoute
from axis.directory.grace import list_signing_offices
from axis.directory.groups import NO_GROUPS, OfficeGroups
from axis.directory.inheritance import find_receiving_successor
from axis.directory.snapshot import Directory
from axis.envelope.errors import EnvelopeError
from axis.envelope.findings import ScreenedAttachment
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentEnvelope, Envelope, OrganId, StatusEnvelope
from axis.errors import AxisError
from axis.trust.errors import CertificateNotBoundError
from axis.trust.values import SignaturePolicy, SignatureWeakness, SignxmlOutcome, VerifiedSignature

if TYPE_CHECKING:  # readers of documents import this module, and need no XML or signature library
    from axis.trust.inspection.inspect import PackageInspection
    from axis.trust.path import ValidCertificatePath
    from axis.trust.registry import CertificateRegistry

EDXML_TYPES: Final = TypeRegistry()  #: edXML's own types only
#: The national axis decides how long a closed office may still send.
_NATIONAL_GRACE: Final = timedelta(days=36500)


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadedAttachmentInfo:
    """The digest and size of a separately uploaded attachment."""

    sha256: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int


#: Attachments that a system uploaded, by (digest name, digest).
UploadIndex = Mapping[tuple[str, bytes], UploadedAttachmentInfo]
NO_UPLOADS: Final[UploadIndex] = MappingProxyType({})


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
class AdmissionResult:
    """The sender, signature details, routes and attachments of an accepted package."""

    envelope: Envelope
    sender_office: str
    lane: PriorityLane
    routes: tuple[DeliveryRoute, ...]
    certificate: bytes | None  #: SHA-256 of the signer's certificate; None if unsigned
    weak: str | None
    lists: tuple[str, ...]  #: SHA-256 (hex) of the CRLs and OCSP responses that the check used
    parts: tuple[AdmittedAttachment, ...] = ()  #: attachments that were uploaded separately
    added: tuple[DeliveryRoute, ...] = ()  #: for an update, the routes to the added receivers
    #: routes to the other offices for which a peer forwards it; an update must have added them
    unnamed: tuple[DeliveryRoute, ...] = ()
    #: routes to the addressees that get a national package through another download or system
    unlisted: tuple[DeliveryRoute, ...] = ()
    #: for a local update, routes to the removed receivers that its sender may write to
    removed: tuple[DeliveryRoute, ...] = ()
    from_peer: bool = False  #: whether another axis forwarded it
    is_national: bool = False  #: whether it came over a VXP link
    #: the code of the error in its signature or certificate, if the link's policy tolerated one
    signature_problem: str | None = None
    signxml: SignxmlOutcome | None = None
    disagreement: str | None = None  #: if that error is a disagreement of the verifiers, its reason
    attachments: tuple[ScreenedAttachment, ...] = ()  #: with the results of their screening


def admit_package(
    inspection: PackageInspection,
    *,
    system_id: str,
    directory: Directory,
    registry: CertificateRegistry,
    now: datetime,
    types: TypeRegistry = EDXML_TYPES,
    policy: SendingPolicy = ALLOW_ALL_POLICY,
    grace: timedelta = timedelta(0),
    groups: OfficeGroups = NO_GROUPS,
    parts: UploadIndex = NO_UPLOADS,
    forwarded_to: Sequence[str] = (),
    door: str = "",
    vxp_links: Collection[str] = (),
    former_office: str | None = None,
) -> AdmissionResult:
    """Decide whether to accept an inspected package, and return its delivery routes.

    ``parts`` are the attachments that this system uploaded separately. They are indexed by the
    digest computed on upload, so a successful look-up also proves that the content matches.
    ``forwarded_to`` has the addresses for which a peer forwards the package. A VXP link may submit
    it for ``former_office``, which has sent it before its move to this axis.

    Raises:
        AxisError: the signature, certificate, sender or an addressee is not accepted; see the code.
    """
    envelope = inspection.envelope
    is_national = door == VXP_LINK_DOOR and directory.is_peer(system_id)
    # A link that may submit unsigned packages gains nothing from a bad signature or certificate.
    is_lenient = is_national and registry.policy(system_id, now) is SignaturePolicy.LEGACY_UNSIGNED
    problem: AxisError | None = None
    # 1. The signature, before any content is trusted.
    try:
        signature = registry.accept(
            inspection.signature, inspection.weak, system_id=system_id, at=now
        )
    except AxisError as error:
        if not is_lenient:
            raise
        signature, problem = inspection.discard_signature(error), error
    # 2. All signed attachments are here, inside the package or uploaded before it.
    detached = _match_detached_attachments(envelope, signature, parts)
    # 3. The sender: system, certificate and From must belong to the same office.
    #    A merged office may sign under its old code during the grace period. Whoever receives its
    #    documents may always report on them under the code that is written in them.
    authorize = partial(
        _authorize_sender,
        envelope.sender.organ_id,
        system_id=system_id,
        directory=directory,
        registry=registry,
        grace=_NATIONAL_GRACE if is_national else grace,
        now=now,
        successor=_find_reporting_successor(envelope, directory, now),
        former_office=former_office if is_national else None,
    )
    try:
        if door == PORTAL_DOOR:  # that API has checked the separate right to synchronize dossiers
            sender_office = directory.resolve(envelope.sender.organ_id, now).written_office_id
            path = None
        else:
            sender_office, path = authorize(signature)
    except AxisError as error:
        if not (is_lenient and error.code.startswith("certificate.")):
            raise
        signature, problem = inspection.downgrade_signature(signature, error), error
        sender_office, path = authorize(signature)
    is_outside = is_national and sender_office != former_office
    if is_outside and _is_local_code(envelope.sender.organ_id, system_id, directory, now):
        raise AxisError(
            "sender.not-of-system", system_id=system_id, sender=envelope.sender.organ_id
        )
    # 4. The addressees.
    router = AddressRouter(
        directory=directory,
        now=now,
        document_type=get_document_type(envelope),
        subunits=describe_addressees(envelope),
        sender_office=sender_office,
        vxp_links=vxp_links,
    )
    from_peer = directory.is_peer(system_id)
    unnamed: tuple[DeliveryRoute, ...] = ()
    unlisted: tuple[DeliveryRoute, ...] = ()
    if from_peer:
        routes, added, unnamed = build_peer_routes(
            envelope, forwarded_to, way=router, groups=groups
        )
        if is_national:
            named = build_known_routes(envelope.addresses, way=router, groups=groups)
            routes, added, unlisted = keep_listed_routes(named, added, forwarded_to, directory, now)
        # A change may have no route at all, and still concern a local office that has the document.
        if not (routes or unnamed or envelope.is_change):
            raise build_no_local_recipient_error(envelope, system_id)
    else:
        routes = build_routes(envelope.addresses, way=router, groups=groups)
        added = build_routes(envelope.added, way=router, groups=groups) if envelope.added else ()
    all_routes = (*routes, *added, *unnamed)
    if outside := next((route for route in all_routes if route.to_national), None):
        check_national_transport(envelope, outside, directory, groups)
        check_national_attachments(envelope, all_routes, inspection.damaged_by_library)
    # 5. The message type: this office may send it, and each addressee accepts it.
    enforce_type_rules(
        types,
        envelope,
        sender_office,
        [(route.address, route.office_id, route.system_id) for route in all_routes],
        directory=directory,
        at=now,
    )
    # 6. The policy: this office may send such a message to each addressee.
    if policy.rules:
        for route in all_routes:
            enforce_policy(
                policy,
                sender_office,
                route.office_id,
                envelope.does,
                directory=directory,
                at=now,
            )
    is_disputed = problem and problem.code == "signature.verifiers-disagree"
    return AdmissionResult(
        envelope=envelope,
        from_peer=from_peer,
        is_national=is_national,
        signature_problem=problem.code if problem else None,
        disagreement=str(problem.facts["reason"]) if problem and is_disputed else None,
        signxml=SignxmlOutcome.DISAGREED
        if is_disputed
        else signature.signxml or SignxmlOutcome.SKIPPED,
        sender_office=sender_office,
        lists=path.sources if path else (),
        parts=detached,
        lane=_choose_lane(envelope),
        routes=routes,
        certificate=signature.certificate_sha256 or None,
        weak=signature.weak or (SignatureWeakness.AUTHORITY if path and path.weak else None),
        added=added,
        unnamed=unnamed,
        unlisted=unlisted,
        removed=()
        if from_peer or not vxp_links
        else build_removed_routes(envelope, router, policy),
        attachments=inspection.attachments,
    )


def _authorize_sender(
    code: OrganId,
    signature: VerifiedSignature,
    *,
    system_id: str,
    directory: Directory,
    registry: CertificateRegistry,
    grace: timedelta,
    now: datetime,
    successor: str | None,
    former_office: str | None,
) -> tuple[str, ValidCertificatePath | None]:
    """Check that a system may send for a package's sender (rule R3).

    Return the sending office and, for a signed package, its certificate path.

    ``successor`` may also sign, and is the sending office if the system acts for it.
    """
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
            path = registry.admit(signature.certificate_sha256, office_id=office_id, at=now)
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


def _choose_lane(envelope: Envelope) -> PriorityLane:
    """Choose the priority lane for a package.

    Message types with ordered revisions always use the normal lane.
    """
    if isinstance(envelope, StatusEnvelope):
        return PriorityLane.EXPRESS
    return (
        PriorityLane.NORMAL
        if envelope.order_key is not None
        else get_priority_lane(envelope.priority)
    )


def get_document_type(envelope: Envelope) -> str | None:
    """Return the name of an envelope's document type, such as ``Công văn``.

    The routing rules of a split office can depend on this name.
    """
    return envelope.document_type.type_name if isinstance(envelope, DocumentEnvelope) else None


def describe_addressees(envelope: Envelope) -> dict[str, str]:
    """Return, by address, the fields of a document's ``To`` element that can name a sub-unit."""
    if not isinstance(envelope, DocumentEnvelope):
        return {}
    described = {
        str(to.organ_id): ", ".join(
            filter(None, (to.organ_name, to.organization_in_charge, to.organ_add))
        )
        for to in envelope.recipients
    }
    return {address: text for address, text in described.items() if text}

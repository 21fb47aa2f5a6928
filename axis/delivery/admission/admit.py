"""Admit a package whose sender and routes are known, if the sender may send it to each office."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final

from axis.delivery.admission.context import NO_UPLOADS, AdmissionContext, ReferenceData, UploadIndex
from axis.delivery.admission.national import (
    check_national_attachments,
    check_national_list,
    check_national_transport,
)
from axis.delivery.admission.policy import enforce_policy
from axis.delivery.admission.routes import PackageRoutes, route_package
from axis.delivery.admission.signer import AdmittedAttachment, AuthorizedSender, check_signer
from axis.delivery.admission.types import enforce_type_rules
from axis.delivery.transport.lanes import PriorityLane, get_priority_lane
from axis.delivery.transport.routing import DeliveryRoute
from axis.envelope.findings import ScreenedAttachment
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import Envelope, StatusEnvelope
from axis.trust.values import SignatureWeakness, SignxmlOutcome

if TYPE_CHECKING:  # readers of documents import this module, and need no XML or signature library
    from axis.trust.inspection.inspect import PackageInspection

EDXML_TYPES: Final = TypeRegistry()  #: edXML's own types only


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
    disagreement: str | None = None  #: if that error is a disagreement of the verifiers, its reason
    signxml: SignxmlOutcome = SignxmlOutcome.SKIPPED
    attachments: tuple[ScreenedAttachment, ...] = ()  #: with the results of their screening


def admit_routed_package(
    inspection: PackageInspection,
    sender: AuthorizedSender,
    routing: PackageRoutes,
    context: AdmissionContext,
) -> AdmissionResult:
    """Apply the rules that depend on a package's routes, and return the admitted package.

    Raises:
        AxisError: the package may not be sent to one of the offices; see the code.
    """
    envelope, reference, now = inspection.envelope, context.reference, context.now
    directory = reference.directory
    routes = (*routing.routes, *routing.added, *routing.unnamed)
    # 1. The national axis can carry it, if it has to.
    if outside := next((route for route in routes if route.to_national), None):
        check_national_transport(envelope, outside, directory, reference.groups)
        check_national_attachments(envelope, routes, inspection.damaged_by_library)
    # 2. This office may send the message type, and each recipient accepts it.
    recipients = [(route.address, route.office_id, route.system_id) for route in routes]
    enforce_type_rules(
        reference.types, envelope, sender.office_id, recipients, directory=directory, at=now
    )
    # 3. The sending policy allows it for each recipient.
    if reference.policy.rules:
        for route in routes:
            parties = sender.office_id, route.office_id
            enforce_policy(reference.policy, *parties, envelope.does, directory=directory, at=now)
    # 4. The national axis still lists each outside recipient.
    check_national_list(envelope, (*routing.routes, *routing.added), reference.delisted)

    signature, path, problem = sender.signature, sender.path, sender.problem
    signxml, disagreement = signature.signxml or SignxmlOutcome.SKIPPED, None
    if problem and problem.code == "signature.verifiers-disagree":
        signxml, disagreement = SignxmlOutcome.DISAGREED, str(problem.facts["reason"])
    return AdmissionResult(
        envelope=envelope,
        from_peer=context.is_from_peer,
        is_national=context.is_national,
        signature_problem=problem.code if problem else None,
        signxml=signxml,
        disagreement=disagreement,
        sender_office=sender.office_id,
        lists=path.sources if path else (),
        parts=sender.detached,
        lane=_choose_lane(envelope),
        certificate=signature.certificate_sha256 or None,
        weak=signature.weak or (SignatureWeakness.AUTHORITY if path and path.weak else None),
        routes=routing.routes,
        added=routing.added,
        unnamed=routing.unnamed,
        unlisted=routing.unlisted,
        removed=routing.removed,
        attachments=inspection.attachments,
    )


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


def admit_package(
    inspection: PackageInspection,
    *,
    system_id: str,
    now: datetime,
    parts: UploadIndex = NO_UPLOADS,
    forwarded_to: Sequence[str] = (),
    door: str = "",
    former_office: str | None = None,
    **reference: Any,
) -> AdmissionResult:
    """Check the signer, route and admit in one call, for programs of earlier releases.

    ``reference`` has the fields of :class:`ReferenceData`.
    """
    context = AdmissionContext(
        reference=ReferenceData(limits=DEFAULT_LIMITS, **reference),
        now=now,
        system_id=system_id,
        api=door,
        uploads=parts,
        forwarded_to=forwarded_to,
        former_office=former_office,
    )
    sender = check_signer(inspection, context)
    routing = route_package(inspection.envelope, sender.office_id, context)
    return admit_routed_package(inspection, sender, routing, context)

"""Apply a recall, update or replacement (BussinessDocType 1, 2, 3) to the documents that it names.

There are two steps, because the routes of a change depend on its effects: :func:`plan_change`
decides everything and changes nothing, and :func:`apply_change` carries out the plan.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from axis import VIETNAM_TIMEZONE
from axis.delivery.admission.routes import DeliveryRoute, build_no_local_recipient_error
from axis.delivery.change_requests import (
    RequestedChange,
    omit_outside_requests,
    request_change,
    route_requests,
)
from axis.delivery.change_targets import ChangeTargets, find_change_targets, list_added_deliveries
from axis.delivery.document import (
    Document,
    RecipientAddress,
    build_stub,
    is_change,
    is_recall,
    is_update,
    parse_issue_date,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.document_state import find_due_date
from axis.delivery.originals import add_addresses, list_awaiting_routes, place_document
from axis.delivery.reconciliation import build_route_to_holder, ensure_delivery
from axis.delivery.references import (
    DocumentMatch,
    DocumentReference,
    find_documents,
    list_request_targets,
    select_deliveries,
)
from axis.delivery.status_rules import REFUSED_STATUS, STOPPING_CHANGE_KINDS, ChangeKind
from axis.delivery.submission import PackageSubmission
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import list_current_packages
from axis.envelope.values import BusinessType, DocumentEnvelope, ReceiverType
from axis.errors import AxisError


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientAddition:
    """An office that an update adds, and the packages that it needs."""

    route: DeliveryRoute
    version: Package | None  #: the earlier package with the document's content
    gets_update: bool
    others: Sequence[Package] = ()  #: further earlier packages that the office needs


@dataclass(slots=True, kw_only=True)
class ChangePlan:
    """The routes and effects of a recall, update or replacement."""

    targets: ChangeTargets
    requests: list[RequestedChange] = field(default_factory=list)
    recalled: list[Delivery] = field(default_factory=list)  #: their addresses are recalled
    removed: list[Delivery] = field(default_factory=list)  #: their addresses are removed
    additions: list[RecipientAddition] = field(default_factory=list)
    routes: tuple[DeliveryRoute, ...] = ()  #: the routes of the change itself
    further_routes: Sequence[DeliveryRoute] = ()  #: to offices that the change does not address
    #: addresses for which a peer expects a delivery, although their offices need not be asked
    withheld: frozenset[str] = frozenset()
    answering_offices: Mapping[str, str] = field(default_factory=dict)

    def ask(self, documents: DocumentSet, kind: ChangeKind, selected: Sequence[Delivery]) -> None:
        """Plan a request of the given kind about each of the selected deliveries."""
        is_stopping = kind in STOPPING_CHANGE_KINDS
        asked = {request.target.id for request in self.requests}
        targets = list_request_targets(documents, selected, is_stopping=is_stopping)
        self.requests += [RequestedChange(kind, d) for d in targets if d.id not in asked]


def plan_change(
    documents: DocumentSet, submission: PackageSubmission, envelope: DocumentEnvelope
) -> ChangePlan:
    """Return the routes and effects of a change.

    Raises:
        AxisError: see :func:`find_change_targets`.
        AxisError: ``change.content-purged``, ``change.content-unknown``: an added office could not
            be given the document.
        AxisError: ``recipient.not-here``: a peer's change concerns no office of this axis.
    """
    plan = ChangePlan(targets=find_change_targets(documents, submission, envelope))
    kind = envelope.business.doc_type
    for match in plan.targets.known:
        if kind is BusinessType.UPDATE:
            _plan_update(plan, documents, submission, envelope, match)
        elif kind is BusinessType.RECALL:
            _plan_recall(plan, documents, submission, match)
        else:
            plan.ask(documents, ChangeKind.REPLACE, match.deliveries)
    if kind is BusinessType.UPDATE and not plan.targets.known:
        plan.additions = [
            RecipientAddition(route=route, version=None, gets_update=True)
            for route in submission.admission.added
        ]
    if kind is BusinessType.UPDATE and not submission.admission.from_peer:
        _plan_earlier_receivers(plan, documents, submission, envelope)
    _plan_routes(plan, documents, submission)
    if not (plan.routes or plan.further_routes):
        raise build_no_local_recipient_error(envelope, submission.system_id)
    return plan


def _plan_recall(
    plan: ChangePlan, documents: DocumentSet, submission: PackageSubmission, match: DocumentMatch
) -> None:
    """Plan the recall of a document, or of an update together with the additions that it made."""
    plan.ask(documents, ChangeKind.RECALL, match.deliveries)
    if match.is_whole:
        plan.recalled += match.deliveries
        return
    added = list_added_deliveries(documents, match, submission.received_at)
    selected = {delivery.id for delivery in match.deliveries}
    is_complete = all(
        delivery.id in selected or documents.get_address(delivery).added_by
        for delivery in documents.list_deliveries(match.named)
    )
    addressed = submission.resolve(submission.admission.envelope.addresses)
    removed = added if is_complete and selected else select_deliveries(documents, added, addressed)
    plan.removed += removed
    plan.ask(documents, ChangeKind.RECALL, removed)


def _plan_update(
    plan: ChangePlan,
    documents: DocumentSet,
    submission: PackageSubmission,
    envelope: DocumentEnvelope,
    match: DocumentMatch,
) -> None:
    admission = submission.admission
    earlier = [
        package
        for package in documents.list_packages(match.document)
        if package.received_at <= submission.received_at and not is_recall(package)
    ]
    late = _find_late_original(documents, match.document, submission.received_at)
    deliveries = documents.list_deliveries(earlier)
    # Some systems resend the whole list, and list remaining receivers as both removed and added.
    listed = envelope.business.receivers
    removed = {r.organ_id for r in listed if r.receiver_type is ReceiverType.REMOVED}
    current = [d for d in deliveries if documents.get_address(d).removed_by is None]
    late_copies = documents.list_deliveries([late] if late else [])
    removable = [*current, *filter(documents.is_added_copy, late_copies)]
    plan.removed = select_deliveries(
        documents, removable, submission.resolve(removed - set(envelope.added))
    )
    removed_ids = {delivery.id for delivery in plan.removed}
    remaining = [delivery for delivery in current if delivery.id not in removed_ids]
    staying: dict[str, Collection[str]] = {r.address: (r.office_id,) for r in admission.added}
    staying |= submission.resolve((*envelope.addresses, *envelope.added))
    plan.ask(documents, ChangeKind.REMOVAL, plan.removed)
    plan.ask(documents, ChangeKind.UPDATE, select_deliveries(documents, remaining, staying))
    if admission.added:
        _plan_additions(plan, documents, submission, match.document, remaining, deliveries)
    if late is not None and late.id not in documents.purged:
        plan.additions += [
            RecipientAddition(route=route, version=late, gets_update=False)
            for route in admission.added
        ]
    asked = {request.target.address for request in plan.requests}
    awaiting = list_awaiting_routes(match.document, admission.unnamed)
    plan.further_routes = [route for route in awaiting if route.address not in asked]


def _plan_earlier_receivers(
    plan: ChangePlan,
    documents: DocumentSet,
    submission: PackageSubmission,
    envelope: DocumentEnvelope,
) -> None:
    """Plan the removals and additions of a document that was sent before its sender's move."""
    admission, moved_at = submission.admission, submission.moved_at
    packages = [package for match in plan.targets.known for package in match.packages]
    if not submission.may_lack_recipients(packages):
        return
    known = {delivery.office_id for delivery in documents.list_deliveries(packages)}
    plan.further_routes = [
        *plan.further_routes,
        *(r for r in admission.removed if r.office_id not in known),
    ]
    issued_on = parse_issue_date(envelope.business.document_id or envelope.document_id)
    if envelope.attachments or admission.parts or not (issued_on and moved_at):
        return
    kept = {
        r.organ_id for r in envelope.business.receivers if r.receiver_type is ReceiverType.REMOVED
    }
    served = {addition.route.address for addition in plan.additions if addition.version}
    for route in (addition.route for addition in plan.additions):
        is_earlier = issued_on <= moved_at.astimezone(VIETNAM_TIMEZONE).date()
        if is_earlier and route.address not in served | kept:
            raise AxisError("change.content-unknown", address=route.address)


def _find_late_original(documents: DocumentSet, document: Document, at: datetime) -> Package | None:
    """Return a document's original, if it arrived after ``at`` but has been validated already."""
    first = documents.list_packages(document)[:1]
    return next((p for p in first if p.received_at > at and not is_change(p)), None)


def _plan_additions(
    plan: ChangePlan,
    documents: DocumentSet,
    submission: PackageSubmission,
    document: Document,
    remaining: Sequence[Delivery],
    deliveries: Sequence[Delivery],
) -> None:
    """Plan that each added office that lacks the document gets its current content."""
    admission, before = submission.admission, submission.received_at
    version_ids = {p.id for p in documents.list_versions(document) if p.received_at <= before}
    having = [
        delivery
        for delivery in remaining
        if delivery.package_id in version_ids
        and documents.may_reach_office(delivery)
        and not _is_returned(documents, delivery)
    ]
    served = {key for delivery in having for key in (delivery.address, delivery.office_id)}
    former = {delivery.address for delivery in deliveries if delivery.package_id in version_ids}
    has_content = bool(admission.envelope.attachments or admission.parts)
    due_on = admission.envelope.due_on
    current = list_current_packages(documents, document, before=before, sets_due_date=bool(due_on))
    version = next((package for package in reversed(current) if package.id in version_ids), None)
    others = [p for p in current if p is not version and p.id not in documents.purged]
    moves_due_date = due_on not in {None, find_due_date(current)}
    is_purged = version is not None and version.id in documents.purged
    for route in admission.added:
        is_former = route.address in former
        if route.address in served or (route.office_id in served and not is_former):
            continue
        if is_purged and not (has_content or admission.from_peer):
            raise AxisError("change.content-purged", address=route.address)
        # A peer needs the signed update before it can give the document to an added office.
        is_relayed = route.to_peer or admission.from_peer
        needs_update = has_content or moves_due_date or version is None
        needs_earlier = not (is_purged or (is_former and has_content))
        earlier = [p for p in (version, *others) if p is not None and needs_earlier]
        if route.to_peer and has_content:  # the peer would take an earlier update for the latest
            earlier = [p for p in earlier if not (is_update(p) and p.id in version_ids)]
        plan.additions.append(
            RecipientAddition(
                route=route,
                version=version if version in earlier else None,
                gets_update=needs_update or is_former or is_relayed,
                others=[package for package in earlier if package is not version],
            )
        )


def _is_returned(documents: DocumentSet, delivery: Delivery) -> bool:
    carrier = documents.get_carrier(delivery)
    if carrier.ended_at is None:
        return documents.is_missing(carrier)
    return carrier.status_code == REFUSED_STATUS or documents.is_given_back(carrier)


def _plan_routes(plan: ChangePlan, documents: DocumentSet, submission: PackageSubmission) -> None:
    plan.requests = omit_outside_requests(submission, plan.requests)
    needed = [request for request in plan.requests if not documents.is_request_needless(*request)]
    routes, plan.answering_offices = route_requests(submission, needed)
    routed = {route.address for route in routes}
    listed = submission.forwarded_to or ()
    further = [
        *plan.further_routes,
        *(addition.route for addition in plan.additions if addition.gets_update),
        *(route for route in submission.admission.added if route.address in listed),
    ]
    plan.further_routes = list({r.address: r for r in further if r.address not in routed}.values())
    routed |= {route.address for route in further}
    # The sender's axis cannot know that an office has not fetched the document, and waits for a
    # delivery of the change to it. That delivery is recorded, and stopped at once.
    unlisted = {route.office_id for route in submission.admission.unlisted}
    withheld = {
        target.address: build_route_to_holder(target)
        for kind, target in (plan.requests if submission.admission.from_peer else ())
        if target.address not in routed
        and target.office_id not in unlisted
        and (target.address in listed or _is_unreached_removal(plan, kind, target))
    }
    plan.routes, plan.withheld = (*routes, *withheld.values()), frozenset(withheld)


def _is_unreached_removal(plan: ChangePlan, kind: ChangeKind, target: Delivery) -> bool:
    return kind is ChangeKind.REMOVAL and target.office_id not in plan.answering_offices


def apply_change(
    documents: DocumentSet,
    plan: ChangePlan,
    submission: PackageSubmission,
    own: Document,
    now: datetime,
) -> None:
    """Carry out a plan.

    ``own`` is the document that the change would start. Its package must be in ``documents``.
    """
    package = documents.packages[own.id]
    stubs = [_get_stub(documents, package, submission, name) for name in plan.targets.unknown]
    targets = [*(match.document for match in plan.targets.known), *stubs]
    owner = link_change(documents, own, targets)
    for delivery in plan.recalled:
        documents.withdraw_address(delivery, package, "recalled_by")
    for delivery in plan.removed:
        documents.withdraw_address(delivery, package, "removed_by")
    for stub in stubs if is_recall(package) else ():
        _recall_from_stub(documents, stub, package, plan.routes, submission)
    withheld = [d for d in documents.list_deliveries([package]) if d.address in plan.withheld]
    for kind, target in (*plan.requests, *((ChangeKind.REMOVAL, d) for d in withheld)):
        office_id = plan.answering_offices.get(target.office_id)
        request_change(
            documents, target.id, kind=kind, by_package=package.id, now=now, office_id=office_id
        )
    for addition in plan.additions:
        add_recipient(documents, owner, package, addition.route, addition.version, now)
        for other in addition.others:
            ensure_delivery(documents, other, addition.route, now)
    for route in plan.further_routes:
        delivery = ensure_delivery(documents, package, route, now)
        if route in submission.admission.removed:
            documents.update_address(delivery, removed_by=package.id)


def link_change(documents: DocumentSet, own: Document, targets: Sequence[Document]) -> Document:
    """Link a change to its targets, and return the document that it becomes part of.

    An update is part of the document that it updates. A recall or replacement is a document of its
    own, unless it reuses the DocumentId of its target.
    """
    package = documents.packages[own.id]
    owner = next((t for t in targets if is_update(package) or t.name == own.name), None)
    if owner is None:
        owner = place_document(documents, own)
    else:
        documents.link(owner, package.id, is_part=True)
        add_addresses(documents, owner, own)
    for target in targets:
        documents.link(target, package.id, is_part=False)
    return owner


def add_recipient(
    documents: DocumentSet,
    document: Document,
    update: Package,
    route: DeliveryRoute,
    version: Package | None,
    now: datetime,
) -> None:
    """Record that an update adds an office, and deliver a version of the document to it."""
    known = document.get_address(route.office_id, route.address)
    former = (*known.former_changes, *filter(None, (known.added_by, known.removed_by)))
    address = RecipientAddress(
        route.address, route.group, added_by=update.id, former_changes=former, subunit=known.subunit
    )
    earlier = (documents.find_delivery_to(key, route.address) for key in document.package_ids)
    for office_id in {route.office_id, *(delivery.office_id for delivery in earlier if delivery)}:
        documents.put_address(document, office_id, address)
    if version is not None:
        ensure_delivery(documents, version, route, now)


def _get_stub(
    documents: DocumentSet,
    change: Package,
    submission: PackageSubmission,
    reference: DocumentReference,
) -> Document:
    for match in find_documents(documents, reference, senders=submission.senders):
        if match.document.is_stub:
            return match.document
    stub = build_stub(change, reference.name, reference.issued_on)
    documents.add_document(stub)
    return stub


def _recall_from_stub(
    documents: DocumentSet,
    stub: Document,
    recall: Package,
    routes: Sequence[DeliveryRoute],
    submission: PackageSubmission,
) -> None:
    """Record a recall of an unknown document, which may still be waiting for validation."""
    for route in routes:
        address = RecipientAddress(route.address, route.group, recalled_by=recall.id)
        # The code of a closed office stands for that office, and not for its successor.
        for office_id in submission.offices.get(route.address) or (route.office_id,):
            documents.put_address(stub, office_id, address)

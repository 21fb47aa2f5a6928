"""Apply a recall, update or replacement (BussinessDocType 1, 2, 3) to the documents that it names.

There are two steps, because the routes of a change depend on its effects: :func:`plan_change`
decides everything and changes nothing, and :func:`apply_change` carries out the plan.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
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
from axis.delivery.change_targets import ChangeTargets, find_change_targets
from axis.delivery.decisions import add_withdrawn_addressees, record_decision, record_decisions
from axis.delivery.document import (
    DecisionKind,
    Document,
    RecipientAddress,
    SenderDecision,
    build_stub,
    get_due_date,
    is_change,
    is_recall,
    is_update,
    parse_issue_date,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.document_state import find_due_date
from axis.delivery.earlier_recipients import (
    ask_earlier_recipients,
    cancel_earlier_withdrawals,
    find_earlier_recipients,
    note_unknown_versions,
)
from axis.delivery.originals import lacks_update, list_awaiting_routes
from axis.delivery.placement import add_address, add_addresses, place_document
from axis.delivery.reconciliation import build_pending_route, build_route_to_holder, ensure_delivery
from axis.delivery.references import (
    DocumentMatch,
    DocumentReference,
    find_documents,
    list_request_targets,
    select_deliveries,
)
from axis.delivery.status_rules import REFUSED_STATUS, STOPPING_CHANGE_KINDS, ChangeKind
from axis.delivery.submission import PackageSubmission
from axis.delivery.update_recalls import (
    complete_later_additions,
    complete_later_recalls,
    plan_update_recall,
)
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import list_current_packages, list_standing_packages
from axis.envelope.values import BusinessType, DocumentEnvelope, ReceiverType
from axis.errors import AxisError


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientAddition:
    """An office that an update adds, and the packages that it needs."""

    route: DeliveryRoute
    gets_update: bool
    earlier: Sequence[Package] = ()  #: the earlier packages that give it the document, in order


@dataclass(slots=True, kw_only=True)
class ChangePlan:
    """The routes and effects of a recall, update or replacement."""

    targets: ChangeTargets
    requests: list[RequestedChange] = field(default_factory=list)
    recalled: list[Delivery] = field(default_factory=list)  #: their addresses are recalled
    removed: list[Delivery] = field(default_factory=list)  #: their addresses are removed
    restored: list[Delivery] = field(default_factory=list)  #: their removal is recalled
    additions: list[RecipientAddition] = field(default_factory=list)
    kept: list[DeliveryRoute] = field(default_factory=list)  #: added, but recipients already
    routes: tuple[DeliveryRoute, ...] = ()  #: the routes of the change itself
    further_routes: Sequence[DeliveryRoute] = ()  #: to offices that the change does not address
    #: addresses for which a peer expects a delivery, although their offices need not be asked
    withheld: frozenset[str] = frozenset()
    answering_offices: Mapping[str, str] = field(default_factory=dict)
    #: the withdrawn addresses that got the document before its sender's move, without this axis
    unrecorded: set[str] = field(default_factory=set)
    #: the added addresses that get packages from before that move
    doubtful: set[str] = field(default_factory=set)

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
            RecipientAddition(route=route, gets_update=True) for route in submission.admission.added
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
        if not match.document.is_stub:
            addresses = submission.admission.envelope.addresses
            plan.unrecorded |= find_earlier_recipients(
                documents, submission, match.packages, addresses
            )
        return
    addressed = submission.resolve(submission.admission.envelope.addresses)
    effects = plan_update_recall(documents, match, addressed, submission.received_at)
    plan.restored += effects.restored
    plan.removed += effects.removed
    plan.ask(documents, ChangeKind.RECALL, [*effects.copies, *effects.removed])


def _is_given_after(address: RecipientAddress, at: datetime) -> bool:
    """Return whether the sender's last decision gave an address the document after a time."""
    return address.is_wanted and bool(address.decisions) and address.decisions[-1].at > at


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
    current = [d for d in deliveries if documents.get_address(d).removed_by is None]
    late_copies = documents.list_deliveries([late] if late else [])
    removable = [*current, *filter(documents.is_added_copy, late_copies)]
    plan.removed = select_deliveries(
        documents, removable, submission.resolve(_list_removed_addresses(envelope))
    )
    removed_ids = {delivery.id for delivery in plan.removed}
    remaining = [delivery for delivery in current if delivery.id not in removed_ids]
    staying: dict[str, Collection[str]] = {r.address: (r.office_id,) for r in admission.added}
    staying |= submission.resolve((*envelope.addresses, *envelope.added))
    plan.ask(documents, ChangeKind.REMOVAL, plan.removed)
    plan.ask(documents, ChangeKind.UPDATE, select_deliveries(documents, remaining, staying))
    if admission.added:
        _plan_additions(
            plan, documents, submission, envelope, match.document, remaining, deliveries
        )
    if late is not None and late.id not in documents.purged:
        plan.additions += [
            RecipientAddition(route=route, earlier=[late], gets_update=False)
            for route in admission.added
        ]
    asked = {request.target.address for request in plan.requests}
    awaiting = list_awaiting_routes(match.document, admission.unnamed)
    plan.further_routes = [route for route in awaiting if route.address not in asked]
    # A merged office needs a delivery of its own, in case the merger is or has just been revoked.
    served = {route.address for route in admission.added if route.served}
    merged = {d.address for d in remaining if d.carried_by or d.address in served}
    plan.further_routes += [route for route in admission.added if route.address in merged]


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
    unknown = [route for route in admission.removed if route.office_id not in known]
    plan.further_routes = [*plan.further_routes, *unknown]
    has_content = bool(envelope.attachments or admission.parts)
    removed = _list_removed_addresses(envelope)
    plan.unrecorded = find_earlier_recipients(documents, submission, packages, removed)
    if moved_at and not has_content:
        plan.doubtful = {addition.route.address for addition in plan.additions if addition.earlier}
    issued_on = parse_issue_date(envelope.business.document_id or envelope.document_id)
    if has_content or not (issued_on and moved_at):
        return
    kept = _list_receivers(envelope, ReceiverType.REMOVED)
    served = {addition.route.address for addition in plan.additions if addition.earlier}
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
    envelope: DocumentEnvelope,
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
        and documents.get_address(delivery).is_wanted
        and documents.may_reach_office(delivery)
        and not _is_returned(documents, delivery)
    ]
    served = {delivery.address for delivery in having}
    offices = {delivery.office_id for delivery in having}
    former = {delivery.address for delivery in deliveries if delivery.package_id in version_ids}
    has_content = bool(admission.envelope.attachments or admission.parts)
    due_on = admission.envelope.due_on
    current = list_current_packages(documents, document, before=before, sets_due_date=bool(due_on))
    version = next((package for package in reversed(current) if package.id in version_ids), None)
    dated = [package for package in current if get_due_date(package) and not due_on][-1:]
    # The sender sees a failure if the due date is needed, and its package has been deleted.
    dated = [p for p in dated if p.id not in documents.purged or not admission.from_peer]
    available = [p for p in current if p.id not in documents.purged or p in dated]
    moves_due_date = due_on not in {None, find_due_date(current)}
    is_purged = version is not None and version.id in documents.purged
    relisted = _list_receivers(envelope, ReceiverType.REMOVED)
    notices = documents.list_deliveries(documents.packages[key] for key in document.change_ids)
    unrecorded = {d.address for d in (*deliveries, *notices) if documents.find_own_withdrawal(d)}
    for route in admission.added:
        if route.address in served:
            plan.kept += [] if route.address in relisted else [route]
            continue
        # An office that has the document under another address needs nothing, until it loses that.
        is_former, is_served = route.address in former, route.office_id in offices
        if is_purged and not (has_content or admission.from_peer or is_served):
            raise AxisError("change.content-purged", address=route.address)
        # A peer needs the signed update before it can give the document to an added office.
        is_relayed = route.to_peer or admission.from_peer
        needs_update = has_content or moves_due_date or version is None or is_relayed
        needs_update |= route.address in unrecorded
        earlier = dated if is_purged or (is_former and has_content) else available
        if not (current or due_on or is_relayed):  # a due date may precede every version
            standing = list_standing_packages(documents, document, before)
            earlier = list(filter(get_due_date, standing))[-1:]
        if route.to_peer and has_content:  # the peer would take an earlier update for the latest
            earlier = [p for p in earlier if not (is_update(p) and p.id in version_ids)]
        plan.additions.append(
            RecipientAddition(route=route, earlier=earlier, gets_update=needs_update or is_former)
        )


def _is_returned(documents: DocumentSet, delivery: Delivery) -> bool:
    carrier = documents.get_carrier(delivery)
    if carrier.ended_at is None:
        return documents.is_missing(carrier)
    return carrier.status_code == REFUSED_STATUS or documents.is_given_back(carrier)


def _plan_routes(plan: ChangePlan, documents: DocumentSet, submission: PackageSubmission) -> None:
    plan.requests = omit_outside_requests(submission, plan.requests)
    needed = [request for request in plan.requests if not documents.is_request_needless(*request)]
    routes, plan.answering_offices = route_requests(submission, needed, documents)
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
        record_decision(documents, delivery, DecisionKind.RECALL, package)
    for delivery in plan.removed:
        record_decision(documents, delivery, DecisionKind.REMOVE, package)
    for delivery in plan.restored:
        record_decision(documents, delivery, DecisionKind.SEND, package)
    for stub in stubs:
        _withdraw_from_stub(documents, stub, package, plan.routes, submission)
    same = [
        p.id for p in documents.list_packages(owner) if p.digest == package.digest and p != package
    ]
    withheld = [d for d in documents.list_deliveries([package]) if d.address in plan.withheld]
    for kind, target in (*plan.requests, *((ChangeKind.REMOVAL, d) for d in withheld)):
        if kind is ChangeKind.UPDATE and any(
            documents.find_delivery_to(k, target.address) for k in same
        ):
            continue  # the sender's former system has sent the office the same update
        office_id = plan.answering_offices.get(target.office_id)
        request_change(
            documents, target.id, kind=kind, by_package=package.id, now=now, office_id=office_id
        )
    for route in plan.kept:  # an earlier recall may still await its validation
        decision = SenderDecision(DecisionKind.SEND, package.id, package.received_at)
        record_decisions(documents, owner, route.office_id, route.address, [decision])
    for addition in plan.additions:
        add_recipient(documents, owner, package, addition.route, addition.earlier, now)
    for route in plan.further_routes:
        ensure_delivery(documents, package, route, now)
    _remove_unknown_recipients(documents, plan, submission, package)
    add_withdrawn_addressees(documents, package, {r.address for r in submission.admission.routes})
    if plan.unrecorded or plan.doubtful:
        ask_earlier_recipients(documents, package, plan.unrecorded, now)
        note_unknown_versions(documents, owner, plan.doubtful, now)
    if not is_recall(package):
        _apply_overtaking_recalls(documents, owner, package, submission.admission.routes, now)
    complete_later_recalls(documents, targets, package, now)
    if not submission.admission.from_peer:
        for match in plan.targets.known if is_recall(package) else ():
            if not match.is_whole:  # an earlier update is in force again
                _deliver_to_later_recipients(documents, match.document, now)
                complete_later_additions(documents, match.document, package, now)
        if is_update(package):
            _deliver_to_later_recipients(documents, owner, now, since=package.received_at)


def _remove_unknown_recipients(
    documents: DocumentSet, plan: ChangePlan, submission: PackageSubmission, update: Package
) -> None:
    """Record the removal of offices that have got, or will get, a package from before a move."""
    admission = submission.admission
    codes = {str(route.address) for route in admission.removed if route in plan.further_routes}
    if submission.moved_at and not admission.from_peer and is_update(update):
        assert isinstance(admission.envelope, DocumentEnvelope)  # noqa: S101
        codes |= _list_removed_addresses(admission.envelope)
    for notice in documents.list_deliveries([update]):
        if notice.address in codes:
            record_decision(documents, notice, DecisionKind.REMOVE, update)


def _apply_overtaking_recalls(
    documents: DocumentSet,
    document: Document,
    change: Package,
    routes: Sequence[DeliveryRoute],
    now: datetime,
) -> None:
    """Stop an update or replacement whose recall arrived after it, but was validated first."""
    stubs = (d for d in documents.documents.values() if d.is_stub and d is not document)
    for stub in [
        d for d in stubs if (d.name, d.sender_office) == (change.document_id, change.sender_office)
    ]:
        recalls = {
            name: address.recalled_by
            for office_id, recipient in stub.recipients.items()
            for address in recipient.addresses
            for name in (office_id, address.code)
        }
        # The recall from all addressees also applies wherever else the change goes.
        keys = [recalls.get(route.address) or recalls.get(route.office_id) for route in routes]
        general = keys[0] if keys and all(keys) else None
        for delivery in documents.list_deliveries([change]):
            key = recalls.get(delivery.address) or recalls.get(delivery.office_id) or general
            if key is not None and documents.packages[key].received_at >= change.received_at:
                documents.link(document, key, is_part=False)
                if not is_update(change):
                    record_decision(
                        documents, delivery, DecisionKind.RECALL, documents.packages[key]
                    )
                request_change(
                    documents, delivery.id, kind=ChangeKind.RECALL, by_package=key, now=now
                )
        # An office that the update adds may get only the document, and no delivery of the update.
        for delivery in documents.list_deliveries(documents.list_packages(document)):
            key = recalls.get(delivery.address)
            is_added = documents.get_address(delivery).added_by == change.id
            if key and is_added and documents.packages[key].received_at >= change.received_at:
                documents.link(document, key, is_part=False)
                record_decision(documents, delivery, DecisionKind.REMOVE, documents.packages[key])


def _deliver_to_later_recipients(
    documents: DocumentSet, document: Document, now: datetime, *, since: datetime | None = None
) -> None:
    """Complete the updates in force at the offices that were given the document after them."""
    addresses = [
        address
        for recipient in document.recipients.values()
        for address in recipient.addresses
        if _is_given_after(address, since or documents.list_packages(document)[0].received_at)
    ]
    if not addresses:
        return
    sent = {d.address: d for d in documents.list_deliveries(documents.list_packages(document))}
    for update in filter(is_update, list_current_packages(documents, document, before=now)):
        for address in addresses:
            last = sent.get(address.code) if _is_given_after(address, update.received_at) else None
            if last and lacks_update(documents, document, update, last.office_id, address.code):
                ensure_delivery(documents, update, build_pending_route(last), now)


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
    packages: Iterable[Package],
    now: datetime,
) -> None:
    """Record that an update adds an office, and deliver those of some packages that it lacks."""
    decision = SenderDecision(DecisionKind.ADD, update.id, update.received_at)
    add_address(documents, document, route.office_id, route.address, route.group)
    record_decisions(
        documents, document, route.office_id, route.address, [decision], group=route.group
    )
    for package in packages:
        ensure_delivery(documents, package, route, now)
    cancel_earlier_withdrawals(documents, document, route.address, update.received_at)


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


def _withdraw_from_stub(
    documents: DocumentSet,
    stub: Document,
    change: Package,
    routes: Sequence[DeliveryRoute],
    submission: PackageSubmission,
) -> None:
    """Record a recall or removal for an unknown document, which may still await its validation."""
    envelope, withdrawn = submission.admission.envelope, dict[str, DeliveryRoute | None]()
    if is_recall(change):
        withdrawn |= {route.address: route for route in routes}
    elif isinstance(envelope, DocumentEnvelope) and is_update(change):
        withdrawn |= dict.fromkeys(sorted(_list_removed_addresses(envelope)))
    kind = DecisionKind.RECALL if is_recall(change) else DecisionKind.REMOVE
    decisions = [SenderDecision(kind, change.id, change.received_at)]
    for code, route in withdrawn.items():
        # The code of a closed office stands for that office, and not for its successor.
        for office_id in submission.offices.get(code) or ((route.office_id,) if route else ()):
            record_decisions(
                documents, stub, office_id, code, decisions, group=route.group if route else None
            )


def _list_removed_addresses(envelope: DocumentEnvelope) -> set[str]:
    """Return the addresses that an update removes. Some systems list the others as added, too."""
    return _list_receivers(envelope, ReceiverType.REMOVED) - set(envelope.added)


def _list_receivers(envelope: DocumentEnvelope, kind: ReceiverType) -> set[str]:
    return {item.organ_id for item in envelope.business.receivers if item.receiver_type is kind}

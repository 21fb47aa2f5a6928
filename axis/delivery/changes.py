"""Compute the effects of a recall, update or replacement (BussinessDocType 1, 2, 3).

A change names its target in Bussiness/DocumentId. If that is missing or unknown, the targets are
the documents of this sender that ResponseFor names, by DocumentId or else by number and date, else
the package's own DocumentId. A change applies to documents (:mod:`axis.delivery.documents`): to the
packages that the axis accepted before the change, and to all their receivers, whichever code they
were addressed by. Only the sender, or the office that succeeded it, may change a document. A change
of a document that the axis never carried is relayed as an ordinary package, also to the receivers
that it adds.

A receiver that an update adds gets the latest earlier version that has attachments. It gets the
update instead if it was a receiver before (recalled, removed from the list, refused), if the
bytes of the earlier version have been purged, or if it is at another axis that cannot give it one.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from uuid import UUID

from axis.delivery.documents import (
    BUSINESS_TYPE_RECALL,
    DocumentDelivery,
    filter_by_issue_date,
    filter_by_receivers,
    filter_documents,
    get_referenced_date,
    group_by_document,
)
from axis.delivery.status_rules import REFUSED_STATUS, ChangeKind
from axis.envelope.values import BusinessType, DocumentEnvelope, ReceiverType
from axis.errors import AxisError


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestedChange:
    """A requested recall, update or replacement, and the delivery that it applies to."""

    kind: ChangeKind
    target: DocumentDelivery


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangePlan:
    """The effects of a recall, update or replacement on earlier deliveries."""

    asked: tuple[RequestedChange, ...] = ()
    #: (a delivery of the original, the new address) for each added receiver
    added: tuple[tuple[DocumentDelivery, str], ...] = ()
    back: tuple[str, ...] = ()  #: addresses that get this package instead of the original
    #: for a recall, the DocumentId of a document that has not arrived yet
    waits_for: str | None = None
    #: for an update with its own DocumentId, the original's DocumentId if the axis never had it
    missing_original: str | None = None


EMPTY_CHANGE_PLAN = ChangePlan()

#: The references of a change, each with the deliveries of the documents that it matches.
_Targets = Sequence[tuple[str, list[DocumentDelivery]]]


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeContext:
    """Stored data about the documents that a recall, update or replacement may refer to."""

    deliveries: Mapping[str, Sequence[DocumentDelivery]]  #: by DocumentId, oldest first
    taken_off: Collection[UUID] = ()  #: deliveries whose receivers were removed by an update
    #: deliveries that were recalled, except where the receiver refused
    asked_back: Collection[UUID] = ()
    #: by group id: the deliveries to its members
    by_group: Mapping[str, Collection[UUID]] = field(default_factory=dict)
    purged: Collection[UUID] = ()  #: packages whose bytes were purged
    without_content: Collection[UUID] = ()  #: updates that have no attachments
    #: by address: its office, and the closed offices whose documents that office receives
    offices: Mapping[str, Collection[str]] = field(default_factory=dict)
    #: by address of a receiver that an update adds: the office that would get the document
    added: Mapping[str, str] = field(default_factory=dict)
    #: by address of an added receiver that another axis serves: the system id of that axis
    added_at_peers: Mapping[str, str | None] = field(default_factory=dict)
    addressed_systems: Collection[str | None] = ()  #: the systems of the change's addressees


def list_referenced_documents(envelope: DocumentEnvelope) -> tuple[str, ...]:
    """Return the document ids and numbers mentioned in a recall, update or replacement.

    The caller can then load all of them with a single query.
    """
    business = envelope.business
    ids = [envelope.document_id, business.document_id or ""]
    ids += [answered.name for answered in envelope.response_for]
    ids += [replacement.document_id for replacement in business.replacements]
    return tuple(dict.fromkeys(document_id for document_id in ids if document_id))


def list_referenced_receivers(envelope: DocumentEnvelope) -> tuple[str, ...]:
    """Return every receiver address in a recall, update or replacement."""
    business = envelope.business
    codes: list[str] = [
        *envelope.addresses,
        *(receiver.organ_id for receiver in business.receivers),
    ]
    codes += [code for replacement in business.replacements for code in replacement.organ_ids]
    return tuple(dict.fromkeys(codes))


def plan_change(
    envelope: DocumentEnvelope,
    *,
    senders: Collection[str],
    known: ChangeContext,
    received_at: datetime | None = None,
    reachable: Sequence[str] | None = None,
) -> ChangePlan:
    """Return the effects of a recall, update or replacement on earlier packages.

    Args:
        envelope: a package of type 1, 2 or 3.
        senders: the office in From, and the closed offices that it succeeded.
        known: the stored facts, without this package.
        received_at: when the axis received the change; later packages are not affected.
        reachable: the added receivers that this axis serves, with the members of added groups. If
            None, the receivers that the package lists are used.

    Raises:
        AxisError: ``change.not-sender``: another office sent the document.
        AxisError: ``change.ambiguous``: the change matches several different documents.
        AxisError: ``change.not-addressed``: a recall is addressed to no receiver of the document.
    """
    before = {
        document_id: [
            delivery for delivery in deliveries if _was_received_before(delivery, received_at)
        ]
        for document_id, deliveries in known.deliveries.items()
    }
    from_sender = {
        document_id: [delivery for delivery in deliveries if delivery.sender_office in senders]
        for document_id, deliveries in before.items()
    }
    if envelope.business.doc_type is BusinessType.REPLACE:
        return _plan_replacement(envelope, from_sender=from_sender, all_=before, known=known)
    is_recall = envelope.business.doc_type is BusinessType.RECALL
    targets = _find_targets(envelope, from_sender=from_sender, all_=before)
    if not targets:
        if is_recall:
            return ChangePlan(waits_for=_get_first_reference(envelope))
        added, original = _list_added_receivers(envelope, reachable), _get_first_reference(envelope)
        return ChangePlan(
            back=tuple(code for code in added if code not in envelope.addresses),
            missing_original=original if original != envelope.document_id else None,
        )
    if is_recall:
        return _plan_recall(envelope, targets, known)
    documents = [_select_single_document(sent, envelope, name, known) for name, sent in targets]
    if len({document[0].package_id for document in documents}) > 1:
        raise _build_ambiguous_error(targets[0][0], documents)
    return _plan_update(envelope, documents[0], known, reachable)


def _plan_recall(envelope: DocumentEnvelope, targets: _Targets, known: ChangeContext) -> ChangePlan:
    """Plan the recall of all named documents; if one cannot be recalled, none is."""
    requests = {}
    for name, sent in targets:
        concerned = _filter_by_address(sent, envelope.addresses, known)
        if not concerned:
            raise AxisError("change.not-addressed", document_id=name)
        for delivery in _select_single_document(concerned, envelope, name, known):
            requests[delivery.delivery_id] = RequestedChange(
                kind=ChangeKind.RECALL, target=delivery
            )
    return ChangePlan(asked=tuple(requests.values()))


def _was_received_before(delivery: DocumentDelivery, received_at: datetime | None) -> bool:
    return (
        received_at is None or delivery.received_at is None or delivery.received_at <= received_at
    )


def _get_first_reference(envelope: DocumentEnvelope) -> str:
    named = [response.name for response in envelope.response_for if response.name]
    return envelope.business.document_id or next(iter(named), envelope.document_id)


def _list_added_receivers(envelope: DocumentEnvelope, reachable: Sequence[str] | None) -> list[str]:
    """Return the local receivers that an update adds to a document."""
    return list(dict.fromkeys(envelope.added if reachable is None else reachable))


def _find_targets(
    envelope: DocumentEnvelope,
    *,
    from_sender: Mapping[str, Sequence[DocumentDelivery]],
    all_: Mapping[str, Sequence[DocumentDelivery]],
) -> _Targets:
    def find(name: str, issued_on: date | None = None) -> _Targets:
        sent = filter_by_issue_date(_exclude_recalls(from_sender.get(name, ())), issued_on)
        return [(name, sent)] if sent else []

    named, itself = envelope.business.document_id, envelope.document_id
    if named and all_.get(named):
        if targets := find(named):
            return targets
        raise AxisError("change.not-sender", sender=envelope.sender.organ_id, document_id=named)
    targets = [
        target
        for reference in envelope.response_for
        for target in find(
            reference.name, None if reference.document_id else get_referenced_date(reference)
        )
    ] or find(itself)
    if targets:
        return targets
    # An id that begins with the sender's code belongs to it, even if another office used it too.
    foreign = not itself.startswith(f"{envelope.sender.organ_id},")
    if not named and foreign and _exclude_recalls(all_.get(itself, ())):
        raise AxisError("change.not-sender", sender=envelope.sender.organ_id, document_id=itself)
    return []


def _select_single_document(
    deliveries: Sequence[DocumentDelivery],
    envelope: DocumentEnvelope,
    document_id: str,
    known: ChangeContext,
) -> list[DocumentDelivery]:
    """Return the deliveries of the document that is being recalled, updated or replaced.

    Documents that were recalled, or that nobody has or will receive, count only if no other
    matches.

    Raises:
        AxisError: ``change.ambiguous``: several documents match.
    """
    groups = group_by_document(deliveries)
    left = [
        group
        for group in groups
        if any(
            delivery.may_reach_receiver and delivery.delivery_id not in known.asked_back
            for delivery in group
        )
    ]
    signs = {response.code for response in envelope.response_for if response.code} | {
        envelope.code.sign
    }
    groups = filter_documents(left or groups[-1:], signs=signs, subject=envelope.subject)
    if len(groups) > 1:
        raise _build_ambiguous_error(document_id, groups)
    return groups[0]


def _build_ambiguous_error(name: str, documents: Sequence[Sequence[DocumentDelivery]]) -> AxisError:
    candidates = ", ".join(str(document[0].package_id) for document in documents)
    return AxisError(
        "change.ambiguous", document_id=name, count=len(documents), candidates=candidates
    )


def _plan_update(
    envelope: DocumentEnvelope,
    document: Sequence[DocumentDelivery],
    known: ChangeContext,
    reachable: Sequence[str] | None,
) -> ChangePlan:
    receivers = envelope.business.receivers
    added = {r.organ_id for r in receivers if r.receiver_type is ReceiverType.ADDED}
    # Some eOffice systems resend the whole list, so remaining receivers are listed as both removed
    # and added.
    removed = {r.organ_id for r in receivers if r.receiver_type is ReceiverType.REMOVED} - added
    removed_deliveries = _filter_by_address(document, removed, known)
    remaining = [
        delivery
        for delivery in document
        if delivery.delivery_id not in known.taken_off and delivery not in removed_deliveries
    ]
    having = [
        delivery
        for delivery in remaining
        if delivery.may_reach_receiver and delivery.status_code != REFUSED_STATUS
    ]
    has = {delivery.address for delivery in having}
    offices = {delivery.office_id for delivery in having}
    had = {delivery.address for delivery in document} - has
    new = _list_added_receivers(envelope, reachable)
    stays = _filter_by_address(remaining, {*envelope.addresses, *added, *new}, known)
    wanted = [
        code
        for code in new
        # an office may have several codes
        if code not in has and known.added.get(code) not in offices
    ]
    originals = {
        code: original
        for code in wanted
        if code not in had
        and (original := _find_earlier_version(code, document, known))
        and original.package_id not in known.purged
    }
    return ChangePlan(
        asked=(
            *(
                RequestedChange(kind=ChangeKind.REMOVAL, target=delivery)
                for delivery in removed_deliveries
                if delivery.delivery_id not in known.taken_off
            ),
            *(RequestedChange(kind=ChangeKind.UPDATE, target=delivery) for delivery in stays),
        ),
        added=tuple((original, code) for code, original in originals.items()),
        back=tuple(
            code for code in wanted if code not in originals and code not in envelope.addresses
        ),
    )


def _find_earlier_version(
    address: str, document: Sequence[DocumentDelivery], known: ChangeContext
) -> DocumentDelivery | None:
    """Find the earlier version of a document to send to a newly added receiver.

    The version is returned as one of its deliveries.

    A peer routes by signed data alone, and earlier versions do not name the receiver. The peer can
    only forward a version that it has, and does so if the update is addressed to one of its
    offices.
    """
    document = [
        sent for sent in document if sent.package_id not in known.without_content
    ] or document
    if address not in known.added_at_peers:
        return document[-1]
    peer = known.added_at_peers[address]
    if peer not in known.addressed_systems:
        return None
    at_peer = (delivery for delivery in reversed(document) if delivery.system_id == peer)
    return next(
        (delivery for delivery in at_peer if delivery.fetched or delivery.may_reach_receiver), None
    )


def _plan_replacement(
    envelope: DocumentEnvelope,
    *,
    from_sender: Mapping[str, Sequence[DocumentDelivery]],
    all_: Mapping[str, Sequence[DocumentDelivery]],
    known: ChangeContext,
) -> ChangePlan:
    requests: dict[UUID, RequestedChange] = {}
    for replacement in envelope.business.replacements:
        if not all_.get(replacement.document_id):
            continue
        sent = _exclude_recalls(from_sender.get(replacement.document_id, ()))
        if not sent:
            raise AxisError(
                "change.not-sender",
                sender=envelope.sender.organ_id,
                document_id=replacement.document_id,
            )
        if replacement.organ_ids:
            sent = _filter_by_address(sent, replacement.organ_ids, known)
        if sent:
            for delivery in _select_single_document(sent, envelope, replacement.document_id, known):
                requests[delivery.delivery_id] = RequestedChange(
                    kind=ChangeKind.REPLACE, target=delivery
                )
    return ChangePlan(asked=tuple(requests.values()))


def _filter_by_address(
    deliveries: Sequence[DocumentDelivery], addresses: Collection[str], known: ChangeContext
) -> list[DocumentDelivery]:
    """Return the deliveries to the given addresses, including redirected deliveries."""
    offices = {code: known.offices.get(code, ()) for code in addresses}
    return filter_by_receivers(deliveries, addresses=offices, by_group=known.by_group)


def _exclude_recalls(deliveries: Sequence[DocumentDelivery]) -> list[DocumentDelivery]:
    return [delivery for delivery in deliveries if delivery.business_type != BUSINESS_TYPE_RECALL]

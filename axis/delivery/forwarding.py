"""Decide when deliveries are forwarded to a peer, and apply what the peer reports about them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final
from uuid import UUID

from axis.delivery.errors import DeliveryEndedError, TransitionRefusedError
from axis.delivery.model.document import is_change, is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.restores import REPAIR_ROUTED_AT
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.model.values import Delivery
from axis.delivery.national.ordering import list_waiting_uploads
from axis.delivery.transport.causes import DELIVERY_CAUSES, UNKNOWN_RECEPTION_CAUSE
from axis.delivery.transport.operator_actions import (
    ActionContext,
    ActionRequest,
    check_redirection,
    redirect_delivery,
)
from axis.delivery.transport.routing import NO_ROUTING_FACTS
from axis.delivery.transport.states import OPEN_STATES, DeliveryEvent, DeliveryState, OperatorAction
from axis.delivery.transport.transitions import apply_event
from axis.directory.snapshot import Directory
from axis.errors import AxisError

#: The local event and the default cause for each final state at the peer.
_FINAL_STATE_EVENTS: Final[Mapping[str, tuple[DeliveryEvent, str | None]]] = {
    DeliveryState.CONFIRMED: (DeliveryEvent.CONFIRM, None),
    DeliveryState.REFUSED: (DeliveryEvent.REFUSE, "refused-by-system"),
    DeliveryState.EXPIRED: (DeliveryEvent.EXPIRE, "expired"),
    DeliveryState.UNDELIVERABLE: (DeliveryEvent.GIVE_UP, "given-up"),
    DeliveryState.RECALLED: (DeliveryEvent.RECALL, "recalled"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerDeliveryReport:
    """What a peer reports about the delivery to one address."""

    state: str
    cause: str | None
    holder: str  #: the address to which the peer delivers; it differs after a redirection

    @property
    def is_final(self) -> bool:
        """Whether the delivery has ended at the peer."""
        return self.state in _FINAL_STATE_EVENTS


def list_blocked_deliveries(
    documents: DocumentSet, unaccepted: Collection[UUID], *, reaches_all: bool = False
) -> set[UUID]:
    """Return those of the deliveries that a peer has not accepted that must wait for another.

    A change waits for the document that it changes. A document for an added office waits for the
    update, which proves to the peer that the sender has added the office. Otherwise, an update
    waits for the earlier packages of its document, because the peer orders them by their arrival.

    With ``reaches_all``, the peer gives a package to every office that it names, and needs no
    proof, so :func:`list_waiting_uploads` applies instead.
    """
    if reaches_all:
        return list_waiting_uploads(documents, unaccepted)
    requests = [
        request
        for request in documents.iter_requests()
        if request.outcome is ChangeOutcome.PENDING
        and request.delivery_id in unaccepted
        and request.package_id != request.target_package_id
    ]
    changes = {request.package_id for request in requests}
    changed = {(request.package_id, request.delivery_id) for request in requests}
    blocked, queued = set(), defaultdict[UUID, list[UUID]](list)
    for delivery in map(documents.get_delivery, unaccepted):
        added_by = documents.get_address(delivery).added_by
        update = documents.find_delivery_to(added_by, delivery.address) if added_by else None
        package = documents.packages[delivery.package_id]
        awaits_update = (
            update is not None
            and update.id in unaccepted
            and (
                not is_change(package)
                or package.received_at < documents.packages[update.package_id].received_at
            )
            and (update.package_id, delivery.id) not in changed
        )
        if awaits_update or delivery.package_id in changes:
            blocked.add(delivery.id)
        if delivery.state in OPEN_STATES and not awaits_update:
            queued[delivery.package_id].append(delivery.id)
    for document in documents.documents.values():
        waiting = [p for p in documents.list_packages(document) if p.id in queued]
        blocked.update(key for p in waiting[1:] if is_update(p) for key in queued[p.id])
    ready = {*unaccepted} - blocked
    return blocked | ready.intersection(_list_sent_after_recall(documents, ready))


def _list_sent_after_recall(documents: DocumentSet, ready: Collection[UUID]) -> Iterator[UUID]:
    """Yield the deliveries that the peer would recall if they overtook an earlier withdrawal."""
    withdrawals = defaultdict[UUID, set[UUID]](set)  # by target; these include statuses 13
    for request in documents.iter_requests():
        if request.kind in STOPPING_CHANGE_KINDS:
            withdrawals[request.target_package_id].add(request.package_id)
    for document in documents.documents.values():
        keys = {key for target in document.package_ids for key in withdrawals[target]}
        keys.update(s.package_id for s in document.statements if s.is_recall)
        for recall in map(documents.packages.__getitem__, keys):
            offices = {d.office_id for d in documents.list_deliveries([recall]) if d.id in ready}
            packages = documents.list_packages(document)
            later = (package for package in packages if package.received_at > recall.received_at)
            yield from (d.id for d in documents.list_deliveries(later) if d.office_id in offices)


def is_being_withdrawn(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether the sender is waiting for the withdrawal of a delivery."""
    return any(r.outcome is ChangeOutcome.PENDING for r in documents.list_withdrawals(delivery))


def compute_routing_time(documents: DocumentSet, deliveries: Sequence[Delivery]) -> datetime:
    """Return the time by which a peer tells a resend of one package from a retry.

    After a restore, the peer may already have a package that is routed here for the first time,
    so that is a repair. A withdrawal is not, because it must also apply after a repeated resend.
    """
    package = documents.packages[deliveries[0].package_id]
    at = max(delivery.routed_at for delivery in deliveries)
    if at > package.decided_at or not documents.may_have_lost_fetch(package.id):
        return at
    kinds = (r.kind for r in documents.iter_requests() if r.package_id == package.id)
    return REPAIR_ROUTED_AT if STOPPING_CHANGE_KINDS.isdisjoint(kinds) else at


def fetch_for_peer(documents: DocumentSet, delivery: Delivery, now: datetime) -> Delivery:
    """Record that the link takes a delivery. From now on, only the peer can stop it.

    Raises:
        DeliveryEndedError, TransitionRefusedError: it is no longer open.
    """
    digest = documents.packages[delivery.package_id].digest
    return apply_peer_event(documents, delivery, DeliveryEvent.FETCH, now, body=digest)


def recall_forwarded_delivery(
    documents: DocumentSet, delivery: Delivery, now: datetime, *, is_unknown: bool = False
) -> None:
    """Recall a delivery that was fetched for forwarding but has not reached an office.

    With ``is_unknown``, the peer was restored, and cannot tell whether the office has it.

    Raises:
        DeliveryEndedError, TransitionRefusedError: it has already ended in another way.
    """
    reason = UNKNOWN_RECEPTION_CAUSE if is_unknown else "recalled"
    taken_back = _take_back(documents, delivery, reason, now)
    apply_peer_event(documents, taken_back, DeliveryEvent.RECALL, now, reason=reason)


def follow_peer_redirection(
    documents: DocumentSet, delivery: Delivery, holder: str, directory: Directory, now: datetime
) -> Delivery:
    """Repeat a redirection that a peer's operator has made, and return the new delivery.

    If this axis cannot route the new address to the peer, the delivery stays as it is.
    """
    who, why = delivery.system_id or "", "redirected by the operator of the recipient's axis"
    context = ActionContext(
        request=ActionRequest(act=OperatorAction.REDIRECT, who=who, why=why, to=holder),
        directory=directory,
        sealer=documents.sealer,
        now=now,
        facts=NO_ROUTING_FACTS,
    )
    try:
        route = check_redirection(documents, delivery, context)
    except AxisError:
        return delivery
    if delivery.state is not DeliveryState.FETCHED or route.delivery.system_id != who:
        return delivery
    taken_back = _take_back(documents, replace(delivery, status_code=None), "redirected", now)
    target = redirect_delivery(documents, taken_back, context)
    return fetch_for_peer(documents, replace(target, status_code=delivery.status_code), now)


def apply_peer_outcome(
    documents: DocumentSet, delivery: Delivery, report: PeerDeliveryReport, now: datetime
) -> None:
    """End a delivery in the final state that the peer reports."""
    event, reason = _FINAL_STATE_EVENTS[report.state]
    why = f"{report.state} there: {report.cause or '–'}" if reason else None
    if reason and report.cause in DELIVERY_CAUSES:
        reason = report.cause
    body = None if reason else documents.packages[delivery.package_id].digest
    # If it has ended here meanwhile (given up or expired), both final states stay recorded.
    with suppress(DeliveryEndedError, TransitionRefusedError):
        if event is DeliveryEvent.RECALL:
            is_unknown = reason == UNKNOWN_RECEPTION_CAUSE
            recall_forwarded_delivery(documents, delivery, now, is_unknown=is_unknown)
        else:
            apply_peer_event(documents, delivery, event, now, body=body, reason=reason, why=why)


def _take_back(documents: DocumentSet, delivery: Delivery, reason: str, now: datetime) -> Delivery:
    """Undo the link's fetch. The state table leaves the fetched state through the parked state."""
    parked = apply_peer_event(documents, delivery, DeliveryEvent.PARK, now, reason=reason)
    return replace(parked, fetched_at=None)


def apply_peer_event(
    documents: DocumentSet, delivery: Delivery, event: DeliveryEvent, now: datetime, **details: Any
) -> Delivery:
    """Apply an event in the name of a delivery's peer, and return the changed delivery."""
    transition = apply_event(
        delivery, event, sealer=documents.sealer, now=now, system=delivery.system_id, **details
    )
    return documents.changes.record(delivery, transition)

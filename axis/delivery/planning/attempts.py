"""Describe the deliveries of a document as the attempts that the rules compare with the wishes."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.delivery.model.document import is_replacement
from axis.delivery.model.status_rules import (
    REFUSED_STATUS,
    ChangeKind,
    ChangeOutcome,
    may_have_document,
)
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.history import DocumentRows, has_left_with_document
from axis.delivery.rules.mailbox import WAITING_FATES, Attempt, Fate
from axis.delivery.transport.causes import (
    LINK_CAUSES,
    SUPERSEDED_CAUSE,
    UNKNOWN_RECEPTION_CAUSE,
    VXP_LINK_DOOR,
)
from axis.delivery.transport.routing import NO_ROUTING_FACTS, resolve_delivery_address
from axis.delivery.transport.states import ABANDONED_STATES, UNDELIVERED_STATES, DeliveryState

_FATES: Final = {
    **dict.fromkeys((DeliveryState.ROUTED, DeliveryState.OFFERED), Fate.QUEUED),
    **dict.fromkeys((DeliveryState.HELD, DeliveryState.PARKED), Fate.STALLED),
    **dict.fromkeys((DeliveryState.FETCHED, DeliveryState.CONFIRMED), Fate.RECEIVED),
    **dict.fromkeys((DeliveryState.REFUSED, DeliveryState.EXPIRED), Fate.FAILED),
    DeliveryState.UNDELIVERABLE: Fate.CANCELLED,
    DeliveryState.REDIRECTED: Fate.REDIRECTED,
    DeliveryState.RECALLED: Fate.STOPPED,
}
_STOPPED_FATES: Final = frozenset({Fate.STOPPED, Fate.SUPERSEDED})
_RETURNABLE_FATES: Final = frozenset(Fate) - WAITING_FATES - _STOPPED_FATES


class AttemptReader:
    """Reads the attempts of one document."""

    def __init__(self, rows: DocumentRows) -> None:
        self._rows, self._documents = rows, rows.documents
        self._directory = rows.documents.get_directory()
        times = (statement.recorded_at for statement in rows.document.statements)
        self._decided_at = max(times, default=None)

    def list_attempts(self, codes: Collection[str]) -> list[Attempt]:
        """Return the current and the former attempts for some addresses."""
        served: dict[UUID, tuple[Delivery, set[str]]] = {}
        for code in codes:
            for carrier in map(self._documents.get_carrier, self._rows.list_deliveries(code)):
                served.setdefault(carrier.id, (carrier, set()))[1].add(code)
        current = [self._describe(carrier, own) for carrier, own in served.values()]
        former = (attempt for code in codes for attempt in self._list_former(code))
        return [*current, *former]

    def _describe(self, delivery: Delivery, codes: Collection[str]) -> Attempt:
        documents, fate = self._documents, _FATES[delivery.state]
        if fate is Fate.CANCELLED and delivery.held_reason == SUPERSEDED_CAUSE:
            fate = Fate.SUPERSEDED
        is_fetched = delivery.fetched_at is not None
        may_be_held = fate not in {Fate.STOPPED, Fate.REDIRECTED} and may_have_document(
            delivery.state, delivery.status_code, fetched=is_fetched, cause=delivery.held_reason
        )
        package = documents.packages[delivery.package_id]
        item = self._rows.intent.get_item(package.id)
        has_text = isinstance(item, int) and documents.has_content(package)
        is_returned = documents.is_returned(delivery)
        if delivery.status_code == REFUSED_STATUS or (
            is_returned and has_text and fate is Fate.RECEIVED
        ):
            fate = Fate.FAILED
        elif fate in _RETURNABLE_FATES and documents.is_given_back(delivery):
            fate = Fate.GIVEN_BACK
        elif fate is Fate.QUEUED and documents.will_be_quarantined(delivery):
            fate = Fate.STALLED
        return Attempt(
            delivery_id=delivery.id,
            item=item,
            has_text=has_text,
            codes=codes,
            office_id=delivery.office_id,
            system_id=delivery.system_id,
            fate=fate,
            entered_at=(fate is Fate.SUPERSEDED and delivery.fetched_at) or delivery.routed_at,
            fetched_at=delivery.fetched_at,
            may_be_held=(may_be_held or self.is_in_doubt(delivery)) and not is_returned,
            fetched_by=self._find_earlier_fetcher(delivery),
            is_returned=is_returned,
            is_replaced=any(
                (request.kind, request.outcome) == (ChangeKind.REPLACE, ChangeOutcome.AGREED)
                for request in documents.list_requests_about(delivery)
            ),
            is_overtaken=is_replacement(package) and self._is_overtaken(delivery),
            is_retried=delivery.id in documents.retried,
            is_final=self._has_ended_elsewhere(delivery, package, fate),
            # The national axis gives a package to every office that it names.
            is_firm=package.id in documents.shared_changes
            or package.door == VXP_LINK_DOOR
            or delivery.held_reason in LINK_CAUSES,
        )

    def _find_earlier_fetcher(self, delivery: Delivery) -> str | None:
        """Return the office that fetched a delivery before it entered its present mailbox."""
        at = delivery.fetched_at
        if at is None or at >= delivery.routed_at:
            return None
        found = resolve_delivery_address(delivery, self._directory, at, NO_ROUTING_FACTS)
        return found.office_id if found else None

    def _is_overtaken(self, delivery: Delivery) -> bool:
        """Return whether an office has got what replaces a replacement, directly or in a chain."""
        documents, at = self._documents, self._documents.packages[delivery.package_id].decided_at
        later = (
            documents.find_delivery_to(request.package_id, delivery.address)
            for request in documents.list_requests_about(delivery)
            if request.kind is ChangeKind.REPLACE and request.package_id in documents.packages
            if documents.packages[request.package_id].decided_at > at
        )
        return any(
            _FATES[documents.get_carrier(other).state] is Fate.RECEIVED or self._is_overtaken(other)
            for other in filter(None, later)
            if not (documents.is_withdrawn(other) or documents.is_returned(other))
        )

    def _has_ended_elsewhere(self, delivery: Delivery, package: Package, fate: Fate) -> bool:
        """Return whether a peer has stopped a delivery, or the plan of another document."""
        if fate in _STOPPED_FATES and self._directory.is_peer(delivery.system_id):
            return delivery.routed_at >= (self._decided_at or delivery.routed_at)
        if not is_replacement(package):
            return False
        if self._rows.is_paper(package.id):
            return has_left_with_document(self._documents, delivery)
        return self._documents.is_withdrawn(delivery)

    def is_in_doubt(self, delivery: Delivery) -> bool:
        """Return whether a delivery shows no fetch, but a restore may have lost one."""
        documents = self._documents
        if delivery.held_reason == UNKNOWN_RECEPTION_CAUSE:
            return True
        if not documents.may_have_lost_fetch(delivery.package_id) or documents.has_fetched(
            delivery
        ):
            return False
        outcomes = {request.outcome for request in documents.list_current_withdrawals(delivery)}
        is_unsettled = delivery.state in ABANDONED_STATES and ChangeOutcome.MOOT not in outcomes
        return not delivery.status_code and (is_unsettled or delivery.state in UNDELIVERED_STATES)

    def _list_former(self, code: str) -> Iterator[Attempt]:
        documents = self._documents
        for own in self._rows.list_deliveries(code):
            for office_id, at in documents.former_fetches.get(own.id, {}).items():
                if self._still_counts(own, office_id, at):
                    yield Attempt(
                        delivery_id=documents.get_carrier(own).id,
                        item=self._rows.intent.get_item(own.package_id),
                        has_text=documents.has_content(documents.packages[own.package_id]),
                        codes=(code,),
                        office_id=office_id,
                        system_id=None,
                        fate=Fate.RECEIVED,
                        entered_at=at,
                        fetched_at=at,
                        may_be_held=True,
                        is_former=True,
                    )

    def _still_counts(self, own: Delivery, office_id: str, at: datetime) -> bool:
        """Return whether an office has neither given back nor returned a copy from that time."""
        documents = self._documents
        carrier = documents.get_carrier(own)
        return not (
            (carrier.office_id == office_id and carrier.status_code == REFUSED_STATUS)
            or documents.is_returned(carrier, since=at)
            or documents.is_given_back(carrier, since=at)
        )

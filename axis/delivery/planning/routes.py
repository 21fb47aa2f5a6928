"""Find the office and the system to which an address of a document leads now."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime

from axis.delivery.model.values import Delivery
from axis.delivery.planning.history import DocumentRows
from axis.delivery.transport.routing import NO_SYSTEM, DeliveryRoute, RoutingFacts, resolve_address
from axis.delivery.transport.states import DeliveryState
from axis.directory.values import HeldAddress, HoldReason, OfficeState
from axis.envelope.values import OrganId


class DocumentRouter:
    """Routes the addresses of one document. A change follows the document that it changes."""

    def __init__(self, rows: DocumentRows, now: datetime) -> None:
        self._rows, self._directory, self._now = rows, rows.documents.get_directory(), now
        self._addresses = rows.document.index_addresses()
        self._facts = RoutingFacts(
            document_type=rows.packages[0].document_type if rows.packages else None,
            subunits={code: a.subunit for code, a in self._addresses.items() if a.subunit},
        )
        self._routes: dict[str, tuple[DeliveryRoute, list[str]]] = {}

    def find_route(self, code: str) -> DeliveryRoute:
        """Return the route of a new delivery to an address."""
        return self._resolve(code)[0]

    def list_offices(self, code: str) -> list[str]:
        """Return the office that an address names, and the successors that it leads through."""
        return self._resolve(code)[1]

    def is_astray(self, delivery: Delivery) -> bool:
        """Return whether a delivery is at an office that its address does not lead through."""
        offices = self.list_offices(delivery.address)
        return bool(offices) and delivery.office_id not in offices

    def _resolve(self, code: str) -> tuple[DeliveryRoute, list[str]]:
        if code not in self._routes:
            self._routes[code] = self._find(code)
        return self._routes[code]

    def _find(self, code: str) -> tuple[DeliveryRoute, list[str]]:
        documents, directory, now = self._rows.documents, self._directory, self._now
        own = [d for d in self._rows.list_papers(code) if d.id not in documents.restarts]
        # The code may have passed to another office since, or a division may have a new rule.
        known = [d.office_id for d in own or self._rows.list_deliveries(code)]
        holder = next(
            (
                d.office_id
                for d in own
                if d.fetched_at and d.state is not DeliveryState.UNDELIVERABLE
            ),
            None,
        )
        found = resolve_address(code, holder or next(iter(known), ""), directory, now, self._facts)
        address = self._addresses.get(code)
        route = DeliveryRoute(
            address=OrganId(code),
            office_id=found.office_id if found else holder or next(iter(known), ""),
            served=None,
            system_id=None,
            held_reason=HoldReason.NO_SUCCESSOR.value,
            group=address.group if address else None,
        )
        offices = [found.written_office_id, *(s.to_office_id for s in found.via)] if found else []
        office = directory.get_office(holder, now) if holder and holder not in offices else None
        if office and office.state == OfficeState.ACTIVE:
            route = replace(route, office_id=office.office_id, is_holder=True)
            offices.append(office.office_id)
        elif found is None or isinstance(found, HeldAddress):
            return replace(route, held_reason=found.reason.value) if found else route, offices
        elif found.office_id != found.written_office_id:
            route = replace(route, served=found.code)
        system = directory.get_office_system(route.office_id, now)
        if system is None or not system.connected:
            return replace(route, held_reason=NO_SYSTEM), offices
        is_peer = directory.is_peer(system.system_id)
        return replace(
            route, system_id=system.system_id, held_reason=None, to_peer=is_peer
        ), offices

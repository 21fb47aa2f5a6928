"""Find the receiving office and system of a delivery in the current directory."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final

from axis.delivery.model.values import Delivery
from axis.directory.errors import RecipientNotYetError, RecipientUnknownError
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, HoldReason, ResolvedAddress
from axis.envelope.values import OrganId

NO_SYSTEM = "no-system"  #: the office is known, but no system receives its documents


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryRoute:
    """The office and system that receive a package for one of its addressees."""

    address: OrganId  #: as the sender wrote it
    office_id: str  #: the receiving office
    served: str | None  #: the receiving office's code, if it is not the addressed office
    system_id: str | None  #: None while no system receives the office's documents
    held_reason: str | None
    group: str | None = None  #: the group through which it was addressed
    is_holder: bool = False  #: not addressed, but it has the document that the package is about
    to_peer: bool = False  #: whether its system is another axis
    to_national: bool = False  #: whether that axis is reached over a VXP link


@dataclass(frozen=True, slots=True)
class RoutingResult:
    """The route of a delivery, or the reason why it must be held."""

    delivery: Delivery  #: with the office and the system that receive it
    served: str | None = None  #: the code of that office, if it is not the addressed one
    held_reason: str | None = None  #: why no system can receive it now


@dataclass(frozen=True, slots=True, kw_only=True)
class RoutingFacts:
    """The facts about a package that the routes of its deliveries depend on."""

    document_type: str | None = None  #: may decide between the successors of a divided office
    subunits: Mapping[str, str] = field(default_factory=dict)  #: by address; takes precedence
    #: for a change: by address and office, whether the document that it changes was fetched there
    asked: Mapping[tuple[str, str], bool] = field(default_factory=dict)


NO_ROUTING_FACTS: Final = RoutingFacts()


def resolve_delivery_address(
    delivery: Delivery, directory: Directory, now: datetime, facts: RoutingFacts
) -> ResolvedAddress | HeldAddress | None:
    """Return the office that a delivery's address leads to, or None if the address is unknown."""
    return resolve_address(delivery.address, delivery.office_id, directory, now, facts)


def resolve_address(
    code: str, office_id: str, directory: Directory, now: datetime, facts: RoutingFacts
) -> ResolvedAddress | HeldAddress | None:
    """Resolve the address of a document that is with an office, or return None if it is unknown."""
    try:
        return directory.resolve_through(
            code,
            office_id,
            now,
            document_type=facts.document_type,
            subunit=facts.subunits.get(code),
        )
    except (RecipientUnknownError, RecipientNotYetError):
        return None


def route_delivery(
    delivery: Delivery,
    directory: Directory,
    now: datetime,
    facts: RoutingFacts = NO_ROUTING_FACTS,
) -> RoutingResult:
    """Determine a delivery's route from the current office directory."""
    resolution = resolve_delivery_address(delivery, directory, now, facts)
    if resolution is None:
        return RoutingResult(delivery, held_reason=HoldReason.NO_SUCCESSOR.value)
    if isinstance(resolution, HeldAddress):
        return RoutingResult(delivery, held_reason=resolution.reason.value)
    system = directory.get_office_system(resolution.office_id, now)
    if system is None or not system.connected:
        return RoutingResult(
            replace(delivery, office_id=resolution.office_id), held_reason=NO_SYSTEM
        )
    return RoutingResult(
        replace(delivery, office_id=resolution.office_id, system_id=system.system_id),
        served=resolution.code if resolution.office_id != resolution.written_office_id else None,
    )


def to_delivery_route(route: RoutingResult) -> DeliveryRoute:
    """Return the route by which a delivery is started again for its current office and system."""
    return DeliveryRoute(
        address=OrganId(route.delivery.address),
        office_id=route.delivery.office_id,
        served=route.served,
        system_id=None if route.held_reason else route.delivery.system_id,
        held_reason=route.held_reason,
    )

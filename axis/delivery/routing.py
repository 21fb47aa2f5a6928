"""Find the receiving office and system of a delivery in the current directory."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime

from axis.delivery.admission.admit import NO_SYSTEM
from axis.delivery.values import Delivery
from axis.directory.errors import RecipientNotYetError, RecipientUnknownError
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, HoldReason


@dataclass(frozen=True, slots=True)
class RoutingResult:
    """The route of a delivery, or the reason why it must be held."""

    delivery: Delivery  #: with the office and the system that receive it
    served: str | None = None  #: the code of that office, if it is not the addressed one
    held_reason: str | None = None  #: why no system can receive it now


def route_delivery(
    delivery: Delivery,
    directory: Directory,
    now: datetime,
    *,
    document_type: str | None = None,
) -> RoutingResult:
    """Determine a delivery's route from the current office directory.

    ``document_type``, such as ``Công văn``, may decide between the successors of a divided office.
    """
    try:
        resolution = directory.resolve(delivery.address, now, document_type=document_type)
    except (RecipientUnknownError, RecipientNotYetError):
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

"""Summarise the overall progress of a document from the states of its deliveries."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum

from axis.delivery.transport.states import FINAL_STATES, DeliveryState


class DocumentProgress(StrEnum):
    """The overall delivery progress of a document across all its receivers."""

    REFUSED = "refused"  #: the axis refused the package
    NOWHERE = "nowhere"  #: accepted, but without deliveries
    STUCK = "stuck"  #: at least one delivery is held or parked
    UNDER_WAY = "under-way"  #: no receiver has confirmed it yet, some still can
    PARTLY = "partly-delivered"  #: some receivers have confirmed it, others still can
    DELIVERED = "delivered"  #: all receivers have confirmed it
    ENDED = "ended"  #: finished: only some receivers have it
    FAILED = "failed"  #: finished: no receiver has it
    RECALLED = "recalled"  #: a package: before any receiver fetched it; a document: at all


def summarize_progress(
    states: Iterable[DeliveryState], *, accepted: bool = True
) -> DocumentProgress:
    """Return the overall progress of a document from the states of its deliveries.

    A redirected delivery is ignored, because its replacement is counted.
    """
    if not accepted:
        return DocumentProgress.REFUSED
    counted = [state for state in states if state is not DeliveryState.REDIRECTED]
    if not counted:
        return DocumentProgress.NOWHERE
    if DeliveryState.HELD in counted or DeliveryState.PARKED in counted:
        return DocumentProgress.STUCK
    confirmed = counted.count(DeliveryState.CONFIRMED)
    if confirmed == len(counted):
        return DocumentProgress.DELIVERED
    if any(state not in FINAL_STATES for state in counted):
        return DocumentProgress.PARTLY if confirmed else DocumentProgress.UNDER_WAY
    if confirmed:
        return DocumentProgress.ENDED
    return (
        DocumentProgress.RECALLED
        if set(counted) == {DeliveryState.RECALLED}
        else DocumentProgress.FAILED
    )

"""Summarise the overall progress of a document from the states of its deliveries."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum

from axis.delivery.states import FINAL, State


class Sum(StrEnum):
    """The overall delivery progress of a document across all its receivers."""

    NOWHERE = "nowhere"  #: no deliveries: the package was refused, or is a status
    UNDER_WAY = "under-way"  #: no receiver has confirmed it yet, some still can
    PARTLY = "partly-delivered"  #: some receivers have confirmed it, others still can
    DELIVERED = "delivered"  #: all receivers have confirmed it
    ENDED = "ended"  #: finished: only some receivers have it
    FAILED = "failed"  #: finished: no receiver has it
    RECALLED = "recalled"  #: recalled before any receiver fetched it


def sum_up(states: Iterable[State]) -> Sum:
    """Return the overall progress of a document from the states of its deliveries.

    A redirected delivery is ignored, because its replacement is counted.
    """
    counted = [state for state in states if state is not State.REDIRECTED]
    if not counted:
        return Sum.NOWHERE
    confirmed = counted.count(State.CONFIRMED)
    if confirmed == len(counted):
        return Sum.DELIVERED
    if any(state not in FINAL for state in counted):
        return Sum.PARTLY if confirmed else Sum.UNDER_WAY
    if confirmed:
        return Sum.ENDED
    return Sum.RECALLED if set(counted) == {State.RECALLED} else Sum.FAILED

"""Errors of deliveries, business statuses and changes."""

from __future__ import annotations

from axis.errors import AxisError


class TransitionRefusedError(AxisError):
    """The event is not allowed in the delivery's current state."""

    code = "delivery.transition"


class DeliveryUnknownError(AxisError):
    """The delivery does not exist for the calling system.

    The error does not reveal whether the delivery belongs to another system.
    """

    code = "delivery.unknown"


class DeliveryEndedError(AxisError):
    """The delivery has ended; its notice can be dropped."""

    code = "delivery.over"

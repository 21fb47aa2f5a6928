"""Errors of deliveries, business statuses and changes."""

from __future__ import annotations

from axis.errors import AxisError


class TransitionRefusedError(AxisError):
    """The event is not allowed in the delivery's current state."""

    code = "delivery.transition"


class DeliveryUnknownError(AxisError):
    """The calling system has no delivery with the given id.

    The error does not reveal whether the delivery belongs to another system.
    """

    code = "delivery.unknown"


class DeliveryEndedError(AxisError):
    """The delivery has already ended, so its notice can be discarded."""

    code = "delivery.over"

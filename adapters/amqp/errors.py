"""Errors of the AMQP API."""

from __future__ import annotations

from axis.errors import AxisError


class RedeliveryLimitError(AxisError):
    """A message was refused because it was redelivered too many times."""

    code = "amqp.given-up"

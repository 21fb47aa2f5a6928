"""Errors of the AMQP API."""

from __future__ import annotations

from axis.errors import AxisError


class RedeliveryLimitError(AxisError):
    """A message exceeded the redelivery limit and was refused without being accepted."""

    code = "amqp.given-up"

"""Errors raised when processes start."""

from __future__ import annotations

from axis.errors import AxisError


class MetricsAddressError(AxisError):
    """The metrics server cannot listen on the configured address."""

    code = "metrics.address"

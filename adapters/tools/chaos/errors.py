"""Errors of the fault tests."""

from __future__ import annotations

from axis.errors import AxisError


class ClusterError(AxisError):
    """An operation on a cluster server failed or timed out."""

    code = "chaos.cluster"

"""Errors of the agent; the office's staff read their texts in ``rejected``."""

from __future__ import annotations

from axis.errors import AxisError


class WaitsForApprovalError(AxisError):
    """The axis has the request and nobody has approved it yet."""

    code = "agent.waits"

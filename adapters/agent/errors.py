"""Errors raised by the office agent.

The office staff read their messages in the ``rejected`` folder.
"""

from __future__ import annotations

from axis.errors import AxisError


class ApprovalPendingError(AxisError):
    """The enrollment request was received but has not been approved yet."""

    code = "agent.waits"

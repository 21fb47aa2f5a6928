"""Errors that health checks report; errors from other packages keep their own codes."""

from __future__ import annotations

from axis.errors import AxisError


class CheckIncompleteError(AxisError):
    """Raised when a health check does not finish in time."""

    code = "doctor.no-answer"

"""Errors raised when reports are scheduled."""

from __future__ import annotations

from axis.errors import AxisError


class InvalidScheduleError(AxisError):
    """A scheduled report is configured incorrectly."""

    code = "report.schedule-wrong"

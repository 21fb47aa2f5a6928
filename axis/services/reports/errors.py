"""Errors raised when reports are scheduled."""

from __future__ import annotations

from axis.errors import AxisError


class InvalidScheduleError(AxisError):
    """An entry of the report schedule in the settings is invalid."""

    code = "report.schedule-wrong"

"""Errors raised when packages are submitted."""

from __future__ import annotations

from axis.errors import AxisError, Refusal


class IntakeBusyError(AxisError):
    """The server is temporarily overloaded and did not accept the package."""

    code = "intake.busy"


def build_set_aside_refusal(cause: str | None) -> Refusal | None:
    """Return the error to report for a package that was set aside after a processing failure.

    Args:
        cause: the failure that stopped processing; None if the package is still being processed, in
            which case the result is None.
    """
    return AxisError("intake.set-aside", cause=cause).refusal if cause is not None else None

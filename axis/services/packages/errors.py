"""Errors of the intake."""

from __future__ import annotations

from axis.errors import AxisError, Refusal


class IntakeBusyError(AxisError):
    """The axis takes nothing more for a while; nothing of this package was accepted."""

    code = "intake.busy"


def set_aside_refusal(cause: str | None) -> Refusal | None:
    """Return the message for sender and operator about a package that was set aside.

    Args:
        cause: what the axis failed with; None if the package is still being processed, for which
            there is no message.
    """
    return AxisError("intake.set-aside", cause=cause).refusal if cause is not None else None

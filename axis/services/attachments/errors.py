"""Errors of attachments that are uploaded separately."""

from __future__ import annotations

from axis.errors import AxisError


class AttachmentMismatchError(AxisError):
    """Raised when an uploaded attachment does not match its declared digest."""

    code = "part.mismatch"

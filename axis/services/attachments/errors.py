"""Errors of attachments that are uploaded separately."""

from __future__ import annotations

from axis.errors import AxisError


class AttachmentMismatchError(AxisError):
    """The digest of an uploaded attachment differs from the announced digest."""

    code = "part.mismatch"

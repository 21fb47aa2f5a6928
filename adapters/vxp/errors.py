"""Errors of the VXP API."""

from __future__ import annotations

from axis.errors import AxisError


class AttachmentsTooLargeError(AxisError):
    """A delivery's detached attachments are too large to embed in a VXP response."""

    code = "vxp.parts-too-large"

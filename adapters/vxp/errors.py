"""Errors of the VXP API."""

from __future__ import annotations

from axis.errors import AxisError


class AttachmentsTooLargeError(AxisError):
    """The detached attachments of a delivery are too large to be inlined by the VXP API."""

    code = "vxp.parts-too-large"

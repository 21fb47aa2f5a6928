"""Errors of the body store."""

from __future__ import annotations

from axis.errors import AxisError


class BodyMissingError(AxisError):
    """A body that the database refers to is missing from the store."""

    code = "body.missing"


class BodyCorruptError(AxisError):
    """The bytes of a stored body do not match its digest."""

    code = "body.corrupt"


class BodyStoreFullError(AxisError):
    """The body store cannot be written to because the disk is full, read-only or failing."""

    code = "body.store-unavailable"


class UploadGoneError(AxisError):
    """An upload does not exist because it was completed, discarded or never started."""

    code = "part.upload-gone"

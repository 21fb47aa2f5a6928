"""Errors for unknown addresses and for changes that contradict the directory."""

from __future__ import annotations

from axis.errors import AxisError
from axis.formats.problems import TableRefusedError


class RecipientUnknownError(AxisError):
    """No office has or ever had the addressed code."""

    code = "recipient.unknown"


class RecipientNotYetError(RecipientUnknownError):
    """The addressed code is assigned to an office, but is not valid until a later date."""

    code = "recipient.not-yet"


class OfficeUnknownError(AxisError):
    """An administrator named an office that is not in the directory."""

    code = "office.unknown"


class DirectoryRefusedError(TableRefusedError):
    """A change was rejected because it contradicts the directory.

    ``problems`` lists the reasons. Nothing was changed.
    """

    code = "directory.refused"


class GroupUnknownError(AxisError):
    """The group of offices does not exist at the given time."""

    code = "group.unknown"

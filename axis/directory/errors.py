"""Errors for unknown addresses and for changes that contradict the directory."""

from __future__ import annotations

from axis.errors import AxisError
from axis.formats.problems import TableRefusedError


class RecipientUnknownError(AxisError):
    """The recipient's code has never been assigned to any office."""

    code = "recipient.unknown"


class RecipientNotYetError(RecipientUnknownError):
    """The recipient's office code is not valid until a later date."""

    code = "recipient.not-yet"


class OfficeUnknownError(AxisError):
    """An administrator named an office that is not in the directory."""

    code = "office.unknown"


class DirectoryRefusedError(TableRefusedError):
    """A change was rejected because it conflicts with the office directory.

    ``problems`` lists the reasons. Nothing was changed.
    """

    code = "directory.refused"


class GroupUnknownError(AxisError):
    """The office group does not exist at the given time."""

    code = "group.unknown"

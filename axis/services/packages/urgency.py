"""Guesses from the first bytes of a package whether it belongs in the express lane of the intake.

This decides only the order of validation, because the package is not verified yet. The lane of its
deliveries is decided later from the signed Priority. Recalls, updates and replacements always use
the normal lane, so that they do not overtake the documents that they change.
"""

from __future__ import annotations

import re
from typing import Final

from axis.delivery.lanes import Lane, lane_of

#: How many bytes are read: headers come before attachments, and those of urgent packages fit.
SCANNED_BYTES: Final = 256 * 1024

_PRIORITY: Final = re.compile(rb"<(?:[\w.-]{1,32}:)?Priority>\s{0,8}([0-4])\s{0,8}</")
_CHANGE: Final = re.compile(rb"<(?:[\w.-]{1,32}:)?BussinessDocType>\s{0,8}[1-3]\s{0,8}</")


class PriorityScanner:
    """Reads the beginning of a package while it is being received."""

    def __init__(self) -> None:
        self._head = bytearray()

    def feed(self, piece: bytes) -> None:
        """Add the next piece."""
        left = SCANNED_BYTES - len(self._head)
        if left > 0:
            self._head += piece[:left]

    see = feed  #: its name in earlier versions

    @property
    def lane(self) -> Lane:
        """The lane that the package asks for; normal if it names no priority."""
        priority = _PRIORITY.search(self._head)
        if priority is None or _CHANGE.search(self._head):
            return Lane.NORMAL
        return lane_of(int(priority[1]))


Glimpse = PriorityScanner  #: its name in earlier versions

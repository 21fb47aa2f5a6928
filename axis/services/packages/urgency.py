"""Guess from the first bytes of a package whether it belongs in the express intake lane.

This decides only the order of validation, because the package is not verified yet. The lane of its
deliveries is decided later from the signed Priority. Recalls, updates and replacements always use
the normal lane, so that they do not overtake the documents that they change.
"""

from __future__ import annotations

import re
from typing import Final

from axis.delivery.transport.lanes import PriorityLane, get_priority_lane

#: Number of bytes scanned. Headers precede attachments, and the headers of urgent packages fit.
SCANNED_BYTES: Final = 256 * 1024

_ATTACHMENT_TAG_END: Final = b"ContentTransferEncoded>"
_PRIORITY_PATTERN: Final = re.compile(rb"<(?:[\w.-]{1,32}:)?Priority>\s{0,8}([0-4])\s{0,8}</")
_CHANGE_TYPE_PATTERN: Final = re.compile(
    rb"<(?:[\w.-]{1,32}:)?BussinessDocType>\s{0,8}[1-3]\s{0,8}</"
)


class PriorityScanner:
    """A scanner that reads an incoming package's priority from its first bytes."""

    def __init__(self) -> None:
        self._head = bytearray()
        self._is_complete = False

    def feed(self, chunk: bytes) -> None:
        """Add the next chunk of the package."""
        if self._is_complete:
            return
        left = SCANNED_BYTES - len(self._head)
        attachment = chunk.find(_ATTACHMENT_TAG_END, 0, left)
        self._head += chunk[: left if attachment < 0 else attachment]
        self._is_complete = attachment >= 0 or len(chunk) >= left

    see = feed  #: deprecated alias

    @property
    def lane(self) -> PriorityLane:
        """The priority lane in which the package is queued.

        A package without a priority uses the normal lane.
        """
        priority = _PRIORITY_PATTERN.search(self._head)
        if priority is None or _CHANGE_TYPE_PATTERN.search(self._head):
            return PriorityLane.NORMAL
        return get_priority_lane(int(priority[1]))


Glimpse = PriorityScanner  #: deprecated alias

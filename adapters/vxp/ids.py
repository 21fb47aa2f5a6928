"""Convert between UUIDs and VXP docIds, which may be shortened to 24 hex digits.

The DocId from ``sendEdoc`` is the package's id. A docId in a mailbox is the delivery's id. 96 bits
of a hash-based id are enough to distinguish one system's packages, and an ambiguous docId matches
nothing.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from axis.errors import AxisError

_UUID_PATTERN: Final = re.compile(r"[0-9a-fA-F]{8}-?([0-9a-fA-F]{4}-?){3}[0-9a-fA-F]{12}", re.ASCII)
_SHORT_ID_PATTERN: Final = re.compile(r"[0-9a-fA-F]{24}", re.ASCII)


@dataclass(frozen=True, slots=True)
class UuidRange:
    """The inclusive range of UUIDs that match a VXP docId."""

    first: UUID
    last: UUID


def parse_doc_id(text: str) -> UuidRange:
    """Parse a full or shortened VXP docId into the range of matching UUIDs.

    Raises:
        AxisError: ``vxp.document-unknown``: it is malformed, so it matches nothing.
    """
    if _UUID_PATTERN.fullmatch(text):
        return UuidRange(UUID(text), UUID(text))
    if _SHORT_ID_PATTERN.fullmatch(text):
        return UuidRange(UUID(hex=text + "0" * 8), UUID(hex=text + "f" * 8))
    raise AxisError("vxp.document-unknown", doc_id=text[:64])


def format_doc_id(value: UUID, *, short: bool) -> str:
    """Format a UUID as a full or shortened VXP docId."""
    return value.hex[:24] if short else str(value)

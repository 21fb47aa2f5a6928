"""Map between the axis's message types and the two values of VXP's ``messageType``.

This is the only module of the VXP API that names message types, because the protocol itself does.
Messages of other types are not offered here; systems receive them by another API.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.envelope.values import DOCUMENT, STATUS

#: The axis's message types by VXP's names.
TYPES: Final[Mapping[str, str]] = {"edoc": DOCUMENT, "status": STATUS}
_WORDS: Final = {kind: word for word, kind in TYPES.items()}
#: The default if ``messageType`` is missing or a package could not be read.
USUAL: Final = "edoc"


def word_of(kind: str | None) -> str:
    """Return VXP's name for a message type."""
    return _WORDS.get(kind or "", USUAL)


def type_of(kind: str | None) -> str:
    """Return the given message type, defaulting to documents for an unreadable package."""
    return kind or TYPES[USUAL]

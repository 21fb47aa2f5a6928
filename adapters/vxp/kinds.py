"""Map between the axis's message types and the two values of VXP's ``messageType``.

This is the only module of the VXP API that names message types, because the protocol itself does.
Messages of other types are not offered here; systems receive them by another API.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.envelope.values import DOCUMENT_MESSAGE_TYPE, STATUS_MESSAGE_TYPE

#: The axis's message types by VXP's names.
VXP_MESSAGE_TYPES: Final[Mapping[str, str]] = {
    "edoc": DOCUMENT_MESSAGE_TYPE,
    "status": STATUS_MESSAGE_TYPE,
}
_VXP_NAME_BY_TYPE: Final = {kind: word for word, kind in VXP_MESSAGE_TYPES.items()}
#: The default if ``messageType`` is missing or a package could not be read.
DEFAULT_VXP_TYPE: Final = "edoc"


def to_vxp_message_type(kind: str | None) -> str:
    """Return VXP's name for a message type."""
    return _VXP_NAME_BY_TYPE.get(kind or "", DEFAULT_VXP_TYPE)


def get_type_or_default(kind: str | None) -> str:
    """Return the given message type, or the document type if it is None.

    A package has no message type if it could not be read.
    """
    return kind or VXP_MESSAGE_TYPES[DEFAULT_VXP_TYPE]

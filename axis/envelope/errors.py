"""Errors for edXML packages that are malformed, invalid or cannot be written.

Every error states ``rule`` (the source of the requirement), ``expected`` and ``got``; the last two
use notations that need no translation. It has a position wherever possible.
"""

from __future__ import annotations

from axis.errors import AxisError


class EnvelopeError(AxisError):
    """A permanent error in a package's content.

    Resending the same bytes will fail again.
    """

    document_id: str | None = None  #: the package's DocumentId, if it could be read


class NotBase64Error(EnvelopeError):
    """The content of an attachment is not valid Base64."""

    code = "attachment.not-base64"


class TypeUnknownError(EnvelopeError):
    """The package's message type or version is not supported."""

    code = "type.unknown"

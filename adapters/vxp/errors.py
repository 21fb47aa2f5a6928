"""The size limit of a VXP download, and its error."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from axis.envelope.inlining import compute_max_inlined_size
from axis.errors import AxisError


class AttachmentsTooLargeError(AxisError):
    """A delivery's detached attachments are too large to embed in a VXP response."""

    code = "vxp.parts-too-large"


class _SizedAttachment(Protocol):
    @property
    def size_bytes(self) -> int: ...


def check_inlined_size(size_bytes: int, parts: Sequence[_SizedAttachment], *, limit: int) -> None:
    """Check that a package stays within the size limit once its attachments are inlined.

    Raises:
        AttachmentsTooLargeError: it is too large.
    """
    whole = compute_max_inlined_size(size_bytes, (part.size_bytes for part in parts))
    if parts and whole > limit:
        raise AttachmentsTooLargeError(got=whole, limit=limit, parts=len(parts))


def describe_excess_size(
    size_bytes: int, parts: Sequence[_SizedAttachment], *, limit: int
) -> str | None:
    """Return the note for a listed delivery that is too large to download, or None."""
    try:
        check_inlined_size(size_bytes, parts, limit=limit)
    except AttachmentsTooLargeError as error:
        return f"{error.refusal.text('vi')} → {error.refusal.hint('vi')}"
    return None

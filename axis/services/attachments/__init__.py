"""Attachments that a sender uploads separately, before the package that refers to them ("parts").

A part is a body like any other, stored under the SHA-256 of its bytes. The database records which
system uploaded it, and only packages of the same system can refer to it. A part that no package
refers to is removed after ``[parts] keep_hours``; others are removed with the last such package.

========================  ==========================================================================
:func:`store_part`        store a whole part from a stream
:func:`find_part`         ask whether a part is there
:func:`create_upload`     or start a resumable upload …
:func:`append_upload`     … add bytes at its offset …
:func:`show_upload`       … ask for its offset, also after a restart …
:func:`complete_upload`   … and turn it into a part
:func:`cancel_upload`     or discard it
========================  ==========================================================================

All take the id of the authenticated system, which has access to its own uploads only.
"""

from __future__ import annotations

from axis.services.attachments.storage import StoredPart, find_part, store_part
from axis.services.attachments.uploads import (
    Upload,
    append_upload,
    cancel_upload,
    complete_upload,
    create_upload,
    show_upload,
)

__all__ = [
    "StoredPart",
    "Upload",
    "append_upload",
    "cancel_upload",
    "complete_upload",
    "create_upload",
    "find_part",
    "show_upload",
    "store_part",
]

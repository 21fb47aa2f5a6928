"""Store detached attachments, which are uploaded before the package that refers to them.

A detached attachment is stored like any other body, under the SHA-256 of its bytes. The database
records which system uploaded it, and only packages of that system can refer to it. If no package
refers to it, it is removed after ``[parts] keep_hours``. Otherwise it is removed with the last such
package.

* :func:`store_attachment` stores a whole attachment from a stream.
* :func:`find_attachment` checks whether an attachment is stored.
* :func:`create_upload` starts a resumable upload.
* :func:`append_upload` adds bytes at the upload's offset.
* :func:`get_upload_state` returns that offset, even after a restart.
* :func:`complete_upload` turns the upload into a stored attachment.
* :func:`cancel_upload` discards the upload.

All functions take the id of the authenticated system, which can access only its own uploads.
"""

from __future__ import annotations

from axis.services.attachments.storage import StoredAttachment, find_attachment, store_attachment
from axis.services.attachments.uploads import (
    UploadState,
    append_upload,
    cancel_upload,
    complete_upload,
    create_upload,
    get_upload_state,
)

__all__ = [
    "StoredAttachment",
    "UploadState",
    "append_upload",
    "cancel_upload",
    "complete_upload",
    "create_upload",
    "find_attachment",
    "get_upload_state",
    "store_attachment",
]

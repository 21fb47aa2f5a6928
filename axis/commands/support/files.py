"""Resolve Unicode variants of file names, and convert file errors to user-facing errors."""

from __future__ import annotations

import errno
import os
import unicodedata
from collections.abc import Sequence
from pathlib import PurePath
from typing import Final

from axis.errors import AxisError

#: Maps an ``errno`` value to the specific error code.
_ERROR_CODES_BY_ERRNO: Final = {
    errno.ENOENT: "file.no-folder",
    errno.ENOTDIR: "file.no-folder",
    errno.EISDIR: "file.is-folder",
    errno.EACCES: "file.no-right",
    errno.EPERM: "file.no-right",
    errno.EROFS: "file.no-right",
    errno.ENOSPC: "file.no-room",
    errno.EDQUOT: "file.no-room",
}


def convert_file_error(error: OSError, words: Sequence[str]) -> AxisError | None:
    """Convert an OSError about a user-supplied file to a user-facing error, or return None.

    Args:
        error: the error from the operating system.
        words: the command-line arguments. A failure with any other file is a bug, unless the disk
            is full or the current folder is inaccessible.
    """
    file = str(error.filename or "")
    named = [word.partition("=")[2] or word for word in words]
    reason, exact = error.strerror or "–", _ERROR_CODES_BY_ERRNO.get(error.errno or 0)
    is_denied = file == "." and error.errno == errno.EACCES
    if exact == "file.no-room":  # a failed write does not name its file
        exact = exact if file else "file.disk-full"
    elif not is_denied and not any(word and file.startswith(word) for word in named):
        return None
    return AxisError("file.unreadable", file=file, reason=reason, problem=exact)


def print_service_account_hint() -> None:
    """Explain a file error if the command ran as another account than its caller."""
    from axis.commands.support.output import print_message

    if "SUDO_UID" in os.environ and os.name == "posix" and os.getuid() != 0:
        print_message(
            "the command ran as the service account, which cannot use your private files; "
            "work in a folder that you share with it, such as /srv/axis"
        )


def normalize_path_argument(word: str) -> str:
    """Adjust the Unicode normalisation of a path argument to match the file on disk.

    macOS, and archives made on it, store ``á`` as two code points that look the same. An argument
    that names no existing path is returned unchanged.
    """
    if word.isascii() or os.path.lexists(word):
        return word
    found = ""
    for part in PurePath(word).parts:
        forms = (part, *(unicodedata.normalize(form, part) for form in ("NFC", "NFD")))
        paths = (os.path.join(found, form) for form in forms)  # noqa: PTH118  paths stay strings
        path = next(filter(os.path.lexists, paths), None)
        if path is None:
            return word
        found = path
    return found or word

"""Find a file by the name that people see, and say why one cannot be read or written."""

from __future__ import annotations

import errno
import os
import unicodedata
from collections.abc import Sequence
from pathlib import PurePath
from typing import Final

from axis.errors import AxisError

#: The exact cause, by the error of the system.
_CAUSES: Final = {
    errno.ENOENT: "file.no-folder",
    errno.ENOTDIR: "file.no-folder",
    errno.EISDIR: "file.is-folder",
    errno.EACCES: "file.no-right",
    errno.EPERM: "file.no-right",
    errno.EROFS: "file.no-right",
    errno.ENOSPC: "file.no-room",
    errno.EDQUOT: "file.no-room",
}


def refusal_of(error: OSError, words: Sequence[str]) -> AxisError | None:
    """Return the refusal for a file that cannot be read or written; None: no word names it.

    Args:
        error: of the system.
        words: of the call; a failure with any other file is a bug, unless the disk is full.
    """
    file = str(error.filename or "")
    named = [word.partition("=")[2] or word for word in words]
    reason, exact = error.strerror or "–", _CAUSES.get(error.errno or 0)
    if exact == "file.no-room":  # a failed write does not name its file
        exact = exact if file else "file.disk-full"
    elif not any(word and file.startswith(word) for word in named):
        return None
    return AxisError("file.unreadable", file=file, reason=reason, problem=exact)


def as_on_disk(word: str) -> str:
    """Return a word of a call with the letters of an existing path, if it names one.

    A Mac, and the archives made on it, write ``á`` as two letters, which look the same. Any other
    word is returned as it is.
    """
    if word.isascii() or os.path.lexists(word):
        return word
    found = ""
    for part in PurePath(word).parts:
        forms = (part, *(unicodedata.normalize(form, part) for form in ("NFC", "NFD")))
        paths = (os.path.join(found, form) for form in forms)  # noqa: PTH118  text stays text
        path = next(filter(os.path.lexists, paths), None)
        if path is None:
            return word
        found = path
    return found or word

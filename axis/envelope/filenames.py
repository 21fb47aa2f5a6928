"""Make a safe file name from the name of an attachment.

The name in a package is for display only and must never be used as a path. To save attachments as
files, use the result of :func:`file_name` in a folder of your own choice.
"""

from __future__ import annotations

import re
import unicodedata
from typing import Final

MOST_BYTES: Final = 150  #: maximum length of the name in UTF-8, including its extension

_STRANGE: Final = re.compile(
    r'[\x00-\x1f\x7f-\x9f/\\:*?"<>|\u2028\u2029\u202a-\u202e\u2066-\u2069]'
)
_DEVICES: Final = re.compile(r"(?i)(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$)")


def file_name(name: str | None, number: int) -> str:
    """Return a file name that is safe on every platform, made unique by ``number``.

    The result is a single path component that never begins with a dot. Separators, control
    characters and direction characters become ``_``.
    """
    plain = unicodedata.normalize("NFC", name or "").encode("utf-8", "replace").decode()
    plain = _STRANGE.sub("_", plain).strip(" .")
    if _DEVICES.match(plain):
        plain = f"_{plain}"
    stem, dot, ending = plain.rpartition(".")
    if not stem or len(ending.encode()) > 10:
        stem, dot, ending = plain, "", ""
    room = MOST_BYTES - len(dot + ending)
    stem = stem.encode()[:room].decode(errors="ignore").rstrip(" .")
    return f"{number:03d}-{stem or 'attachment'}{dot}{ending}"

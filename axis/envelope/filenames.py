"""Make a safe file name from the name of an attachment.

The name in a package is for display only and must never be used as a path. To save attachments as
files, use the result of :func:`make_safe_filename` in a folder of your own choice.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from axis.formats.unicode import normalize_unicode

MAX_FILENAME_BYTES: Final = 150  #: maximum length of the name in UTF-8, including its extension

_UNSAFE_CHARACTERS: Final = re.compile(
    r'[\x00-\x1f\x7f-\x9f/\\:*?"<>|\u2028\u2029\u202a-\u202e\u2066-\u2069]'
)
_WINDOWS_DEVICE_NAMES: Final = re.compile(r"(?i)(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$)")


def make_safe_filename(name: str | None, number: int) -> str:
    """Return a unique file name that is safe on every platform.

    The name includes ``number`` to make it unique.

    The result is a single path component that never begins with a dot. Separators, control
    characters and direction characters become ``_``.
    """
    plain = normalize_unicode("NFC", name or "").encode("utf-8", "replace").decode()
    plain = _UNSAFE_CHARACTERS.sub("_", plain).strip(" .")
    if _WINDOWS_DEVICE_NAMES.match(plain):
        plain = f"_{plain}"
    stem, dot, ending = plain.rpartition(".")
    if not stem or len(ending.encode()) > 10:
        stem, dot, ending = plain, "", ""
    room = MAX_FILENAME_BYTES - len(dot + ending)
    stem = stem.encode()[:room].decode(errors="ignore").rstrip(" .")
    return f"{number:03d}-{stem or 'attachment'}{dot}{ending}"


def make_safe_filenames(names: Sequence[str | None]) -> list[str]:
    """Return safe and distinct file names, which are numbered only if they could collide."""
    numbered = [make_safe_filename(name, number) for number, name in enumerate(names, 1)]
    plain = [name.partition("-")[2] for name in numbered]
    # A download in progress has the name of its file and ".part".
    keys = {normalize_unicode("NFKC", name).casefold().removesuffix(".part") for name in plain}
    return plain if len(keys) == len(plain) else numbered

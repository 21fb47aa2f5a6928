"""Make a safe file name from the name of an attachment.

The name in a package is for display only and must never be used as a path. To save attachments as
files, use the result of :func:`make_safe_filename` in a folder of your own choice.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final
from urllib.parse import quote

from axis.envelope.executables import describe_executable
from axis.formats.unicode import normalize_unicode

MAX_FILENAME_BYTES: Final = 150  #: maximum length of the name in UTF-8, including its extension

_UNSAFE_CHARACTERS: Final = re.compile(
    r'[\x00-\x1f\x7f-\x9f/\\:*?"<>|\u2028\u2029\u202a-\u202e\u2066-\u2069]'
)
_WINDOWS_DEVICE_NAMES: Final = re.compile(r"(?i)(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$)")
_D_WITH_STROKE: Final = str.maketrans("đĐðÐ", "dDdD")


def shorten_in_the_middle(name: str, max_length: int = 100, max_bytes: int = 180) -> str:
    """Shorten a long name so that its end, which often tells annexes apart, is kept."""
    if len(name) <= max_length and len(name.encode()) <= max_bytes:
        return name
    end = name[-max_length // 3 :].encode()[-max_bytes // 3 :].decode(errors="ignore")
    start = name[: max_length - len(end) - 1].encode()[: max_bytes - len(f"…{end}".encode())]
    return f"{start.decode(errors='ignore')}…{end}"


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
    room = MAX_FILENAME_BYTES - len((dot + ending).encode())
    stem = shorten_in_the_middle(stem.rstrip(" ."), room, room)
    return f"{number:03d}-{stem or 'attachment'}{dot}{ending}"


def make_safe_filenames(names: Sequence[str | None]) -> list[str]:
    """Return safe and distinct file names, which are numbered only if they could collide."""
    numbered = [make_safe_filename(name, number) for number, name in enumerate(names, 1)]
    plain = [name.partition("-")[2] for name in numbered]
    folded = [normalize_unicode("NFKC", name).casefold() for name in plain]
    for forms in (folded, [_transliterate(name).lower() for name in plain]):
        # A download in progress has the name of its file and ".part".
        if len({name.replace(".part", "") for name in forms}) < len(plain):
            return numbered
    return plain


def format_content_disposition(name: str, disposition: str = "attachment") -> str:
    """Return the header of a download, with an ASCII name for clients such as curl (RFC 6266)."""
    name = _UNSAFE_CHARACTERS.sub("_", name)
    header = f'{disposition}; filename="{(plain := _transliterate(name))}"'
    encoded = quote(name, safe="", errors="replace")
    return header if plain == name else f"{header}; filename*=UTF-8''{encoded}"


def _transliterate(name: str) -> str:
    bare = re.sub("[\u0300-\u036f]", "", normalize_unicode("NFD", name).translate(_D_WITH_STROKE))
    plain = re.sub("[^ -~]|[%;]", "_", bare).lstrip(" .")
    # Without its diacritics, a harmless extension such as ".bát" can become that of a program.
    is_new_program = describe_executable(plain, b"") and not describe_executable(name, b"")
    return f"{plain}_" if is_new_program else plain

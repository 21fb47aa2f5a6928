"""Sanitize file names from senders so that they are safe on every file system.

A sanitized name is never a path. Letters are kept. Only characters that could mislead a file
system, a shell or a reader are removed.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection
from datetime import datetime
from typing import Final

from pathvalidate import sanitize_filename

from axis import VIETNAM_TIMEZONE
from axis.envelope.executables import EXECUTABLE_EXTENSIONS, find_extension
from axis.envelope.filenames import shorten_in_the_middle
from axis.formats.unicode import normalize_unicode

MAX_NAME_LENGTH: Final = 100
MAX_NAME_BYTES: Final = 180  #: file systems allow 255; leaves room for additions
#: Unicode categories to remove: control, format, surrogate, private use, unassigned.
_INVISIBLE_CATEGORIES: Final = frozenset({"Cc", "Cf", "Cs", "Co", "Cn"})
_SPACES: Final = re.compile(r"\s+")
#: Reserved device names on Windows, regardless of the extension.
_WINDOWS_DEVICE_NAMES: Final = frozenset(
    {"con", "prn", "aux", "nul", "conin$", "conout$"}
    | {port + digit for port in ("com", "lpt") for digit in "0123456789¹²³"}
)


def make_safe_file_name(
    name: str | None, *, otherwise: str, taken: Collection[str] = (), most: int = MAX_NAME_LENGTH
) -> str:
    """Return a file name that is safe on Linux and Windows and unique in its folder.

    Args:
        name: the name that the sender signed.
        otherwise: the name to use if nothing is left.
        taken: existing names in the folder. ``(2)`` etc. is added if the name would collide with
            one of them on any file system.
        most: maximum number of characters before the extension.
    """
    # Some systems send a whole path, but other slashes belong to a number such as 12/UBND-VP.
    parts = re.split(r"[/\\]", name or "")
    is_path = "\\" in (name or "") or parts[0] in ("", ".", "..") or parts[0].endswith(":")
    last = parts[-1] if is_path else "_".join(parts)
    last = shorten_in_the_middle(normalize_file_name(last), 255, 255)  # the library cuts the end
    clean = sanitize_filename(last, platform="universal")
    # Removing a character can leave two spaces next to each other.
    clean = normalize_file_name(clean).strip(" .") or otherwise
    stem, dot, suffix = clean.rpartition(".")
    if not dot or len(suffix) > 10:
        stem, suffix = clean, ""
    known = {_casefold_name(taken_name) for taken_name in taken}
    number = 1
    while True:
        count, ending = f" ({number})" if number > 1 else "", f".{suffix}" if suffix else ""
        # Do this last, because truncation can produce a device name or executable extension.
        candidate = _escape_dangerous_name(
            _truncate_name(stem, count, ending, most, MAX_NAME_BYTES)
        )
        if len(candidate.encode()) > MAX_NAME_BYTES:
            candidate = _escape_dangerous_name(
                _truncate_name(stem, count, ending, most, MAX_NAME_BYTES - 2)
            )
        if _casefold_name(candidate) not in known:
            return candidate
        number += 1


def format_local_date(instant: object) -> str:
    """Convert an ISO 8601 timestamp to a date in the Vietnamese time zone.

    The date is used as a folder name prefix.
    """
    if not instant:
        return ""
    return datetime.fromisoformat(str(instant)).astimezone(VIETNAM_TIMEZONE).date().isoformat()


def normalize_file_name(name: str) -> str:
    """Normalize a name to NFC, remove invisible characters and collapse whitespace."""
    seen = "".join(
        " " if letter.isspace() else letter
        for letter in normalize_unicode("NFC", name)
        if letter.isspace() or _is_visible(letter)
    )
    return _SPACES.sub(" ", seen).strip()


def _truncate_name(stem: str, count: str, ending: str, letters: int, size_bytes: int) -> str:
    available = size_bytes - len((count + ending).encode())
    stem = shorten_in_the_middle(stem, letters - len(count), available).rstrip(" .") or "_"
    return f"{stem}{count}{ending}"


def _escape_dangerous_name(name: str) -> str:
    """Alter a file name if it is a Windows device name or has an executable extension."""
    first, dot, rest = name.partition(".")
    if first.strip().lower() in _WINDOWS_DEVICE_NAMES:
        name = f"{first.strip()}_{dot}{rest}"
    return f"{name}_" if find_extension(name) in EXECUTABLE_EXTENSIONS else name


def _is_visible(letter: str) -> bool:
    return unicodedata.category(letter) not in _INVISIBLE_CATEGORIES


def _casefold_name(name: str) -> str:
    """Return a case-folded, Unicode-normalized file name for collision checks."""
    return normalize_unicode("NFKC", name).casefold()

"""Quote untrusted text safely in error messages, logs and terminals."""

from __future__ import annotations

from typing import Final

MAX_QUOTED_CHARS: Final = 80  #: maximum number of characters that are quoted


def quote_untrusted(text: str, most: int = MAX_QUOTED_CHARS) -> str:
    """Truncate untrusted text and escape its unprintable characters for display.

    Such characters are written as code points. Otherwise line breaks, control characters and
    changes of the writing direction would let a package forge the message.
    """
    cut = text if len(text) <= most else f"{text[: most - 1]}…"
    if cut.isprintable():
        return cut
    return "".join(char if char.isprintable() else f"U+{ord(char):04X}" for char in cut)

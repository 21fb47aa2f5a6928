"""The forms in which editors, shells and programs on Windows save a text."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

#: Each encoding with its byte order mark.
ENCODINGS = [
    *((name, mark) for name in ("utf-8", "utf-16-le", "utf-16-be") for mark in ("", "\ufeff")),
    ("cp1252", ""),
    ("cp1258", ""),
]


def save_text(
    text: str, encoding: str, mark: str, newline: str, final: int, console: str = "utf-8"
) -> bytes:
    """Return a text with ``final`` line breaks at its end, after a console has decoded it."""
    text = text.encode().decode(console).rstrip("\n") + "\n" * final
    return (mark + text.replace("\n", newline)).encode(encoding)


def _list_forms(encodings: list, ends: list, consoles: tuple = ("utf-8",)) -> dict:
    return {
        repr((encoding, mark, newline, final, console)): partial(
            save_text, encoding=encoding, mark=mark, newline=newline, final=final, console=console
        )
        for encoding, mark in encodings
        for newline, final in ends
        for console in consoles
    }


#: A selection for verifiers that are slow to start.
SAVED_FORMS: dict[str, Callable[[str], bytes]] = (
    _list_forms(ENCODINGS, [("\r\n", 1)])
    | _list_forms(ENCODINGS[:1], [("\n", 0), ("\r\n", 2)])
    | _list_forms([("utf-16-le", "\ufeff")], [("\r\n", 1)], ("cp437", "cp850", "cp1258"))
)
ALL_SAVED_FORMS = SAVED_FORMS | _list_forms(
    ENCODINGS, [(newline, final) for newline in ("\n", "\r\n") for final in (0, 1, 2)]
)

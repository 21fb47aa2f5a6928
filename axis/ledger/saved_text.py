"""Restore a receipt, checkpoint or key that an editor or a shell has saved in another form."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from axis.formats.decoding import UndecodableError, decode_text

#: Windows PowerShell decodes a program's UTF-8 output with one of these before `>` saves it.
_CONSOLE_CODE_PAGES: Final = ("cp437", "cp850", "cp1252", "cp1258")
_EM_DASH: Final = "—".encode()


def restore_saved_text(content: bytes | str) -> str:
    """Return a file's text with LF line ends and exactly one final LF. It never raises an error.

    This reverses only what saving changes: the encoding, a byte order mark, the line ends and the
    code page of a Windows console. The caller must verify the returned text, not ``content``.
    """
    data = content.encode(errors="replace") if isinstance(content, str) else content
    try:
        text = decode_text(data).text
    except UndecodableError:
        text = data.decode(errors="replace")
    for code_page in _CONSOLE_CODE_PAGES:
        if _EM_DASH.decode(code_page) in text:
            with suppress(UnicodeError):
                text = text.encode(code_page).decode("utf-8-sig")
    return "\n".join(line.rstrip("\r") for line in text.split("\n")).rstrip("\n") + "\n"

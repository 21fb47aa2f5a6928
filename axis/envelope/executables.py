"""Recognise programs, scripts and shortcuts by their file name or their first bytes."""

from __future__ import annotations

import re
import unicodedata
from typing import Final

from axis.formats.unicode import normalize_unicode

FILE_HEAD_BYTES: Final = 1024  #: number of leading bytes needed to recognise a file's format

EXECUTABLE_EXTENSIONS: Final = frozenset(
    {
        # programs, libraries and installers
        *("exe", "com", "scr", "pif", "dll", "cpl", "ocx", "xll", "wll", "gadget", "application"),
        *("msi", "msp", "mst", "msix", "msixbundle", "appx", "appxbundle", "appinstaller"),
        *("jar", "jnlp", "class", "apk", "deb", "rpm", "appimage"),
        # scripts, and Windows formats that run code when they are opened
        *("bat", "cmd", "ps1", "psm1", "ps1xml", "vb", "vbs", "vbe", "js", "jse"),
        *("ws", "wsf", "wsh", "wsc", "sct", "hta", "msc", "chm", "reg", "inf", "diagcab"),
        *("sh", "bash", "command", "py", "pyw", "pyc", "pyz", "pl", "php"),
        *("ins", "isp", "mde", "msh", "psc1", "theme"),
        # shortcuts
        *("lnk", "url", "website", "scf", "shb", "shs", "desktop", "webloc", "rdp", "iqy"),
        *("appref-ms", "library-ms", "search-ms", "searchconnector-ms", "settingcontent-ms"),
        # disk images, which the operating system mounts without inspecting their files
        *("iso", "img", "vhd", "vhdx", "dmg"),
    }
)

_EXECUTABLE_SIGNATURES: Final = re.compile(
    # The two bytes after "MZ" are a length below 512, which text that begins with "MZ" never has.
    rb"(?P<Windows_program>MZ.[\x00\x01]|MZ.*PE\x00\x00)"
    rb"|(?P<ELF_program>\x7fELF)"
    rb"|(?P<Mach_O_program>\xfe\xed\xfa[\xce\xcf]|[\xce\xcf]\xfa\xed\xfe)"
    rb"|(?P<Java_or_Mach_O_program>\xca\xfe\xba\xbe)"
    rb"|(?P<Windows_shortcut>L\x00\x00\x00\x01\x14\x02\x00)"
    rb"|(?P<compiled_HTML_help>ITSF\x03\x00)"
    rb"|(?P<script>#! ?/[a-z]|#@~\^)"
    rb"|(?:\xef\xbb\xbf)?\s*(?i:"
    rb"(?P<batch_file>@echo\s+o(?:ff|n)\b)"
    rb"|(?P<shortcut>\[InternetShortcut\]|\[Desktop Entry\])"
    rb"|(?P<registry_file>Windows Registry Editor Version|REGEDIT4)"
    rb"|(?P<embedded_script><\?php\s|<job[\s>]|(?:<[^<]*)*?<hta:application)"
    rb")",
    re.DOTALL,
)
_UTF_16_BOMS: Final = (b"\xff\xfe", b"\xfe\xff")


def find_extension(name: str) -> str:
    """Return the file extension that Windows would use to open a file.

    The result is in lower case and has no dot.

    Windows ignores trailing dots and spaces and the name of an alternate data stream. Invisible
    characters are removed because programs that save attachments may remove them too.
    """
    if not (name.isascii() and name.isprintable()):
        normal = normalize_unicode("NFKC", name.partition("\x00")[0])
        name = "".join(letter for letter in normal if unicodedata.category(letter)[0] != "C")
    _, dot, extension = name.lower().removesuffix("::$data").rstrip(". ").rpartition(".")
    return extension if dot else ""


def describe_executable(name: str | None, head: bytes) -> str | None:
    """Return the reason why a file is considered executable, or None if it is not.

    Examples are ``.exe`` and ``ELF program``.

    Args:
        name: the file's name, if it has one.
        head: its first :data:`FILE_HEAD_BYTES` bytes.
    """
    if name and (extension := find_extension(name)) in EXECUTABLE_EXTENSIONS:
        return f".{extension}"
    if head.startswith(_UTF_16_BOMS):
        head = head.decode("utf-16", "ignore").encode()
    found = _EXECUTABLE_SIGNATURES.match(head)
    return str(found.lastgroup).replace("_O", "-O").replace("_", " ") if found else None

"""Open a PDF file as PDF readers do, whatever surrounds its data."""

from __future__ import annotations

import io
import re
from collections.abc import Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from itertools import islice
from typing import Final

from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.crypt import AuthStatus
from pyhanko.pdf_utils.misc import PdfError
from pyhanko.pdf_utils.reader import PdfFileReader

#: Bytes that programs and transfers add, and that mean nothing.
PADDING: Final = b"\x00\t\n\x0c\r\x1a "
HEX_STRING: Final = re.compile(rb"<([0-9A-Fa-f\s]*+)>")
_BYTE_ORDER_MARK: Final = b"\xef\xbb\xbf"
_HEADER, _PLAIN_HEADER = b"%PDF-", b"%PDF-1.7\n"
_END: Final = re.compile(rb"startxref\s*(\d{1,12})\s*(?:%[^%\r\n]*\s+)?%%EOF")
_NO_PREVIOUS: Final = re.compile(rb"/Prev\s+0+(?![\d.])")
_FIRST_GAP: Final = re.compile(rb"/ByteRange\s*\[\s*0\s+(\d{1,12})\s+(\d{1,12})")
_MAX_ATTEMPTS: Final = 3


_DUPLICATE_KEYS: Final[ContextVar[set[str]]] = ContextVar("duplicate_keys")


class _DuplicateKeyRecorder:
    """The parser's logger. A warning is the only sign that a dictionary has a key twice."""

    def __init__(self, logger: object) -> None:
        self._logger = logger

    def __getattr__(self, name: str) -> object:
        return getattr(self._logger, name)

    def warning(self, message: object, *_args: object, **_kwargs: object) -> None:
        if str(message).startswith("Multiple definitions"):
            _DUPLICATE_KEYS.get(set()).add(str(message).partition(" for key ")[2])


generic.logger = _DuplicateKeyRecorder(generic.logger)  # type: ignore[assignment]


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenedPdf:
    """The PDF data in a file."""

    reader: PdfFileReader
    data: bytes  #: from the place where the offsets of its signatures start
    leading_bytes: int  #: the bytes before that place, unless they are padding
    has_junk: bool  #: whether anything other than padding follows its last revision
    end: int  #: the end of the last revision that could be read
    needs_password: bool
    #: Keys that a dictionary parsed so far has twice. pyHanko uses the first, readers the last.
    duplicate_keys: set[str]


def open_pdf(file: bytes) -> OpenedPdf:
    """Open a file, with the empty password if it is encrypted. Any exception may be raised."""
    _DUPLICATE_KEYS.set(duplicate_keys := set[str]())
    failure: Exception = PdfError("the file has no cross-reference table")
    for offset in list_origins(file):
        data = file[offset:]
        for end in islice(_iter_ends(data), _MAX_ATTEMPTS):
            try:
                reader = _read_tables(data, end)
            except (PdfError, ValueError, LookupError, AssertionError) as error:
                failure = error
                continue
            return OpenedPdf(
                reader=reader,
                data=data,
                leading_bytes=len(file[:offset].removeprefix(_BYTE_ORDER_MARK).strip(PADDING)),
                has_junk=bool(data[end.end() :].strip(PADDING)),
                end=end.end(),
                needs_password=reader.encrypted and not _decrypt(reader),
                duplicate_keys=duplicate_keys,
            )
    raise failure


def list_origins(file: bytes) -> list[int]:
    """Return the places from which a file's offsets may count, the most likely one first."""
    start = max(0, file.find(_HEADER))
    gap = _FIRST_GAP.search(file) if start else None
    is_signed_whole = gap and HEX_STRING.fullmatch(file, int(gap[1]), int(gap[2]))
    return [start, 0] if start and not is_signed_whole else [0]


def _iter_ends(data: bytes) -> Iterator[re.Match[bytes]]:
    at = len(data)
    while (at := data.rfind(b"startxref", 0, at)) >= 0:
        if end := _END.match(data, at):
            yield end


def _read_tables(data: bytes, end: re.Match[bytes]) -> PdfFileReader:
    """Read the cross-reference tables from a copy without the flaws that readers tolerate."""
    copy = io.BytesIO(data[: end.start()])
    copy.write(_PLAIN_HEADER)
    for flaw in _NO_PREVIOUS.finditer(data, 0, end.start()):
        copy.seek(flaw.start())
        copy.write(b" " * len(flaw[0]))
    copy.seek(end.start())
    copy.write(b"\nstartxref\n%s\n%%%%EOF\n" % end[1])
    # Word writes hybrid cross-reference tables, which pyHanko refuses in strict mode.
    reader = PdfFileReader(copy, strict=False)
    reader.stream = io.BytesIO(data)
    return reader


def _decrypt(reader: PdfFileReader) -> bool:
    try:
        return reader.decrypt("").status is not AuthStatus.FAILED
    except (PdfError, NotImplementedError):  # it is encrypted for certificates, or by a plug-in
        return False

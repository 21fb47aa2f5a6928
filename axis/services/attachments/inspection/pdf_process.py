"""Read PDF files in a child process with limits on CPU time and memory."""

from __future__ import annotations

import io
import logging
import warnings
from typing import Final

from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.file_formats import is_pdf
from axis.envelope.unzip import ZipLimits, unwrap_zip
from axis.formats.parser_process import WALL_TIMEOUT_S, ParserProcess, serve_requests
from axis.trust.pdf.values import MAX_PDF_BYTES, PdfFacts, SignatureReason

CPU_LIMIT_S: Final = 5.0  #: CPU time for one file
MEMORY_LIMIT_BYTES: Final = 450 * 1024 * 1024  #: address space of the child


class PdfReaderProcess(ParserProcess):
    """A child process that parses PDF files one at a time."""

    def __init__(self, *, cpu_s: float = CPU_LIMIT_S, timeout_s: float = WALL_TIMEOUT_S) -> None:
        super().__init__(
            __name__, "attachment.checker-unavailable", cpu_s=cpu_s, timeout_s=timeout_s
        )

    def read(self, data: bytes) -> PdfFacts:
        """Extract the signature data from a PDF file, which may be inside a ZIP archive.

        Raises:
            AxisError: ``attachment.checker-unavailable``: the child cannot be started.
        """
        if not data.startswith(b"PK") and not is_pdf(".pdf", data[:FILE_HEAD_BYTES]):
            return PdfFacts(reasons=(SignatureReason.NOT_PDF,))
        if not data.startswith(b"PK") and b"%%EOF" not in data and b"/Root" not in data:
            return PdfFacts(reasons=(SignatureReason.UNREADABLE,))
        return self.parse(data, PdfFacts) or PdfFacts(reasons=(SignatureReason.RESOURCE_LIMIT,))


def _main() -> None:
    warnings.simplefilter("ignore")
    logging.disable()
    from axis.trust.pdf.reading import read_pdf_signatures

    def read(data: bytes) -> PdfFacts:
        try:
            return read_pdf_signatures(_unzip_pdf(data))
        except MemoryError:
            raise
        except EnvelopeError as error:
            is_large = error.facts.get("rule") == "zip: entry_bytes"
            reason = SignatureReason.TOO_LARGE if is_large else SignatureReason.UNREADABLE
            return PdfFacts(reasons=(reason,))
        except Exception:  # parsers raise almost any exception for a malformed file
            return PdfFacts(reasons=(SignatureReason.UNREADABLE,))

    serve_requests(read, memory_bytes=MEMORY_LIMIT_BYTES)


def _unzip_pdf(data: bytes) -> bytes:
    if not data.startswith(b"PK"):
        return data
    _, pieces = unwrap_zip(io.BytesIO(data), ZipLimits(entry_bytes=MAX_PDF_BYTES))
    return b"".join(pieces)


if __name__ == "__main__":
    _main()

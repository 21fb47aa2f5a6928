"""Read PDF files in a child process with limits on CPU time and memory.

The parent sends each file as a length and its bytes, and the child answers in the same way with
MessagePack. A file that exceeds a limit ends the child, and the next file gets a new one.
"""

from __future__ import annotations

import io
import logging
import os
import signal
import struct
import subprocess
import sys
import threading
import warnings
from contextlib import suppress
from typing import IO, Final, Self

import msgspec

from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.file_formats import is_pdf
from axis.envelope.unzip import ZipLimits, unwrap_zip
from axis.errors import AxisError
from axis.resource_limits import limit_parser_process
from axis.structs import prepare_struct_type
from axis.trust.pdf.values import MAX_PDF_BYTES, PdfFacts, SignatureReason

CPU_LIMIT_S: Final = 5.0  #: CPU time for one file
MEMORY_LIMIT_BYTES: Final = 450 * 1024 * 1024  #: address space of the child
#: The child only computes, so this limit is reached only if the machine is overloaded.
_WALL_TIMEOUT_S: Final = 120.0
_LENGTH_PREFIX: Final = struct.Struct(">Q")


class PdfReaderProcess:
    """A child process that parses PDF files one at a time.

    The process is started on first use.
    """

    def __init__(self, *, cpu_s: float = CPU_LIMIT_S, timeout_s: float = _WALL_TIMEOUT_S) -> None:
        self._timeout_s = timeout_s
        self._cpu_s = cpu_s
        self._child: subprocess.Popen[bytes] | None = None
        self._lock = threading.Lock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def read(self, data: bytes) -> PdfFacts:
        """Extract the signature data from a PDF file, which may be inside a ZIP archive.

        Raises:
            AxisError: ``attachment.checker-unavailable``: the child cannot be started.
        """
        if not data.startswith(b"PK") and not is_pdf(".pdf", data[:FILE_HEAD_BYTES]):
            return PdfFacts(reasons=(SignatureReason.NOT_PDF,))
        if not data.startswith(b"PK") and b"%%EOF" not in data and b"/Root" not in data:
            return PdfFacts(reasons=(SignatureReason.UNREADABLE,))
        with self._lock:
            if self._child is not None and self._child.poll() is not None:
                self._stop()
            child = self._child = self._child or self._start()
            watchdog = threading.Timer(self._timeout_s, child.kill)
            watchdog.daemon = True
            watchdog.start()
            try:
                assert child.stdin is not None and child.stdout is not None  # noqa: S101, PT018
                _send_message(child.stdin, data)
                return msgspec.msgpack.decode(
                    _receive_message(child.stdout), type=prepare_struct_type(PdfFacts)
                )
            except (OSError, EOFError, msgspec.DecodeError):
                self._stop()
                return PdfFacts(reasons=(SignatureReason.RESOURCE_LIMIT,))
            except BaseException:
                self._stop()  # its answer would be taken for that of the next file
                raise
            finally:
                watchdog.cancel()

    def close(self) -> None:
        """Stop the child process after it has finished the current file."""
        with self._lock:
            self._stop()

    def _start(self) -> subprocess.Popen[bytes]:
        # -P keeps a folder named "axis" in the working directory from being imported.
        command = [sys.executable, "-P", "-m", __name__, str(self._cpu_s)]
        try:
            self._child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            assert self._child.stdout is not None  # noqa: S101
            _receive_message(self._child.stdout)
        except (OSError, EOFError) as error:
            self._stop()
            raise AxisError("attachment.checker-unavailable") from error
        return self._child

    def _stop(self) -> None:
        child, self._child = self._child, None
        if child is not None:
            child.kill()
            with suppress(OSError), child:  # closes the pipes and waits
                pass


def _send_message(pipe: IO[bytes], message: bytes) -> None:
    pipe.write(_LENGTH_PREFIX.pack(len(message)))
    pipe.write(message)
    pipe.flush()


def _receive_message(pipe: IO[bytes]) -> bytes:
    header = pipe.read(_LENGTH_PREFIX.size)
    if (
        len(header) < _LENGTH_PREFIX.size
        or (size := _LENGTH_PREFIX.unpack(header)[0]) > MAX_PDF_BYTES
    ):
        raise EOFError
    message = pipe.read(size)
    if len(message) < size:
        raise EOFError
    return message


def _serve_requests(cpu_s: float) -> None:
    """Handle PDF read requests until the parent process closes the pipe."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # only the parent ends this process
    warnings.simplefilter("ignore")
    logging.disable()
    from axis.trust.pdf.reading import read_pdf_signatures

    _limit_process()
    _send_message(sys.stdout.buffer, b"")
    while True:
        try:
            data = _receive_message(sys.stdin.buffer)
        except EOFError:
            return
        _limit_cpu(cpu_s)
        try:
            facts = read_pdf_signatures(_unzip_pdf(data))
        except MemoryError:
            return
        except EnvelopeError as error:
            is_large = error.facts.get("rule") == "zip: entry_bytes"
            reason = SignatureReason.TOO_LARGE if is_large else SignatureReason.UNREADABLE
            facts = PdfFacts(reasons=(reason,))
        except Exception:  # parsers raise almost any exception for a malformed file
            facts = PdfFacts(reasons=(SignatureReason.UNREADABLE,))
        _limit_cpu(0)
        del data
        _send_message(sys.stdout.buffer, msgspec.msgpack.encode(facts))


def _limit_process() -> None:
    """Lower the priority of this process and limit its memory.

    On Windows, only the parent's timeout applies.
    """
    if sys.platform != "win32":
        with suppress(OSError):
            os.nice(10)  # deliveries come first
    limit_parser_process(memory_bytes=MEMORY_LIMIT_BYTES)


def _limit_cpu(seconds: float) -> None:
    """Allow this process to use at most ``seconds`` more CPU time.

    A value of 0 removes the limit.
    """
    if sys.platform != "win32":
        signal.setitimer(signal.ITIMER_PROF, seconds)


def _unzip_pdf(data: bytes) -> bytes:
    if not data.startswith(b"PK"):
        return data
    _, pieces = unwrap_zip(io.BytesIO(data), ZipLimits(entry_bytes=MAX_PDF_BYTES))
    return b"".join(pieces)


if __name__ == "__main__":
    with suppress(BrokenPipeError):
        _serve_requests(float(sys.argv[1]))

"""Parse untrusted files, one after another, in a child process with limited CPU time and memory.

The parent sends each file as a length and its bytes, and the child answers in the same way with
MessagePack. A file that exceeds a limit ends the child, and the next file gets a new one.
"""

from __future__ import annotations

import signal
import struct
import subprocess
import sys
import threading
import warnings
from collections.abc import Callable
from contextlib import suppress
from typing import IO, Final, Self, TypeVar

import msgspec

from axis.errors import AxisError
from axis.resource_limits import limit_parser_process, lower_priority
from axis.structs import prepare_struct_type

T = TypeVar("T")

#: The child only computes, so this limit is reached only if the machine is overloaded.
WALL_TIMEOUT_S: Final = 120.0
_LENGTH_PREFIX: Final = struct.Struct(">Q")
_MAX_MESSAGE_BYTES: Final = 100 * 1024 * 1024


class ParserProcess:
    """A child process that is started on first use."""

    def __init__(
        self, module: str, unavailable: str, *, cpu_s: float, timeout_s: float = WALL_TIMEOUT_S
    ) -> None:
        """Describe the child.

        Args:
            module: the module that calls :func:`serve_requests` when it is run.
            unavailable: the code of the error that is raised if the child cannot be started.
            cpu_s: CPU time for one file.
            timeout_s: elapsed time for one file.
        """
        self._module = module
        self._unavailable = unavailable
        self._timeout_s = timeout_s
        self._cpu_s = cpu_s
        self._child: subprocess.Popen[bytes] | None = None
        self._lock = threading.Lock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def parse(self, data: bytes, result: type[T]) -> T | None:
        """Return the child's result for a file, or None if the child has died or timed out.

        Raises:
            AxisError: the child cannot be started.
        """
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
                    _receive_message(child.stdout), type=prepare_struct_type(result)
                )
            except (OSError, EOFError, msgspec.DecodeError):
                self._stop()
                return None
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
        command = [sys.executable, "-P", "-m", self._module, str(self._cpu_s)]
        try:
            self._child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            assert self._child.stdout is not None  # noqa: S101
            _receive_message(self._child.stdout)
        except (OSError, EOFError) as error:
            self._stop()
            raise AxisError(self._unavailable, reason=str(error) or type(error).__name__) from error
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
        or (size := _LENGTH_PREFIX.unpack(header)[0]) > _MAX_MESSAGE_BYTES
    ):
        raise EOFError
    message = pipe.read(size)
    if len(message) < size:
        raise EOFError
    return message


def serve_requests(parse: Callable[[bytes], object], *, memory_bytes: int) -> None:
    """Answer the parent's requests, with a low priority, until it closes the pipe.

    On Windows, only the parent's timeout applies.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # only the parent ends this process
    warnings.simplefilter("ignore")
    lower_priority()  # deliveries come first
    limit_parser_process(memory_bytes=memory_bytes)
    with suppress(BrokenPipeError, EOFError, MemoryError):
        _send_message(sys.stdout.buffer, b"")
        while True:
            data = _receive_message(sys.stdin.buffer)
            _limit_cpu(float(sys.argv[1]))
            result = parse(data)
            _limit_cpu(0)
            del data
            _send_message(sys.stdout.buffer, msgspec.msgpack.encode(result))


def _limit_cpu(seconds: float) -> None:
    """Allow this process to use at most ``seconds`` more CPU time.

    A value of 0 removes the limit.
    """
    if sys.platform != "win32":
        signal.setitimer(signal.ITIMER_PROF, seconds)

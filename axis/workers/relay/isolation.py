"""Inspect packages in separate processes with limits on CPU time, memory and elapsed time.

A package that crashes or hangs its process is refused (``examine.resource-limit``), and a new
process is started; other packages are not affected. The limits are far above the observed cost of
any package within the limits of :mod:`axis.envelope.limits`; they guard against unforeseen input.
"""

from __future__ import annotations

import io
import logging
import math
import multiprocessing
import os
import signal
import socket
import struct
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from functools import partial
from multiprocessing import forkserver
from multiprocessing.connection import Connection
from multiprocessing.context import ForkServerProcess
from types import TracebackType
from typing import Any, Final, Self

from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader
from axis.errors import AxisError, FaultCategory, Refusal
from axis.resource_limits import limit_parser_process, set_cpu_deadline
from axis.trust.inspection.inspect import (
    ALL_STEPS,
    PackageInspection,
    PackageStep,
    run_inspection,
)
from axis.trust.inspection.signature import InspectionOptions
from axis.trust.inspection.slots import PrioritySlotPool
from axis.trust.inspection.wire import decode_inspection_results, encode_inspection_results
from axis.workers.memory import keep_freed_buffers

log = logging.getLogger(__name__)

_FORKSERVER_CONTEXT: Final = multiprocessing.get_context("forkserver")
_PRELOAD_MODULES: Final = ["axis.workers.relay.isolation", "axis.trust.signxml_check"]
_ENVIRONMENT_LOCK: Final = threading.Lock()
_START_TIMEOUT_S: Final = 60.0  #: seconds after which a process that is not ready has failed


@dataclass(frozen=True, slots=True, kw_only=True)
class InspectionBudget:
    """The resource limits for inspecting one package or a group of small packages."""

    cpu_s: int = 2  #: CPU seconds, plus one for each 32 MiB
    wall_s: float = 20.0  #: wall-clock seconds from request to response
    memory_bytes: int = 1024 * 1024 * 1024  #: address space of an inspection process
    packages: int = 20_000  #: packages after which a process is replaced, in case it leaks


#: signxml takes up to four times as long as the rest of the inspection.
_SIGNXML_BUDGET: Final = InspectionBudget(cpu_s=10, wall_s=60.0)


class InspectionProcessPool:
    """A thread-safe, fixed-size pool of processes that inspect packages."""

    def __init__(
        self,
        *,
        workers: int,
        limits: PackageLimits,
        second_opinion: bool = True,
        budget: InspectionBudget | None = None,
        kept: int = 0,
        signxml: bool = False,
    ) -> None:
        """Create a pool whose processes are started on demand.

        Args:
            workers: number of processes.
            limits: the limits of a package.
            second_opinion: verify each signature with two implementations.
            budget: resource limits for one package.
            kept: number of processes reserved for urgent packages.
            signxml: verify each signature with signxml too.
        """
        self._build_options = partial(
            InspectionOptions, limits=limits, second_opinion=second_opinion, signxml=signxml
        )
        self._budget = budget or (_SIGNXML_BUDGET if signxml else InspectionBudget())
        self._idle: PrioritySlotPool[_InspectionProcess] = PrioritySlotPool(workers, kept=kept)
        self._all: set[_InspectionProcess] = set()
        self._lock = threading.Lock()
        self._closed = False
        _FORKSERVER_CONTEXT.set_forkserver_preload(_PRELOAD_MODULES)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def submit(self, body: bytes) -> PackageInspection | Refusal:
        """Return the result of :meth:`submit_many` for one package."""
        return self.submit_many([body])[0]

    def submit_many(
        self,
        bodies: Sequence[bytes],
        types: MessageTypeReader = EDXML_ONLY_READER,
        *,
        steps: Sequence[PackageStep] = ALL_STEPS,
        urgent: bool = False,
    ) -> list[PackageInspection | Refusal]:
        """Pass packages through the steps in one process, and return the results in order.

        This waits until a process is free. A process keeps the message types that it started with,
        and is replaced if they have changed.

        Raises:
            AxisError: ``examine.unavailable``: no process can be started now.
            AxisError: with fault AXIS, if the inspection itself is broken.
        """
        if not bodies:
            return []
        results = self._inspect(bodies, types, steps, urgent, in_new_process=False)
        if not isinstance(results, _ProcessFailure):
            return results
        if len(bodies) > 1:  # find the package that has ended the process
            submit = partial(self.submit_many, types=types, steps=steps, urgent=urgent)
            return [submit([body])[0] for body in bodies]
        if results.may_be_external:
            # The package is refused only if it also ends a process that has done nothing else.
            results = self._inspect(bodies, types, steps, urgent, in_new_process=True)
        return [results.refusal] if isinstance(results, _ProcessFailure) else results

    def _inspect(
        self,
        bodies: Sequence[bytes],
        types: MessageTypeReader,
        steps: Sequence[PackageStep],
        urgent: bool,
        *,
        in_new_process: bool,
    ) -> list[PackageInspection | Refusal] | _ProcessFailure:
        inspector = self._idle.take(urgent=urgent)
        try:
            if inspector is not None and (in_new_process or inspector.types != types.digest):
                self._discard(inspector)
                inspector = None
            if inspector is None:
                inspector = self._start(types)
            result = inspector.inspect(bodies, steps)
        except BaseException:
            self._discard(inspector)
            self._idle.give(None, urgent=urgent)
            raise
        if inspector.is_spent:
            self._discard(inspector)
            inspector = None
        self._idle.give(inspector, urgent=urgent)
        return result

    def warm(self, types: MessageTypeReader = EDXML_ONLY_READER) -> None:
        """Start the pool's processes in advance to avoid start-up delays.

        Raises:
            AxisError: ``examine.unavailable``: a process cannot be started now.
        """
        self._idle.fill(lambda: self._start(types))

    def pids(self) -> tuple[int, ...]:
        """Return the ids of the running inspection processes."""
        with self._lock:
            return tuple(sorted(inspector.pid for inspector in self._all))

    def close(self) -> None:
        """Stop all inspection processes.

        Pending calls to :meth:`submit` raise an error.
        """
        with self._lock:
            self._closed = True
            inspectors = list(self._all)
        for inspector in inspectors:
            self._discard(inspector)

    def _start(self, types: MessageTypeReader) -> _InspectionProcess:
        try:
            inspector = _InspectionProcess(self._build_options(types=types), self._budget)
        except (OSError, EOFError) as error:
            raise AxisError(
                "examine.unavailable", reason=str(error) or type(error).__name__
            ) from error
        with self._lock:
            self._all.add(inspector)
        if self._closed:
            self._discard(inspector)
            raise AxisError("examine.unavailable", reason="the process pool has been shut down")
        return inspector

    def _discard(self, inspector: _InspectionProcess | None) -> None:
        if inspector is not None:
            with self._lock:
                self._all.discard(inspector)
            inspector.end()


@dataclass(frozen=True, slots=True, kw_only=True)
class _ProcessFailure:
    """The result of an inspection whose process died or was killed."""

    refusal: Refusal
    may_be_external: bool  #: the process may have been killed from outside


def _start_fork_server() -> None:
    """Start the multiprocessing fork server unless it is already running.

    By default, Python would let the server import from the working directory first. It would then
    mistake any folder named ``axis`` there for this package.
    """
    with _ENVIRONMENT_LOCK:
        before = os.environ.get("PYTHONSAFEPATH")
        os.environ["PYTHONSAFEPATH"] = "1"
        try:
            forkserver.ensure_running()
        finally:
            if before is None:
                del os.environ["PYTHONSAFEPATH"]
            else:
                os.environ["PYTHONSAFEPATH"] = before


class _InspectionProcess:
    """An inspection subprocess and the pipe connected to it."""

    def __init__(self, options: InspectionOptions, budget: InspectionBudget) -> None:
        self._budget = budget
        self.types: Final = options.types.digest
        self._pipe, other = _FORKSERVER_CONTEXT.Pipe()
        with socket.socket(fileno=os.dup(self._pipe.fileno())) as end:
            # A process that does not read must not block the relay forever.
            longest = struct.pack("ll", math.ceil(budget.wall_s), 0)
            end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, longest)
        self._process: ForkServerProcess = _FORKSERVER_CONTEXT.Process(
            target=_run_inspection_loop,
            args=(other, options, budget),
            daemon=True,
        )
        _start_fork_server()
        self._process.start()
        other.close()
        self._left = budget.packages
        if not self._pipe.poll(_START_TIMEOUT_S):
            self.end()
            raise OSError("a validation process failed to start")
        self.pid: Final = int(self._pipe.recv())

    @property
    def is_spent(self) -> bool:
        """Return whether the process has ended or is due for replacement."""
        return self._left <= 0

    def inspect(
        self, bodies: Sequence[bytes], steps: Sequence[PackageStep]
    ) -> list[PackageInspection | Refusal] | _ProcessFailure:
        """Inspect packages in the subprocess. If the process dies, return the reason instead."""
        self._left -= len(bodies)
        try:
            # Pickle would hold a second copy of a large package, so the bytes follow separately.
            self._pipe.send((steps, [len(body) for body in bodies]))
            self._pipe.send_bytes(b"".join(bodies))
            if self._pipe.poll(self._budget.wall_s):
                return self._decode_results(self._pipe.recv_bytes(), len(bodies))
        except BlockingIOError:
            pass  # the process does not read
        except (EOFError, OSError):
            self._process.join(5)
            code = self._process.exitcode
            return self._retire(_describe_exit_code(code), may_be_external=code != -signal.SIGXCPU)
        return self._retire(f"the time limit of {self._budget.wall_s:g} s was exceeded")

    def _decode_results(
        self, payload: bytes, expected: int
    ) -> list[PackageInspection | Refusal] | _ProcessFailure:
        if not payload:
            return self._retire("out of memory")
        decoded = []
        with suppress(ValueError):
            decoded = decode_inspection_results(payload)
        if len(decoded) != expected:
            return self._retire("the validation process returned no valid result")
        for result in decoded:
            if isinstance(result, AxisError) and result.fault is FaultCategory.AXIS:
                raise result
        return [result.refusal if isinstance(result, AxisError) else result for result in decoded]

    def _retire(self, reason: str, *, may_be_external: bool = False) -> _ProcessFailure:
        """Retire the process, and return the refusal for what it was inspecting."""
        self._left = 0
        refusal = AxisError("examine.resource-limit", reason=reason).refusal
        return _ProcessFailure(refusal=refusal, may_be_external=may_be_external)

    def end(self) -> None:
        """Kill the inspection process without waiting for its results."""
        self._pipe.close()
        if self._process.is_alive():
            self._process.kill()
        self._process.join(10)


def _describe_exit_code(exitcode: int | None) -> str:
    if exitcode == -signal.SIGXCPU:
        return "the CPU time limit was exceeded"
    if exitcode is not None and exitcode < 0:
        return f"the validation process was terminated by {signal.Signals(-exitcode).name}"
    return "the validation process exited unexpectedly"


def _run_inspection_loop(
    pipe: Connection, options: InspectionOptions, budget: InspectionBudget
) -> None:
    """Inspect the packages that arrive on the pipe until it is closed. This is the subprocess."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # only the parent process ends this one
    limit_parser_process(memory_bytes=budget.memory_bytes)
    keep_freed_buffers()
    pipe.send(os.getpid())
    with suppress(EOFError, ConnectionError):
        while response := _serve_request(pipe, options, budget):
            pipe.send_bytes(response)
        pipe.send_bytes(b"")  # out of memory


def _serve_request(pipe: Connection, options: InspectionOptions, budget: InspectionBudget) -> bytes:
    """Inspect the next packages, and return the encoded results, or nothing if memory runs out."""
    steps, sizes = pipe.recv()
    bodies = io.BytesIO(pipe.recv_bytes())
    # The limit applies to the total CPU time of the process, in whole seconds.
    allowed_s = budget.cpu_s + sum(sizes) // (32 * 1024 * 1024)
    set_cpu_deadline(math.ceil(time.process_time()) + allowed_s)
    try:
        results = inspect_group([bodies.read(size) for size in sizes], steps, options)
    except MemoryError:
        return b""
    return encode_inspection_results(results)


def inspect_group(
    bodies: Sequence[bytes], steps: Sequence[PackageStep], options: InspectionOptions
) -> list[PackageInspection | AxisError]:
    """Inspect packages in this process, and return the result or the error for each.

    All packages pass a step before the next one begins. Its code then stays in the processor's
    cache, which saves 12 % of the time for small packages.
    """
    results: list[Any] = list(bodies)
    for step in steps:
        results = [
            each if isinstance(each, AxisError) else _run_step(step, each, options)
            for each in results
        ]
    return results


def _run_step(step: PackageStep, package: Any, options: InspectionOptions) -> object:
    """Return a step's result or its error.

    A bug becomes an internal error, so that the package is set aside instead of refused.
    """
    try:
        return run_inspection(package, [step], options)
    except AxisError as error:
        return copy(error)  # without the traceback, which keeps the package in memory
    except MemoryError:
        raise
    except Exception:
        log.exception("package validation failed with an exception")
        return AxisError()

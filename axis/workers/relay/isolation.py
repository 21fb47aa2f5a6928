"""Inspect packages in separate processes with limits on CPU time, memory and elapsed time.

A package that crashes or hangs its process is refused (``examine.resource-limit``), and a new
process is started; other packages are not affected. The limits are far above the observed cost of
any package within the limits of :mod:`axis.envelope.limits`; they guard against unforeseen input.
"""

from __future__ import annotations

import gc
import math
import multiprocessing
import os
import signal
import socket
import struct
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from multiprocessing import forkserver
from multiprocessing.connection import Connection
from multiprocessing.context import ForkServerProcess
from types import TracebackType
from typing import Final, Self

from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader
from axis.errors import AxisError, FaultCategory, Refusal
from axis.resource_limits import limit_parser_process, set_cpu_deadline
from axis.trust.inspection.files import PackageFile
from axis.trust.inspection.inspect import PackageInspection, inspect_packages
from axis.trust.inspection.slots import PrioritySlotPool
from axis.trust.inspection.wire import decode_inspection_results, encode_inspection_results
from axis.workers.memory import keep_freed_buffers

#: The code of the result for a :class:`PackageFile` that the process could not read intact.
UNREAD_FILE_CODE: Final = "examine.unavailable"

_FORKSERVER_CONTEXT: Final = multiprocessing.get_context("forkserver")
_PRELOAD_MODULES: Final = ["axis.workers.relay.isolation"]
_ENVIRONMENT_LOCK: Final = threading.Lock()
_START_TIMEOUT_S: Final = 60.0  #: seconds after which a process that is not ready has failed


@dataclass(frozen=True, slots=True, kw_only=True)
class InspectionBudget:
    """The resource limits for inspecting one package or a batch of small packages."""

    cpu_s: int = 2  #: CPU seconds, plus one for each 32 MiB
    wall_s: float = 20.0  #: wall-clock seconds from request to response
    memory_bytes: int = 1024 * 1024 * 1024  #: address space of an inspection process
    packages: int = 20_000  #: packages after which a process is replaced


#: signxml takes up to four times as long as the rest of the inspection.
_SIGNXML_BUDGET: Final = InspectionBudget(cpu_s=10, wall_s=60.0)
_BatchInspection = Callable[..., list[PackageInspection | AxisError]]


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
        self._inspect_batch = partial(
            inspect_packages, limits=limits, second_opinion=second_opinion, signxml=signxml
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
        """Inspect a package in a pool process, waiting until a process is free.

        The result is that of :func:`axis.trust.inspection.inspect.inspect_package`.

        Raises:
            AxisError: ``examine.unavailable``: no process can be started now.
            AxisError: with fault AXIS, if the inspection itself is broken.
        """
        return self.submit_many([body])[0]

    def submit_many(
        self,
        bodies: Sequence[bytes | PackageFile],
        types: MessageTypeReader = EDXML_ONLY_READER,
        *,
        urgent: bool = False,
        meanwhile: Callable[[], None] = lambda: None,
    ) -> list[PackageInspection | Refusal]:
        """Inspect several packages in one process, and return the results in order.

        A process keeps the message types that it started with; if they have changed, it is
        replaced.

        A batch is much cheaper than single packages. If the process dies, each package is inspected
        again on its own, and a package that kills its process again is refused.

        ``meanwhile`` is called whenever this thread would otherwise wait for a process. It must
        not raise an error.

        Raises:
            AxisError: ``examine.unavailable``: no process can be started now.
            AxisError: with fault AXIS, if the inspection itself is broken.
        """
        if not bodies:
            return []
        if not self._idle.has_free_slot(urgent=urgent):
            meanwhile()
        results = self._inspect(bodies, types, urgent, meanwhile=meanwhile)
        if not isinstance(results, _ProcessFailure):
            return results
        if len(bodies) > 1:
            return [self.submit_many([body], types, urgent=urgent)[0] for body in bodies]
        if not results.is_sure:
            results = self._inspect(bodies, types, urgent, anew=True)
        return [results.refusal] if isinstance(results, _ProcessFailure) else results

    def _inspect(
        self,
        bodies: Sequence[bytes | PackageFile],
        types: MessageTypeReader,
        urgent: bool,
        *,
        anew: bool = False,
        meanwhile: Callable[[], None] = lambda: None,
    ) -> list[PackageInspection | Refusal] | _ProcessFailure:
        """Inspect packages in an idle process from the pool.

        If ``anew`` is true, a new process is started instead. This is needed when the idle process
        may have died.
        """
        inspector = self._idle.take(urgent=urgent)
        try:
            if inspector is not None and (anew or inspector.types != types.digest):
                self._discard(inspector)
                inspector = None
            if inspector is None:
                inspector = self._start(types)
            result = inspector.inspect_packages(bodies, meanwhile)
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
            inspector = _InspectionProcess(self._inspect_batch, self._budget, types)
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
    is_sure: bool  #: False if the process may have been killed from outside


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

    def __init__(
        self,
        inspect: _BatchInspection,
        budget: InspectionBudget,
        types: MessageTypeReader,
    ) -> None:
        self._budget = budget
        self.types: Final = types.digest
        self._pipe, other = _FORKSERVER_CONTEXT.Pipe()
        with socket.socket(fileno=os.dup(self._pipe.fileno())) as end:
            # A process that does not read must not block the relay forever.
            longest = struct.pack("ll", math.ceil(budget.wall_s), 0)
            end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, longest)
        self._process: ForkServerProcess = _FORKSERVER_CONTEXT.Process(
            target=_run_inspection_loop,
            args=(other, inspect, budget, types),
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

    def inspect_packages(
        self, bodies: Sequence[bytes | PackageFile], meanwhile: Callable[[], None]
    ) -> list[PackageInspection | Refusal] | _ProcessFailure:
        """Inspect packages in the subprocess and return the results.

        If the process dies, the reason is returned instead.
        """
        self._left -= len(bodies)
        try:
            self._pipe.send([len(body) if isinstance(body, bytes) else body for body in bodies])
            if piped := [body for body in bodies if isinstance(body, bytes)]:
                self._pipe.send_bytes(b"".join(piped))
            meanwhile()
            if self._pipe.poll(self._budget.wall_s):
                return self._decode_results(self._pipe.recv_bytes(), len(bodies))
        except BlockingIOError:
            pass  # the process does not read
        except (EOFError, OSError):
            self._process.join(5)
            exitcode = self._process.exitcode
            return self._retire(_describe_exit_code(exitcode), is_sure=exitcode == -signal.SIGXCPU)
        return self._retire(f"the time limit of {self._budget.wall_s:g} s was exceeded")

    def _decode_results(
        self, payload: bytes, expected: int
    ) -> list[PackageInspection | Refusal] | _ProcessFailure:
        try:
            decoded = decode_inspection_results(payload)
        except ValueError:
            return self._retire("the validation process returned no valid result")
        if not decoded:
            return self._retire("out of memory")
        if len(decoded) != expected:
            return self._retire("the validation process returned no valid result")
        results: list[PackageInspection | Refusal] = []
        for result in decoded:
            if isinstance(result, AxisError):
                if result.fault is FaultCategory.AXIS:
                    raise result
                results.append(result.refusal)
            else:
                results.append(result)
        return results

    def _retire(self, reason: str, *, is_sure: bool = True) -> _ProcessFailure:
        """Retire the process, and return the refusal for the packages it was inspecting."""
        self._left = 0
        refusal = AxisError("examine.resource-limit", reason=reason).refusal
        return _ProcessFailure(refusal=refusal, is_sure=is_sure)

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
    pipe: Connection,
    inspect: _BatchInspection,
    budget: InspectionBudget,
    types: MessageTypeReader,
) -> None:
    """Run the main loop of an inspection process.

    The loop inspects the packages that arrive on the pipe until the pipe is closed.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # only the parent process ends this one
    limit_parser_process(memory_bytes=budget.memory_bytes)
    keep_freed_buffers()
    pipe.send(os.getpid())
    allowance = _CpuTimeLimiter()
    garbage = _GarbageCollector()
    while True:
        try:
            bodies = _receive_bodies(pipe)
        except (EOFError, OSError):
            return
        intact = [body for body in bodies if body is not None]
        count, size_bytes = len(bodies), sum(map(len, intact))
        allowance.give(budget.cpu_s + size_bytes // (32 * 1024 * 1024))
        try:
            found = inspect(intact, types=types)
        except MemoryError:
            pipe.send_bytes(encode_inspection_results([]))
            return
        unread = AxisError(UNREAD_FILE_CODE, reason="the stored package is unreadable or damaged")
        results = [unread if body is None else found.pop(0) for body in bodies]
        pipe.send_bytes(encode_inspection_results(results))
        del results, bodies, intact
        garbage.collect(count, size_bytes)


def _receive_bodies(pipe: Connection) -> list[bytes | None]:
    """Receive a list of sizes and files, and return each package, or None for a damaged file."""
    items: list[int | PackageFile] = pipe.recv()
    piped = pipe.recv_bytes() if any(isinstance(item, int) for item in items) else b""
    bodies: list[bytes | None] = []
    at = 0
    for item in items:
        if isinstance(item, int):
            bodies.append(piped[at : at + item])
            at += item
        else:
            bodies.append(item.read())
    return bodies


class _CpuTimeLimiter:
    """A helper that limits the CPU time of the current process.

    Setting the limit takes 0.1 ms or more, and it counts whole seconds. So it is raised only if the
    remainder is not sufficient for the next package.
    """

    def __init__(self) -> None:
        self._until = 0

    def give(self, seconds: int) -> None:
        """Allow the next package to use a given number of CPU seconds.

        The actual limit may be up to two seconds higher.
        """
        spent = math.ceil(time.process_time())
        if not spent + seconds <= self._until <= spent + seconds + 1:
            self._until = spent + seconds + 1
            set_cpu_deadline(self._until)


class _GarbageCollector:
    """A helper that runs garbage collection only between packages.

    Automatic collection would scan the objects twice per package, which takes a tenth of the time.
    """

    PACKAGES: Final = 100
    BYTES: Final = 4 * 1024 * 1024

    def __init__(self) -> None:
        gc.disable()
        gc.freeze()  # exclude existing objects from collection
        self._packages = self._bytes = 0

    def collect(self, packages: int, size_bytes: int) -> None:
        """Count inspected packages and bytes, and collect garbage when a threshold is reached."""
        self._packages += packages
        self._bytes += size_bytes
        if self._packages >= self.PACKAGES or self._bytes >= self.BYTES:
            gc.collect()
            self._packages = self._bytes = 0

"""Inspect packages in parallel subprocesses, or in this process if none are configured.

Urgent packages have one process and some threads reserved, so that they never wait behind a
circular to every commune or many large documents.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from types import TracebackType
from typing import Self, TypeVar, cast

from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader
from axis.errors import AxisError, Refusal
from axis.trust.inspection.files import PackageFile
from axis.trust.inspection.inspect import PackageInspection, inspect_packages
from axis.workers.relay.isolation import InspectionBudget, InspectionProcessPool

log = logging.getLogger(__name__)

T = TypeVar("T")
ResultT = TypeVar("ResultT")


class PackageInspectors:
    """A pool of processes and threads for inspecting packages in parallel.

    Args:
        processes: number of processes, in addition to one for urgent packages. With 0, packages are
            inspected in this process, and a package that crashes the inspection crashes the relay.
        limits: size and shape limits of a package.
        second_opinion: verify each signature with two implementations.
        budget: time and memory for inspecting one package; applies to separate processes only.
        signxml: verify each signature with signxml too.
    """

    def __init__(
        self,
        *,
        processes: int,
        limits: PackageLimits,
        second_opinion: bool,
        budget: InspectionBudget | None = None,
        signxml: bool = False,
    ) -> None:
        self._limits = limits
        self._second_opinion = second_opinion
        self._signxml = signxml
        self._pool: InspectionProcessPool | None = None
        self._threads: dict[bool, ThreadPoolExecutor] = {}
        if processes:
            self._pool = InspectionProcessPool(
                workers=processes + 1,
                limits=limits,
                second_opinion=second_opinion,
                budget=budget,
                kept=1,
                signxml=signxml,
            )
            # One extra thread reads the next bodies while all processes are busy.
            self._threads = {
                urgent: ThreadPoolExecutor(processes + 1, thread_name_prefix=name)
                for urgent, name in ((False, "examine"), (True, "examine-urgent"))
            }

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        self.close()

    @property
    def reads_files(self) -> bool:
        """Whether there are separate processes, which can read stored packages themselves."""
        return self._pool is not None

    def inspect_packages(
        self,
        bodies: Sequence[bytes | PackageFile],
        types: MessageTypeReader = EDXML_ONLY_READER,
        *,
        urgent: bool = False,
        meanwhile: Callable[[], None] = lambda: None,
    ) -> list[PackageInspection | Refusal]:
        """Inspect packages and return an inspection result or a refusal for each.

        Args:
            bodies: the packages; files only if :attr:`reads_files` is true.
            types: parsers for message types beyond edXML's own.
            urgent: may use the process that is reserved for urgent packages.
            meanwhile: see :meth:`InspectionProcessPool.submit_many`.

        Raises:
            AxisError: ``examine.unavailable``: no process can be started now (fault OUTAGE).
        """
        if self._pool is not None:
            return self._pool.submit_many(bodies, types, urgent=urgent, meanwhile=meanwhile)
        return self._inspect_in_process(cast("Sequence[bytes]", bodies), types)

    def warm(self, types: MessageTypeReader) -> None:
        """Start the inspection processes, so that the first packages do not wait for them.

        Raises:
            AxisError: ``examine.unavailable``: a process cannot be started now (fault OUTAGE).
        """
        if self._pool is not None:
            self._pool.warm(types)

    def map_in_threads(
        self, work: Callable[[T], ResultT], items: Sequence[T], *, urgent: bool = False
    ) -> list[ResultT]:
        """Apply a function to each item in parallel threads, and return the results in order."""
        if not self._threads or len(items) == 1:
            return [work(item) for item in items]
        return list(self._threads[urgent].map(work, items))

    def close(self) -> None:
        """Stop the inspection processes and their threads."""
        if self._pool is not None:
            self._pool.close()
        for threads in self._threads.values():
            threads.shutdown()

    def _inspect_in_process(
        self, bodies: Sequence[bytes], types: MessageTypeReader
    ) -> list[PackageInspection | Refusal]:
        try:
            results = inspect_packages(
                bodies,
                limits=self._limits,
                second_opinion=self._second_opinion,
                types=types,
                signxml=self._signxml,
            )
        except Exception:
            # A bug that one package triggers must not stop the others.
            if len(bodies) > 1:
                return [self._inspect_in_process([body], types)[0] for body in bodies]
            log.exception("package validation failed with an exception")
            results = [AxisError()]
        return [result.refusal if isinstance(result, AxisError) else result for result in results]

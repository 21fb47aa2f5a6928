"""Inspect packages in parallel subprocesses, or in this process if none are configured.

Urgent packages have one process and some threads reserved, so that they never wait behind a
circular to every commune or many large documents.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import TracebackType
from typing import Self, TypeVar

from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader
from axis.errors import AxisError, Refusal
from axis.trust.inspection.inspect import (
    ALL_STEPS,
    PackageInspection,
    PackageStep,
)
from axis.trust.inspection.signature import InspectionOptions
from axis.workers.relay.isolation import InspectionBudget, InspectionProcessPool, inspect_group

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
        self._build_options = partial(
            InspectionOptions, limits=limits, second_opinion=second_opinion, signxml=signxml
        )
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
                for urgent, name in ((False, "inspect"), (True, "inspect-urgent"))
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

    def inspect_packages(
        self,
        bodies: Sequence[bytes],
        types: MessageTypeReader = EDXML_ONLY_READER,
        *,
        steps: Sequence[PackageStep] = ALL_STEPS,
        urgent: bool = False,
    ) -> list[PackageInspection | Refusal]:
        """Pass packages through the steps, and return a result or a refusal for each.

        Args:
            bodies: the packages.
            types: parsers for message types beyond edXML's own.
            steps: see :func:`axis.trust.inspection.inspect.run_inspection`.
            urgent: may use the process that is reserved for urgent packages.

        Raises:
            AxisError: ``examine.unavailable``: no process can be started now (fault OUTAGE).
        """
        if self._pool is not None:
            return self._pool.submit_many(bodies, types, steps=steps, urgent=urgent)
        options = self._build_options(types=types)
        results = inspect_group(bodies, steps, options)
        return [result.refusal if isinstance(result, AxisError) else result for result in results]

    def warm(self, types: MessageTypeReader) -> None:
        """Start the inspection processes, so that the first packages do not wait for them.

        Raises:
            AxisError: ``examine.unavailable``: a process cannot be started now (fault OUTAGE).
        """
        if self._pool is not None:
            self._pool.warm(types)

    def map_in_threads(
        self, work: Callable[[T], ResultT], items: Sequence[T], *, urgent: bool = False
    ) -> Iterator[ResultT]:
        """Start applying a function to each item in parallel threads, and yield the results.

        Without processes there are no threads, and each item is handled when its result is needed.
        """
        return self._threads[urgent].map(work, items) if self._threads else map(work, items)

    def close(self) -> None:
        """Stop the inspection processes and their threads."""
        if self._pool is not None:
            self._pool.close()
        for threads in self._threads.values():
            threads.shutdown()

"""Obtain the packages of a group of intake notices, and have them inspected."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Generic, TypeVar

from axis.broker.notices import IntakeNotice
from axis.envelope.package import MessageTypeReader
from axis.errors import AxisError, Refusal
from axis.services.packages.intake import store_carried_bodies
from axis.store.bodies import BodyStore
from axis.trust.inspection.files import PackageFile
from axis.trust.inspection.inspect import PackageInspection
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.isolation import UNREAD_FILE_CODE
from axis.workers.relay.stages import StageTimer

T = TypeVar("T")

#: None stands for a package that was over the size limit, and an error for one that is unreadable.
InspectionResult = PackageInspection | Refusal | AxisError | None


class DeferredCall(Generic[T]):
    """A call that is made once, by the first thread that has time for it or needs its result."""

    def __init__(self, function: Callable[[], T]) -> None:
        self._function = function
        self._outcome: Future[T] = Future()
        self._claim = threading.Lock()

    def run(self) -> None:
        """Make the call unless it has been started, and keep its result or error."""
        if self._claim.acquire(blocking=False):
            try:
                self._outcome.set_result(self._function())
            except BaseException as error:
                self._outcome.set_exception(error)

    def result(self) -> T:
        """Return the call's result, or raise its error."""
        self.run()
        return self._outcome.result()


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageContents:
    """Inspects packages that are carried in their notices or are in the body store."""

    bodies: BodyStore
    inspectors: PackageInspectors
    urgent: bool
    writer: object = None  #: unused; accepted for programs of earlier releases

    def inspect_and_store(
        self,
        notices: Sequence[IntakeNotice],
        types: MessageTypeReader,
        stages: StageTimer,
        meanwhile: Callable[[], None] = lambda: None,
    ) -> list[InspectionResult]:
        """Return a result for each notice, once all packages are durable in the body store.

        While another process inspects the packages, this thread stores them and calls
        ``meanwhile``. After a crash, the notices are redelivered and their packages stored again.

        Raises:
            AxisError: the carried packages cannot be stored, or nothing can be inspected now.
        """
        storing = DeferredCall(lambda: self._store(notices, stages))

        def use_waiting_time() -> None:
            storing.run()
            meanwhile()

        try:
            return self._inspect(notices, types, stages, meanwhile=use_waiting_time)
        finally:
            storing.result()  # also after an error, because a package that is set aside is needed

    def read(self, notice: IntakeNotice) -> bytes:
        """Return a package's bytes."""
        return notice.content or self.bodies.read(bytes.fromhex(notice.digest))

    def _store(self, notices: Sequence[IntakeNotice], stages: StageTimer) -> None:
        with stages.stage("read"):
            store_carried_bodies(self.bodies, notices)

    def _inspect(
        self,
        notices: Sequence[IntakeNotice],
        types: MessageTypeReader,
        stages: StageTimer,
        *,
        by_file: bool = True,
        meanwhile: Callable[[], None] = lambda: None,
    ) -> list[InspectionResult]:
        with stages.stage("read"):
            found = self._locate(notices, by_file=by_file and self.inspectors.reads_files)
        readable = [each for each in found if isinstance(each, bytes | PackageFile)]
        with stages.stage("examine"):
            inspected = iter(
                self.inspectors.inspect_packages(
                    readable, types, urgent=self.urgent, meanwhile=meanwhile
                )
            )
        results: list[InspectionResult] = []
        for notice, each in zip(notices, found, strict=True):
            result = next(inspected) if isinstance(each, bytes | PackageFile) else each
            if by_file and isinstance(result, Refusal) and result.code == UNREAD_FILE_CODE:
                # The body store tells a damaged file from a missing one or an unmounted disk.
                (result,) = self._inspect([notice], types, stages, by_file=False)
            results.append(result)
        return results

    def _locate(
        self, notices: Sequence[IntakeNotice], *, by_file: bool
    ) -> list[bytes | PackageFile | AxisError | None]:
        found: list[bytes | PackageFile | AxisError | None] = []
        unread: dict[int, bytes] = {}
        for index, notice in enumerate(notices):
            found.append(notice.content)
            if notice.stored and notice.content is None:
                digest = bytes.fromhex(notice.digest)
                if by_file and notice.checksum and (path := self.bodies.get_local_path(digest)):
                    found[index] = PackageFile(str(path), notice.size_bytes, notice.checksum)
                else:
                    unread[index] = digest
        for index, body in zip(unread, self.bodies.read_each(list(unread.values())), strict=True):
            found[index] = body
        return found

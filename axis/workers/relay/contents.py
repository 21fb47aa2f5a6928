"""Obtain the packages of a group of intake notices, and have them inspected."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import Executor, Future, wait
from dataclasses import dataclass
from typing import Final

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

#: None stands for a package that was over the size limit, and an error for one that is unreadable.
InspectionResult = PackageInspection | Refusal | AxisError | None

#: How long an open transaction waits for its packages to be stored. It holds locks meanwhile.
MAX_COMMIT_DELAY_S: Final = 0.25


class PendingWrites:
    """Writes of carried packages that continue while their batch is recorded."""

    def __init__(self) -> None:
        self._writes: list[Future[None]] = []

    def add(self, write: Future[None]) -> None:
        """Add a write that has been started."""
        self._writes.append(write)

    def require_stored(self) -> None:
        """Wait briefly for the writes, and raise an error unless all packages are durable.

        Raises:
            TimeoutError: the body store is slow; the writes continue.
            AxisError: a package cannot be stored.
        """
        wait(self._writes, timeout=MAX_COMMIT_DELAY_S)
        for write in self._writes:
            write.result(timeout=0)

    def wait_until_done(self) -> bool:
        """Wait for the writes, however long they take, and return whether all succeeded."""
        return all(write.exception() is None for write in wait(self._writes).done)


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageContents:
    """Inspects packages that are carried in their notices or are in the body store."""

    bodies: BodyStore
    inspectors: PackageInspectors
    writer: Executor  #: stores carried packages and checks reference data during an inspection
    urgent: bool

    def inspect_and_store(
        self,
        notices: Sequence[IntakeNotice],
        types: MessageTypeReader,
        stages: StageTimer,
        writes: PendingWrites | None = None,
    ) -> list[InspectionResult]:
        """Return a result for each notice, once all packages are durable in the body store.

        If ``writes`` is given, the results are returned earlier, and the caller must wait for the
        writes. After a crash, the notices are redelivered and their packages are stored again.

        Raises:
            AxisError: the carried packages cannot be stored, or nothing can be inspected now.
        """
        if all(notice.content is None for notice in notices):
            return self._inspect(notices, types, stages)
        storing = self.writer.submit(self._store, notices, stages)
        if writes is not None:
            writes.add(storing)
            return self._inspect(notices, types, stages)
        try:
            return self._inspect(notices, types, stages)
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
    ) -> list[InspectionResult]:
        with stages.stage("read"):
            found = self._locate(notices, by_file=by_file and self.inspectors.reads_files)
        readable = [each for each in found if isinstance(each, bytes | PackageFile)]
        with stages.stage("examine"):
            inspected = iter(self.inspectors.inspect_packages(readable, types, urgent=self.urgent))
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

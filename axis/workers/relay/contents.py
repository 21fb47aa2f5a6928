"""Store the packages that intake notices carry, and hand packages to the inspection processes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import TypeVar

from axis.broker.notices import IntakeNotice
from axis.envelope.package import MessageTypeReader
from axis.errors import AxisError, Refusal
from axis.services.packages.intake import store_carried_bodies
from axis.store.bodies import BodyStore
from axis.store.bodies.errors import BodyStoreFullError
from axis.trust.inspection.inspect import PackageInspection, PackageStep
from axis.workers.relay.inspectors import PackageInspectors

T = TypeVar("T")

#: Maximum number of packages and of bytes that are sent to an inspection process together.
#: A group shares the time limit of one package, and is repeated one by one after a crash.
MAX_GROUP_PACKAGES = 25
MAX_GROUP_BYTES = 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageContents:
    """Access to packages that are carried in their notices or are in the body store."""

    bodies: BodyStore
    inspectors: PackageInspectors
    urgent: bool
    writer: object = None  #: unused; accepted for programs of earlier releases

    def store(self, notices: Sequence[IntakeNotice]) -> list[Exception | None]:
        """Make the carried packages durable, and return the error for each notice, or None."""

        def store_all(group: Sequence[IntakeNotice]) -> list[AxisError | None]:
            try:
                store_carried_bodies(self.bodies, group)
            except BodyStoreFullError as error:  # it would fail again for each of them
                return [error] * len(group)
            return [None] * len(group)

        return _attribute_errors(store_all, notices)

    def read(self, notice: IntakeNotice) -> bytes:
        """Return a package's bytes."""
        return notice.content or self.bodies.read(bytes.fromhex(notice.digest))

    def inspect(
        self, notices: Sequence[IntakeNotice], types: MessageTypeReader, *steps: PackageStep
    ) -> list[PackageInspection | Refusal | Exception]:
        """Pass packages through the steps in one inspection process.

        The result is an exception if the package cannot be read, or cannot be inspected now.
        """

        def inspect_all(
            group: Sequence[IntakeNotice],
        ) -> list[PackageInspection | Refusal | AxisError]:
            bodies = self._read_group(group)
            readable = [body for body in bodies if isinstance(body, bytes)]
            results = iter(
                self.inspectors.inspect_packages(readable, types, steps=steps, urgent=self.urgent)
            )
            return [next(results) if isinstance(body, bytes) else body for body in bodies]

        return _attribute_errors(inspect_all, notices)

    def _read_group(self, notices: Sequence[IntakeNotice]) -> list[bytes | AxisError]:
        # S3 serves a group in parallel, so that its latencies and timeouts do not add up.
        digests = [bytes.fromhex(notice.digest) for notice in notices if not notice.content]
        stored = iter(self.bodies.read_each(digests))
        return [notice.content or next(stored) for notice in notices]


def _attribute_errors(
    work: Callable[[Sequence[IntakeNotice]], Sequence[T]], notices: Sequence[IntakeNotice]
) -> list[T | Exception]:
    """Do work on notices together, or one by one if that fails, so that an error hits only one."""
    try:
        return list(work(notices))
    except Exception as error:
        if len(notices) == 1:
            return [error]
    return [_attribute_errors(work, [notice])[0] for notice in notices]


def group_notices(notices: Sequence[IntakeNotice]) -> Iterator[list[IntakeNotice]]:
    """Yield the notices in their order, in groups that go to an inspection process together.

    Groups gain over 20 % in ``axis bench http`` and ``relay``, because the processes switch less.
    """
    group: list[IntakeNotice] = []
    size = 0
    for notice in notices:
        # A package that was too large to be stored is never inspected, so it stands alone.
        more = notice.size_bytes if notice.stored else MAX_GROUP_BYTES + 1
        if group and (len(group) == MAX_GROUP_PACKAGES or size + more > MAX_GROUP_BYTES):
            yield group
            group, size = [], 0
        group.append(notice)
        size += more
    if group:
        yield group

"""Hold the model's state of two axis instances, one clock and an undoable history."""

from __future__ import annotations

import random
import tempfile
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from hashlib import sha256
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self, TypeVar
from uuid import UUID

from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.broker import Broker
from adapters.tools.chaos.model.country import (
    BEGIN,
    CITY,
    HOME,
    NATION,
    PROVINCE,
    TOWN,
    Axis,
    build_axes,
)
from adapters.tools.chaos.model.fault_injection import FaultInjector
from adapters.tools.chaos.model.link import OtherAxis
from adapters.tools.chaos.model.loop import SimulatedLoop
from adapters.tools.chaos.model.packages import GROUP, SignedPackage, SignedPackages
from adapters.tools.chaos.model.records import Records, read
from axis.broker.notices import IntakeNotice
from axis.delivery.ids import package_id_of
from axis.delivery.lanes import Lane
from axis.errors import AxisError, Refusal
from axis.services.packages.urgency import PriorityScanner
from axis.services.packages.validation import Reference
from axis.trust.inspection.inspect import Inspection

T = TypeVar("T")

#: The system with a webhook, whose queue the webhook sender consumes.
ENDPOINT: Final = HOME[TOWN][1]
#: Time between two events.
STEP: Final = timedelta(minutes=1)
LARGEST: Final = 64 * 1024 * 1024

Given = tuple[str, UUID, str]  #: axis, delivery, system that has fetched it


@dataclass(frozen=True, slots=True, kw_only=True)
class Situation:
    """The immutable state of the model outside the databases."""

    now: datetime = BEGIN
    directory_changes: tuple[
        tuple[str, datetime], ...
    ] = ()  #: name and time of each change, in order
    successors: Mapping[str, str]  #: merged office → its successor
    divided: frozenset[str] = frozenset()  #: offices that were split
    intake: tuple[
        tuple[str, datetime], ...
    ] = ()  #: packages that wait for the relay: name, time of submission
    given: frozenset[Given] = frozenset()
    queued: frozenset[tuple[str, UUID]] = frozenset()  #: notices in queues: system, delivery
    available: Mapping[UUID, datetime]  #: delivery → since when it could be fetched
    package_bytes: int = LARGEST  #: size of the largest package that the other axis accepts
    is_clock_right: bool = True  #: the clocks were never wrong
    is_lost: bool = False  #: a proxy answers instead of the other axis


class World:
    """An in-memory simulation of two linked axis instances, used as a context manager."""

    def __init__(self) -> None:
        """Create both simulated axis instances."""
        self._folder = tempfile.TemporaryDirectory(prefix="axis-model-")
        self._loop = SimulatedLoop()
        self.injector = FaultInjector()
        self._country = build_axes(Path(self._folder.name), self.injector)
        self.axes = self._country.axes
        self.brokers = {name: Broker(self.injector) for name in self.axes}
        self.packages = SignedPackages(self._country)
        self.skew = timedelta(0)  #: current clock error
        self.situation = Situation(successors={}, available={})
        self._examined: dict[bytes, Inspection | Refusal] = {}
        self._references: dict[tuple[str, object], Reference] = {}
        self._read: dict[str, tuple[int, Records]] = {}
        self._saved: list[tuple[Situation, Mapping[str, Records]]] = []
        offices.set_members(self.home, GROUP, [CITY, TOWN], now=BEGIN)
        product.note_scheduler(self.home, now=BEGIN)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        self._loop.close()
        for axis in self.axes.values():
            axis.database.close()
        self._folder.cleanup()

    # --- time and undoing ---

    @property
    def home(self) -> Axis:
        """The national axis, to which the ministry is connected."""
        return self.axes[NATION]

    @property
    def now(self) -> datetime:
        """The time that the processes see, including the clock error."""
        return self.situation.now + self.skew

    def change(self, **words: Any) -> None:
        """Replace fields of the simulation state."""
        self.situation = replace(self.situation, **words)

    def pass_time(self, span: timedelta = STEP) -> None:
        """Advance the clock."""
        self.change(now=self.situation.now + span)

    def mark(self) -> None:
        """Save the current state for :meth:`undo`."""
        random.seed(0)  # retry delays are random, and must be the same in a replay
        self._saved.append((self.situation, {name: self.records(name) for name in self.axes}))
        for axis in self.axes.values():
            axis.database.mark()

    def undo(self) -> None:
        """Restore the most recently saved state."""
        self.situation, records = self._saved.pop()
        for name, axis in self.axes.items():
            axis.database.undo()
            self._read[name] = axis.database.changes, records[name]

    def records(self, axis: str = NATION) -> Records:
        """Return a snapshot of an axis's records, cached until its database changes."""
        changes = self.axes[axis].database.changes
        known = self._read.get(axis)
        if known is None or known[0] != changes:
            with self.injector.paused():
                known = changes, read(self.axes[axis])
            self._read[axis] = known
        return known[1]

    def state(self) -> object:
        """Return a key that is equal for states with the same future behaviour."""
        situation = self.situation
        return (
            tuple(name for name, _ in situation.directory_changes),
            tuple(name for name, _ in situation.intake),
            situation.given,
            situation.queued,
            situation.package_bytes,
            situation.is_lost,
            (situation.now - BEGIN).days,
            tuple(self.records(name).state() for name in self.axes),
        )

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine of the product to its end."""
        return self._loop.run_until_complete(work)

    # --- the relay ---

    def submit(self, package: SignedPackage) -> None:
        """Add a package to the simulated intake queue."""
        self.change(intake=(*self.situation.intake, (package.name, self.now)))

    def relay(self) -> list[UUID]:
        """Validate all pending packages in one batch per lane, express first.

        Returns:
            ids of the packages that the ministry's axis validated.
        """
        waiting = [(self.packages[name], at) for name, at in self.situation.intake]
        self.change(intake=())
        validated: list[UUID] = []
        for name in self.axes:
            for lane in (Lane.EXPRESS, Lane.NORMAL):
                batch = [
                    _notice(package.system, package.digest, len(package.body), at)
                    for package, at in waiting
                    if package.axis == name and _lane(package.body) is lane
                ]
                if batch:
                    self.judge(name, batch)
                    validated += [notice.package_id for notice in batch if name == NATION]
        return validated

    def tell(self) -> None:
        """Republish notices to empty queues, and keep those for the webhook sender."""
        broker = self.brokers[NATION]
        product.tell_queues(self.home, broker, self.run, now=self.now)
        notified = {(ENDPOINT, delivery_id) for _, delivery_id in product.notices_for(broker, ENDPOINT)}
        self.change(queued=self.situation.queued | notified)
        broker.lose_everything()

    def told_endpoint(self) -> list[UUID]:
        """Remove and return the delivery ids in the webhook sender's queue."""
        delivery_ids = sorted(
            delivery_id for system, delivery_id in self.situation.queued if system == ENDPOINT
        )
        self.change(queued=frozenset())
        return delivery_ids

    def judge(self, name: str, batch: Sequence[IntakeNotice]) -> None:
        """Validate and record a batch of packages with the relay of an axis."""
        axis = self.axes[name]
        committed = product.relay(
            axis,
            [(notice, self._examine(axis, notice)) for notice in batch],
            self.reference(name),
            now=self.now,
        )
        product.offered(axis, committed, now=self.now)
        notified = {(system, notice.delivery_id) for system, notice in committed.deliveries}
        self.change(queued=self.situation.queued | notified)

    def _examine(self, axis: Axis, notice: IntakeNotice) -> Inspection | Refusal:
        digest = bytes.fromhex(notice.digest)
        if digest not in self._examined:
            self._examined[digest] = product.examine(axis.bodies.read(digest))
        return self._examined[digest]

    def reference(self, name: str = NATION) -> Reference:
        """Return the current directory, certificates and types for the relay of an axis."""
        key = name, self.situation.directory_changes
        if key not in self._references:
            self._references[key] = product.references_of(self.axes[name]).current()
        return self._references[key]

    # --- the directory ---

    def enact(self, name: str, act: Callable[[Axis], None], *, axis: str = NATION) -> None:
        """Apply a directory change to an axis and record it under ``name``."""
        act(self.axes[axis])
        self.change(directory_changes=(*self.situation.directory_changes, (name, self.now)))

    # --- the link ---

    def link(self) -> None:
        """Run the peer link in both directions to forward packages and poll their states."""
        self._link(NATION, PROVINCE)
        self._link(PROVINCE, NATION)

    def _link(self, here: str, there: str) -> None:
        def take(body: bytes, relayed: str | None) -> UUID:
            digest = sha256(body).digest()
            arrived = self.now + timedelta(seconds=self._loop.time() - began)
            notice = _notice(here, digest, len(body), arrived, relayed=relayed)
            try:
                self.judge(there, [notice])
            except Exception as error:
                failures.append(error)
                raise
            return notice.package_id

        began = self._loop.time()
        failures: list[Exception] = []
        is_far = there == PROVINCE
        client = OtherAxis(
            take,
            lambda: self.records(there),
            self.axes[there].sealer.entry_id,
            origin="model/2026",
            package_bytes=self.situation.package_bytes if is_far else LARGEST,
            is_lost=self.situation.is_lost and is_far,
        )
        with suppress(AxisError):  # the link is down or was refused; it records that and retries
            product.link_round(self.axes[here], client, self.run, now=self.now)
        for error in failures:
            if not isinstance(error, AxisError):
                raise error  # a bug in the relay of the other axis, which the link does not show


def _lane(body: bytes) -> Lane:
    scanner = PriorityScanner()
    scanner.feed(body)
    return scanner.lane


def _notice(
    system: str, digest: bytes, size_bytes: int, at: datetime, relayed: str | None = None
) -> IntakeNotice:
    return IntakeNotice(
        package_id=package_id_of(system, digest),
        system_id=system,
        digest=digest.hex(),
        size_bytes=size_bytes,
        door="model",
        received_at=at,
        relayed=relayed,
    )

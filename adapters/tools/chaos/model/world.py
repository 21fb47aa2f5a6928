"""Hold the model's state of two axis instances, one clock and an undoable history."""

from __future__ import annotations

import random
import tempfile
from collections.abc import Callable, Container, Coroutine, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from hashlib import sha256
from pathlib import Path
from types import TracebackType
from typing import Any, Final, NamedTuple, Self, TypeVar
from uuid import UUID

from msgspec import structs

from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.broker import InMemoryBroker
from adapters.tools.chaos.model.country import (
    CITY_CODE,
    NATIONAL_AXIS,
    PROVINCIAL_AXIS,
    START_TIME,
    SYSTEM_BY_OFFICE,
    TOWN_CODE,
    SimulatedAxis,
    build_simulated_country,
)
from adapters.tools.chaos.model.diary import Diary, DiaryAct, DiaryEntry
from adapters.tools.chaos.model.fault_injection import FaultInjector, SimulatedCrash
from adapters.tools.chaos.model.link import SimulatedPeerClient
from adapters.tools.chaos.model.loop import SimulatedLoop
from adapters.tools.chaos.model.packages import GROUP_ADDRESS, ModelPackage, ModelPackageCache
from adapters.tools.chaos.model.records import DatabaseSnapshot, read_snapshot
from axis.broker.notices import IntakeNotice
from axis.delivery.admission.context import ReferenceData
from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.values import Delivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.errors import AxisError, FaultCategory, Refusal
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.packages.peer_headers import parse_peer_headers
from axis.services.packages.urgency import PriorityScanner
from axis.trust.inspection.inspect import PackageInspection

T = TypeVar("T")

#: The system with a webhook, whose queue the webhook sender consumes.
WEBHOOK_SYSTEM: Final = SYSTEM_BY_OFFICE[TOWN_CODE][1]
#: Time between two events.
EVENT_INTERVAL: Final = timedelta(minutes=1)
MAX_PACKAGE_BYTES: Final = 64 * 1024 * 1024
_SERVER_FAULTS: Final = frozenset({FaultCategory.OUTAGE, FaultCategory.AXIS})


class OpenSubmission(NamedTuple):
    """A submission whose result is not in the diary yet."""

    package: str
    at: datetime
    is_clock_right: bool
    is_certain: bool = True  #: no fault can have lost or delayed it


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulationState:
    """The part of the simulation state that is not stored in the databases.

    Instances are immutable.
    """

    now: datetime = START_TIME
    directory_changes: tuple[
        tuple[str, datetime], ...
    ] = ()  #: name and time of each change, in order
    merger_version: int | None = None  #: the directory version that a merger in force created
    schedulers: Mapping[str, DeliveryScheduler]  #: by axis; a round runs on a copy
    intake: tuple[
        tuple[str, datetime], ...
    ] = ()  #: packages that wait for the relay: name, time of submission
    queued: frozenset[tuple[str, UUID]] = frozenset()  #: notices in queues: system, delivery
    package_bytes: int = (
        MAX_PACKAGE_BYTES  #: size of the largest package that the other axis accepts
    )
    blocked: frozenset[str] = frozenset()  #: the packages whose attachments are blocked
    is_clock_right: bool = True  #: the clocks were never wrong
    is_fault_free: bool = True  #: no fault has happened
    is_lost: bool = False  #: a proxy answers instead of the other axis
    has_upload: bool = False  #: the detached attachment was uploaded since the last purge
    diary: Diary = Diary()  # noqa: RUF009  it is immutable
    submissions: tuple[OpenSubmission, ...] = ()
    #: the deliveries that systems have downloaded, but neither confirmed nor refused, with the axis
    downloads: tuple[tuple[str, Delivery], ...] = ()


class ModelSimulation:
    """An in-memory simulation of two linked installations.

    Use it as a context manager.
    """

    def __init__(self) -> None:
        """Create both simulated installations."""
        self._folder = tempfile.TemporaryDirectory(prefix="axis-model-")
        self._loop = SimulatedLoop()
        self.injector = FaultInjector()
        self._country = build_simulated_country(Path(self._folder.name), self.injector)
        self.axes = self._country.axes
        self.brokers = {name: InMemoryBroker(self.injector) for name in self.axes}
        self.packages = ModelPackageCache(self._country)
        self.skew = timedelta(0)  #: current clock error
        self.situation = SimulationState(schedulers=self._create_schedulers())
        self._examined: dict[bytes, PackageInspection | Refusal] = {}
        self._references: dict[tuple[str, object], ReferenceData] = {}
        self._read: dict[str, tuple[int, DatabaseSnapshot]] = {}
        self._saved: list[tuple[SimulationState, Mapping[str, DatabaseSnapshot]]] = []
        offices.set_group_members(self.home, GROUP_ADDRESS, [CITY_CODE, TOWN_CODE], now=START_TIME)
        self.note(DiaryAct.REGROUPED, to=(CITY_CODE, TOWN_CODE))
        for name in self.axes:
            self.run_scheduler(name, now=START_TIME)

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
    def home(self) -> SimulatedAxis:
        """The simulated national installation, which serves the ministry."""
        return self.axes[NATIONAL_AXIS]

    @property
    def now(self) -> datetime:
        """The current simulated time, including any clock skew."""
        return self.situation.now + self.skew

    def update_state(self, **words: Any) -> None:
        """Replace fields of the simulation state."""
        self.situation = replace(self.situation, **words)

    def advance_time(self, span: timedelta = EVENT_INTERVAL) -> None:
        """Advance the clock."""
        self.update_state(now=self.situation.now + span)

    def create_savepoint(self) -> None:
        """Save the current state for :meth:`undo`."""
        random.seed(0)  # retry delays are random, and must be the same in a replay
        records = {name: self.get_records(name) for name in self.axes}
        self._saved.append((self.situation, records))
        for axis in self.axes.values():
            axis.database.create_savepoint()

    def undo(self) -> None:
        """Restore the most recently saved state."""
        self.situation, records = self._saved.pop()
        for name, axis in self.axes.items():
            axis.database.undo()
            self._read[name] = axis.database.changes, records[name]

    def get_records(self, axis: str = NATIONAL_AXIS) -> DatabaseSnapshot:
        """Return a snapshot of an installation's database records.

        The snapshot is cached until the database changes.
        """
        changes = self.axes[axis].database.changes
        known = self._read.get(axis)
        if known is None or known[0] != changes:
            with self.injector.pause_injection():
                known = changes, read_snapshot(self.axes[axis])
            self._read[axis] = known
        return known[1]

    def get_state_key(self) -> object:
        """Return a key for detecting equivalent simulation states.

        States with equal keys have the same future behaviour.
        """
        situation = self.situation
        return (
            tuple(name for name, _ in situation.directory_changes),
            tuple(name for name, _ in situation.intake),
            situation.has_upload,
            situation.diary.get_state_key(),
            situation.queued,
            situation.package_bytes,
            situation.is_lost,
            situation.blocked,
            (situation.now - START_TIME).days,
            tuple(self.get_records(name).get_state_key() for name in self.axes),
        )

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine to completion on the simulated event loop."""
        return self._loop.run_until_complete(work)

    def recover_from_crash(self) -> None:
        """Discard what a crashed process had not committed, and the memory of the schedulers."""
        for axis in self.axes.values():
            axis.database.rollback_open_transaction()
        self.update_state(schedulers=self._create_schedulers())

    # --- the diary ---

    def note(self, act: DiaryAct, **facts: Any) -> None:
        """Append an entry to the diary."""
        facts.setdefault("is_clock_right", not self.skew)
        entry = DiaryEntry(act=act, at=self.situation.now, **facts)
        self.update_state(diary=Diary((*self.situation.diary.entries, entry)))

    def note_delivery(self, act: DiaryAct, axis: str, delivery: Delivery, **facts: Any) -> None:
        """Append an entry about a delivery to the diary."""
        office = self.axes[axis].offices[delivery.office_id]
        self.note(
            act,
            package=self.packages.names[delivery.package_id],
            office=office,
            system=delivery.system_id,
            **facts,
        )

    def note_verdicts(self, *, has_failed: bool) -> None:
        """Note the verdicts that the senders can read after an event.

        A resubmission has no verdict of its own, so a fault makes its effect uncertain.
        """

        def is_ambiguous(sent: OpenSubmission) -> bool:
            package = self.packages[sent.package]
            stored = self.get_records(package.axis).packages.get(package.id)
            return bool(stored and stored.refusal and stored.refusal.code == "change.ambiguous")

        left = []
        # A change also matches the documents that follow it in its batch.
        for sent in sorted(self.situation.submissions, key=is_ambiguous):
            package, is_certain = self.packages[sent.package], sent.is_certain and not has_failed
            stored = self.get_records(package.axis).packages.get(package.id)
            is_first = not self.situation.diary.select(DiaryAct.SENT, packages={package.name})
            facts = {
                "package": package.name,
                "is_clock_right": sent.is_clock_right and not self.skew,
            }
            if stored and stored.accepted and is_first:
                self.note(DiaryAct.SENT, arrived_at=stored.received_at, **facts)
                continue
            if stored and stored.accepted:
                self.note(DiaryAct.SENT, arrived_at=sent.at, is_certain=is_certain, **facts)
            elif stored and stored.refusal and is_certain:
                self.note(DiaryAct.REJECTED, error=stored.refusal.code, **facts)
            if self.is_relay_busy():
                left.append(sent._replace(is_certain=is_certain))
        self.update_state(submissions=tuple(left))

    # --- the schedulers ---

    def run_scheduler(self, name: str, *, now: datetime) -> None:
        """Run one round of an axis's scheduler, which remembers its earlier rounds."""
        scheduler = replace(self.situation.schedulers[name], clock=lambda: now)
        self.update_state(schedulers={**self.situation.schedulers, name: scheduler})
        scheduler.run_round()

    def run_schedulers(self) -> None:
        """Run a scheduler round on each axis that has deliveries, without a gap before it."""
        for name, axis in self.axes.items():
            if name == NATIONAL_AXIS or self.get_records(name).deliveries:
                with self.injector.pause_injection():
                    product.record_scheduler_round(axis, now=self.now)
                self.run_scheduler(name, now=self.now)

    def _create_schedulers(self) -> Mapping[str, DeliveryScheduler]:
        return {name: product.create_scheduler(axis) for name, axis in self.axes.items()}

    # --- the relay ---

    def submit(self, package: ModelPackage) -> None:
        """Add a package to the simulated intake queue."""
        self.update_state(intake=(*self.situation.intake, (package.name, self.now)))
        self.open_submission(package)

    def open_submission(self, package: ModelPackage) -> None:
        """Remember a submission until :meth:`note_verdicts` finds its result."""
        sent = OpenSubmission(package.name, self.now, is_clock_right=not self.skew)
        self.update_state(submissions=(*self.situation.submissions, sent))

    def is_relay_busy(self) -> bool:
        """Return whether any package waits for validation."""
        return bool(self.situation.intake)

    def run_relay(self) -> None:
        """Validate all pending packages in batches, starting with the express ones."""
        waiting = [(self.packages[name], at) for name, at in self.situation.intake]
        self.update_state(intake=())
        for name in self.axes:
            for lane in (PriorityLane.EXPRESS, PriorityLane.NORMAL):
                batch = [
                    _build_intake_notice(package.system, package.digest, len(package.body), at)
                    for package, at in waiting
                    if package.axis == name and _detect_lane(package.body) is lane
                ]
                if batch:
                    self.validate_batch(name, batch)

    def republish_notices(self) -> None:
        """Republish delivery notices as if all queues were empty.

        Only the notices for the webhook sender are kept.
        """
        broker = self.brokers[NATIONAL_AXIS]
        product.republish_notices(self.home, broker, self.run, now=self.now)
        notified = {
            (WEBHOOK_SYSTEM, delivery_id)
            for _, delivery_id in product.consume_notices(broker, WEBHOOK_SYSTEM)
        }
        self.update_state(queued=self.situation.queued | notified)
        broker.drop_all_messages()

    def consume_webhook_notices(self) -> list[UUID]:
        """Remove and return the delivery ids in the webhook sender's queue."""
        delivery_ids = sorted(
            delivery_id for system, delivery_id in self.situation.queued if system == WEBHOOK_SYSTEM
        )
        self.update_state(queued=frozenset())
        return delivery_ids

    def validate_batch(self, name: str, batch: Sequence[IntakeNotice]) -> None:
        """Validate and record a batch of packages in the named installation."""
        axis = self.axes[name]
        committed = product.relay_batch(
            axis,
            [(notice, self._inspect(axis, notice)) for notice in batch],
            self.get_reference_data(name),
            now=self.now,
        )
        product.record_offered(axis, committed, now=self.now)
        notified = {(system, notice.delivery_id) for system, notice in committed.deliveries}
        self.update_state(queued=self.situation.queued | notified)

    def _inspect(self, axis: SimulatedAxis, notice: IntakeNotice) -> PackageInspection | Refusal:
        digest = bytes.fromhex(notice.digest)
        if digest not in self._examined:
            reference = self.get_reference_data(axis.name)
            self._examined[digest] = product.inspect_body(axis.bodies.read(digest), reference)
        return self._examined[digest]

    def get_reference_data(self, name: str = NATIONAL_AXIS) -> ReferenceData:
        """Return an installation's current directory, certificates and message types."""
        key = name, (self.situation.directory_changes, self.situation.blocked)
        if key not in self._references:
            self._references[key] = product.create_reference_source(self.axes[name]).get_current()
        return self._references[key]

    # --- the recipients' systems ---

    def list_deliveries(
        self, axis: str, system: str, states: Container[DeliveryState]
    ) -> list[Delivery]:
        """Return a system's deliveries that are in the given states."""
        deliveries = self.get_records(axis).deliveries.values()
        return [d for d in deliveries if d.system_id == system and d.state in states]

    def list_unfetched(self, axis: str, system: str) -> list[Delivery]:
        """Return the deliveries in a system's mailbox that it has not fetched."""
        return self.list_deliveries(axis, system, {DeliveryState.ROUTED, DeliveryState.OFFERED})

    def list_unconfirmed(self, axis: str, system: str) -> list[Delivery]:
        """Return the deliveries that a system has downloaded but neither confirmed nor refused."""
        return [d for at, d in self.situation.downloads if (at, d.system_id) == (axis, system)]

    def can_download(self, axis: str, system: str) -> bool:
        """Return whether a system lacks an item of its mailbox, also after a failed download."""
        fetched = {d.id for d in self.list_deliveries(axis, system, {DeliveryState.FETCHED})}
        lost = fetched - {delivery.id for delivery in self.list_unconfirmed(axis, system)}
        return bool(lost or self.list_unfetched(axis, system))

    def fetch_all(self, axis: str, system: str) -> None:
        """Download what a system's mailbox lists and the system lacks, in the listed order."""
        downloaded = {delivery.id for delivery in self.list_unconfirmed(axis, system)}
        for delivery in product.list_mailbox(self.axes[axis], system):
            if delivery.state is not DeliveryState.FETCHED or delivery.id not in downloaded:
                self._take_step(DiaryAct.FETCHED, axis, delivery, product.fetch_delivery)

    def confirm_all(self, axis: str, system: str) -> None:
        """Confirm a system's downloads, no matter how much time has passed."""
        for delivery in self.list_unconfirmed(axis, system):
            self._take_step(DiaryAct.STORED, axis, delivery, product.confirm_delivery)

    def refuse_all(self, axis: str, system: str) -> None:
        """Try to refuse each delivery in a system's mailbox."""
        for delivery in product.list_mailbox(self.axes[axis], system):
            self._take_step(DiaryAct.REFUSED, axis, delivery, product.refuse_delivery)

    def _take_step(
        self, act: DiaryAct, axis: str, delivery: Delivery, call: Callable[..., object]
    ) -> None:
        """Make a system's request about a delivery, and note the result that the system sees."""
        others = tuple(
            (at, d)
            for at, d in self.situation.downloads
            if (at, d.id, d.system_id) != (axis, delivery.id, delivery.system_id)
        )
        try:
            call(self.axes[axis], delivery.id, delivery.system_id, self.now)
        except (AxisError, SimulatedCrash) as error:
            if isinstance(error, SimulatedCrash) or error.fault in _SERVER_FAULTS:
                self.axes[axis].database.rollback_open_transaction()
                self.note_delivery(act, axis, delivery, is_certain=False)
                raise
            if act is DiaryAct.STORED:
                self.note_delivery(DiaryAct.NOT_CONFIRMED, axis, delivery)
                self.update_state(downloads=others)
            return
        self.note_delivery(act, axis, delivery)
        self.update_state(
            downloads=(*others, (axis, delivery)) if act is DiaryAct.FETCHED else others
        )

    # --- the directory ---

    def apply_directory_change(
        self, name: str, act: Callable[[SimulatedAxis], None], *, axis: str = NATIONAL_AXIS
    ) -> None:
        """Apply a named directory change to an installation and record it."""
        act(self.axes[axis])
        self.update_state(directory_changes=(*self.situation.directory_changes, (name, self.now)))

    # --- the link ---

    def run_peer_links(self) -> None:
        """Synchronise the two peers in both directions.

        Each peer forwards its packages and polls their states.
        """
        self._run_peer_link(NATIONAL_AXIS, PROVINCIAL_AXIS)
        self._run_peer_link(PROVINCIAL_AXIS, NATIONAL_AXIS)

    def _run_peer_link(self, here: str, there: str) -> None:
        def take(body: bytes, headers: Mapping[str, str]) -> UUID:
            digest = sha256(body).digest()
            arrived = self.now + timedelta(seconds=self._loop.time() - began)
            notice = structs.replace(
                _build_intake_notice(here, digest, len(body), arrived),
                relayed=headers.get("Axis-Relayed"),
                **parse_peer_headers({k.lower(): v for k, v in headers.items()}.get)._asdict(),
            )
            try:
                self.validate_batch(there, [notice])
            except Exception as error:
                failures.append(error)
                raise
            return notice.package_id

        began = self._loop.time()
        failures: list[Exception] = []
        is_far = there == PROVINCIAL_AXIS
        client = SimulatedPeerClient(
            take,
            lambda: self.get_records(there),
            self.axes[there].sealer.entry_id,
            origin="model/2026",
            package_bytes=self.situation.package_bytes if is_far else MAX_PACKAGE_BYTES,
            is_lost=self.situation.is_lost and is_far,
        )
        with suppress(AxisError):  # the link is down or was refused; it records that and retries
            product.run_link_round(self.axes[here], client, self.run, now=self.now)
        for error in failures:
            if not isinstance(error, AxisError):
                raise error  # a bug in the relay of the other axis, which the link does not show


def _detect_lane(body: bytes) -> PriorityLane:
    scanner = PriorityScanner()
    scanner.feed(body)
    return scanner.lane


def _build_intake_notice(system: str, digest: bytes, size_bytes: int, at: datetime) -> IntakeNotice:
    return IntakeNotice(
        package_id=derive_package_id(system, digest),
        system_id=system,
        digest=digest.hex(),
        size_bytes=size_bytes,
        door="model",
        received_at=at,
    )

"""The reference's two axes, their intake queues and the link between them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from adapters.tools.chaos.model.country import (
    CITY_CODE,
    NATIONAL_AXIS,
    PROVINCIAL_AXIS,
    START_TIME,
    SYSTEM_BY_OFFICE,
    SYSTEMS_BY_AXIS,
    TOWN_CODE,
)
from adapters.tools.chaos.model.packages import LARGE_PACKAGE, MESSAGES, get_sender
from adapters.tools.chaos.model.reference.changes import list_receivers
from adapters.tools.chaos.model.reference.directory import ReferenceDirectory
from adapters.tools.chaos.model.reference.documents import (
    is_update,
    list_parts,
    list_updates,
)
from adapters.tools.chaos.model.reference.operations import run_scheduler
from adapters.tools.chaos.model.reference.ordering import finish_event
from adapters.tools.chaos.model.reference.submissions import submit
from adapters.tools.chaos.model.reference.transport import (
    FAILED,
    IN_MAILBOX,
    OfficeCopy,
    ReferenceAxis,
)
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import DocumentEnvelope, ReceiverType


def _build_axes() -> dict[str, ReferenceAxis]:
    axes = {}
    for name, peer in ((NATIONAL_AXIS, PROVINCIAL_AXIS), (PROVINCIAL_AXIS, NATIONAL_AXIS)):
        systems = {
            code: system for system, (_, codes) in SYSTEMS_BY_AXIS[name].items() for code in codes
        }
        directory = ReferenceDirectory(systems=systems, peer=peer, group=(CITY_CODE, TOWN_CODE))
        axes[name] = ReferenceAxis(directory=directory, now=START_TIME)
    return axes


@dataclass(slots=True)
class ReferenceCountry:
    """The expected state of both axes."""

    axes: dict[str, ReferenceAxis] = field(default_factory=_build_axes)
    intake: list[tuple[str, datetime]] = field(default_factory=list)
    is_proxy_answering: bool = False  #: in place of the provincial axis
    has_size_limit: bool = False  #: the provincial axis refuses the large package
    began: datetime = START_TIME  #: the start of the current event, when the link forwards

    @property
    def home(self) -> ReferenceAxis:
        """The national axis."""
        return self.axes[NATIONAL_AXIS]

    def set_time(self, now: datetime, began: datetime | None = None) -> None:
        """Set the clocks of both axes to the end of an event."""
        self.began = began or now
        for axis in self.axes.values():
            axis.now = now

    def enqueue(self, package: str) -> None:
        """Put a package into the intake queue."""
        self.intake.append((package, self.home.now))

    def run_relay(self) -> None:
        """Validate the queued packages in the order of arrival, which batches must not alter."""
        self.home.batch = {name for name, _ in self.intake}.difference(self.home.list_accepted())
        # Within a batch, the revision of a message may arrive before its predecessor.
        for package, at in sorted(
            self.intake, key=lambda e: getattr(MESSAGES[e[0]], "revision", 0)
        ):
            axis, system = SYSTEM_BY_OFFICE[get_sender(package)]
            submit(self.axes[axis], package, system, at)
        self.intake.clear()
        self.home.batch.clear()

    def run_schedulers(self) -> None:
        """Run one scheduler round on each axis."""
        for axis in self.axes.values():
            run_scheduler(axis)

    def run_link(self) -> None:
        """Forward packages and copy their states back, twice in each direction."""
        self.set_time(self.began)
        for name in (NATIONAL_AXIS, PROVINCIAL_AXIS) * 2:
            here = self.axes[name]
            there = self.axes[here.directory.peer]
            copies = here.list_system_copies(here.directory.peer, IN_MAILBOX)
            queued = [copy for copy in copies if not copy.is_forwarded]
            # A package that was sent again follows its recall.
            queued.sort(key=lambda c: any(r.copy is c and not r.is_current for r in here.requests))
            while queued:
                package = min(queued, key=lambda copy: _must_wait(here, copy, queued)).package
                self._forward(name, package, [copy for copy in queued if copy.package == package])
                queued = [copy for copy in queued if copy.package != package]
            if not (self.is_proxy_answering and name == NATIONAL_AXIS):
                for copy in copies:
                    if copy.is_forwarded:
                        _copy_state(here, there, copy)
                for copy in here.list_system_copies(here.directory.peer, {State.EXPIRED}):
                    if copy.is_forwarded:  # the office may still confirm it
                        _copy_late_confirmation(here, there, copy)
                finish_event(here)

    def _forward(self, name: str, package: str, copies: list[OfficeCopy]) -> None:
        there = self.axes[self.axes[name].directory.peer]
        is_down = name == NATIONAL_AXIS and self.is_proxy_answering
        queued = self.axes[name].list_system_copies(self.axes[name].directory.peer, IN_MAILBOX)
        unsent = [copy for copy in queued if not copy.is_forwarded]
        for copy in copies:
            if not (is_down and _must_wait(self.axes[name], copy, unsent)):
                copy.state, copy.is_fetched = State.FETCHED, True
        if is_down:
            return
        if name == NATIONAL_AXIS and self.has_size_limit and package == LARGE_PACKAGE:
            for copy in copies:
                copy.end(State.REFUSED, there.now)
            return
        at = max([there.now, *there.received_at.values()]) + there.now.resolution
        submit(there, package, name, at, [code for copy in copies for code in copy.addresses])
        for copy in copies:
            copy.is_forwarded = there.verdicts[package] is None


def _is_original(package: str) -> bool:
    return isinstance(message := MESSAGES[package], DocumentEnvelope) and not message.is_change


def _must_wait(axis: ReferenceAxis, copy: OfficeCopy, unsent: Sequence[OfficeCopy]) -> bool:
    """Return whether the peer must first accept another of the unsent copies."""
    pending = [r for r in axis.requests if r.outcome is Outcome.PENDING and r.copy in unsent]
    if any(r.change == copy.package != r.copy.package for r in pending):
        return True
    parts = list_parts(axis, copy.package) if is_update(copy.package) else [copy.package]
    earlier = [other for other in unsent if other.package in parts[: parts.index(copy.package)]]
    return _awaits_addition(axis, copy, unsent) or not all(
        _awaits_addition(axis, other, unsent) for other in earlier
    )


def _awaits_addition(axis: ReferenceAxis, copy: OfficeCopy, unsent: Sequence[OfficeCopy]) -> bool:
    """Return whether the update that proves the addition of a copy's office is still unsent."""
    pending = [r for r in axis.requests if r.outcome is Outcome.PENDING]
    return any(
        (axis.received_at[update] > axis.received_at[copy.package] or _is_original(copy.package))
        and not any(r.change == update and r.copy is copy for r in pending)
        for update in list_updates(axis, copy.package)
        if copy.addresses[0] in list_receivers(update, ReceiverType.ADDED)
        and any(other.package == update for other in unsent)
    )


def _copy_late_confirmation(here: ReferenceAxis, there: ReferenceAxis, copy: OfficeCopy) -> None:
    """Follow an expired copy until it has a final state at the peer too."""
    for remote in there.list_copies(copy.package):
        if copy.addresses[0] in remote.addresses and remote.state is State.CONFIRMED:
            copy.end(State.CONFIRMED, here.now)
        elif copy.addresses[0] in remote.addresses and remote.state in FAILED:
            copy.is_forwarded = False


def _copy_state(here: ReferenceAxis, there: ReferenceAxis, copy: OfficeCopy) -> None:
    """Give a forwarded copy the final state that it has at the peer."""
    copies = there.list_copies(copy.package)
    for remote in (other for other in copies if copy.addresses[0] in other.addresses):
        if remote.state is State.REDIRECTED:
            target = next(other for other in copies if copy.addresses[0] in other.aliases)
            moot = [
                replace(request, outcome=Outcome.MOOT)
                for request in here.requests
                if request.copy is copy and request.outcome is Outcome.PENDING
            ]
            new = here.redirect(copy, target.addresses[0])
            for request in here.requests:
                if request.copy is copy and request.outcome in {Outcome.AGREED, Outcome.REFUSED}:
                    request.copy = new
                request.office = new.office if request.copy is new else request.office
            new.status = copy.status
            here.requests[:0] = moot
            new.state, new.is_fetched, new.is_forwarded = State.FETCHED, True, True
        elif remote.state is State.RECALLED:
            here.recall(copy)
        elif remote.state in FAILED | {State.CONFIRMED}:
            copy.end(remote.state, here.now, remote.cause)

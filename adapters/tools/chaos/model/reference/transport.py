"""The reference's rules for routing, fetching, operator actions and deadlines."""

from __future__ import annotations

from collections.abc import Container, Iterable
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from adapters.tools.chaos.model.packages import DETACHED_PACKAGE, MESSAGES
from adapters.tools.chaos.model.reference.directory import ReferenceDirectory
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import DocumentEnvelope, StatusEnvelope

#: The reference does not distinguish ``offered`` from ``routed``.
IN_MAILBOX: Final = frozenset({State.ROUTED, State.FETCHED})
UNFINISHED: Final = IN_MAILBOX | {State.HELD, State.PARKED}
FAILED: Final = frozenset({State.EXPIRED, State.REFUSED, State.RECALLED, State.UNDELIVERABLE})


@dataclass(slots=True, kw_only=True, eq=False)
class OfficeCopy:
    """One office's copy of a package, shared by all addresses that lead to the office."""

    package: str
    addresses: list[str]
    office: str
    since: datetime  #: start of its time limit
    system: str | None = None
    state: State = State.HELD
    status: str | None = None
    is_fetched: bool = False
    aliases: frozenset[str] = frozenset()  #: its group, and addresses that were redirected to it
    withdrawn: frozenset[str] = frozenset()  #: addresses that were recalled after the fetch
    is_forwarded: bool = False  #: the peer has accepted it
    is_resubmission_refused: bool = False

    @property
    def is_waiting(self) -> bool:
        """Whether the office has not received the copy yet, but still can."""
        return self.state in UNFINISHED and not self.is_received

    @property
    def is_received(self) -> bool:
        """Whether the office has reported on the copy, or its system has stored it."""
        return self.is_stored or (self.status is not None and self.state is not State.RECALLED)

    @property
    def is_stored(self) -> bool:
        """Whether the office's system has fetched the copy and has not refused it."""
        return self.is_fetched and self.state not in {State.REFUSED, State.RECALLED}


@dataclass(slots=True, kw_only=True, eq=False)
class ReferenceRequest:
    """A request to the office that a copy is meant for."""

    change: str
    copy: OfficeCopy
    office: str  #: the office that must answer
    outcome: Outcome
    is_withdrawal: bool  #: a recall or removal, as opposed to an update or replacement
    is_current: bool = True  #: the copy has not been sent again since


@dataclass(slots=True, kw_only=True)
class ReferenceAxis:
    """The expected state of one axis. Packages are identified by their names in reports."""

    directory: ReferenceDirectory
    now: datetime
    verdicts: dict[str, str | None] = field(default_factory=dict)  #: error code, or None
    received_at: dict[str, datetime] = field(default_factory=dict)
    originals: dict[str, str] = field(default_factory=dict)  #: update → the package it updates
    copies: list[OfficeCopy] = field(default_factory=list)
    requests: list[ReferenceRequest] = field(default_factory=list)
    purged: set[str] = field(default_factory=set)
    batch: set[str] = field(default_factory=set)  #: the packages that are validated together
    has_upload: bool = False  #: the detached attachment is stored

    def list_accepted(self) -> list[str]:
        """Return the accepted packages in the order of their arrival."""
        accepted = (name for name, error in self.verdicts.items() if error is None)
        return sorted(accepted, key=self.received_at.__getitem__)

    def list_copies(self, *packages: str) -> list[OfficeCopy]:
        """Return the copies of the given packages."""
        return [copy for copy in self.copies if copy.package in packages]

    def list_system_copies(self, system: str, states: Container[State]) -> list[OfficeCopy]:
        """Return a system's copies that are in the given states."""
        return [copy for copy in self.copies if copy.system == system and copy.state in states]

    def is_returned(self, copy: OfficeCopy) -> bool:
        """Return whether the office has returned a copy with status 02 or 15."""
        return copy.status == "02" or any(
            request.is_withdrawal and request.is_current and request.outcome is Outcome.AGREED
            for request in self.requests
            if request.copy is copy
        )

    def is_alive(self, copy: OfficeCopy) -> bool:
        """Return whether the office has a copy or is going to receive it."""
        return copy.state in UNFINISHED | {State.CONFIRMED} and not self.is_returned(copy)

    # --- routing ---

    def deliver(
        self,
        package: str,
        address: str,
        aliases: Iterable[str] = (),
        *,
        is_routed: bool = True,
    ) -> None:
        """Send a package to an address, unless it has been sent there before.

        Without ``is_routed``, it is held until the next scheduler round.
        """
        if all(address not in copy.addresses for copy in self.list_copies(package)):
            copy = OfficeCopy(
                package=package,
                addresses=[address],
                office=address,
                since=self.now,
                aliases=frozenset(aliases),
            )
            self.copies.append(copy)
            if is_routed:
                self.route(copy)

    def reopen(self, copy: OfficeCopy, *, is_routed: bool = True) -> None:
        """Deliver a copy again. An office that still has the package can confirm it late."""
        has_package = copy.is_stored and not self.is_returned(copy)
        copy.is_fetched = (
            has_package and copy.system == self._find_system(copy) != self.directory.peer
        )
        copy.state, copy.status, copy.since = State.HELD, None, self.now
        copy.is_forwarded = copy.is_resubmission_refused = False
        copy.withdrawn = frozenset()
        self.purged.discard(copy.package)
        for request in self.requests:
            request.is_current &= request.copy is not copy
        if is_routed:
            self.route(copy)

    def route(self, copy: OfficeCopy) -> None:
        """Put an unfetched copy into its office's mailbox, unless the office has another one."""
        office, system = self._resolve(copy, copy.addresses[0]), self._find_system(copy)
        if system is not None and (copy.state is State.HELD or system != copy.system):
            copy.state, copy.since = State.ROUTED, self.now
        for request in self.requests:
            is_pending = request.outcome is Outcome.PENDING
            if request.copy is copy and request.office == copy.office and is_pending:
                request.office = office
        copy.office, copy.system = office, system
        for other in self.list_copies(copy.package):
            if other is not copy and other.office == copy.office and self.is_alive(other):
                if other.state is State.PARKED or (copy.status is not None and other.is_received):
                    continue
                other.status = other.status or copy.status
                other.addresses += copy.addresses
                other.aliases |= copy.aliases
                self.copies.remove(copy)
                for request in self.requests:
                    request.copy = other if request.copy is copy else request.copy
                return

    def recall(self, copy: OfficeCopy) -> None:
        """End a copy as recalled, together with the requests that are about it or made by it."""
        copy.state = State.RECALLED
        for request in self.requests:
            if request.copy is copy and request.outcome is Outcome.PENDING:
                request.outcome = Outcome.STOPPED if request.is_withdrawal else Outcome.MOOT
        for request in self._list_pending(copy):
            request.outcome = Outcome.MOOT

    def _list_pending(self, change: OfficeCopy) -> list[ReferenceRequest]:
        """Return the requests that a copy of a change asks its office to answer."""
        return [
            request
            for request in self.requests
            if request.change == change.package
            and self.directory.answers_for(change.office, request.office)
            and request.outcome is Outcome.PENDING
        ]

    def split(self, copy: OfficeCopy, addresses: Container[str]) -> OfficeCopy:
        """Return a copy that has only the given addresses, separating them if necessary."""
        others = [address for address in copy.addresses if address not in addresses]
        if not others:
            return copy
        part = replace(copy, addresses=[code for code in copy.addresses if code in addresses])
        copy.addresses = others
        self.copies.append(part)
        return part

    def _resolve(self, copy: OfficeCopy, address: str) -> str:
        """Return the office for an address. A change stays with an open office that it asks."""
        if self._list_pending(copy) and copy.office not in self.directory.successors:
            return copy.office
        return self._lead(copy, address)

    def _lead(self, copy: OfficeCopy, address: str) -> str:
        """Return the office to which the directory sends a package for an address."""
        is_document = isinstance(MESSAGES[copy.package], DocumentEnvelope)
        return self.directory.resolve(address, is_document=is_document)

    def _find_system(self, copy: OfficeCopy) -> str | None:
        return self.directory.systems.get(self._resolve(copy, copy.addresses[0]))

    # --- the recipients' systems ---

    def fetch(self, system: str) -> None:
        """Fetch everything in a system's mailbox."""
        for copy in self.list_system_copies(system, IN_MAILBOX):
            copy.state, copy.is_fetched = State.FETCHED, True

    def confirm(self, system: str) -> None:
        """Confirm everything that a system has fetched, however late."""
        for copy in self.copies:
            if copy.system == system and copy.is_stored:
                copy.state, copy.is_resubmission_refused = State.CONFIRMED, False

    def refuse(self, system: str) -> None:
        """Refuse everything in a system's mailbox that it has not confirmed for another office."""
        confirmed = {copy.package for copy in self.list_system_copies(system, {State.CONFIRMED})}
        for copy in self.list_system_copies(system, IN_MAILBOX):
            if copy.package not in confirmed:
                copy.state = State.REFUSED

    # --- the operator ---

    def apply_operator_action(self, act: str, system: str, to: str | None) -> None:
        """Apply an operator's action to all of a system's copies that it is valid for."""
        for copy in self.list_system_copies(system, IN_MAILBOX | {State.PARKED}):
            if act == "park":
                copy.state = State.PARKED
            elif act == "give-up":
                copy.state = State.UNDELIVERABLE
            elif act == "release" and copy.state is State.PARKED:
                copy.state = State.ROUTED if copy.is_fetched else State.HELD
                copy.since = self.now
                if not copy.is_fetched:
                    self.route(copy)
            elif act == "redirect" and to is not None and not copy.is_fetched:
                offices = {other.office for other in self.list_copies(copy.package)}
                if to not in offices:
                    self.redirect(copy, to)

    def redirect(self, copy: OfficeCopy, to: str) -> OfficeCopy:
        """Replace a copy with one for another office, which then answers in its place."""
        copy.state, copy.is_fetched = State.REDIRECTED, False
        self.deliver(copy.package, to, {*copy.addresses, *copy.aliases})
        for request in self._list_pending(copy):
            request.office = to
        new = next(other for other in self.list_copies(copy.package) if to in other.addresses)
        for request in self.requests:
            if request.copy is copy and request.outcome is Outcome.PENDING:
                request.copy = new
        return new

    # --- the scheduler ---

    def run_scheduler(self) -> None:
        """Follow the changes of the directory, and end the copies that are overdue."""
        for copy in list(self.copies):
            moved = [code for code in copy.addresses if self._lead(copy, code) != copy.office]
            if moved and moved != copy.addresses and self.is_alive(copy):
                self._undo_merger(copy, set(moved) - copy.withdrawn)
            elif copy.state in {State.HELD, State.ROUTED} and not copy.is_fetched:
                self.route(copy)
        for copy in self.copies:
            if copy.state in UNFINISHED and self.now - copy.since > _get_lifetime(copy.package):
                is_registered = copy.is_fetched and (copy.status or "") >= "03"
                copy.state = State.CONFIRMED if is_registered else State.EXPIRED

    def _undo_merger(self, copy: OfficeCopy, addresses: set[str]) -> None:
        if addresses and self.now - copy.since <= timedelta(days=60):
            part = self.split(copy, addresses)
            part.is_fetched, part.office = False, self._lead(part, part.addresses[0])
            for request in self._list_pending(copy):
                if request.copy.office == part.office:
                    request.office = part.office
            self.reopen(part)

    def purge(self) -> None:
        """Delete the content of the finished documents, and the upload unless one refers to it."""
        unfinished = {copy.package for copy in self.copies if copy.state in UNFINISHED}
        documents = {
            name: message
            for name in self.list_accepted()
            if isinstance(message := MESSAGES[name], DocumentEnvelope)
        }
        self.purged |= documents.keys() - unfinished
        self.has_upload &= DETACHED_PACKAGE in documents.keys() - self.purged


def _get_lifetime(package: str) -> timedelta:
    """Return how long the deliveries of a package may stay unconfirmed."""
    message = MESSAGES[package]
    has_priority = isinstance(message, DocumentEnvelope) and message.other_info.priority
    return timedelta(days=15 if has_priority or isinstance(message, StatusEnvelope) else 60)

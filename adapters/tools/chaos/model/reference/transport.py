"""The reference's rules for routing, fetching and redirecting copies."""

from __future__ import annotations

from collections.abc import Container, Iterable
from dataclasses import dataclass, field, replace
from datetime import datetime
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
    recalled: frozenset[str] = frozenset()  #: addresses from which its document is recalled
    is_forwarded: bool = False  #: the peer has accepted it
    is_urgent: bool = False  #: it is in the express lane
    cause: str | None = None  #: why it is parked or has failed, if the state does not say that
    ended_at: datetime | None = None
    shared_at: datetime | None = None  #: when it last took over another address
    refused_at: datetime | None = None  #: when the office last answered it with status 02

    def end(self, state: State, now: datetime, cause: str | None = None) -> None:
        """Put the copy into a final state."""
        self.state, self.ended_at, self.cause = state, now, cause

    def park(self, cause: str) -> None:
        """Take the copy out of its mailbox."""
        self.state, self.cause = State.PARKED, cause

    @property
    def main_address(self) -> str:
        """The address by which the copy is routed."""
        return self.office if self.office in self.addresses else self.addresses[0]

    @property
    def is_cancelled(self) -> bool:
        """Whether an operator has cancelled the copy."""
        return self.state is State.UNDELIVERABLE and self.cause != "superseded"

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
    addresses: frozenset[str] = frozenset()  #: those of the copy when the request was made
    asked_at: datetime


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
    added: dict[str, list[str]] = field(default_factory=dict)  #: update → the codes that it added
    recipient_changes: set[str] = field(default_factory=set)  #: updates that changed the recipients
    #: recall of an update → the updates that it applies to, and the codes that it has removed
    undone: dict[str, tuple[list[str], list[str]]] = field(default_factory=dict)
    repeated_at: dict[str, datetime] = field(default_factory=dict)  #: of resubmitted removals
    purged: set[str] = field(default_factory=set)
    batch: set[str] = field(default_factory=set)  #: the packages that are validated together
    blocked: set[str] = field(default_factory=set)  #: the packages with a blocked attachment
    #: the copies that the current event has created or reopened
    opened: list[OfficeCopy] = field(default_factory=list)
    #: the copies that the current event has put into a mailbox
    entered: list[OfficeCopy] = field(default_factory=list)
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

    def list_withdrawals(self, copy: OfficeCopy) -> list[ReferenceRequest]:
        """Return the requests that withdraw a copy, unless it has been sent again since."""
        return [r for r in self.requests if r.copy is copy and r.is_withdrawal and r.is_current]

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
                is_urgent=_is_urgent(package),
            )
            self.copies.append(copy)
            self.opened.append(copy)
            if is_routed:
                self.route(copy)

    def reopen(self, copy: OfficeCopy, *, is_routed: bool = True) -> None:
        """Deliver a copy again. An office that still has the package can confirm it late."""
        has_package = copy.is_stored and not self.is_returned(copy)
        copy.is_fetched = (
            has_package and copy.system == self._find_system(copy) != self.directory.peer
        )
        copy.state, copy.status, copy.since = State.HELD, None, self.now
        copy.is_forwarded, copy.cause = False, None
        self.opened.append(copy)
        copy.withdrawn = frozenset()
        self.purged.discard(copy.package)
        for request in self.requests:
            request.is_current &= request.copy is not copy
        if is_routed:
            self.route(copy)

    def route(self, copy: OfficeCopy) -> None:
        """Put an unfetched copy into its office's mailbox, unless the office has another one."""
        office, system = self._resolve(copy, copy.main_address), self._find_system(copy)
        if copy.state is State.HELD or (office, system) != (copy.office, copy.system):
            self.entered.append(copy)
        if system is not None and (copy.state is State.HELD or system != copy.system):
            copy.state, copy.since = State.ROUTED, self.now
        for request in self.requests:
            is_pending = request.outcome is Outcome.PENDING
            if request.copy is copy and request.office == copy.office and is_pending:
                request.office = office
        copy.office, copy.system = office, system
        for other in self.list_copies(copy.package):
            if other is not copy and other.office == copy.office and self.is_alive(other):
                is_reported = copy.status == "02" or (copy.status is not None and other.is_received)
                is_unrouted = other.state is State.HELD and copy.state is not State.HELD
                if other.state is State.PARKED or is_reported or is_unrouted:
                    continue
                if copy.is_received and not other.is_received:
                    other.since = copy.since
                other.status = other.status or copy.status
                other.addresses += copy.addresses
                other.shared_at = self.now
                other.aliases |= copy.aliases
                other.recalled |= copy.recalled
                self.copies.remove(copy)
                for request in self.requests:
                    request.copy = other if request.copy is copy else request.copy
                return

    def recall(self, copy: OfficeCopy) -> None:
        """End a copy as recalled, together with the requests that are about it or made by it."""
        copy.end(State.RECALLED, self.now)
        for request in self.requests:
            if request.copy is copy and request.outcome is Outcome.PENDING:
                is_stopped = request.is_withdrawal and request.is_current and copy.is_fetched
                request.outcome = Outcome.STOPPED if is_stopped else Outcome.MOOT
        for request in self.list_pending(copy):
            request.outcome = Outcome.MOOT

    def list_pending(self, change: OfficeCopy) -> list[ReferenceRequest]:
        """Return the requests that a copy of a change asks its office to answer."""
        others = {copy.office for copy in self.list_copies(change.package)} - {change.office}
        return [
            request
            for request in self.requests
            if request.change == change.package
            and self.directory.answers_for(change.office, request.office)
            and request.office not in others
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
        for request in self.requests:
            if request.copy is copy and request.addresses.isdisjoint(others):
                request.copy = part
        return part

    def _resolve(self, copy: OfficeCopy, address: str) -> str:
        """Return the office for an address. A change stays with an open office that it asks."""
        if self.list_pending(copy) and copy.office not in self.directory.successors:
            return copy.office
        return self.lead(copy, address)

    def lead(self, copy: OfficeCopy, address: str) -> str:
        """Return the office to which the directory sends a package for an address."""
        is_document = isinstance(MESSAGES[copy.package], DocumentEnvelope)
        return self.directory.resolve(address, is_document=is_document)

    def _find_system(self, copy: OfficeCopy) -> str | None:
        return self.directory.systems.get(self._resolve(copy, copy.main_address))

    # --- the recipients' systems ---

    def fetch(self, system: str) -> None:
        """Fetch everything in a system's mailbox that is for the offices that it serves."""
        for copy in self.list_system_copies(system, IN_MAILBOX):
            if copy.is_fetched or self.directory.systems.get(copy.office) == system:
                copy.state, copy.is_fetched = State.FETCHED, True

    def confirm(self, system: str) -> None:
        """Confirm everything that a system has fetched, however late."""
        for copy in self.copies:
            if copy.system == system and copy.is_stored:
                copy.end(State.CONFIRMED, self.now)

    def refuse(self, system: str) -> None:
        """Refuse everything in a system's mailbox that it has not confirmed for another office."""
        confirmed = {copy.package for copy in self.list_system_copies(system, {State.CONFIRMED})}
        for copy in self.list_system_copies(system, IN_MAILBOX):
            if copy.package not in confirmed:
                copy.end(State.REFUSED, self.now)

    # --- the operator ---

    def redirect(self, copy: OfficeCopy, to: str) -> OfficeCopy:
        """Replace a copy with one for another office, which then answers in its place."""
        copy.is_fetched &= copy.state is State.PARKED  # its system can still confirm it
        copy.state, copy.cause = State.REDIRECTED, None
        self.deliver(copy.package, to, {*copy.addresses, *copy.aliases})
        for request in self.list_pending(copy):
            request.office = to
        new = next(other for other in self.list_copies(copy.package) if to in other.addresses)
        first = self.originals.get(copy.package, copy.package)
        parts = [c for c in self.copies if self.originals.get(c.package, c.package) == first]
        if {code for part in parts for code in part.recalled}.issuperset(copy.addresses):
            new.recalled |= {to}
        else:
            for part in parts:
                part.recalled -= {to}
        for request in self.requests:
            if request.copy is copy and request.outcome is Outcome.PENDING:
                request.copy = new
        return new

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


def _is_urgent(package: str) -> bool:
    """Return whether a package travels in the express lane, as all statuses do."""
    message = MESSAGES[package]
    has_priority = isinstance(message, DocumentEnvelope) and message.other_info.priority
    return bool(has_priority) or isinstance(message, StatusEnvelope)

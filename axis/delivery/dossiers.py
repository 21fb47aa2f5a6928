"""Decide who may synchronize a dossier, and in which order its calls reach the Portal.

A call adds dossiers, updates them, or reports their processing steps. The states in the calls are
not compared, because real systems send them in any order.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final, NamedTuple
from uuid import UUID

from axis.directory.borders import find_province
from axis.directory.errors import RecipientNotYetError, RecipientUnknownError
from axis.directory.inheritance import find_direct_heirs
from axis.directory.records import get_code_at
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, SystemState, to_micros
from axis.errors import AxisError

#: The API that creates calls. It has authorized their senders, and no request can claim its name.
PORTAL_DOOR: Final = "portal"
#: The part of a code that names its ministry or province: ``H49`` in ``000.00.01.H49-261102-0001``.
_TOP_LEVEL_PART: Final = re.compile(r"(?<![^.])[A-Z]\d\d(?![^.])")


class DossierStep(StrEnum):
    """The effect of a call on its dossiers."""

    INSERT = "insert"
    UPDATE = "update"
    PROGRESS = "progress"


class CallState(StrEnum):
    """How far a call has got."""

    STORED = "stored"  #: the relay has not validated it yet
    WAITING = "waiting"
    ARRIVED = "arrived"
    FAILED = "failed"  #: it was refused, was cancelled or has expired


class CallTurn(StrEnum):
    """What the forwarder does with a call's part about one dossier."""

    SEND = "send"
    WAIT = "wait"
    SKIP = "skip"  #: the Portal has a later version of the dossier


@dataclass(frozen=True, slots=True, kw_only=True)
class DossierCall:
    """The facts about a call that the rules need. They include no personal data."""

    step: DossierStep
    codes: Collection[str]  #: the dossier codes
    content_id: str  #: equal for calls with the same content
    received_at: datetime


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedCall:
    """A call in the history of a dossier."""

    package_id: UUID
    digest: bytes  #: of the package
    step: DossierStep
    content_id: str
    received_at: datetime
    destination: str  #: the code of the receiving office
    owner_id: str  #: the office that owns the dossier, or for an earlier release the sender
    state: CallState

    @property
    def has_dossier(self) -> bool:
        """Whether the call has the whole dossier, and not only steps."""
        return self.step is not DossierStep.PROGRESS


class DossierGrant(NamedTuple):
    """A system's right to synchronize the dossiers of an office and of all offices below it."""

    system_id: str
    office_id: str
    province_id: str  #: the right ends when the office leaves this province; empty: it had none


class RepeatedCallError(AxisError):
    """The call has the same content as the latest call about its dossiers."""

    code = "portal.call-repeated"


def to_dossier_key(code: str) -> str:
    """Return the form of a code under which its history is kept. The Portal may ignore case."""
    return unicodedata.normalize("NFKC", code).upper()[:255]


def list_top_level_parts(code: str) -> list[str]:
    """Return the ministries and provinces that the start of a dossier code names."""
    return _TOP_LEVEL_PART.findall(to_dossier_key(code).partition("-")[0].strip())


@dataclass(frozen=True, slots=True)
class DossierRights:
    """The offices whose dossiers a system may synchronize at one time."""

    directory: Directory
    system_id: str
    grants: Collection[DossierGrant]
    at: datetime

    def covers(self, office_id: str) -> bool:
        """Return whether the system serves, or has a grant for, the holder of the dossiers."""
        system = self.directory.get_system(self.system_id)
        granted = {
            heir
            for grant in self.grants
            if grant.system_id == self.system_id
            for heir in self._find_heirs(grant.office_id)
            if self._is_in_force(grant._replace(office_id=heir))
        }
        return (system is not None and system.state is SystemState.ACTIVE) and any(
            self.directory.can_act_for(self.system_id, key, self.at)
            or not granted.isdisjoint(self._iter_ancestors(key))
            for key in self._find_heirs(office_id)
        )

    def require_sender(self, code: str) -> str:
        """Return the office in ``madonvi``.

        Raises:
            AxisError: ``sender.unknown-office`` or ``portal.foreign-office``.
        """
        office_id = self._find_office(code)
        if office_id is None:
            raise AxisError("sender.unknown-office", sender=code)
        if not self.covers(office_id):
            raise AxisError("portal.foreign-office", system_id=self.system_id, code=code)
        return office_id

    def require_owner(self, code: str, history: Sequence[RecordedCall], sender_id: str) -> str:
        """Return the owner of a dossier, which its first call determines for good.

        A dossier code starts with the code of its office, as in ``H41.07-261102-0031``. If no
        office has that code, the sender owns the dossier, provided that it belongs to the ministry
        or province that the code names.

        Raises:
            AxisError: ``portal.foreign-dossier``: the system has no right to that office.
        """
        prefix = to_dossier_key(code).partition("-")[0].strip()
        # A province can give any other code to one of its offices, so such a code proves nothing.
        parts = list_top_level_parts(code)
        named_id = self._find_office(prefix) if parts else None
        if history:
            owner_id = history[0].owner_id
        else:
            tops = filter(None, map(self._find_office, parts))
            foreign = [key for key in tops if not self._is_within(sender_id, key, parts)]
            owner_id = named_id or next(iter(foreign), sender_id)
        if not self.covers(owner_id):
            raise AxisError("portal.foreign-dossier", dossier=code, system_id=self.system_id)
        return owner_id

    def _is_within(self, office_id: str, top_id: str, parts: Collection[str]) -> bool:
        record = self.directory.get_record(office_id)
        own = {part for c in (record.codes if record else ()) for part in c.code.split(".")}
        above, t = self._iter_ancestors(office_id), to_micros(self.at)
        has_parent = find_province(self.directory, office_id, t, as_of=t) not in {"", office_id}
        tops = {top_id, *self._find_heirs(top_id)}
        return (not has_parent and not own.isdisjoint(parts)) or not tops.isdisjoint(above)

    def _find_office(self, code: str) -> str | None:
        try:
            return self.directory.resolve(code, self.at).written_office_id
        except (RecipientUnknownError, RecipientNotYetError):
            return None

    def _find_heirs(self, office_id: str) -> set[str]:
        """Return the office itself, or if it is closed, the offices that get its documents.

        Until a rule chooses among successors in several provinces, only its own province counts.
        """
        directory, t = self.directory, to_micros(self.at)
        heirs, pending = set[str](), [office_id]
        for key in pending:  # the list grows while it is iterated over
            if record := directory.get_record(key):
                onward = find_direct_heirs(record, t, undecided=True)
                pending += onward.difference(pending)
                heirs.update(() if onward else (key,))
        if len(heirs) < 2:
            return heirs
        provinces = {key: find_province(directory, key, t, as_of=t) for key in (office_id, *heirs)}
        if len({provinces[key] for key in heirs}) == 1:
            return heirs
        return {key for key in heirs if provinces[key] == provinces[office_id]}

    def _iter_ancestors(self, office_id: str) -> Iterator[str]:
        """Yield an office and those above it. A closed office stays below its last parent."""
        seen, key, t = set(), str(office_id), to_micros(self.at)
        while key not in seen and (record := self.directory.get_record(key)):
            yield key
            seen.add(key)
            office = self.directory.get_office(key, self.at)
            last = max(
                (f for f in record.parents if f.start <= t), key=lambda f: f.start, default=None
            )
            key = (office.parent_id if office else last and last.parent_id) or ""

    def _is_in_force(self, grant: DossierGrant) -> bool:
        t = to_micros(self.at)
        keys = (grant.office_id, grant.province_id)
        return len({find_province(self.directory, key, t, as_of=t) for key in keys}) == 1


def select_live_calls(
    directory: Directory, history: Sequence[RecordedCall], destination: str, at: datetime
) -> list[RecordedCall]:
    """Return the calls that have reached a receiving office or its predecessors, or still may.

    Raises:
        RecipientUnknownError, RecipientNotYetError: no office has the code of the destination.
    """
    receiver = directory.resolve(destination, at)
    record = directory.get_record(receiver.office_id)
    same = {destination, get_code_at(record, to_micros(at)) if record else destination}
    for code in {call.destination for call in history} - same:
        found = directory.resolve(code, at) if directory.get_code_holders(code) else None
        if found and not isinstance(found, HeldAddress) and found.office_id == receiver.office_id:
            same.add(code)
    return [c for c in history if c.destination in same and c.state is not CallState.FAILED]


def check_dossier_call(call: DossierCall, live: Mapping[str, Sequence[RecordedCall]]) -> None:
    """Check a call against the live calls about each of its dossiers, oldest first.

    An update or a step for an unknown dossier passes, because the Portal may have it from before.

    Raises:
        AxisError: ``portal.dossier-exists``: the call adds a dossier that is known.
        RepeatedCallError: it was accepted before, and nothing has happened since.
    """
    for code in sorted(call.codes):
        if call.step is DossierStep.INSERT and any(c.has_dossier for c in live.get(code, ())):
            raise AxisError("portal.dossier-exists", dossier=code)
    latest = [live[code][-1] for code in call.codes if live.get(code)]
    is_same = len(latest) == len(call.codes) and len({c.package_id for c in latest}) == 1
    if is_same and latest[0].content_id == call.content_id:
        raise RepeatedCallError(package_id=str(latest[0].package_id))


def is_superseded(history: Sequence[RecordedCall], package_id: UUID, *states: CallState) -> bool:
    """Return whether a later version of the call's dossier is in one of the states."""
    versions = [call for call in history if call.has_dossier]
    own = next((at for at, call in enumerate(versions) if call.package_id == package_id), None)
    return own is not None and any(
        call.state in states and call.destination == versions[own].destination
        for call in versions[own + 1 :]
    )


def decide_turn(
    history: Sequence[RecordedCall], package_id: UUID, stalled: Container[UUID]
) -> CallTurn:
    """Decide whether a call may go to the Portal, given all calls to it about one dossier.

    Calls keep their order, with two exceptions. Steps wait until the Portal has their dossier, and
    a ``stalled`` call, which keeps failing, lets later calls pass. A corrected dossier thus arrives
    first and is followed by all its steps.
    """
    if is_superseded(history, package_id, CallState.ARRIVED):
        return CallTurn.SKIP
    versions = [call for call in history if call.has_dossier]
    is_missing = bool(versions) and all(call.state is not CallState.ARRIVED for call in versions)
    is_hopeless = all(c.state is CallState.FAILED or c.package_id in stalled for c in versions)
    if is_hopeless and all(call.step is DossierStep.UPDATE for call in versions):
        is_missing = False  # the Portal may have the dossier from before the changeover
    for call in history:
        awaits_dossier = is_missing and not call.has_dossier
        if call.package_id == package_id:
            return CallTurn.WAIT if awaits_dossier else CallTurn.SEND
        is_open = call.state in {CallState.STORED, CallState.WAITING}
        if is_open and not awaits_dossier and call.package_id not in stalled:
            break
    return CallTurn.WAIT

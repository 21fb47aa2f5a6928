"""Record what the model's senders, offices and operators have done, in the order of events."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass
from datetime import datetime
from enum import Enum, auto
from typing import Any


class DiaryAct(Enum):
    """The kind of a diary entry."""

    SENT = auto()  #: the axis has accepted a submission
    REJECTED = auto()  #: the axis has refused a submission
    FETCHED = auto()
    STORED = auto()  #: a system has stored and confirmed a package
    REFUSED = auto()  #: a system has refused a package
    NOT_CONFIRMED = auto()  #: the axis has refused a system's confirmation
    PAUSED = auto()  #: an operator has parked, released, repeated or blocked a package
    CANCELLED = auto()
    REDIRECTED = auto()
    REORGANISED = auto()  #: an office was merged or divided, or this was revoked
    ASSIGNED = auto()  #: an office has a new system
    REGROUPED = auto()
    PURGED = auto()
    FORWARDED = auto()  #: the link has run
    LIMITED = auto()  #: the peer no longer accepts large packages
    MISDATED = auto()  #: the clock was wrong during an event


@dataclass(frozen=True, slots=True, kw_only=True)
class DiaryEntry:
    """One act, as the person or system that took part in it saw it."""

    act: DiaryAct
    at: datetime  #: the true time, also while the axis's clock is wrong
    package: str = ""
    office: str = ""
    system: str = ""
    to: tuple[str, ...] = ()  #: the successors, the target of a redirection or the group's members
    is_by_rule: bool = False  #: the successors get only what a routing rule selects
    error: str = ""
    arrived_at: datetime | None = None  #: the time on a submission's receipt
    is_certain: bool = True  #: False if a fault has hidden the result
    is_clock_right: bool = True


@dataclass(frozen=True, slots=True)
class Diary:
    """An immutable list of entries."""

    entries: tuple[DiaryEntry, ...] = ()

    @property
    def is_clock_right(self) -> bool:
        """Whether the axis's clock was right during all entries."""
        return all(entry.is_clock_right for entry in self.entries)

    def select(
        self,
        *acts: DiaryAct,
        packages: Container[str] | None = None,
        offices: Container[str] | None = None,
        since: datetime | None = None,
    ) -> list[DiaryEntry]:
        """Return the entries of some kinds, optionally for some packages, offices or times."""
        return [
            entry
            for entry in self.entries
            if entry.act in acts
            and (packages is None or entry.package in packages)
            and (offices is None or entry.office in offices)
            and (since is None or entry.at >= since)
        ]

    def list_names(self, *acts: DiaryAct, **limits: Any) -> set[str]:
        """Return the packages of the entries that :meth:`select` returns."""
        return {entry.package for entry in self.select(*acts, **limits)}

    def cut(self, at: datetime) -> Diary:
        """Return the diary as it was before a time."""
        return Diary(tuple(entry for entry in self.entries if entry.at < at))

    def find_offices(self, address: str, packages: Container[str], *, ever: bool) -> set[str]:
        """Return the offices that answer for an address's copy of some packages.

        With ``ever``, the result includes the successor in a merger that has been revoked.
        """
        changes = self.select(DiaryAct.REORGANISED, offices={address})
        offices = {address, *(code for e in (changes if ever else changes[-1:]) for code in e.to)}
        moves = self.select(DiaryAct.REDIRECTED, packages=packages, offices=offices)
        return offices.union(*(entry.to for entry in moves))

    def get_state_key(self) -> object:
        """Return the order of each office's acts, which is independent of the other offices."""
        entries = sorted(self.entries, key=lambda entry: entry.office)
        return tuple((entry.act, entry.office, entry.package) for entry in entries)

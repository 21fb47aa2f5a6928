"""Define what a VXP link remembers about its uploads and downloads."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Any, Final
from uuid import UUID

from axis.delivery.model.ids import derive_package_id
from axis.errors import Refusal


@dataclass(frozen=True, slots=True, kw_only=True)
class SendRecord:
    """The last attempt to send a package over a link."""

    package_id: UUID
    system_id: str
    digest: bytes  #: of the file that was sent, with any detached attachments inside it
    doc_id: str | None  #: the id that the other axis gave to its latest known copy
    started_at: datetime
    is_uncertain: bool  #: the attempt has no answer, so the other axis may have a copy
    duplicates: int  #: how often it was sent although the other axis may have had it
    meaning: bytes | None = None  #: the digest by which a rebuilt copy is recognised
    is_refused: bool = False  #: the attempt has certainly left no copy
    is_checked: bool = False  #: its copies for local offices have come back, or are recorded

    @property
    def may_have_copy(self) -> bool:
        """Whether this attempt or an earlier one may have left a copy at the other axis."""
        return bool(self.is_uncertain or self.doc_id or self.duplicates)


class HeldState(StrEnum):
    """What happens next to an incoming package that has not reached its offices."""

    HELD = "held"  #: it is unconfirmed at the other axis, and the link tries it again
    UNDELIVERED = "undelivered"  #: it was confirmed, and a delivery has failed since
    REFUSED = "refused"  #: an operator has given it up
    RETURNED = "returned"  #: the other axis gives it to the system of an office that has moved


#: The states in which nobody needs to act.
CLOSED_HELD_STATES: Final = (HeldState.REFUSED.value, HeldState.RETURNED.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class HeldItem:
    """An incoming package that has not reached its offices."""

    system_id: str
    doc_id: str
    sender: str
    recipients: str
    refusal: Refusal
    tries: int
    since: datetime
    again_at: datetime  #: the next attempt, or the time of the operator's refusal
    state: HeldState = HeldState.HELD
    digest: bytes | None = None  #: of its bytes in the body store, if they could be downloaded
    package_id: UUID | None = None
    header: Mapping[str, Any] | None = None  #: the fields of a ``Package`` that its bytes give


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedItem:
    """An entry of the other axis's list of unconfirmed packages."""

    doc_id: str
    sender: str
    recipients: tuple[str, ...]
    created_at: datetime | None


class CopyState(StrEnum):
    """How far one office's copy of an incoming package has got at this axis."""

    WAITING = "waiting"  #: it has had no effect yet
    ROUTED = "routed"  #: the relay has committed its effect
    FAILED = "failed"  #: its delivery has failed since
    STRANDED = "stranded"  #: its office has moved back without fetching it
    HANDED_BACK = "handed-back"  #: the other axis was asked to offer it again, and has not done so
    LEFT = "left"  #: the office's own system gets it from the other axis
    REFUSED = "refused"  #: an operator has given it up


class CopyCustody(StrEnum):
    """What is known about one office's copy at the other axis."""

    OFFERED = "offered"  #: it is listed for this axis, so no other system has confirmed it
    REPORTING = "reporting"  #: the link has begun to confirm it
    TAKEN = "taken"  #: the other axis has accepted the confirmation
    UNANSWERED = "unanswered"  #: it has left the list after a confirmation that got no answer
    GONE = "gone"  #: it has left the list unconfirmed, so another system can fetch it
    UNKNOWN = "unknown"  #: the link has confirmed it or handed it back while it was not listed


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeCopy:
    """The state of one id for one office."""

    code: str  #: as the other axis lists it; an empty code stands for all local addressees
    state: CopyState = CopyState.WAITING
    custody: CopyCustody = CopyCustody.OFFERED
    problem: Refusal | None = None  #: None for a waiting copy means that it is tried at once
    #: a failed delivery from before this time starts again; None until the first submission
    sent_at: datetime | None = None
    refused_at: datetime | None = None
    is_rejected: bool = False  #: its sender has been told that it has failed


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceivedItem:
    """An id of the other axis, and the package here that stands for it."""

    system_id: str
    doc_id: str
    sender: str
    recipients: tuple[str, ...]  #: the offices for which it was listed; empty means all
    created_at: datetime | None  #: according to the other axis
    meaning: bytes  #: the digest of its meaning, or of its bytes if they cannot be read
    digest: bytes  #: of the bytes that were submitted, which may be those of an earlier copy
    package_id: UUID
    seen_at: datetime
    is_new_copy: bool  #: it is the first copy of a known package for its recipients
    submitted_at: datetime
    decided_at: datetime | None = None  #: when the relay committed the effect of that submission
    refusal: Refusal | None = None  #: why the relay has refused to deliver a known package again
    is_settled: bool = False  #: it has been reviewed, and needs attention only if a delivery fails
    reported_at: datetime | None = None  #: when it was last confirmed
    is_watched: bool = False  #: it is not settled, or one of its deliveries may fail
    copies: tuple[OfficeCopy, ...] | None = None  #: None in the records of release 1.1.0

    @property
    def is_own(self) -> bool:
        """Whether it is an upload of the link that has come back."""
        return self.package_id != derive_package_id(self.system_id, self.digest)


@dataclass(frozen=True, slots=True, kw_only=True)
class LinkDownload:
    """Everything that is known about one id of the other axis."""

    system_id: str
    doc_id: str
    sender: str
    created_at: datetime | None = None
    copies: tuple[OfficeCopy, ...] = ()
    is_listed: bool = False  #: in the current round
    record: ReceivedItem | None = None  #: None until its bytes have been read
    held: HeldItem | None = None  #: the operator's view of its copies, as last stored
    kept: bytes | None = None  #: the digest of its bytes in the body store

    @property
    def waiting(self) -> list[OfficeCopy]:
        """The copies that have had no effect yet."""
        return [copy for copy in self.copies if copy.state is CopyState.WAITING]

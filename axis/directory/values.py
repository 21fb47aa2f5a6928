"""Value types of the directory: kinds and levels of offices, facts about them, and query results.

Facts hold their validity as whole microseconds since 1970 (UTC), half-open ``[start, end)``, for
speed: there are half a million facts, and they are compared for every routed document. Query
results hold aware UTC datetimes.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from enum import StrEnum
from functools import lru_cache
from typing import Final

from msgspec import Struct

from axis import VIETNAM_TIMEZONE
from axis.formats.days import normalize_date

MIN_TIMESTAMP: Final = -(2**62)  #: an unknown start, before every timestamp
MAX_TIMESTAMP: Final = 2**62  #: an unknown end, after every timestamp

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND: Final = timedelta(microseconds=1)


class OfficeLevel(StrEnum):
    """The administrative level of an office, such as central or provincial."""

    CENTRAL = "central"
    PROVINCIAL = "provincial"
    DISTRICT = "district"  #: abolished on 1 July 2025; documents may still be addressed to it
    COMMUNE = "commune"


class OfficeKind(StrEnum):
    """The kind of an office, such as a People's Committee or a ministry."""

    COMMITTEE = "committee"  #: People's Committee (UBND)
    COUNCIL = "council"  #: People's Council (HĐND)
    MINISTRY = "ministry"
    DEPARTMENT = "department"  #: sở, phòng, ban of a ministry or a People's Committee
    CENTRAL_BODY = "central-body"  #: Government Office, National Assembly, courts, procuracies
    PARTY = "party"
    ENTERPRISE = "enterprise"
    OTHER = "other"


class OfficeState(StrEnum):
    """The lifecycle state of an office: planned, active, suspended or closed."""

    PLANNED = "planned"  #: planned: it can be configured, but receives nothing yet
    ACTIVE = "active"
    SUSPENDED = "suspended"  #: documents for it are held
    CLOSED = "closed"  #: documents for it go to its successor


class CodeScheme(StrEnum):
    """The numbering standard that an office code belongs to."""

    QCVN102 = "qcvn102"  #: ``000.00.00.H49``, most significant part last
    QD20 = "qd20"  #: ``H49.12.34``, most significant part first
    STATISTICS = "statistics"  #: QĐ 124/2004 and QĐ 19/2025: ``22``, ``193``, ``06649``
    OTHER = "other"


class ReceiveMethod(StrEnum):
    """The method by which a system receives its deliveries."""

    POLL = "poll"
    AMQP = "amqp"
    WEBHOOK = "webhook"
    #: the system is another axis, which delivers to its own offices; see ``adapters/peer``
    PEER = "peer"


#: The delivery methods that need a RabbitMQ queue for the system.
QUEUED_RECEIVE_METHODS: Final = frozenset({ReceiveMethod.AMQP, ReceiveMethod.WEBHOOK})


class SystemState(StrEnum):
    """The state of a system, which determines whether it may send and receive."""

    ACTIVE = "active"
    SUSPENDED = "suspended"
    CLOSED = "closed"


class SuccessionKind(StrEnum):
    """The kind of a reorganisation: merge, split, rename, recode, move or close."""

    MERGE = "merge"  #: n offices into one
    SPLIT = "split"  #: one office into n
    RENAME = "rename"
    RECODE = "recode"
    MOVE = "move"  #: to another parent or level
    CLOSE = "close"


class SplitRuleKind(StrEnum):
    """The criterion that decides which successor receives a split office's documents."""

    SUBUNIT = "subunit"  #: by the old sub-unit that the address names
    DOCUMENT_TYPE = "document-type"
    DEFAULT = "default"
    HOLD = "hold"  #: held on purpose, for a decision by the person in ``matches``


# --- facts: stored in the database, and the input of a snapshot ---


class OfficeFact(Struct, frozen=True, gc=False):
    """A directory record that defines an office and its permanent, opaque id."""

    office_id: str
    kind: str  #: a :class:`OfficeKind`


class StandingFact(Struct, frozen=True, gc=False):
    """A directory record of an office's level and state during a period."""

    office_id: str
    level: str
    state: str
    start: int
    end: int


class NameFact(Struct, frozen=True, gc=False):
    """A directory record of an office's name during a period.

    ``variant`` marks an alternative spelling, used only for searching.
    """

    office_id: str
    name: str
    variant: bool
    start: int
    end: int


class CodeFact(Struct, frozen=True, gc=False):
    """A directory record that assigns a code to an office for a period."""

    office_id: str
    code: str
    scheme: str
    start: int
    end: int


class ParentFact(Struct, frozen=True, gc=False):
    """A directory record that makes one office subordinate to another for a period."""

    office_id: str
    parent_id: str
    start: int
    end: int


class ContactFact(Struct, frozen=True, gc=False):
    """The contact data of an office."""

    office_id: str
    email: str
    phone: str
    address: str
    start: int
    end: int


class SystemFact(Struct, frozen=True, gc=False):
    """A directory record that describes an eOffice system."""

    system_id: str
    name: str
    receives_by: str
    state: str
    connected: bool


class ActingFact(Struct, frozen=True, gc=False):
    """A directory record that lets a system send and receive for an office for a period."""

    office_id: str
    system_id: str
    start: int
    end: int


class SuccessionFact(Struct, frozen=True, gc=False):
    """A directory record that names an office's successor as of a given time.

    An office succeeds itself if only its data changed. All facts of one reorganisation share a
    ``succession_id``, with one fact per pair of old and new office.
    """

    office_id: str
    succession_id: str
    kind: str
    successor_id: str | None  #: None if the office closed without a successor
    effective: int
    legal_basis: str


class RuleFact(Struct, frozen=True, gc=False):
    """A rule that decides which successor receives a split office's documents."""

    office_id: str
    kind: str  #: a :class:`SplitRuleKind`
    matches: str  #: the sub-unit or document type; for *hold* the person it is assigned to
    successor_id: str | None
    start: int
    end: int


class GroupFact(Struct, frozen=True, gc=False):
    """A named list of addressees."""

    group_id: str
    name: str
    rule: str  #: such as ``level=commune below=H44``; empty if members are only added manually
    start: int
    end: int


class MemberFact(Struct, frozen=True, gc=False):
    """A directory record that manually adds an office to a group or excludes it."""

    office_id: str
    group_id: str
    included: bool
    start: int
    end: int


# --- query results ---


class Office(Struct, frozen=True, kw_only=True):
    """A government office as of one point in time."""

    office_id: str
    code: str  #: its preferred code: QĐ 20 before QCVN 102 before the others
    name: str
    level: OfficeLevel
    kind: OfficeKind
    state: OfficeState
    parent_id: str | None


class System(Struct, frozen=True, kw_only=True):
    """An eOffice system that sends and receives documents on behalf of offices."""

    system_id: str
    name: str
    receives_by: ReceiveMethod
    state: SystemState
    connected: bool  #: if False, its documents are held until it connects


class GroupEntry(Struct, frozen=True, kw_only=True):
    """An address group in the list that systems download.

    The field names are part of the API.
    """

    code: str  #: The code that addresses all members, in place of an office's code.
    name: str  #: The group's name.
    member_count: int  #: The number of its members.


class SuccessionStep(Struct, frozen=True, kw_only=True):
    """One step in the chain of successors from the addressed office to the receiving office."""

    succession_id: str
    kind: SuccessionKind
    from_office_id: str
    to_office_id: str
    effective: int  #: microseconds since 1970
    legal_basis: str
    rule: SplitRuleKind | None = None  #: the rule that chose among several successors

    @property
    def effective_at(self) -> datetime:
        """The time at which the succession takes effect."""
        return _EPOCH + self.effective * _MICROSECOND


class HoldReason(StrEnum):
    """The reason why a document is held instead of being routed to an office."""

    DIVIDED = "divided"  #: several successors and no matching rule
    RULE = "rule"  #: a rule requires a manual decision
    NO_SUCCESSOR = "no-successor"
    SUSPENDED = "suspended"


class ResolvedAddress(Struct, frozen=True, kw_only=True):
    """The office that receives the documents for an address."""

    office_id: str
    code: str  #: code of the receiving office at the given time
    written_office_id: str  #: the office that the address names
    #: the successions followed; empty if the addressed office itself receives
    via: tuple[SuccessionStep, ...] = ()
    formerly: str | None = None  #: the earlier holder of the code, before it was reassigned

    @property
    def by_rule(self) -> bool:
        """Whether a split office's routing rule chose the receiving office.

        Such rules may depend on the document type.
        """
        return any(step.rule is not None for step in self.via)


class HeldAddress(Struct, frozen=True, kw_only=True):
    """An address whose documents are held until someone decides which office receives them."""

    reason: HoldReason
    office_id: str  #: the office at which the search ended
    written_office_id: str
    candidates: tuple[str, ...]  #: ids of the offices that an operator can choose from
    via: tuple[SuccessionStep, ...] = ()
    assigned_to: str | None = None

    @property
    def by_rule(self) -> bool:
        """Whether the hold results from the routing rules of a split office.

        Either a rule requires the hold, or no rule matched.
        """
        return self.reason in {HoldReason.DIVIDED, HoldReason.RULE}


# --- time ---


def to_micros(at: datetime) -> int:
    """Convert a timezone-aware datetime to whole microseconds since the Unix epoch."""
    return (at - _EPOCH) // _MICROSECOND


def from_micros(value: int) -> datetime | None:
    """Convert microseconds since the Unix epoch to a datetime.

    Return None for the minimum and maximum timestamps, which mark an open-ended period.
    """
    return None if value in (MIN_TIMESTAMP, MAX_TIMESTAMP) else _EPOCH + value * _MICROSECOND


@lru_cache(maxsize=1024)
def parse_timestamp(text: str) -> datetime:
    """Parse a date such as ``2025-07-01`` or ``01/07/2025``, or a time with a UTC offset.

    A date means midnight in Vietnam.

    Raises:
        ValueError: the text is neither, or has an hour without an offset.
    """
    text = normalize_date(text)
    at = datetime.fromisoformat(text)
    if at.tzinfo is None:
        if len(text) != len("2025-07-01"):
            raise ValueError("a time of day requires a UTC offset such as +07:00")
        at = at.replace(tzinfo=VIETNAM_TIMEZONE)
    return at.astimezone(UTC)

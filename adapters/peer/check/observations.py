"""The record of what one run of ``axis peer check`` has sent and seen."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from enum import Enum, auto

from adapters.vxp.client import VxpRefusedError
from axis.errors import AxisError

Row = Mapping[str, str]


class Probe(Enum):
    """The purpose of an upload."""

    REGISTRATION = auto()  #: from an office to itself, which shows that it is registered for us
    MALFORMED = auto()
    UNKNOWN_SENDER = auto()
    UNKNOWN_RECIPIENT = auto()
    PARTLY_UNKNOWN = auto()  #: to one office and one unknown code
    NARROWED = auto()  #: to two offices, with only the first in the header ``to``
    SIGNED = auto()
    PLAIN = auto()
    REPEATED = auto()  #: the bytes of the plain document again
    STATUS = auto()


@dataclass(slots=True, kw_only=True)
class Copy:
    """A row of the received list whose download has proved to be a test package of this run."""

    doc_id: str
    rows: Sequence[Row]
    sender: str  #: the participant that ``from`` names, or empty
    recipients: frozenset[str]  #: the participants that ``to`` names
    body: bytes
    answer: str = ""  #: ``done`` or ``fail``, once the other axis has accepted it


@dataclass(slots=True, kw_only=True)
class Upload:
    """One call of ``sendEdoc``. Uploads of the same bytes share their ``copies``."""

    probe: Probe
    number: int
    sender: str
    recipients: Sequence[str]
    subject: str
    body: bytes
    at: datetime
    doc_id: str = ""  #: empty unless it was accepted
    error: AxisError | None = None
    copies: list[Copy] = field(default_factory=list)

    @property
    def kind(self) -> str:
        """The VXP message type."""
        return "status" if self.probe is Probe.STATUS else "edoc"

    @property
    def refusal(self) -> VxpRefusedError | None:
        """The error, if it is a definite refusal."""
        return self.error if isinstance(self.error, VxpRefusedError) else None

    def count_arrivals(self) -> int:
        """Count the copies, once for each recipient for which they are listed."""
        return sum(len(copy.recipients) or len(copy.rows) for copy in self.copies)

    def list_reached(self) -> set[str]:
        """Return the participants for which a copy is listed."""
        return {code for copy in self.copies for code in copy.recipients}


@dataclass(slots=True, kw_only=True)
class Observations:
    """Everything from which the findings are derived. A request that failed leaves its error."""

    notation: str
    until: datetime  #: the time after which the link confirms what is left
    uploads: list[Upload] = field(default_factory=list)
    #: the number of rows of the office list that repeat an office under another code
    repeated_offices: int | None = None
    count_error: AxisError | None = None
    #: the operations ``downloadEdoc`` and ``getEdoc``, with whether each has returned a package
    downloads: dict[str, bool] = field(default_factory=dict)
    #: rows that may be test packages, but were left alone because they may also be real
    has_ambiguous_rows: bool = False
    has_unread_rows: bool = True  #: the received list or a download has failed until the end
    words_before: Collection[str] = ()  #: the states in the sent list before the confirmations
    #: the rows of this run in the whole sent list, after the confirmations
    sent_rows: Sequence[Row] | AxisError = ()
    sent_rows_by_id: Sequence[Row] | AxisError = ()  #: the answer for the plain document's id
    #: the rows of the received list that are still there after their confirmation
    confirmed_rows: Sequence[Row] | AxisError = ()
    #: everything that was expected has arrived and is confirmed
    is_complete: bool = False

    def find(self, probe: Probe) -> Upload | None:
        """Return the first upload for a purpose, if one was made."""
        return next((upload for upload in self.uploads if upload.probe is probe), None)

    def list_sent_rows(self, upload: Upload | None) -> list[Row]:
        """Return the rows of an upload in the sent list, from whichever request has worked."""
        for rows in (self.sent_rows, self.sent_rows_by_id):
            readable = () if isinstance(rows, AxisError) else rows
            if found := [
                row for row in readable if upload and row.get("senderDocId") == upload.doc_id
            ]:
                return found
        return []

    def list_sent_words(self, upload: Upload | None) -> set[str]:
        """Return the words with which the sent list describes the receipt of an upload."""
        return {row.get("receiveStatus", "") for row in self.list_sent_rows(upload)}

    def list_copies(self) -> list[tuple[Upload, Copy]]:
        """Return each copy once, with its upload."""
        return [(u, c) for u in self.uploads if u.probe is not Probe.REPEATED for c in u.copies]

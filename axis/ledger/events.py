"""Define the ledger event types, using the names of ETSI EN 319 522 where they exist.

The ETSI events are URIs ``http://uri.etsi.org/19522/Event/<name>``. Events that the standard does
not have are our own sub-events under ``urn:axis:event:``; the comments give the ETSI group that
each belongs to.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

_ETSI: Final = "http://uri.etsi.org/19522/Event/"
_OWN: Final = "urn:axis:event:"


class Event(StrEnum):
    """The types of ledger events, identified by URI."""

    # A: submission
    #: the package is valid and durably stored
    SUBMISSION_ACCEPTANCE = _ETSI + "SubmissionAcceptance"
    SUBMISSION_REJECTION = _ETSI + "SubmissionRejection"  #: refused; ``reason`` says why
    # B: relay between axes
    RELAY_ACCEPTANCE = _ETSI + "RelayAcceptance"
    RELAY_REJECTION = _ETSI + "RelayRejection"
    RELAY_FAILURE = _ETSI + "RelayFailure"
    # C: consent of the receiver
    CONSIGNMENT_ACCEPTANCE = _ETSI + "ConsignmentAcceptance"  #: the receiver registered it (03)
    CONSIGNMENT_REJECTION = _ETSI + "ConsignmentRejection"  #: the receiver refused it (02)
    ACCEPTANCE_REJECTION_EXPIRY = _ETSI + "AcceptanceRejectionExpiry"  #: no reply in time
    # D: consignment
    CONTENT_CONSIGNMENT = _ETSI + "ContentConsignment"  #: routed into the receiver's mailbox
    CONTENT_CONSIGNMENT_FAILURE = _ETSI + "ContentConsignmentFailure"  #: cannot be delivered
    CONSIGNMENT_NOTIFICATION = _ETSI + "ConsignmentNotification"
    CONSIGNMENT_NOTIFICATION_FAILURE = _ETSI + "ConsignmentNotificationFailure"
    #: D: held for an operator's decision; ``reason`` has the cause
    CONSIGNMENT_HELD = _OWN + "ConsignmentHeld"
    CONSIGNMENT_RELEASED = _OWN + "ConsignmentReleased"  #: D: no longer held
    CONSIGNMENT_PARKED = _OWN + "ConsignmentParked"  #: D: parked; ``reason`` has the cause
    CONSIGNMENT_RECALLED = _OWN + "ConsignmentRecalled"  #: D: recalled before it was fetched
    CONSIGNMENT_REDIRECTED = _OWN + "ConsignmentRedirected"  #: D: replaced by another delivery
    # E: handover
    CONTENT_FETCH = _OWN + "ContentFetch"  #: E: the bytes were fetched, but not confirmed yet
    CONTENT_HANDOVER = _ETSI + "ContentHandover"  #: the receiver's system confirmed
    CONTENT_HANDOVER_FAILURE = _ETSI + "ContentHandoverFailure"
    # statuses that offices report for a document (QCVN 102:2016); ``status`` has the number
    BUSINESS_STATUS = _OWN + "BusinessStatus"
    #: a recall, update or replacement was requested from a receiver
    CHANGE_REQUEST = _OWN + "ChangeRequest"
    #: a service-level deadline was missed and escalated
    DEADLINE_REMINDER = _OWN + "DeadlineReminder"
    #: the signatures of an attached PDF file were checked; ``facts`` name the result and the report
    ATTACHMENT_CHECK = _OWN + "AttachmentCheck"
    # storage of package bytes
    BODY_PURGE = _OWN + "BodyPurge"  #: the bytes were purged; digest and entries are kept
    LEGAL_HOLD = _OWN + "LegalHold"  #: the bytes must not be purged
    LEGAL_HOLD_LIFTED = _OWN + "LegalHoldLifted"
    # events about the ledger itself
    LEDGER_CONTINUATION = _OWN + "LedgerContinuation"  #: a log's first entry links to the last log
    LEDGER_EXPORT = _OWN + "LedgerExport"  #: an auditor was given an export
    # actions of operators
    ADMINISTRATIVE_ACT = _OWN + "AdministrativeAct"  #: a user ran the command in ``facts``
    # the access log of documents
    READINGS_RECORDED = _OWN + "ReadingsRecorded"  #: ``facts``: a day, its records and their digest
    READINGS_PURGE = _OWN + "ReadingsPurge"  #: the records before a given day were removed


#: Business statuses that ETSI has an event for; all others are :attr:`Event.BUSINESS_STATUS`.
EVENT_OF_STATUS: Final[Mapping[str, Event]] = {
    "02": Event.CONSIGNMENT_REJECTION,
    "03": Event.CONSIGNMENT_ACCEPTANCE,
}


def event_of_status(status_code: str) -> Event:
    """Return the event that records a business status such as ``"03"``."""
    return EVENT_OF_STATUS.get(status_code, Event.BUSINESS_STATUS)


#: A key of ``facts`` and its values, which explain why an office receives a package that does not
#: name it: an update added the office, or the office holds the document that the package refers to.
RECEIVER, ADDED, HOLDER = "receiver", "added", "holder"

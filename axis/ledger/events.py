"""Define the ledger event types, using the names of ETSI EN 319 522 where they exist.

The ETSI events are URIs ``http://uri.etsi.org/19522/Event/<name>``. Events that the standard does
not have are our own sub-events under ``urn:axis:event:``; the comments give the ETSI group that
each belongs to.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

_ETSI_PREFIX: Final = "http://uri.etsi.org/19522/Event/"
_AXIS_PREFIX: Final = "urn:axis:event:"


class LedgerEvent(StrEnum):
    """The types of ledger events, identified by URI."""

    # A: submission
    #: the package is valid and durably stored
    SUBMISSION_ACCEPTANCE = _ETSI_PREFIX + "SubmissionAcceptance"
    SUBMISSION_REJECTION = _ETSI_PREFIX + "SubmissionRejection"  #: refused; ``reason`` says why
    # B: relay between axes
    RELAY_ACCEPTANCE = _ETSI_PREFIX + "RelayAcceptance"
    RELAY_REJECTION = _ETSI_PREFIX + "RelayRejection"
    RELAY_FAILURE = _ETSI_PREFIX + "RelayFailure"
    # C: consent of the receiver
    CONSIGNMENT_ACCEPTANCE = (
        _ETSI_PREFIX + "ConsignmentAcceptance"
    )  #: the receiver registered it (03)
    CONSIGNMENT_REJECTION = _ETSI_PREFIX + "ConsignmentRejection"  #: the receiver refused it (02)
    ACCEPTANCE_REJECTION_EXPIRY = _ETSI_PREFIX + "AcceptanceRejectionExpiry"  #: no reply in time
    # D: consignment
    CONTENT_CONSIGNMENT = _ETSI_PREFIX + "ContentConsignment"  #: routed into the receiver's mailbox
    CONTENT_CONSIGNMENT_FAILURE = _ETSI_PREFIX + "ContentConsignmentFailure"  #: cannot be delivered
    CONSIGNMENT_NOTIFICATION = _ETSI_PREFIX + "ConsignmentNotification"
    CONSIGNMENT_NOTIFICATION_FAILURE = _ETSI_PREFIX + "ConsignmentNotificationFailure"
    #: D: held for an operator's decision; ``reason`` has the cause
    CONSIGNMENT_HELD = _AXIS_PREFIX + "ConsignmentHeld"
    CONSIGNMENT_RELEASED = _AXIS_PREFIX + "ConsignmentReleased"  #: D: no longer held
    CONSIGNMENT_PARKED = _AXIS_PREFIX + "ConsignmentParked"  #: D: parked; ``reason`` has the cause
    CONSIGNMENT_RECALLED = (
        _AXIS_PREFIX + "ConsignmentRecalled"
    )  #: D: recalled before it was fetched
    CONSIGNMENT_REDIRECTED = (
        _AXIS_PREFIX + "ConsignmentRedirected"
    )  #: D: replaced by another delivery
    # E: handover
    CONTENT_FETCH = (
        _AXIS_PREFIX + "ContentFetch"
    )  #: E: the bytes were fetched, but not confirmed yet
    CONTENT_HANDOVER = _ETSI_PREFIX + "ContentHandover"  #: the receiver's system confirmed
    CONTENT_HANDOVER_FAILURE = _ETSI_PREFIX + "ContentHandoverFailure"
    # statuses that offices report for a document (QCVN 102:2016); ``status`` has the number
    BUSINESS_STATUS = _AXIS_PREFIX + "BusinessStatus"
    #: a recall, update or replacement was requested from a receiver
    CHANGE_REQUEST = _AXIS_PREFIX + "ChangeRequest"
    #: a service-level deadline was missed and escalated
    DEADLINE_REMINDER = _AXIS_PREFIX + "DeadlineReminder"
    #: the signatures of an attached PDF file were checked; ``facts`` name the result and the report
    ATTACHMENT_CHECK = _AXIS_PREFIX + "AttachmentCheck"
    # storage of package bytes
    BODY_PURGE = _AXIS_PREFIX + "BodyPurge"  #: the bytes were purged; digest and entries are kept
    LEGAL_HOLD = _AXIS_PREFIX + "LegalHold"  #: the bytes must not be purged
    LEGAL_HOLD_LIFTED = _AXIS_PREFIX + "LegalHoldLifted"
    # events about the ledger itself
    LEDGER_CONTINUATION = (
        _AXIS_PREFIX + "LedgerContinuation"
    )  #: a log's first entry links to the last log
    LEDGER_GAP = _AXIS_PREFIX + "LedgerGap"  #: a segment's first entry states what may be lost
    KEY_CHANGE = _AXIS_PREFIX + "LedgerKeyChange"  #: ``facts`` name the two public keys
    LEDGER_EXPORT = _AXIS_PREFIX + "LedgerExport"  #: an auditor was given an export
    # actions of operators
    ADMINISTRATIVE_ACT = _AXIS_PREFIX + "AdministrativeAct"  #: a user ran the command in ``facts``
    # the access log of documents
    READINGS_RECORDED = (
        _AXIS_PREFIX + "ReadingsRecorded"
    )  #: ``facts``: a day, its records and their digest
    READINGS_PURGE = _AXIS_PREFIX + "ReadingsPurge"  #: the records before a given day were removed


#: Business statuses that ETSI has an event for; all others are :attr:`LedgerEvent.BUSINESS_STATUS`.
EVENT_BY_STATUS: Final[Mapping[str, LedgerEvent]] = {
    "02": LedgerEvent.CONSIGNMENT_REJECTION,
    "03": LedgerEvent.CONSIGNMENT_ACCEPTANCE,
}


def get_event_for_status(status_code: str) -> LedgerEvent:
    """Return the event that records a business status such as ``"03"``."""
    return EVENT_BY_STATUS.get(status_code, LedgerEvent.BUSINESS_STATUS)


#: A key of ``facts`` and its values, which explain why an office receives a package that does not
#: name it: an update added the office, or the office holds the document that the package refers to.
RECEIVER_FACT, RECEIVER_ADDED, RECEIVER_HOLDER = "receiver", "added", "holder"

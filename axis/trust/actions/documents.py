"""Declare the actions that show or change documents and their deliveries."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval

ACTIONS: Final = {
    "send": Action(
        role=AdminRole.OPERATOR,
        approval=Approval.WITH_VALID_RULE,
        title="Send packages",
        sentence="sent packages",
    ),
    "fetch": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        approval=Approval.WITH_VALID_RULE,
        title="Download a package",
        sentence="downloaded the delivery {delivery_id}",
        variants={"recipients": "downloaded {documents} for {recipients}"},
    ),
    "confirm": Action(
        role=AdminRole.OPERATOR,
        approval=Approval.WITH_VALID_RULE,
        title="Confirm deliveries",
        sentence="confirmed deliveries",
        variants={"recipients": "confirmed the receipt of {documents} for {recipients}"},
    ),
    "retry": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        includes=("release",),
        marks_entries=True,
        title="Retry",
        sentence="retried deliveries",
        variants={"recipients": "retried the delivery of {documents} to {recipients}"},
    ),
    "release": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title="Release",
        sentence="released deliveries",
        variants={"recipients": "released the delivery of {documents} to {recipients}"},
    ),
    "park": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title="Park",
        sentence="parked deliveries",
        variants={"recipients": "parked the delivery of {documents} to {recipients}"},
    ),
    "redirect": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title="Redirect",
        sentence="redirected deliveries to {to}",
        variants={"recipients": "redirected {documents} from {recipients} to {to}"},
    ),
    "give-up": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title="Give up",
        sentence="abandoned deliveries",
        variants={"recipients": "abandoned the delivery of {documents} to {recipients}"},
    ),
    "requeue": Action(
        role=AdminRole.OPERATOR,
        title="Rebuild the queues",
        sentence="rebuilt the queues",
    ),
    "attachment block": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        includes=("park",),
        marks_entries=True,
        title="Block a harmful file",
        sentence="blocked a file",
    ),
    "attachment unblock": Action(
        role=AdminRole.OPERATOR,
        title="Unblock a file",
        sentence="unblocked the file {sha256}",
    ),
    "attachment recheck": Action(
        role=AdminRole.OPERATOR,
        title="Check attachments again",
        sentence="checked attachments again",
    ),
    "report correct": Action(
        role=AdminRole.OPERATOR,
        title="Correct a closed report",
        sentence="corrected the report for {period}",
    ),
    "hold": Action(
        role=AdminRole.KEEPER,
        marks_entries=True,
        title="Place or lift a legal hold",
        sentence="placed a legal hold on {document}",
        variants={"lifted": "lifted the legal hold on {document}"},
    ),
    "purge": Action(
        role=AdminRole.KEEPER,
        title="Delete expired content",
        sentence="deleted expired content",
    ),
    "inbox": Action(read_role=AdminRole.READER, records_answer=True),
    "status": Action(read_role=AdminRole.READER, records_answer=True),
    "trace": Action(read_role=AdminRole.READER, records_answer=True),
    "search": Action(read_role=AdminRole.READER, records_answer=True),
    "stuck": Action(read_role=AdminRole.READER, records_answer=True),
    "report tasks": Action(read_role=AdminRole.READER, records_answer=True),
    "reconcile": Action(read_role=AdminRole.READER, records_answer=True),
    "receipt get": Action(read_role=AdminRole.READER, records_answer=True),
    "ledger list": Action(read_role=AdminRole.READER, records_answer=True),
    "ledger show": Action(read_role=AdminRole.READER),
    "evidence make": Action(read_role=AdminRole.KEEPER),
}

"""Declare the actions on accounts, alerts, the ledger's key and recoveries."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval

ACTIONS: Final = {
    "alert ack": Action(
        role=AdminRole.OPERATOR,
        title="Acknowledge an alert",
        sentence="acknowledged the alert {code}",
    ),
    "alert silence": Action(
        role=AdminRole.OPERATOR,
        title="Silence alerts",
        sentence="silenced the alert {code}",
    ),
    "alert end": Action(
        role=AdminRole.OPERATOR,
        title="Resolve an alert",
        sentence="resolved the alert {code}",
    ),
    "alert test": Action(
        role=AdminRole.OPERATOR,
        title="Send a test alert",
        sentence="sent a test alert",
    ),
    "clock confirm": Action(
        role=AdminRole.ADMINISTRATOR,
        title="Confirm the system time",
        sentence="confirmed the system time",
    ),
    "console account add": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_ANY_RULE,
        is_reviewed=True,
        grants_access=True,
        title="Add an account",
        sentence="created the console account {name}",
    ),
    "console account remove": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Account {name} will no longer be able to sign in, and all its sessions will end "
        "immediately.",
        title="Remove an account",
        sentence="removed the console account {name}",
    ),
    "console account reset": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_ANY_RULE,
        is_reviewed=True,
        grants_access=True,
        warning="The password and authenticator codes of account {name} will stop working "
        "immediately, and all its sessions will end.",
        title="Reset an account",
        sentence="reset the password and second factor of {name}",
    ),
    "notary rotate": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.ALWAYS,
        title="Replace the ledger's signing key",
        sentence="replaced the ledger's signing key",
    ),
    "recovery resume": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.ALWAYS,
        title="Resume service after a restore",
        sentence="resumed service after a restore",
    ),
    "recovery dismiss": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.ALWAYS,
        title="Dismiss a stop that a copy caused",
        sentence="dismissed a stop that a copy caused",
    ),
    "recovery close": Action(
        role=AdminRole.OPERATOR,
        marks_entries=True,
        title="Close recovery entries",
        sentence="closed recovery entries",
    ),
    "admin add": Action(
        role=AdminRole.ADMINISTRATOR,
        is_reviewed=True,
        grants_access=True,
        title="Grant roles",
        sentence="granted the role {roles} to {account}",
        variants={"all_roles": "granted all roles to {account}"},
    ),
    "admin role": Action(
        role=AdminRole.ADMINISTRATOR,
        is_reviewed=True,
        grants_access=True,
        title="Set roles",
        sentence="set the roles of {account} to {roles}",
    ),
    "admin remove": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Account {account} will lose all access: its roles, console account, sessions and "
        "open requests.",
        title="End a person’s access",
        sentence="revoked all roles of {account}",
    ),
    "alert set": Action(
        role=AdminRole.KEEPER,
        includes=("alert test",),
        has_command=False,
        title="Send alerts by email",
        sentence="configured alerts by email",
    ),
    "keys confirm": Action(
        role=AdminRole.KEEPER,
        has_command=False,
        title="Confirm the copies of the keys",
        sentence="confirmed the copies of the keys",
    ),
    "recovery status": Action(read_role=AdminRole.READER, records_answer=True),
    "admin acts": Action(read_role=AdminRole.READER),
    "admin requests": Action(read_role=AdminRole.READER),
    "admin personal-data": Action(read_role=AdminRole.KEEPER),
    "recovery reapply": Action(
        has_command=False,
        title="Revoke access again after a restore",
        sentence="revoked access again after a restore",
    ),
    "admin approve": Action(
        was_redacted=True,
        title="Approve a request",
        variants={
            "digest": "approved the request {request}",
            "requested": "approved the request of {requester} to run {requested}",
        },
    ),
    "admin refuse": Action(
        was_redacted=True,
        title="Refuse a request",
        variants={
            "digest": "refused the request {request}",
            "requested": "refused the request of {requester} to run {requested}",
        },
    ),
}

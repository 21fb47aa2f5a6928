"""Declare the actions on certificates, credentials and enrollments."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval

ACTIONS: Final = {
    "policy signing": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Set a signature policy",
        sentence="set the signature policy of {system}",
    ),
    "cert trust": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Install CA certificates",
        sentence="installed CA certificates",
    ),
    "cert register": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        was_redacted=True,
        title="Register a signing certificate",
        sentence="registered certificates",
    ),
    "cert revoke": Action(
        role=AdminRole.REGISTRAR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Certificate {digest} will be revoked immediately and permanently.",
        title="Revoke a certificate",
        sentence="revoked the certificate {digest}",
    ),
    "system provision": Action(
        role=AdminRole.KEEPER,
        includes=("system secret new",),
        title="Set up an AMQP account",
        sentence="set up the AMQP account of {system}",
        variants={"remove": "removed the AMQP account of {system}"},
    ),
    "system webhook set": Action(
        role=AdminRole.REGISTRAR,
        was_redacted=True,
        title="Set a webhook",
        sentence="set the webhook of {system}",
    ),
    "system webhook remove": Action(
        role=AdminRole.REGISTRAR,
        warning="The webhook of {system_id} will be removed, and no more notifications will be "
        "sent to it.",
        title="Remove a webhook",
        sentence="removed the webhook of {system}",
    ),
    "system webhook replay": Action(
        role=AdminRole.OPERATOR,
        title="Repeat webhook notifications",
        sentence="notified {system} again",
    ),
    "system token new": Action(
        role=AdminRole.KEEPER,
        issues_credential=True,
        is_reviewed=True,
        title="Issue an access token",
        sentence="issued an access token to {system}",
    ),
    "system token revoke": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Access token {token_id} will be revoked immediately, and its system will no "
        "longer be able to authenticate with it.",
        title="Revoke an access token",
        sentence="revoked the access token {token_id}",
    ),
    "system secret new": Action(
        role=AdminRole.KEEPER,
        issues_credential=True,
        is_reviewed=True,
        was_redacted=True,
        title="Issue a shared secret",
        sentence="issued a shared secret to {system}",
    ),
    "system secret revoke": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Shared secret {secret_id} will be revoked immediately, and its system will no "
        "longer be able to authenticate with it.",
        title="Revoke a shared secret",
        sentence="revoked the shared secret {secret_id}",
    ),
    "system certificate bind": Action(
        role=AdminRole.KEEPER,
        is_reviewed=True,
        title="Bind a TLS client certificate",
        sentence="bound a TLS certificate to {system}",
    ),
    "system certificate release": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        title="Release a TLS client certificate",
        sentence="unbound a TLS certificate of {system}",
    ),
    "enrollment new": Action(
        role=AdminRole.KEEPER,
        issues_credential=True,
        is_reviewed=True,
        address_error="enrollment.bad-url",
        title="Create an enrollment",
        sentence="created an enrollment for {office}",
    ),
    "enrollment approve": Action(
        role=AdminRole.KEEPER,
        is_reviewed=True,
        title="Approve an enrollment",
        sentence="approved the enrollment {enrollment_id}",
    ),
    "enrollment reject": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Enrollment request {enrollment_id} will be rejected, and its bundle and access "
        "token will become invalid.",
        title="Reject or revoke an enrollment",
        sentence="rejected or revoked the enrollment {enrollment_id}",
    ),
    "system webhook show": Action(read_role=AdminRole.READER),
    "system webhook test": Action(read_role=AdminRole.READER),
}

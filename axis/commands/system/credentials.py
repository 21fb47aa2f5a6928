"""Options and output shared by the commands that manage credentials."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import print_json_object, print_message

if TYPE_CHECKING:
    from axis.trust.access.values import AccessScope, CredentialValidity

scope_option = click.option(
    "--scope",
    "scope_words",
    type=click.Choice(["send", "receive", "directory", "statistics", "types"]),
    multiple=True,
    help="Scope to grant. Can be repeated. Default: all scopes except statistics and types.",
)
rotate_option = click.option(
    "--rotate",
    is_flag=True,
    help="Expire the previous credentials after the overlap period set in [access] overlap_days.",
)
note_option = click.option(
    "--note", default="", help="Free-text note on the purpose of the credential."
)


def parse_scopes(words: Sequence[str]) -> frozenset[AccessScope]:
    """Parse access scope names, or return the default scopes if none are given."""
    from axis.trust.access.values import DEFAULT_SCOPES, AccessScope

    return frozenset(AccessScope(word) for word in words) or DEFAULT_SCOPES


def get_utc_now() -> datetime:
    """Return the current time in UTC."""
    return datetime.now(UTC)


def build_validity_columns(term: CredentialValidity) -> dict[str, object]:
    """Return the validity period and state of a credential as table columns.

    The state is active, expired or revoked.
    """
    now = get_utc_now()
    state = "active"
    if not term.holds(now):
        state = "revoked" if term.revoked_at is not None and term.revoked_at <= now else "expired"
    return {
        "state": state,
        "created_at": term.created_at,
        "expires_at": term.until,
    }


def print_revocation(credential_id: str, *, changed: bool, as_json: bool) -> None:
    """Print whether a token or a secret has been revoked by this command."""
    if as_json:
        print_json_object({"id": credential_id, "changed": changed})
    else:
        how = translate("revoked") if changed else translate("already expired or revoked")
        print_message("{credential_id}: {how}", credential_id=credential_id, how=how)

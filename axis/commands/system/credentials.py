"""Options and table columns shared by the commands that manage credentials."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from axis.trust.access.values import Scope, Term

scope_option = click.option(
    "--scope",
    "scope_words",
    type=click.Choice(["send", "receive", "directory", "statistics", "types"]),
    multiple=True,
    help="What it is for; may be given more than once. Default: all but statistics and types.",
)
rotate_option = click.option(
    "--rotate",
    is_flag=True,
    help="End the ones before, after an overlap of [access] overlap_days.",
)
note_option = click.option("--note", default="", help="What it is for, for people.")


def scopes_of(words: Sequence[str]) -> frozenset[Scope]:
    """Parse scope names, or return the default scopes if none is given."""
    from axis.trust.access.values import ALL_SCOPES, Scope

    return frozenset(Scope(word) for word in words) or ALL_SCOPES


def instant_now() -> datetime:
    """Return the current time in UTC."""
    return datetime.now(UTC)


def term_row(term: Term) -> dict[str, object]:
    """Return the validity period and state of a credential as table columns.

    The state is active, expired or revoked.
    """
    now = instant_now()
    state = "active"
    if not term.holds(now):
        state = "revoked" if term.revoked_at is not None and term.revoked_at <= now else "expired"
    return {
        "state": state,
        "created_at": term.created_at,
        "expires_at": term.until,
    }

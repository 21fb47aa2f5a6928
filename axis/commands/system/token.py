"""``axis system token new|list|revoke``: manage the bearer tokens of systems."""

from __future__ import annotations

import click

from axis.commands.office.directory import recorded_by_option
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.selection import TOKEN_ID_TYPE, validate_system_option
from axis.commands.support.session import CommandSession
from axis.commands.system.credentials import (
    build_validity_columns,
    get_utc_now,
    note_option,
    parse_scopes,
    print_revocation,
    rotate_option,
    scope_option,
)


@click.command
@click.argument("system_id", metavar="SYSTEM")
@scope_option
@click.option(
    "--days",
    type=click.IntRange(1, 1_000_000),
    help="Number of days for which the token is valid; default: [access] token_days.",
)
@rotate_option
@note_option
@recorded_by_option
@json_option
@click.pass_obj
def new(
    session: CommandSession,
    system_id: str,
    scope_words: tuple[str, ...],
    days: int | None,
    rotate: bool,
    note: str,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Create an access token for SYSTEM and print it.

    The token is shown only once, because the axis stores only its hash.

    \b
    Examples:
      axis system token new vpubnd-h49
      axis system token new vpubnd-h49 --scope receive --days 90 --rotate --json
    """
    from axis.services.systems.credentials import issue_token

    token, text = issue_token(
        session.engine,
        session.settings,
        system_id,
        scopes=parse_scopes(scope_words),
        days=days,
        rotate=rotate,
        note=note,
        by=recorded_by,
        now=get_utc_now(),
    )
    if as_json:
        print_json_object(
            {
                "id": token.id,
                "system_id": system_id,
                "token": text,
                "scopes": sorted(token.scopes),
                "expires_at": token.term.expires_at,
            }
        )
        return
    click.echo(text)
    print_message(
        "token {id} is valid until {expires_at}; it will not be shown again",
        id=token.id,
        expires_at=token.term.expires_at,
    )
    if rotate:
        print_message(
            "the previous tokens will expire within {overlap_days} days",
            overlap_days=session.settings.access.overlap_days,
        )


@click.command("list")
@click.argument("system_id", metavar="SYSTEM", required=False, callback=validate_system_option)
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, system_id: str | None, as_json: bool) -> None:
    """List access tokens with their scopes and expiry dates.

    The token values are never shown.

    \b
    Examples:
      axis system token list
      axis system token list vpubnd-h49 --json
    """
    from axis.services.systems.credentials import list_tokens

    rows = [
        {
            "id": token.id,
            "system_id": token.system_id,
            "scopes": " ".join(sorted(token.scopes)),
            **build_validity_columns(token.term),
            "note": token.note,
            "created_by": token.created_by,
        }
        for token in list_tokens(session.engine, system_id)
    ]
    columns = ("id", "system_id", "scopes", "state", "expires_at", "note")
    print_rows(rows, as_json=as_json, columns=columns)


@click.command
@click.argument("token_id", metavar="TOKEN", type=TOKEN_ID_TYPE)
@json_option
@click.pass_obj
def revoke(session: CommandSession, token_id: str, as_json: bool) -> None:
    """Revoke an access token.

    TOKEN is the ID shown by the `list` command. The revocation takes effect within a second.

    \b
    Examples:
      axis system token revoke 4f1c9a20b7d3e856
      axis system token revoke 4f1c9a20b7d3e856 --json
    """
    from axis.services.systems.credentials import revoke_token

    changed = revoke_token(session.engine, token_id, get_utc_now())
    print_revocation(token_id, changed=changed, as_json=as_json)

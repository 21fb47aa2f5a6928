"""``axis system secret new|list|revoke``: manage the secrets that systems sign headers with."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.office.directory import recorded_by_option
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.selection import SECRET_ID_TYPE, validate_system_option
from axis.commands.support.session import CommandSession
from axis.commands.system.credentials import (
    build_validity_columns,
    get_utc_now,
    note_option,
    print_revocation,
    rotate_option,
)


@click.command
@click.argument("system_id", metavar="SYSTEM")
@click.option(
    "--file",
    "source",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    hide_input=True,
    help="File that contains a secret the system already uses; default: generate a random secret.",
)
@click.option(
    "--days",
    type=click.IntRange(1, 1_000_000),
    help="Number of days for which the secret is valid; default: no expiry.",
)
@rotate_option
@note_option
@recorded_by_option
@json_option
@click.pass_obj
def new(
    session: CommandSession,
    system_id: str,
    source: Path | None,
    days: int | None,
    rotate: bool,
    note: str,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Create a shared secret for SYSTEM and print it.

    The axis stores the secret in encrypted form. With --file, a trailing newline in the file is
    ignored and the secret is not printed.

    \b
    Examples:
      axis system secret new vpubnd-h49
      axis system secret new vpubnd-h49 --file secret.txt --rotate --json
    """
    from axis.formats.decoding import read_secret
    from axis.services.systems.credentials import add_shared_secret
    from axis.trust.access.sealing import generate_secret

    secret = read_secret(source) if source else generate_secret()
    record = add_shared_secret(
        session.engine,
        session.settings,
        system_id,
        secret,
        days=days,
        rotate=rotate,
        note=note,
        by=recorded_by,
        now=get_utc_now(),
    )
    shown = None if source else secret.decode()
    if as_json:
        print_json_object(
            {
                "id": record.id,
                "system_id": system_id,
                "secret": shown,
                "expires_at": record.term.expires_at,
            }
        )
        return
    if shown is not None:
        click.echo(shown)
    print_message(
        "secret {secret_id} was stored in encrypted form; it will not be shown again",
        secret_id=record.id,
    )


@click.command("list")
@click.argument("system_id", metavar="SYSTEM", required=False, callback=validate_system_option)
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, system_id: str | None, as_json: bool) -> None:
    """List shared secrets and their expiry dates.

    The secret values are never shown.

    \b
    Examples:
      axis system secret list
      axis system secret list vpubnd-h49 --json
    """
    from axis.services.systems.credentials import list_secrets

    rows = [
        {
            "id": secret.id,
            "system_id": secret.system_id,
            **build_validity_columns(secret.term),
            "note": secret.note,
            "created_by": secret.created_by,
        }
        for secret in list_secrets(session.engine, system_id)
    ]
    print_rows(rows, as_json=as_json, columns=("id", "system_id", "state", "expires_at", "note"))


@click.command
@click.argument("secret_id", metavar="SECRET", type=SECRET_ID_TYPE)
@json_option
@click.pass_obj
def revoke(session: CommandSession, secret_id: str, as_json: bool) -> None:
    """Revoke a shared secret.

    SECRET is the ID shown by the `list` command. The revocation takes effect within a second.

    \b
    Examples:
      axis system secret revoke 4f1c9a20b7d3e856
      axis system secret revoke 4f1c9a20b7d3e856 --json
    """
    from axis.services.systems.credentials import revoke_secret

    changed = revoke_secret(session.engine, secret_id, get_utc_now())
    print_revocation(secret_id, changed=changed, as_json=as_json)

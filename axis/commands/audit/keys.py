"""``axis audit init|key``: create and print export keys."""

from __future__ import annotations

import click

from axis.commands.support.language import translate
from axis.commands.support.ledger_files import (
    log_year_option,
    resolve_log_year,
)
from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.session import CommandSession


@click.command
@click.pass_obj
def init(session: CommandSession) -> None:
    """Create the keys configured in the [audit] settings.

    With these keys, auditors do not need access to the notary's keys.

    \b
    Examples:
      axis audit init
      AXIS_AUDIT_KEY=audit.key AXIS_AUDIT_SALT_KEY=audit-salt.key axis audit init
    """
    from axis.services.installation.key_files import create_notary_key, create_salt_key

    settings = session.settings
    if not settings.audit.key or not settings.audit.salt_key:
        raise click.UsageError(
            translate("set key and salt_key in the [audit] section of the settings file first")
        )
    create_salt_key(settings.path(settings.audit.salt_key))
    create_notary_key(settings.path(settings.audit.key))
    print_message("made {path}", path=settings.path(settings.audit.salt_key))
    print_message("made {path}", path=settings.path(settings.audit.key))


@click.command
@log_year_option
@json_option
@click.pass_obj
def key(session: CommandSession, log: int | None, as_json: bool) -> None:
    """Print the public key for verifying audit exports.

    \b
    Examples:
      axis audit key > export.vkey
      axis audit key --log 2026 --json
    """
    from axis.services.audit.manifest import load_export_signer

    year = resolve_log_year(session.auditing, log)
    vkey = load_export_signer(session.settings, year).verifier
    if as_json:
        print_json_object({"name": vkey.name, "id": vkey.key_id.hex(), "key": str(vkey)})
    else:
        click.echo(str(vkey))

"""``axis ledger timestamp``: write the newest time stamp as files that OpenSSL reads."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.ledger_files import log_year_option, output_folder_option, print_fields
from axis.commands.support.output import json_option
from axis.commands.support.session import CommandSession


@click.command
@output_folder_option
@log_year_option
@json_option
@click.pass_obj
def timestamp(session: CommandSession, folder: Path, log: int | None, as_json: bool) -> None:
    """Export the latest timestamped checkpoint.

    The checkpoint and its RFC 3161 timestamp are written to two separate files.

    \b
    Examples:
      axis ledger timestamp --output stamps
      axis ledger timestamp --log 2026 --json
    """
    from axis.services.ledger.checkpoints import get_latest_timestamp

    newest = get_latest_timestamp(session.engine, log)
    folder.mkdir(parents=True, exist_ok=True)
    stamped, token = folder / "stamped.checkpoint", folder / "stamped.tsr"
    stamped.write_text(newest.note, encoding="utf-8")
    token.write_bytes(newest.token)
    print_fields(
        {"log": newest.log, "size": newest.size, "checkpoint": str(stamped), "token": str(token)},
        as_json=as_json,
    )

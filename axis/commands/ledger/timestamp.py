"""``axis ledger timestamp``: write the newest time stamp as files that OpenSSL reads."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.ledger_files import log_year_option, output_folder_option, print_fields
from axis.commands.support.output import json_option
from axis.commands.support.session import CommandSession
from axis.errors import AxisError


@click.command
@output_folder_option
@log_year_option
@json_option
@click.pass_obj
def timestamp(session: CommandSession, folder: Path, log: int | None, as_json: bool) -> None:
    """Export the latest timestamped checkpoint.

    The checkpoint and its RFC 3161 timestamp are written to two separate files. For a closed year,
    the final checkpoint and its RFC 4998 evidence record are written too.

    \b
    Examples:
      axis ledger timestamp --output stamps
      axis ledger timestamp --log 2026 --json
    """
    from axis.services.ledger.checkpoints import get_latest_timestamp, load_evidence_record

    row: dict[str, object] = {}
    final = load_evidence_record(session.engine, log) if log else None
    try:
        found = [("stamped.checkpoint", "stamped.tsr", get_latest_timestamp(session.engine, log))]
    except AxisError as error:
        if final is None or error.code != "ledger.no-timestamp":
            raise
        found = []
    found += [("final.checkpoint", "final.ers", final)] if final else []
    folder.mkdir(parents=True, exist_ok=True)
    for note, token, each in found:
        (folder / note).write_bytes(each.note.encode())
        (folder / token).write_bytes(each.token)
        names = ("final_checkpoint", "record") if each is final else ("checkpoint", "token")
        paths = dict(zip(names, (str(folder / note), str(folder / token)), strict=True))
        row = {"log": each.log, "size": each.size} | row | paths
    print_fields(row, as_json=as_json)

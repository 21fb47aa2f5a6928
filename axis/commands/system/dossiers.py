"""``axis system dossiers``: manage the rights to synchronize dossiers with the Portal."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from axis.commands.support.output import add_output_format_options, print_message, print_rows
from axis.commands.support.session import CommandSession


@click.command
@click.argument("system_id")
@click.argument("codes", nargs=-1, required=True)
@click.pass_obj
def grant(session: CommandSession, system_id: str, codes: tuple[str, ...]) -> None:
    """Let a system synchronize the dossiers of offices and of all offices below them.

    The documents of these offices still go to their own systems.

    \b
    Examples:
      axis system dossiers grant mot-cua-h49 H49
      axis system dossiers grant mot-cua-h49 H49.12 H49.13
    """
    from axis.services.systems.dossier_grants import set_dossier_grants

    set_dossier_grants(session.engine, system_id, codes, is_granted=True, now=datetime.now(UTC))
    print_message("recorded")


@click.command
@click.argument("system_id")
@click.argument("codes", nargs=-1, required=True)
@click.pass_obj
def revoke(session: CommandSession, system_id: str, codes: tuple[str, ...]) -> None:
    """End a system's grants to synchronize dossiers.

    A system can always synchronize the dossiers of the offices that are assigned to it.

    \b
    Examples:
      axis system dossiers revoke mot-cua-h49 H49
      axis system dossiers revoke mot-cua-h49 H49.12 H49.13
    """
    from axis.services.systems.dossier_grants import set_dossier_grants

    set_dossier_grants(session.engine, system_id, codes, is_granted=False, now=datetime.now(UTC))
    print_message("recorded")


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the grants to synchronize dossiers.

    \b
    Examples:
      axis system dossiers list
      axis system dossiers list --json
    """
    from axis.services.systems.dossier_grants import list_dossier_grants

    rows = [
        {"system_id": system_id, "code": office.code, "name": office.name}
        for system_id, office in list_dossier_grants(session.engine, datetime.now(UTC))
    ]
    print_rows(rows, as_json=as_json, columns=("system_id", "code", "name"))

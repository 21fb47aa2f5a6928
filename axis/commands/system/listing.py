"""``axis system list|show``: list eOffice systems, their offices and their last requests."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from axis.commands.support.ledger_files import print_fields
from axis.commands.support.output import add_output_format_options, json_option, print_rows
from axis.commands.support.session import CommandSession


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the systems.

    The list includes the number of offices that each system currently serves and the time of its
    last request.

    \b
    Examples:
      axis system list
      axis system list --json
    """
    from axis.services.systems.registry import list_systems

    print_rows(
        [
            {
                "system_id": status.system.system_id,
                "name": status.system.name,
                "receives_by": status.system.receives_by,
                "state": status.system.state,
                "connected": status.system.connected,
                "offices": status.offices,
                "last_call": status.called.at if status.called else None,
            }
            for status in list_systems(session.engine, datetime.now(UTC))
        ],
        as_json=as_json,
        columns=("system_id", "name", "receives_by", "state", "connected", "offices", "last_call"),
        headings=("system_id", "name", "receives_by", "state", "ready", "offices", "last_call"),
    )


@click.command
@click.argument("system_id")
@json_option
@click.pass_obj
def show(session: CommandSession, system_id: str, as_json: bool) -> None:
    """Show the details of a system.

    The details include its offices, the time of its last request and its pending deliveries.

    \b
    Examples:
      axis system show vpubnd-h49
      axis system show vpubnd-h49 --json
    """
    from axis.services.systems.registry import describe_system

    status, offices = describe_system(session.engine, system_id, datetime.now(UTC))
    system, call = status.system, status.called
    names = [f"{office.code} {office.name}".strip() for office in offices]
    print_fields(
        {
            "system_id": system.system_id,
            "name": system.name,
            "receives_by": system.receives_by.value,
            "state": system.state.value,
            "connected": system.connected,
            "last_call": call.at.isoformat() if call else None,
            "last_door": call.door if call else None,
            "waiting": status.waiting,
            "waiting_since": status.oldest.isoformat() if status.oldest else None,
            "notices_not_taken": status.health.failures if status.health else 0,
            "offices": names if as_json else "; ".join(names),
        },
        as_json=as_json,
    )

"""``axis system add|set|assign``: manage the eOffice systems that represent offices."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.office.directory import parse_time_option, recorded_by_option
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.directory.systems import SystemChangePlan

_DELIVERY_METHOD_CHOICES = click.Choice(["poll", "amqp", "webhook"])


@click.command
@click.argument("system_id")
@click.option("--name", default="", help="Display name of the system.")
@click.option(
    "--receives-by",
    type=_DELIVERY_METHOD_CHOICES,
    default="poll",
    help="Method by which the system receives deliveries.",
)
@click.option(
    "--not-connected",
    is_flag=True,
    help="Mark the system as not connected. Its deliveries are held until it is marked as "
    "connected.",
)
@recorded_by_option
@json_option
@click.pass_obj
def add(
    session: CommandSession,
    system_id: str,
    name: str,
    receives_by: str,
    not_connected: bool,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Add a system.

    Repeating the command with the same values has no effect.

    \b
    Examples:
      axis system add vpubnd-h49 --name "eOffice tỉnh Quảng Ninh" --receives-by amqp
      axis system add vpcp --json
    """
    from axis.directory.values import ReceiveMethod
    from axis.services.systems.registry import add_system

    planned, version = add_system(
        session.engine,
        system_id,
        name=name,
        receives_by=ReceiveMethod(receives_by),
        connected=not not_connected,
        by=recorded_by,
        now=datetime.now(UTC),
    )
    _print_change_result(planned, version, as_json=as_json)


@click.command("set")
@click.argument("system_id")
@click.option("--name", help="Display name of the system.")
@click.option(
    "--receives-by",
    type=_DELIVERY_METHOD_CHOICES,
    help="Method by which the system receives deliveries.",
)
@click.option(
    "--state",
    type=click.Choice(["active", "suspended", "closed"]),
    help="State of the system, which determines whether it may send and receive documents.",
)
@click.option(
    "--connected/--not-connected",
    default=None,
    help="Mark the system as connected or not connected. Only connected systems receive "
    "deliveries.",
)
@recorded_by_option
@json_option
@click.pass_obj
def set_(
    session: CommandSession,
    system_id: str,
    name: str | None,
    receives_by: str | None,
    state: str | None,
    connected: bool | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Update the details of a system.

    \b
    Examples:
      axis system set vpubnd-h49 --connected
      axis system set vpubnd-h49 --state suspended
    """
    from axis.directory.values import ReceiveMethod, SystemState
    from axis.services.systems.registry import update_system

    planned, version = update_system(
        session.engine,
        system_id,
        name=name,
        receives_by=ReceiveMethod(receives_by) if receives_by else None,
        state=SystemState(state) if state else None,
        connected=connected,
        by=recorded_by,
        now=datetime.now(UTC),
    )
    _print_change_result(planned, version, as_json=as_json)


@click.command
@click.argument("system_id")
@click.argument("codes", nargs=-1, required=True)
@click.option("--below", is_flag=True, help="Also assign the system to all subordinate offices.")
@click.option(
    "--from",
    "from_text",
    metavar="DAY",
    help="Start date of the assignment; default: no start date, or now if another system "
    "serves the "
    "office.",
)
@recorded_by_option
@json_option
@click.pass_obj
def assign(
    session: CommandSession,
    system_id: str,
    codes: tuple[str, ...],
    below: bool,
    from_text: str | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Assign a system to offices.

    The previous system's assignment ends on the day that the new assignment starts.

    Without --from, the assignment applies retroactively to offices that have no system yet. For
    offices that another system serves, it starts now.

    \b
    Examples:
      axis system assign vpubnd-h49 H49 --below
      axis system assign vpubnd-h44 H44 H44.01 --from 2025-07-01
    """
    from axis.services.systems.registry import assign_offices

    planned, version = assign_offices(
        session.engine,
        system_id,
        codes,
        start=parse_time_option(from_text) if from_text else None,
        below=below,
        by=recorded_by,
        now=datetime.now(UTC),
    )
    _print_change_result(planned, version, as_json=as_json)
    if not as_json:
        print_message("offices assigned: {count}", count=planned.facts["offices"])
    for code in planned.childless:
        print_message(
            "the directory has no offices under {code}; specify the offices by code, or "
            "set their parent with: axis office move",
            code=code,
        )


def _print_change_result(planned: SystemChangePlan, version: int, *, as_json: bool) -> None:
    if as_json:
        print_json_object({**planned.facts, "changed": bool(planned.change), "version": version})
    else:
        done = translate("recorded") if planned.change else translate("no change")
        print_message("{done}; directory version {version}", done=done, version=version)

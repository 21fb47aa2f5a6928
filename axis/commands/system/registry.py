"""``axis system add|set|assign``: manage the eOffice systems that represent offices."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.office.directory import by_option, instant_of
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, say, show_object
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from axis.directory.systems import SystemPlan

_RECEIVES_BY = click.Choice(["poll", "amqp", "webhook"])


@click.command
@click.argument("system_id")
@click.option("--name", default="", help="What people call it.")
@click.option("--receives-by", type=_RECEIVES_BY, default="poll", help="How it gets deliveries.")
@click.option("--not-connected", is_flag=True, help="Hold its deliveries until it connects.")
@by_option
@json_option
@click.pass_obj
def add(
    session: Session,
    system_id: str,
    name: str,
    receives_by: str,
    not_connected: bool,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Add a system; adding the same again is no change.

    \b
    Examples:
      axis system add vpubnd-h49 --name "eOffice tỉnh Quảng Ninh" --receives-by amqp
      axis system add vpcp --json
    """
    from axis.directory.values import ReceivesBy
    from axis.services.systems.registry import add_system

    planned, version = add_system(
        session.engine,
        system_id,
        name=name,
        receives_by=ReceivesBy(receives_by),
        connected=not not_connected,
        by=recorded_by,
        now=datetime.now(UTC),
    )
    _show_change(planned, version, as_json=as_json)


@click.command("set")
@click.argument("system_id")
@click.option("--name", help="What people call it.")
@click.option("--receives-by", type=_RECEIVES_BY, help="How it gets deliveries.")
@click.option(
    "--state", type=click.Choice(["active", "suspended", "closed"]), help="May it send and receive?"
)
@click.option("--connected/--not-connected", default=None, help="Whether deliveries are offered.")
@by_option
@json_option
@click.pass_obj
def set_(
    session: Session,
    system_id: str,
    name: str | None,
    receives_by: str | None,
    state: str | None,
    connected: bool | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Change what is recorded about a system.

    \b
    Examples:
      axis system set vpubnd-h49 --connected
      axis system set vpubnd-h49 --state suspended
    """
    from axis.directory.values import ReceivesBy, SystemState
    from axis.services.systems.registry import set_system

    planned, version = set_system(
        session.engine,
        system_id,
        name=name,
        receives_by=ReceivesBy(receives_by) if receives_by else None,
        state=SystemState(state) if state else None,
        connected=connected,
        by=recorded_by,
        now=datetime.now(UTC),
    )
    _show_change(planned, version, as_json=as_json)


@click.command
@click.argument("system_id")
@click.argument("codes", nargs=-1, required=True)
@click.option("--below", is_flag=True, help="And for all offices under the named ones.")
@click.option("--from", "from_text", metavar="DAY", help="From when on; default: since ever.")
@by_option
@json_option
@click.pass_obj
def assign(
    session: Session,
    system_id: str,
    codes: tuple[str, ...],
    below: bool,
    from_text: str | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Let a system act for offices; the system that did so until then ends on that day.

    Without --from, an office that no system acts for yet is taken since ever; one that another
    system acts for is taken over now.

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
        start=instant_of(from_text) if from_text else None,
        below=below,
        by=recorded_by,
        now=datetime.now(UTC),
    )
    _show_change(planned, version, as_json=as_json)
    if not as_json:
        say("offices assigned: {count}", count=planned.facts["offices"])
    for code in planned.childless:
        say(
            "no office is recorded below {code}; name the offices by their codes, "
            "or set their parent with: axis office move",
            code=code,
        )


def _show_change(planned: SystemPlan, version: int, *, as_json: bool) -> None:
    if as_json:
        show_object({**planned.facts, "changed": bool(planned.change), "version": version})
    else:
        done = translate("recorded") if planned.change else translate("no change")
        say("{done}; directory version {version}", done=done, version=version)

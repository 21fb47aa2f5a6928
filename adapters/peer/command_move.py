"""The ``axis peer move`` command."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from axis.commands.office.directory import recorded_by_option
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    print_json_object,
    print_line,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession


@click.command
@click.argument("link")
@click.argument("codes", nargs=-1)
@click.option("--to", "system_id", metavar="SYSTEM", help="Local system for the offices.")
@click.option("--back", is_flag=True, help="Move the offices back to the national axis.")
@click.option("--communes", metavar="PROVINCE_CODE", help="Move all communes of this province.")
@click.option("--yes", is_flag=True, help="Move the offices. Without it, nothing is changed.")
@recorded_by_option
@add_output_format_options
@click.pass_obj
def move(
    session: CommandSession,
    link: str,
    codes: tuple[str, ...],
    system_id: str | None,
    back: bool,
    communes: str | None,
    yes: bool,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Move offices from the national axis to a local system, or back.

    The offices below a commune move with it. The output lists the codes that VDXP's operator must
    register.

    \b
    Examples:
      axis peer move vdxp H41.12 --to eoffice
      axis peer move vdxp --communes H41 --to eoffice --yes --csv > register.csv
      axis peer move vdxp H41.12 --back --yes
    """
    from axis.services.peers.office_moves import OfficeMove, move_offices, preview_office_move

    if bool(system_id) == back or not (codes or communes):
        raise click.UsageError(translate("give CODES or --communes, and either --to or --back"))
    order = OfficeMove(link, system_id, back, codes, communes)
    preview = preview_office_move(session.engine, order, datetime.now(UTC), session.lang)
    plan, version = preview.plan, None
    if yes:
        plan, version = move_offices(session.engine, order, by=recorded_by, now=datetime.now(UTC))
    rows = [{"code": code, "name": name} for code, name in preview.registrations]
    if as_json:
        offices = {"moved": plan.moved, "unchanged": plan.unchanged, "skipped": plan.skipped}
        print_json_object(
            {"system_id": plan.system_id, "changed": yes and bool(plan.change), "version": version}
            | {key: [office.code for office in each] for key, each in offices.items()}
            | {"under_way": {key: count for key, (_, count) in preview.under_way.items()}}
            | {"warnings": preview.warnings, "register": rows}
        )
        return
    groups = (f"  {text}: {count}" for text, count in preview.under_way.values())
    for line in (preview.summary, *groups, *preview.warnings.values()):
        print_line(line, err=True)
    if rows:
        print_rows(rows, as_json=False, columns=("code", "name"))
    if not plan.change:
        print_message("no change")
    elif yes:
        print_message("offices moved: {count}", count=len(plan.moved))
    else:
        print_message("nothing was changed; add --yes to move the offices")

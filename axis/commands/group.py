"""``axis group set|list|show``: manage addressee groups and their validity periods."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import click

from axis.commands.office.directory import at_option, by_option, instant_of, span_of
from axis.commands.support.import_problems import show_remarks, showing_problems
from axis.commands.support.output import json_option, rows_option, say, show_object, show_rows
from axis.commands.support.session import Session


@click.command("set")
@click.argument("group_id")
@click.option("--name", default="", help="What people call it.")
@click.option("--rule", default="", help="Conditions such as: level=commune below=H44.")
@click.option("--member", multiple=True, metavar="CODE", help="In it by hand.")
@click.option(
    "--members",
    "list_",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="In it by hand: a list (CSV or Excel workbook) with the column code.",
)
@click.option("--except", "left_out", multiple=True, metavar="CODE", help="Left out by hand.")
@click.option("--from", "from_text", metavar="DAY", help="From when on; default: now.")
@by_option
@json_option
@click.pass_obj
def set_(
    session: Session,
    group_id: str,
    name: str,
    rule: str,
    member: tuple[str, ...],
    list_: Path | None,
    left_out: tuple[str, ...],
    from_text: str | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Make a group, or make it be different from a day on.

    \b
    Examples:
      axis group set xa-phu-tho --name "Các xã của Phú Thọ" --rule "level=commune below=H44"
      axis group set to-cong-tac --member G22 --member H44 --from 2026-01-01
      axis group set to-cong-tac --members danh-sach.xlsx
    """
    from axis.directory.codes import split_codes
    from axis.formats.reading import load_list
    from axis.services.offices.groups import read_members, set_group

    if list_ is not None:
        with showing_problems(session, as_json=as_json):
            table = read_members(load_list(list_), source=list_.name)
        show_remarks(table.remarks, session.lang)
        member += tuple(line.cells["code"] for line in table.lines)
    _, version = set_group(
        session.engine,
        group_id,
        start=instant_of(from_text),
        by=recorded_by,
        at=datetime.now(UTC),
        name=name,
        rule=rule,
        members=dict.fromkeys(code for text in member for code in split_codes(text)),
        left_out=[code for text in left_out for code in split_codes(text)],
    )
    if as_json:
        show_object({"group_id": group_id, "version": version})
    else:
        say("recorded; directory version {version}", version=version)


@click.command("list")
@rows_option
@click.pass_obj
def list_(session: Session, as_json: bool) -> None:
    """List the groups, with what they were and will be.

    \b
    Examples:
      axis group list
      axis group list --json
    """
    from axis.services.offices.groups import list_groups

    rows = [
        {"group_id": group.group_id, "name": group.name, "rule": group.rule, **span_of(group)}
        for group in list_groups(session.engine)
    ]
    columns = ("group_id", "name", "rule", "valid_from", "valid_to")
    show_rows(rows, as_json=as_json, columns=columns)


@click.command
@click.argument("group_id")
@at_option
@rows_option
@click.pass_obj
def show(session: Session, group_id: str, at_text: str | None, as_json: bool) -> None:
    """List the offices that a letter to a group goes to at an instant.

    \b
    Examples:
      axis group show xa-phu-tho
      axis group show xa-phu-tho --at 2025-06-30 --json
    """
    from axis.services.offices.groups import list_members

    rows = [
        {"code": office.code, "name": office.name, "level": office.level, "id": office.office_id}
        for office in list_members(session.engine, group_id, instant_of(at_text))
    ]
    show_rows(rows, as_json=as_json, columns=("code", "name", "level"))

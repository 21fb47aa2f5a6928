"""``axis group set|list|show``: manage addressee groups and their validity periods."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import click

from axis.commands.office.directory import (
    as_of_time_option,
    format_validity_period,
    parse_time_option,
    recorded_by_option,
)
from axis.commands.support.import_problems import print_import_warnings, report_import_problems
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession


@click.command("set")
@click.argument("group_id")
@click.option("--name", default="", help="Display name of the group.")
@click.option(
    "--rule",
    default="",
    help='Conditions that select the member offices, such as "level=commune below=H44".',
)
@click.option(
    "--member", multiple=True, metavar="CODE", help="Add this office to the group. Can be repeated."
)
@click.option(
    "--members",
    "list_",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help='Add the offices listed in this CSV file or Excel workbook, which must have a "code" '
    "column.",
)
@click.option(
    "--except",
    "left_out",
    multiple=True,
    metavar="CODE",
    help="Exclude this office from the group. Can be repeated.",
)
@click.option(
    "--from",
    "from_text",
    metavar="DAY",
    help="Date on which the change takes effect. Default: now.",
)
@recorded_by_option
@json_option
@click.pass_obj
def set_(
    session: CommandSession,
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
    """Create a recipient group, or change it from a given date.

    \b
    Examples:
      axis group set xa-phu-tho --name "Các xã của Phú Thọ" --rule "level=commune below=H44"
      axis group set to-cong-tac --member G22 --member H44 --from 2026-01-01
      axis group set to-cong-tac --members danh-sach.xlsx
    """
    from axis.directory.codes import split_codes
    from axis.formats.reading import read_table_file
    from axis.services.offices.groups import (
        collect_member_codes,
        read_group_members,
        save_office_group,
    )

    table = None
    if list_ is not None:
        with report_import_problems(session, as_json=as_json):
            table = read_group_members(read_table_file(list_), source=list_.name)
        print_import_warnings(table.remarks, session.lang)
    _, version = save_office_group(
        session.engine,
        group_id,
        start=parse_time_option(from_text),
        by=recorded_by,
        at=datetime.now(UTC),
        name=name,
        rule=rule,
        members=collect_member_codes(member, table),
        left_out=[code for text in left_out for code in split_codes(text)],
    )
    if as_json:
        print_json_object({"group_id": group_id, "version": version})
    else:
        print_message("saved the group; the directory is now at version {version}", version=version)


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List recipient groups, including past and future versions.

    \b
    Examples:
      axis group list
      axis group list --json
    """
    from axis.services.offices.groups import list_groups

    rows = [
        {
            "group_id": group.group_id,
            "name": group.name,
            "rule": group.rule,
            **format_validity_period(group),
        }
        for group in list_groups(session.engine)
    ]
    columns = ("group_id", "name", "rule", "valid_from", "valid_to")
    print_rows(rows, as_json=as_json, columns=columns)


@click.command
@click.argument("group_id")
@as_of_time_option
@add_output_format_options
@click.pass_obj
def show(session: CommandSession, group_id: str, at_text: str | None, as_json: bool) -> None:
    """List the member offices of a group at a given time.

    \b
    Examples:
      axis group show xa-phu-tho
      axis group show xa-phu-tho --at 2025-06-30 --json
    """
    from axis.services.offices.groups import list_group_members

    rows = [
        {"code": office.code, "name": office.name, "level": office.level, "id": office.office_id}
        for office in list_group_members(session.engine, group_id, parse_time_option(at_text))
    ]
    print_rows(rows, as_json=as_json, columns=("code", "name", "level"))

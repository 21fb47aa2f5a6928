"""``axis office search|changes|snapshot``: look up addressees in the directory."""

from __future__ import annotations

import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click
import msgspec

from axis.commands.office.directory import (
    as_of_time_option,
    load_office_directory,
    parse_time_option,
)
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    format_vietnam_time,
    iter_limited,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession
from axis.durable import write_output_file


@click.command
@click.argument("text", nargs=-1, required=True)
@add_limit_option(20, "Maximum number of offices to list, or 0 for all.")
@click.option("--closed", is_flag=True, help="Include closed offices.")
@as_of_time_option
@add_output_format_options
@click.pass_obj
def search(
    session: CommandSession,
    text: tuple[str, ...],
    limit: int | None,
    closed: bool,
    at_text: str | None,
    as_json: bool,
) -> None:
    """Search for offices by name or code.

    Names can be typed with or without diacritics. Both current and former codes are matched.

    \b
    Examples:
      axis office search xa hoa tien
      axis office search 000.00.00.H62 --closed --json
    """
    from axis.directory.search import OfficeNameIndex
    from axis.services.offices.locations import get_office_snapshot

    at, directory = parse_time_option(at_text), load_office_directory(session)
    found = OfficeNameIndex(directory).search(
        " ".join(text), at, limit=limit + 1 if limit else sys.maxsize, closed=closed
    )
    rows = [
        {
            "code": office.code,
            "name": office.name,
            "province": get_office_snapshot(directory, office.office_id, at=at).province_name,
            "level": office.level,
            "state": office.state,
            "id": office.office_id,
        }
        for office in iter_limited(found, limit)
    ]
    print_rows(rows, as_json=as_json, columns=("code", "name", "province", "level", "state"))


@click.command
@click.option(
    "--since",
    type=int,
    default=0,
    help="List changes after this directory version, as reported by the previous call. Use 0 to "
    "list all offices.",
)
@click.option("--after", help="Pagination cursor returned with the previous page.")
@click.option(
    "--limit",
    type=click.IntRange(1, 10_000),
    default=1000,
    help="Maximum number of offices per page.",
)
@add_output_format_options
@click.pass_obj
def changes(
    session: CommandSession, since: int, after: str | None, limit: int, as_json: bool
) -> None:
    """List the offices changed since a directory version.

    The oldest change is listed first.

    \b
    Examples:
      axis office changes --since 17
      axis office changes --since 17 --json
    """
    from axis.directory.listing import build_listing_page
    from axis.services.offices.queries import list_changed_offices

    changed = list_changed_offices(session.engine, since=since)
    page = build_listing_page(
        changed.directory, changed.versions, at=datetime.now(UTC), limit=limit, after=after
    )
    rows: list[dict[str, Any]] = [msgspec.to_builtins(entry) for entry in page.entries]
    if as_json:
        print_json_object(
            {"version": page.version, "next": page.next, "etag": page.etag, "offices": rows}
        )
    else:
        print_rows(rows, as_json=False, columns=("version", "code", "name", "level", "state"))
        if page.next:
            print_message(
                "directory version {version}; next page: {next}",
                version=page.version,
                next=page.next,
            )
        else:
            print_message("directory version {version}", version=page.version)


@click.command
@click.argument("target", type=click.Path(path_type=Path))
@json_option
@click.pass_obj
def snapshot(session: CommandSession, target: Path, as_json: bool) -> None:
    """Export a signed snapshot of the office directory.

    The snapshot lists all offices and is signed with the notary's key, so that systems can keep
    their own copy.

    \b
    Examples:
      axis office snapshot directory.axis
      axis office snapshot directory.axis --json
    """
    from axis.services.offices.queries import list_changed_offices
    from axis.services.offices.signed_list import sign_office_list

    offices = list_changed_offices(session.engine)
    count, version = len(offices.versions), offices.directory.version
    signed = sign_office_list(
        session.settings,
        offices.directory,
        offices.versions,
        now=datetime.now(UTC),
        engine=session.engine,
    )
    write_output_file(target, signed.data)
    if as_json:
        print_json_object({"offices": count, "version": version, "size_bytes": len(signed.data)})
    else:
        print_message(
            "exported {entries} offices (directory version {version}); the snapshot is "
            "valid until {isoformat}",
            entries=count,
            version=version,
            isoformat=format_vietnam_time(signed.valid_until),
        )

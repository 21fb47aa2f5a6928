"""``axis office search|changes|snapshot``: look up addressees in the directory."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click
import msgspec

from axis.commands.office.directory import at_option, instant_of, open_directory
from axis.commands.support.output import (
    json_option,
    rows_option,
    say,
    show_object,
    show_rows,
    vietnam_time,
)
from axis.commands.support.session import Session


@click.command
@click.argument("text", nargs=-1, required=True)
@click.option("--limit", type=click.IntRange(1, 1000), default=20, help="How many at most.")
@click.option("--closed", is_flag=True, help="Offices that have ended, too.")
@at_option
@rows_option
@click.pass_obj
def search(
    session: Session,
    text: tuple[str, ...],
    limit: int,
    closed: bool,
    at_text: str | None,
    as_json: bool,
) -> None:
    """Find offices by words of a name, with or without diacritics, or by any code ever valid.

    \b
    Examples:
      axis office search xa hoa tien
      axis office search 000.00.00.H62 --closed --json
    """
    from axis.directory.search import NameIndex
    from axis.services.reports.locations import place_of

    at, directory = instant_of(at_text), open_directory(session)
    rows = [
        {
            "code": office.code,
            "name": office.name,
            "province": place_of(directory, office.office_id, at=at).province_name,
            "level": office.level,
            "state": office.state,
            "id": office.office_id,
        }
        for office in NameIndex(directory).search(" ".join(text), at, limit=limit, closed=closed)
    ]
    show_rows(rows, as_json=as_json, columns=("code", "name", "province", "level", "state"))


@click.command
@click.option("--since", type=int, default=0, help="The version of the last answer; 0: all.")
@click.option("--after", help="Where the last page ended.")
@click.option("--limit", type=click.IntRange(1, 10_000), default=1000, help="Offices on a page.")
@rows_option
@click.pass_obj
def changes(session: Session, since: int, after: str | None, limit: int, as_json: bool) -> None:
    """List the offices that changed since a version of the directory, oldest change first.

    \b
    Examples:
      axis office changes --since 17
      axis office changes --since 17 --json
    """
    from axis.directory.listing import page_of
    from axis.services.offices.queries import changed_offices

    changed = changed_offices(session.engine, since=since)
    page = page_of(
        changed.directory, changed.versions, at=datetime.now(UTC), limit=limit, after=after
    )
    rows: list[dict[str, Any]] = [msgspec.to_builtins(entry) for entry in page.entries]
    if as_json:
        show_object(
            {"version": page.version, "next": page.next, "etag": page.etag, "offices": rows}
        )
    else:
        show_rows(rows, as_json=False, columns=("version", "code", "name", "level", "state"))
        say(
            f"directory version {page.version}" + (f"; next page: {page.next}" if page.next else "")
        )


@click.command
@click.argument("target", type=click.Path(path_type=Path))
@json_option
@click.pass_obj
def snapshot(session: Session, target: Path, as_json: bool) -> None:
    """Write the whole list of offices, signed with the notary's key, for systems to carry away.

    \b
    Examples:
      axis office snapshot directory.axis
      axis office snapshot directory.axis --json
    """
    from axis.services.offices.queries import changed_offices
    from axis.services.offices.signed_list import sign_list

    offices = changed_offices(session.engine)
    count, version = len(offices.versions), offices.directory.version
    signed = sign_list(session.settings, offices.directory, offices.versions, now=datetime.now(UTC))
    target.write_bytes(signed.data)
    if as_json:
        show_object({"offices": count, "version": version, "size_bytes": len(signed.data)})
    else:
        say(
            "{entries} offices, version {version}, valid until {isoformat}",
            entries=count,
            version=version,
            isoformat=vietnam_time(signed.valid_until),
        )

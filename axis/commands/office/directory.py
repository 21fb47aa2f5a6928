"""``axis office import|export|list|show``: manage the directory of offices."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from axis.commands.support.dates import parse_span_option
from axis.commands.support.file_formats import choose_file_format
from axis.commands.support.filters import filter_option, resolve_offices
from axis.commands.support.import_problems import (
    describe_table,
    print_import_warnings,
    print_table_preview,
    report_import_problems,
)
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import show_progress_bar
from axis.commands.support.output import (
    add_output_format_options,
    format_table_cell,
    format_utc_timestamp,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.selection import OFFICE_LEVEL_TYPE
from axis.commands.support.session import CommandSession
from axis.durable import write_output_file
from axis.services.accounts.os_account import get_os_account

if TYPE_CHECKING:
    from axis.directory.snapshot import Directory
    from axis.services.offices.queries import OfficeListing

#: Maximum number of new offices that an import lists by name. The others are only counted.
_MAX_NAMED_OFFICES: Final = 10

OFFICE_COLUMNS = ("code", "name", "level", "kind", "state", "parent_code", "system_id")

recorded_by_option = click.option(
    "--by",
    "recorded_by",
    default=get_os_account,
    help="Name to record as the author of the change. Default: the current account.",
)
as_of_time_option = click.option(
    "--at",
    "at_text",
    metavar="DAY",
    help="Use the office directory as of this date or time. Default: now.",
)


@click.command("import")
@click.argument("source", type=click.Path(exists=True, path_type=Path))
@click.option(
    "--format",
    "form",
    type=click.Choice(["csv", "vn2025"]),
    default="csv",
    help="Format of the data to import.",
)
@click.option(
    "--dry-run",
    is_flag=True,
    help="Validate the data and show a summary without making any changes.",
)
@recorded_by_option
@json_option
@click.pass_obj
def import_(
    session: CommandSession, source: Path, form: str, dry_run: bool, recorded_by: str, as_json: bool
) -> None:
    """Import offices from a CSV file, text file or Excel workbook.

    If any row has an error, nothing is imported.

    With --format vn2025, SOURCE is a folder that contains provinces.csv, communes_2025.csv and
    commune_succession.csv. These files describe Vietnam's administrative units before and after the
    reorganisation of 1 July 2025.

    \b
    The first row contains the column names. The required columns are code, name and level.
    The optional columns are parent_code, kind, scheme, other_codes, state, valid_from,
    valid_to, email, phone and address. For example:
      code,name,level,parent_code
      G22,Văn phòng Chính phủ,central,
      H49,UBND tỉnh Quảng Ninh,provincial,
      H49.12.1,UBND xã Ba Chẽ,commune,H49

    \b
    Examples:
      axis office import offices.csv --dry-run
      axis office import --format vn2025 directory/ --by "Nguyễn Văn A"
    """
    from axis.formats.reading import read_table_file
    from axis.services.offices.changes import import_offices

    now = datetime.now(UTC)
    if source.is_dir() != (form == "vn2025"):
        message = (
            translate("{source} is a folder; specify the file that contains the list of offices")
            if source.is_dir()
            else translate(
                "{source} is a file; --format vn2025 requires the folder that contains the "
                "three CSV files"
            )
        )
        raise click.BadParameter(message.format(source=source))
    if form == "vn2025":
        _import_vn2025_dataset(
            session, source, now, dry_run=dry_run, by=recorded_by, as_json=as_json
        )
        return
    with (
        report_import_problems(session, as_json=as_json),
        show_progress_bar(translate("import")) as progress,
    ):
        plan, version = import_offices(
            session.engine,
            read_table_file(source),
            source=source.name,
            by=recorded_by,
            now=now,
            dry_run=dry_run,
            progress=progress,
        )
    print_import_warnings(plan.warnings, session.lang)
    if as_json:
        read = {"read": describe_table(plan.table)} if dry_run else {}
        without = {"without_system": [code for code, _ in plan.list_added_offices()]}
        print_json_object(
            {**plan.summary(), "version": version, "dry_run": dry_run, **without, **read}
        )
    else:
        tense = translate("would be added") if dry_run else translate("added")
        print_message(
            "{added} offices {tense}, {unchanged} unchanged; directory version {version}",
            added=plan.added,
            tense=tense,
            unchanged=plan.unchanged,
            version=version,
        )
        _print_unconnected_offices(plan.list_added_offices())
        if dry_run:
            print_table_preview(plan.table)


def _print_unconnected_offices(offices: Sequence[tuple[str, str]]) -> None:
    """Print the first few imported offices that have no eOffice system yet."""
    if offices:
        names = ", ".join(f"{name} ({code})" for code, name in offices[:_MAX_NAMED_OFFICES])
        print_message(
            "{count} offices have no system yet, so documents addressed to them are held: "
            "{names}. List them all with `axis office list --unconnected`, and assign a "
            "system with `axis system assign`",
            count=len(offices),
            names=names + (", …" if len(offices) > _MAX_NAMED_OFFICES else ""),
        )


def _import_vn2025_dataset(
    session: CommandSession, folder: Path, now: datetime, *, dry_run: bool, by: str, as_json: bool
) -> None:
    from axis.directory.vn2025 import COLUMNS_BY_FILE
    from axis.formats.reading import read_table_file
    from axis.services.offices.changes import import_vn2025_files
    from axis.services.offices.queries import list_offices

    contents = {n: read_table_file(folder / n) for n in COLUMNS_BY_FILE if (folder / n).is_file()}
    with (
        report_import_problems(session, as_json=as_json),
        show_progress_bar(translate("import")) as progress,
    ):
        result = import_vn2025_files(
            session.engine, contents, by=by, at=now, dry_run=dry_run, progress=progress
        )
    if as_json:
        print_json_object({**asdict(result), "dry_run": dry_run})
        return
    print_message(
        "{provinces} former provinces, {communes} current communes, {edges} successor "
        "relationships",
        provinces=result.provinces,
        communes=result.communes,
        edges=result.edges,
    )
    print_message("discrepancies in the source data (all have known causes):")
    for what, times in sorted(result.explained.items(), key=lambda item: -item[1]):
        print_message(f"  {times:5}  {what}")
    tense = translate("would be recorded") if dry_run else translate("recorded")
    summary = f"{result.facts} {tense}" if result.facts else translate("no change")
    print_message("{told}; directory version {version}", told=summary, version=result.version)
    if result.facts and not dry_run:
        placed = list_offices(session.engine, now, unconnected=True)
        _print_unconnected_offices([(each.office.code, each.office.name) for each in placed])


@click.command
@click.argument("target", type=click.Path(path_type=Path))
@click.option(
    "--format",
    "form",
    type=click.Choice(["csv", "xlsx", "vn2025"]),
    help="Format of the file. Default: the format that matches the file's extension.",
)
@as_of_time_option
@click.pass_obj
def export(session: CommandSession, target: Path, form: str | None, at_text: str | None) -> None:
    """Export the office directory as of a given time.

    The output is an Excel workbook if TARGET ends in .xlsx, or a CSV file that Excel can open if it
    ends in .csv.

    With --format vn2025, TARGET is a folder, and the originally imported files are written to it
    unchanged.

    \b
    Examples:
      axis office export offices.xlsx --at 2025-07-01
      axis office export --format vn2025 directory/
    """
    from axis.directory.exporting import export_offices
    from axis.services.offices.queries import export_2025_reform_files

    form = choose_file_format(target, ("csv", "xlsx"), given=form, default="csv")
    if form != "vn2025":
        # For compatibility, --format csv also writes a workbook if the name ends in .xlsx.
        is_workbook = form == "xlsx" or target.suffix.lower() == ".xlsx"
        offices = export_offices(
            load_office_directory(session), parse_time_option(at_text), as_workbook=is_workbook
        )
        write_output_file(target, offices)
        return
    contents = export_2025_reform_files(session.engine)
    target.mkdir(parents=True, exist_ok=True)
    for name, content in contents.items():
        (target / name).write_bytes(content)


@click.command("list")
@click.option(
    "--level", type=OFFICE_LEVEL_TYPE, help="Show only offices at this administrative level."
)
@filter_option("--below", metavar="OFFICE", help="Show only the subordinates of this office.")
@click.option("--unconnected", is_flag=True, help="Show only offices without a connected system.")
@as_of_time_option
@add_output_format_options
@click.pass_obj
def list_(
    session: CommandSession,
    level: str | None,
    below: tuple[str, ...],
    unconnected: bool,
    at_text: str | None,
    as_json: bool,
) -> None:
    """List the offices that exist now or at a given time.

    \b
    Examples:
      axis office list --level commune --below H49
      axis office list --unconnected --json
    """
    from axis.services.offices.queries import list_offices

    at = parse_time_option(at_text)
    tops = resolve_offices(session, below, at=at, is_top=True)
    offices = list_offices(
        session.engine,
        at,
        level=level,
        below_ids=[office.office_id for office in tops],
        unconnected=unconnected,
    )
    print_rows(
        [_build_office_row(office) for office in offices],
        as_json=as_json,
        columns=OFFICE_COLUMNS,
        spare=("kind", "state", "parent_code", "level"),
    )


@click.command
@click.argument("code")
@as_of_time_option
@add_output_format_options
@click.pass_obj
def show(session: CommandSession, code: str, at_text: str | None, as_json: bool) -> None:
    """Show the details of an office, now or at a given time.

    \b
    Examples:
      axis office show H49
      axis office show H62 --at 2025-06-30 --json
    """
    from axis.services.offices.queries import describe_office

    details = describe_office(session.engine, code, parse_time_option(at_text))
    record = details.record
    row = _build_office_row(details.now) | {
        "office_id": record.office_id,
        "codes": [
            {"code": fact.code, "scheme": fact.scheme, **format_validity_period(fact)}
            for fact in record.codes
        ],
        "names": [{"name": fact.name, **format_validity_period(fact)} for fact in record.names],
        "accepts": list(details.accepts),
        "contacts": [
            {"email": c.email, "phone": c.phone, "address": c.address} for c in record.contacts
        ],
    }
    if as_json:
        print_json_object(row)
    else:
        print_rows(
            [{"what": key, "value": _format_field_value(key, value)} for key, value in row.items()],
            as_json=False,
            columns=("what", "value"),
        )


def load_office_directory(session: CommandSession) -> Directory:
    """Load the current office directory from the database."""
    from axis.services.offices.queries import load_current_directory

    return load_current_directory(session.engine)


def parse_time_option(text: str | None) -> datetime:
    """Parse a date or time option (in Vietnam's time zone), defaulting to now."""
    return parse_span_option("now" if text is None else text)[0].astimezone(UTC)


def parse_until_option(text: str | None) -> datetime:
    """Parse an ``--until`` option as an exclusive end time, defaulting to now.

    A day, month or year is included. A validity ends at the time of day that is given.
    """
    start, end = parse_span_option("now" if text is None else text)
    return (end if end - start >= timedelta(days=1) else start).astimezone(UTC)


def _build_office_row(placed: OfficeListing) -> dict[str, Any]:
    office = placed.office
    return {
        "code": office.code,
        "name": office.name,
        "level": office.level,
        "kind": office.kind,
        "state": office.state,
        "parent_code": placed.parent.code if placed.parent else None,
        "system_id": placed.system.system_id if placed.system else None,
    }


def format_validity_period(fact: Any) -> dict[str, str | None]:
    """Format the start and end of a directory entry's validity period.

    An open start or end is returned as None.
    """
    from axis.directory.values import from_micros

    start, end = from_micros(fact.start), from_micros(fact.end)
    return {
        "valid_from": format_utc_timestamp(start) if start else None,
        "valid_to": format_utc_timestamp(end) if end else None,
    }


def _format_field_value(name: str, value: Any) -> str:
    if isinstance(value, list):
        lines = (item.values() if isinstance(item, dict) else [item] for item in value)
        return "\n".join(", ".join(str(v) for v in line if v) for line in lines)
    return format_table_cell(name, value)

"""``axis office import|export|list|show``: manage the directory of offices."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from axis.commands.support.dates import no_day
from axis.commands.support.import_problems import (
    describe_table,
    show_remarks,
    show_table_read,
    showing_problems,
)
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import progress_bar
from axis.commands.support.output import (
    instant,
    json_option,
    rows_option,
    say,
    show_object,
    show_rows,
    shown_cell,
)
from axis.commands.support.selection import LEVEL
from axis.commands.support.session import Session
from axis.services.accounts.os_account import account

if TYPE_CHECKING:
    from axis.directory.snapshot import Directory
    from axis.services.offices.queries import PlacedOffice

#: Maximum number of new offices that an import lists by name. The others are only counted.
_NAMED: Final = 10

COLUMNS = ("code", "name", "level", "kind", "state", "parent_code", "system_id")

by_option = click.option(
    "--by", "recorded_by", default=account, help="Who records it; default: this user."
)
at_option = click.option(
    "--at", "at_text", metavar="DAY", help="As of this day or instant; default: now."
)


@click.command("import")
@click.argument("source", type=click.Path(exists=True, path_type=Path))
@click.option(
    "--format", "form", type=click.Choice(["csv", "vn2025"]), default="csv", help="Of SOURCE."
)
@click.option("--dry-run", is_flag=True, help="Check and count, change nothing.")
@by_option
@json_option
@click.pass_obj
def import_(
    session: Session, source: Path, form: str, dry_run: bool, recorded_by: str, as_json: bool
) -> None:
    """Import offices from a list (CSV, text or Excel workbook): all or, if any has a problem, none.

    With --format vn2025, SOURCE is a folder with provinces.csv, communes_2025.csv and
    commune_succession.csv: the country before and after 1 July 2025.

    \b
    The first line names the columns: code, name, level; and where wanted parent_code, kind,
    scheme, other_codes, state, valid_from, valid_to, email, phone, address. For example:
      code,name,level,parent_code
      G22,Văn phòng Chính phủ,central,
      H49,UBND tỉnh Quảng Ninh,provincial,
      H49.12.1,UBND xã Ba Chẽ,commune,H49

    \b
    Examples:
      axis office import offices.csv --dry-run
      axis office import --format vn2025 directory/ --by "Nguyễn Văn A"
    """
    from axis.formats.reading import load_list
    from axis.services.offices.changes import import_offices

    now = datetime.now(UTC)
    if source.is_dir() != (form == "vn2025"):
        message = (
            translate("{source} is a folder; give the list itself")
            if source.is_dir()
            else translate("{source} is a file; --format vn2025 takes the folder of three files")
        )
        raise click.BadParameter(message.format(source=source))
    if form == "vn2025":
        _import_vn2025(session, source, now, dry_run=dry_run, by=recorded_by, as_json=as_json)
        return
    with (
        showing_problems(session, as_json=as_json),
        progress_bar(translate("import")) as progress,
    ):
        plan, version = import_offices(
            session.engine,
            load_list(source),
            source=source.name,
            by=recorded_by,
            now=now,
            dry_run=dry_run,
            progress=progress,
        )
    show_remarks(plan.warnings, session.lang)
    if as_json:
        read = {"read": describe_table(plan.table)} if dry_run else {}
        without = {"without_system": [code for code, _ in plan.offices()]}
        show_object({**plan.summary(), "version": version, "dry_run": dry_run, **without, **read})
    else:
        tense = translate("would be added") if dry_run else translate("added")
        say(
            "{added} {tense}, {unchanged} unchanged; directory version {version}",
            added=plan.added,
            tense=tense,
            unchanged=plan.unchanged,
            version=version,
        )
        _name_unconnected(plan.offices())
        if dry_run:
            show_table_read(plan.table)


def _name_unconnected(offices: Sequence[tuple[str, str]]) -> None:
    """Print the first few newly imported offices, which have no eOffice system yet."""
    if offices:
        names = ", ".join(f"{name} ({code})" for code, name in offices[:_NAMED])
        say(
            "{count} offices have no system yet, so documents for them are held: {names};"
            " axis office list --unconnected names all, axis system assign gives them one",
            count=len(offices),
            names=names + (", …" if len(offices) > _NAMED else ""),
        )


def _import_vn2025(
    session: Session, folder: Path, now: datetime, *, dry_run: bool, by: str, as_json: bool
) -> None:
    from axis.directory.vn2025 import COLUMNS
    from axis.formats.reading import load_list
    from axis.services.offices.changes import import_vn2025
    from axis.services.offices.queries import list_offices

    contents = {n: load_list(folder / n) for n in COLUMNS if (folder / n).is_file()}
    with (
        showing_problems(session, as_json=as_json),
        progress_bar(translate("import")) as progress,
    ):
        result = import_vn2025(
            session.engine, contents, by=by, at=now, dry_run=dry_run, progress=progress
        )
    if as_json:
        show_object({**asdict(result), "dry_run": dry_run})
        return
    say(
        "{provinces} provinces before, {communes} communes now, {edges} pairs",
        provinces=result.provinces,
        communes=result.communes,
        edges=result.edges,
    )
    say("differences, all explained:")
    for what, times in sorted(result.explained.items(), key=lambda item: -item[1]):
        say(f"  {times:5}  {what}")
    tense = translate("would be recorded") if dry_run else translate("recorded")
    summary = f"{result.facts} {tense}" if result.facts else translate("no change")
    say("{told}; directory version {version}", told=summary, version=result.version)
    if result.facts and not dry_run:
        placed = list_offices(session.engine, now, unconnected=True)
        _name_unconnected([(each.office.code, each.office.name) for each in placed])


@click.command
@click.argument("target", type=click.Path(path_type=Path))
@click.option(
    "--format", "form", type=click.Choice(["csv", "vn2025"]), default="csv", help="Of TARGET."
)
@at_option
@click.pass_obj
def export(session: Session, target: Path, form: str, at_text: str | None) -> None:
    """Write the offices of an instant for Excel: CSV, or a workbook if TARGET ends in .xlsx.

    With --format vn2025, TARGET is a folder for the imported files as they were.

    \b
    Examples:
      axis office export offices.xlsx --at 2025-07-01
      axis office export --format vn2025 directory/
    """
    from axis.directory.exporting import export_offices
    from axis.services.offices.queries import export_vn2025

    if form == "csv":
        is_workbook = target.suffix.lower() == ".xlsx"
        offices = export_offices(
            open_directory(session), instant_of(at_text), as_workbook=is_workbook
        )
        target.write_bytes(offices)
        return
    contents = export_vn2025(session.engine)
    target.mkdir(parents=True, exist_ok=True)
    for name, content in contents.items():
        (target / name).write_bytes(content)


@click.command("list")
@click.option("--level", type=LEVEL, help="Only offices of this level.")
@click.option("--below", metavar="CODE", help="Only offices under this one.")
@click.option("--unconnected", is_flag=True, help="Only offices without a connected system.")
@at_option
@rows_option
@click.pass_obj
def list_(
    session: Session,
    level: str | None,
    below: str | None,
    unconnected: bool,
    at_text: str | None,
    as_json: bool,
) -> None:
    """List the offices that are there at an instant.

    \b
    Examples:
      axis office list --level commune --below H49
      axis office list --unconnected --json
    """
    from axis.services.offices.queries import list_offices

    offices = list_offices(
        session.engine, instant_of(at_text), level=level, below=below, unconnected=unconnected
    )
    show_rows([_row(office) for office in offices], as_json=as_json, columns=COLUMNS)


@click.command
@click.argument("code")
@at_option
@rows_option
@click.pass_obj
def show(session: Session, code: str, at_text: str | None, as_json: bool) -> None:
    """Show an office as it is, or as it was at an instant.

    \b
    Examples:
      axis office show H49
      axis office show H62 --at 2025-06-30 --json
    """
    from axis.services.offices.queries import describe_office

    details = describe_office(session.engine, code, instant_of(at_text))
    record = details.record
    row = _row(details.now) | {
        "office_id": record.office_id,
        "codes": [
            {"code": fact.code, "scheme": fact.scheme, **span_of(fact)} for fact in record.codes
        ],
        "names": [{"name": fact.name, **span_of(fact)} for fact in record.names],
        "accepts": list(details.accepts),
        "contacts": [
            {"email": c.email, "phone": c.phone, "address": c.address} for c in record.contacts
        ],
    }
    if as_json:
        show_object(row)
    else:
        show_rows(
            [{"what": key, "value": _told(key, value)} for key, value in row.items()],
            as_json=False,
            columns=("what", "value"),
        )


def open_directory(session: Session) -> Directory:
    """Load the current directory of offices from the database."""
    from axis.services.offices.queries import current_directory

    return current_directory(session.engine)


def instant_of(text: str | None) -> datetime:
    """Parse a date or time option (in Vietnam's time zone), defaulting to now."""
    from axis.directory.values import parse_moment
    from axis.formats.days import read_instant

    if text is None:
        return datetime.now(UTC)
    try:
        return parse_moment(read_instant(text))
    except (ValueError, OverflowError) as error:
        raise click.BadParameter(no_day(text)) from error


def parse_until(text: str | None) -> datetime:
    """Parse an ``--until`` option as the exclusive end of a range, defaulting to now.

    A date without a time includes the whole day.
    """
    from axis.formats.days import add_clamped, is_whole_day

    at = instant_of(text)
    return add_clamped(at, timedelta(days=1)) if text and is_whole_day(text) else at


def _row(placed: PlacedOffice) -> dict[str, Any]:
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


def span_of(fact: Any) -> dict[str, str | None]:
    """Return the validity period of a directory fact, with None for an open end."""
    from axis.directory.values import moment

    start, end = moment(fact.start), moment(fact.end)
    return {
        "valid_from": instant(start) if start else None,
        "valid_to": instant(end) if end else None,
    }


def _told(name: str, value: Any) -> str:
    if isinstance(value, list):
        lines = (item.values() if isinstance(item, dict) else [item] for item in value)
        return "\n".join(", ".join(str(v) for v in line if v) for line in lines)
    return shown_cell(name, value)

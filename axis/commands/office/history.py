"""``axis office history|successors|resolve|diff``: query the directory as of any date."""

from __future__ import annotations

import sys
from datetime import datetime, timedelta
from typing import Any

import click

from axis.commands.office.directory import (
    as_of_time_option,
    format_validity_period,
    load_office_directory,
    parse_time_option,
    parse_until_option,
)
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    format_table_cell,
    format_utc_timestamp,
    format_vietnam_time,
    print_json_object,
    print_rows,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession


@click.command
@click.argument("code")
@add_output_format_options
@click.pass_obj
def history(session: CommandSession, code: str, as_json: bool) -> None:
    """Show the full history of an office, including corrected records.

    \b
    Examples:
      axis office history H44
      axis office history 07942 --json
    """
    from axis.services.offices.queries import get_office_history

    office_id, lines = get_office_history(session.engine, code, parse_time_option(None))
    rows = []
    for line in lines:
        kind, content = _describe_fact(line.fact, office_id)
        rows.append(
            {
                "change": line.told.version,
                "recorded_at": format_utc_timestamp(line.told.recorded_at),
                "recorded_by": line.told.recorded_by,
                "what": kind,
                "says": content,
                **_format_fact_period(line.fact),
                "legal_basis": getattr(line.fact, "legal_basis", line.told.legal_basis),
                "corrected_by": line.corrected.version if line.corrected else None,
            }
        )
    columns = (
        *("change", "what", "says", "valid_from", "valid_to", "legal_basis"),
        *("recorded_by", "recorded_at", "corrected_by"),
    )
    spare = ("legal_basis", "valid_to", "corrected_by", "change", "valid_from")
    print_rows(rows, as_json=as_json, columns=columns, spare=spare)


@click.command
@click.argument("code")
@as_of_time_option
@add_output_format_options
@click.pass_obj
def successors(session: CommandSession, code: str, at_text: str | None, as_json: bool) -> None:
    """List the active successors of an office.

    If a successor was itself reorganised, the command lists its final successors.

    \b
    Examples:
      axis office successors H62
      axis office successors 01.001.00007 --at 2025-07-02 --json
    """
    from axis.directory.difference import find_successor_chains
    from axis.services.offices.queries import find_office_record

    at = parse_time_option(at_text)
    directory = load_office_directory(session)
    successor_offices = find_successor_chains(
        directory, find_office_record(directory, code, at), at
    )
    rows = []
    for office_id, way in successor_offices.items():
        office = directory.get_office(office_id, at)
        if office is not None:
            rows.append({"code": office.code, "name": office.name, "way": " → ".join([code, *way])})
    print_rows(rows, as_json=as_json, columns=("code", "name", "way"))


@click.command
@click.argument("code")
@as_of_time_option
@click.option("--scheme", help='Look up the code only in this code scheme, such as "statistics".')
@click.option("--subunit", help="Former subunit to which the document is addressed.")
@click.option("--document-type", help="Type of the document to be routed.")
@add_output_format_options
@click.pass_obj
def resolve(
    session: CommandSession,
    code: str,
    at_text: str | None,
    scheme: str | None,
    subunit: str | None,
    document_type: str | None,
    as_json: bool,
) -> None:
    """Show which office would receive a document addressed to CODE.

    The exit code is 1 if the document would be held.

    \b
    Examples:
      axis office resolve H62 --at 2025-07-02
      axis office resolve 01.001.00007 --at 2025-07-02 --json
    """
    from axis.directory.values import ResolvedAddress

    at = parse_time_option(at_text)
    directory = load_office_directory(session)
    resolution = directory.resolve(
        code, at, scheme=scheme, subunit=subunit, document_type=document_type
    )
    office = directory.get_office(resolution.office_id, at)
    system = directory.get_office_system(resolution.office_id, at)
    result: dict[str, Any] = {
        "written": code,
        "at": format_utc_timestamp(at),
        "outcome": "served" if isinstance(resolution, ResolvedAddress) else "held",
        "office_id": resolution.office_id,
        "code": office.code if office else None,
        "name": office.name if office else None,
        "system_id": system.system_id if system else None,
    }
    if not isinstance(resolution, ResolvedAddress):
        candidates = [directory.get_office(key, at) for key in resolution.candidates]
        result |= {
            "reason": resolution.reason,
            "assigned_to": resolution.assigned_to,
            "candidates": [f"{c.code} {c.name}" for c in candidates if c],
        }
    result["via"] = [
        {
            "kind": step.kind,
            "from": step.from_office_id,
            "to": step.to_office_id,
            "effective_at": format_utc_timestamp(step.effective_at),
            "legal_basis": step.legal_basis,
            "rule": step.rule,
        }
        for step in resolution.via
    ]
    result["directory_version"] = directory.version
    if as_json:
        print_json_object(result)
    else:
        result["via"] = "\n".join(
            translate("{kind} on {time}: {basis}").format(
                kind=translate(str(step.kind)),
                time=format_vietnam_time(step.effective_at),
                basis=step.legal_basis,
            )
            for step in resolution.via
        )
        if isinstance(resolution, ResolvedAddress):
            result["outcome"] = translate("the document would be delivered to this office")
        result["candidates"] = "\n".join(result.get("candidates", ()))
        rows = [
            {"what": key, "value": format_table_cell(key, value)}
            for key, value in result.items()
            if value
        ]
        print_rows(rows, as_json=False, columns=("what", "value"))
    if not isinstance(resolution, ResolvedAddress):
        sys.exit(1)


@click.command
@click.option(
    "--from",
    "from_text",
    metavar="DAY",
    required=True,
    help="Start date or time of the comparison.",
)
@click.option(
    "--until",
    "to_text",
    cls=RenamedOption,
    formerly=["--to"],
    metavar="DAY",
    help="End date or time of the comparison. Default: now.",
)
@add_output_format_options
@click.pass_obj
def diff(session: CommandSession, from_text: str, to_text: str | None, as_json: bool) -> None:
    """List the changes to the office directory between two dates.

    \b
    Examples:
      axis office diff --from 2025-06-30 --until 2025-07-02
      axis office diff --from 2026-04-01 --json
    """
    from axis.directory.difference import iter_differences

    directory = load_office_directory(session)
    rows = (
        {
            "code": difference.code,
            "what": difference.what,
            "before": difference.before,
            "after": difference.after,
            "office_id": difference.office_id,
        }
        for difference in iter_differences(
            directory, parse_time_option(from_text), _parse_inclusive_end(to_text)
        )
    )
    print_rows(rows, as_json=as_json, columns=("code", "what", "before", "after"))


def _describe_fact(fact: Any, office_id: str) -> tuple[str, str]:
    """Describe an entry in an office's history as text.

    Return the kind of entry and its content, without ids and timestamps.
    """
    what = type(fact).__name__.removesuffix("Fact").lower()
    hidden = {"office_id", "start", "end", "effective", "legal_basis", "variant"}
    fields = type(fact).__struct_fields__
    words = [str(getattr(fact, name)) for name in fields if name not in hidden]
    if fact.office_id != office_id:
        what = f"{what} of {fact.office_id}"
    return what, " ".join(word for word in words if word not in ("", "None"))


def _format_fact_period(fact: Any) -> dict[str, str | None]:
    from axis.directory.values import from_micros

    if hasattr(fact, "start"):
        return format_validity_period(fact)
    effective = from_micros(fact.effective) if hasattr(fact, "effective") else None
    return {"valid_from": format_utc_timestamp(effective) if effective else None, "valid_to": None}


def _parse_inclusive_end(text: str | None) -> datetime:
    """Parse an option as an inclusive end time.

    A date without a time means the end of that day.
    """
    return max(parse_time_option(text), parse_until_option(text) - timedelta(microseconds=1))

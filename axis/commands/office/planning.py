"""``axis office rehearse|rule``: simulate a reorganisation plan, and set routing rules.

The rules determine which successor receives the documents for an office that was split.
"""

from __future__ import annotations

from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from pathlib import Path

import click

from axis.commands.office.directory import parse_time_option, recorded_by_option
from axis.commands.office.reorganisation import add_routing_rule_options
from axis.commands.support.import_problems import print_import_warnings, report_import_problems
from axis.commands.support.language import translate
from axis.commands.support.output import (
    format_utc_timestamp,
    format_vietnam_time,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession


@click.command
@click.argument("plan", type=click.Path(exists=True, path_type=Path))
@click.option(
    "--on",
    "on_text",
    metavar="DAY",
    help="Date to simulate; default: the date of the last reorganisation in the plan.",
)
@json_option
@click.pass_obj
def rehearse(session: CommandSession, plan: Path, on_text: str | None, as_json: bool) -> None:
    """Simulate a reorganisation plan without recording it.

    The plan is applied to a copy of the directory. The report lists the office codes that become
    invalid and where their documents will go, the offices that move to another system, and the
    systems left without an office. It also lists the documents in transit that would be redirected
    or held, and the certificates of offices that would close.

    \b
    Examples:
      axis office rehearse plan.csv
      axis office rehearse plan.csv --on 2025-07-01 --json
    """
    from axis.formats.reading import read_table_file
    from axis.services.offices.changes import simulate_reorganisation_plan

    with report_import_problems(session, as_json=as_json):
        rehearsed = simulate_reorganisation_plan(
            session.engine,
            read_table_file(plan),
            source=plan.name,
            on=parse_time_option(on_text) if on_text else None,
            grace=timedelta(days=session.settings.directory.grace_days),
            now=datetime.now(UTC),
        )
    if rehearsed.plan.table:
        print_import_warnings(rehearsed.plan.table.remarks, session.lang)
    on, counts, effects = (
        format_utc_timestamp(rehearsed.on),
        rehearsed.plan.summary(),
        rehearsed.effects,
    )
    if as_json:
        result = asdict(effects)
        for row in result["expiring"]:
            row["until"] = format_utc_timestamp(row["until"])
        print_json_object({"on": on, **counts, **result})
        return
    print_message(
        "on {day}: {counts}",
        day=format_vietnam_time(rehearsed.on),
        counts=", ".join(f"{value} {translate(key)}" for key, value in counts.items()),
    )
    for title, rows, columns in (
        (
            translate("office codes that become invalid"),
            effects.lost_codes,
            ("code", "name", "served_by"),
        ),
        (
            translate("offices that move to another system"),
            effects.rehomed,
            ("code", "name", "before", "after"),
        ),
        (
            translate("documents in transit"),
            effects.redirections,
            ("delivery_id", "address", "outcome", "to"),
        ),
        (
            translate("certificates that will expire"),
            effects.expiring,
            ("certificate", "code", "name", "until"),
        ),
    ):
        print_message(f"{title}: {len(rows)}")
        if rows:
            print_rows([asdict(row) for row in rows], as_json=False, columns=columns)
    idle = ", ".join(effects.idle_systems) or translate("none")
    print_message("systems left without an office: {names}", names=idle)


@click.command
@click.argument("code")
@add_routing_rule_options
@click.option(
    "--on", "on_text", metavar="DAY", help="Date on which the rules take effect; default: now."
)
@recorded_by_option
@json_option
@click.pass_obj
def rule(
    session: CommandSession,
    code: str,
    default: str,
    hold: str,
    subunit: tuple[str, ...],
    document_type: tuple[str, ...],
    on_text: str | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Set the document routing rules for a divided office.

    \b
    Examples:
      axis office rule 01.001.00007 --default 00025
      axis office rule 01.001.00007 --document-type "Báo cáo=00008" --hold "Nguyễn Thị B"
    """
    from axis.directory.reorganisations import parse_name_code_pairs
    from axis.services.offices.changes import set_successor_rules

    try:
        subunits = parse_name_code_pairs(";".join(subunit))
        document_types = parse_name_code_pairs(";".join(document_type))
    except ValueError as error:
        raise click.BadParameter(
            translate("invalid value {value}; expected NAME=CODE").format(value=error)
        ) from error
    start = parse_time_option(on_text)
    with report_import_problems(session, as_json=as_json):
        plan, version = set_successor_rules(
            session.engine,
            code,
            start=start,
            default=default,
            hold=hold,
            subunits=subunits,
            document_types=document_types,
            by=recorded_by,
            now=datetime.now(UTC),
        )
    if as_json:
        print_json_object({**plan.summary(), "version": version})
    else:
        print_message(
            "{added} rules recorded; directory version {version}",
            added=len(plan.change.added),
            version=version,
        )

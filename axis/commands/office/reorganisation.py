"""Commands that record reorganisations of offices, such as mergers and splits.

These are ``axis office merge|split|rename|recode|move|close|apply|revoke``.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from axis.commands.office.directory import parse_time_option, recorded_by_option
from axis.commands.support.import_problems import (
    print_import_warnings,
    print_table_preview,
    report_import_problems,
)
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.selection import OFFICE_LEVEL_TYPE
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.directory.succession import ReorganisationPlan

F = TypeVar("F", bound=Callable[..., Any])


def add_routing_rule_options(command: F) -> F:
    """Add the options that choose among the successors of a divided office."""
    options = (
        click.option(
            "--default",
            default="",
            metavar="CODE",
            help="Successor office that receives the documents that match no other rule.",
        ),
        click.option(
            "--hold",
            default="",
            metavar="PERSON",
            help="Hold documents so that this person can choose the recipient of each one.",
        ),
        click.option(
            "--subunit",
            multiple=True,
            metavar="NAME=CODE",
            help="Route documents addressed to the former sub-unit NAME to office CODE. "
            "Can be repeated.",
        ),
        click.option(
            "--document-type",
            multiple=True,
            metavar="TYPE=CODE",
            help="Route documents of type TYPE to office CODE. Can be repeated.",
        ),
    )
    for option in reversed(options):
        command = option(command)
    return command


def add_reorganisation_options(command: F) -> F:
    """Add the shared reorganisation options, such as effective date and legal basis."""
    for option in (
        json_option,
        recorded_by_option,
        click.option(
            "--dry-run",
            is_flag=True,
            help="Validate and summarise the changes without recording them.",
        ),
        click.option(
            "--basis",
            required=True,
            help="Legal basis of the reorganisation, such as NQ 202/2025/QH15.",
        ),
        click.option(
            "--on",
            "on_text",
            metavar="DAY",
            required=True,
            help="Date on which the reorganisation takes effect.",
        ),
    ):
        command = option(command)
    return command


@click.command
@click.argument("codes", nargs=-1, required=True)
@click.option(
    "--into",
    required=True,
    metavar="CODE[=NAME]",
    help="Successor office. Use CODE=NAME to create a new office.",
)
@click.option("--parent", default="", metavar="CODE", help="Parent of the newly created office.")
@click.option("--system", default="", help="System to assign to the newly created office.")
@add_reorganisation_options
@click.pass_obj
def merge(
    session: CommandSession,
    /,
    codes: tuple[str, ...],
    into: str,
    parent: str,
    system: str,
    **rest: Any,
) -> None:
    """Merge offices into an existing or a new office.

    The subordinate offices of each merged office are moved under the successor.

    \b
    Examples:
      axis office merge H62 H28 --into H44 --on 2025-07-01 --basis "NQ 202/2025/QH15"
      axis office merge H44.1 H44.2 --into "H44.9=Xã A" --on 2025-07-01 --basis "NQ 1676"
    """
    _record_reorganisation(
        session, "merge", codes, into=(into,), parent=parent, system=system, **rest
    )


@click.command
@click.argument("code")
@click.option(
    "--into",
    multiple=True,
    required=True,
    metavar="CODE[=NAME]",
    help="Successor office. Use CODE=NAME to create a new office. Can be repeated.",
)
@add_routing_rule_options
@click.option("--parent", default="", metavar="CODE", help="Parent of the newly created offices.")
@click.option("--system", default="", help="System to assign to the newly created offices.")
@add_reorganisation_options
@click.pass_obj
def split(
    session: CommandSession,
    /,
    code: str,
    into: tuple[str, ...],
    default: str,
    hold: str,
    subunit: tuple[str, ...],
    document_type: tuple[str, ...],
    parent: str,
    system: str,
    **rest: Any,
) -> None:
    """Divide an office into several successor offices.

    Routing rules determine which successor receives each document addressed to the old office.

    \b
    Examples:
      axis office split H7 --into H8 --into H9 --default H8 --on 2025-07-01 --basis "NQ 1"
      axis office split H7 --into H8 --into H9 --hold "Ông B" --on 2025-07-01 --basis "NQ 1"
    """
    _record_reorganisation(
        session,
        "split",
        (code,),
        into=into,
        default=default,
        hold=hold,
        subunits=";".join(subunit),
        document_types=";".join(document_type),
        parent=parent,
        system=system,
        **rest,
    )


@click.command
@click.argument("code")
@click.argument("name")
@add_reorganisation_options
@click.pass_obj
def rename(session: CommandSession, /, code: str, name: str, **rest: Any) -> None:
    """Rename an office.

    \b
    Examples:
      axis office rename H19 "Thành phố Đồng Nai" --on 2026-04-30 --basis "NQ 30/2026/QH16"
      axis office rename H49.1 "Phường A" --on 2026-09-01 --basis "NQ 36/2026/QH16" --dry-run
    """
    _record_reorganisation(session, "rename", (code,), name=name, **rest)


@click.command
@click.argument("code")
@click.argument("new_code")
@add_reorganisation_options
@click.pass_obj
def recode(session: CommandSession, /, code: str, new_code: str, **rest: Any) -> None:
    """Change the code of an office.

    Documents addressed to the old code are still delivered to the office.

    \b
    Examples:
      axis office recode 000.00.00.H49 H49 --on 2025-10-01 --basis "QĐ 20/2020/QĐ-TTg"
      axis office recode 89 91 --on 2025-07-01 --basis "QĐ 19/2025/QĐ-TTg"
    """
    _record_reorganisation(session, "recode", (code,), into=(new_code,), **rest)


@click.command
@click.argument("codes", nargs=-1, required=True)
@click.option("--to", "parent", default="", metavar="CODE", help="Code of the new parent office.")
@click.option("--level", type=OFFICE_LEVEL_TYPE, help="New administrative level of the offices.")
@add_reorganisation_options
@click.pass_obj
def move(
    session: CommandSession, /, codes: tuple[str, ...], parent: str, level: str | None, **rest: Any
) -> None:
    """Change the parent office or the level of offices.

    \b
    Examples:
      axis office move H44.1 H44.2 --to H62 --on 2025-07-01 --basis "NQ 202/2025/QH15"
      axis office move 471 --level commune --on 2025-07-01 --basis "NQ 202/2025/QH15"
    """
    _record_reorganisation(session, "move", codes, parent=parent, level=level, **rest)


@click.command
@click.argument("codes", nargs=-1, required=True)
@add_reorganisation_options
@click.pass_obj
def close(session: CommandSession, /, codes: tuple[str, ...], **rest: Any) -> None:
    """Close offices that have no successor.

    Documents addressed to a closed office are held and listed for the operator.

    \b
    Examples:
      axis office close G05 --on 2025-03-01 --basis "NQ 176/2025/QH15"
      axis office close G05 G07 --on 2025-03-01 --basis "NQ 176/2025/QH15" --dry-run
    """
    _record_reorganisation(session, "close", codes, **rest)


@click.command
@click.argument("plan", type=click.Path(exists=True, path_type=Path))
@click.option(
    "--dry-run", is_flag=True, help="Validate and summarise the changes without recording them."
)
@recorded_by_option
@json_option
@click.pass_obj
def apply(
    session: CommandSession, plan: Path, dry_run: bool, recorded_by: str, as_json: bool
) -> None:
    """Apply a reorganisation plan from a file.

    The reorganisations are recorded in the order of the lines. If the plan contains errors, they
    are listed and nothing is recorded.

    \b
    The first line contains the column names.
    Required columns: kind, from, effective, legal_basis.
    Optional columns: to, name, parent, level, default, hold, subunits,
    document_types, system. For example:
      kind,from,to,effective,legal_basis
      merge,H62 H28,H44,2025-07-01,NQ 202/2025/QH15
      recode,000.00.00.H44,H44,2025-07-01,QĐ 20/2020/QĐ-TTg

    \b
    Examples:
      axis office apply plan.csv --dry-run
      axis office apply plan.csv --by "Nguyễn Văn A"
    """
    from axis.formats.reading import read_table_file
    from axis.services.offices.changes import apply_reorganisation_plan

    with report_import_problems(session, as_json=as_json):
        planned, version = apply_reorganisation_plan(
            session.engine,
            read_table_file(plan),
            source=plan.name,
            by=recorded_by,
            now=datetime.now(UTC),
            dry_run=dry_run,
        )
    if planned.table:
        print_import_warnings(planned.table.remarks, session.lang)
    _print_change_result(planned, version, dry_run=dry_run, as_json=as_json)


@click.command
@click.argument("version", type=int)
@click.option("--basis", default="", help="Reason for reverting the change.")
@recorded_by_option
@json_option
@click.pass_obj
def revoke(
    session: CommandSession, version: int, basis: str, recorded_by: str, as_json: bool
) -> None:
    """Revert a recorded directory change.

    The reversal is recorded as a new change, and both changes remain in the history.

    \b
    Examples:
      axis office revoke 17 --basis "ghi nhầm ngày"
      axis office revoke 17 --json
    """
    from axis.services.offices.changes import revert_directory_change

    new = revert_directory_change(
        session.engine,
        version,
        by=recorded_by,
        at=datetime.now(UTC),
        basis=basis,
    )
    if as_json:
        print_json_object({"revoked": version, "version": new})
    else:
        print_message(
            "reverted change {version}; directory version {new}", version=version, new=new
        )


def _record_reorganisation(
    session: CommandSession,
    kind: str,
    codes: tuple[str, ...],
    *,
    on_text: str,
    basis: str,
    dry_run: bool,
    recorded_by: str,
    as_json: bool,
    into: tuple[str, ...] = (),
    level: str | None = None,
    subunits: str = "",
    document_types: str = "",
    **rest: Any,
) -> None:
    from axis.directory.reorganisations import (
        OfficeReorganisation,
        parse_name_code_pairs,
        parse_successor,
    )
    from axis.directory.values import OfficeLevel, SuccessionKind, to_micros
    from axis.services.offices.changes import reorganise_offices

    try:
        reorganisation = OfficeReorganisation(
            kind=SuccessionKind(kind),
            old=codes,
            at=to_micros(parse_time_option(on_text)),
            legal_basis=basis,
            new=tuple(parse_successor(word) for word in into),
            level=OfficeLevel(level) if level else None,
            subunits=parse_name_code_pairs(subunits),
            document_types=parse_name_code_pairs(document_types),
            **rest,
        )
    except ValueError as error:
        raise click.BadParameter(
            translate("invalid value {value}; expected NAME=CODE").format(value=error)
        ) from error
    with report_import_problems(session, as_json=as_json):
        planned, version = reorganise_offices(
            session.engine, reorganisation, by=recorded_by, now=datetime.now(UTC), dry_run=dry_run
        )
    _print_change_result(planned, version, dry_run=dry_run, as_json=as_json)


def _print_change_result(
    planned: ReorganisationPlan, version: int, *, dry_run: bool, as_json: bool
) -> None:
    summary = planned.summary()
    if as_json:
        print_json_object({**summary, "version": version, "dry_run": dry_run})
    else:
        counts = ", ".join(f"{value} {translate(key)}" for key, value in summary.items())
        print_message(
            "{how}: {counts}; directory version {version}",
            how=translate("would be recorded") if dry_run else translate("recorded"),
            counts=counts,
            version=version,
        )
        if dry_run and planned.table:
            print_table_preview(planned.table)

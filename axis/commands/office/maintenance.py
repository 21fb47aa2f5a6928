"""``axis office suspend|resume|contact``: record routine changes that need no legal basis."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.office.directory import parse_time_option, recorded_by_option
from axis.commands.support.import_problems import report_import_problems
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.directory.maintenance import OfficeUpdatePlan
    from axis.directory.values import OfficeState

_effective_date_option = click.option(
    "--on", "on_text", metavar="DAY", help="Date on which the change takes effect; default: now."
)
_basis_option = click.option("--basis", default="", help="Reason or legal basis for the change.")


@click.command
@click.argument("code")
@_effective_date_option
@_basis_option
@recorded_by_option
@json_option
@click.pass_obj
def suspend(
    session: CommandSession,
    code: str,
    on_text: str | None,
    basis: str,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Suspend an office.

    Documents addressed to the office are held until it is resumed.

    \b
    Examples:
      axis office suspend H49.12.1 --basis "di chuyển trụ sở"
      axis office suspend H49.12.1 --on 2026-02-16 --json
    """
    from axis.directory.values import OfficeState

    _set_office_state(
        session, code, OfficeState.SUSPENDED, on_text, basis, recorded_by, as_json=as_json
    )


@click.command
@click.argument("code")
@_effective_date_option
@_basis_option
@recorded_by_option
@json_option
@click.pass_obj
def resume(
    session: CommandSession,
    code: str,
    on_text: str | None,
    basis: str,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Resume a suspended office, or activate a planned office.

    \b
    Examples:
      axis office resume H49.12.1
      axis office resume H49.12.1 --on 2026-02-23 --json
    """
    from axis.directory.values import OfficeState

    _set_office_state(
        session, code, OfficeState.ACTIVE, on_text, basis, recorded_by, as_json=as_json
    )


@click.command
@click.argument("code")
@click.option("--email", default="", help="Email address of the office.")
@click.option("--phone", default="", help="Telephone number of the office.")
@click.option("--address", default="", help="Postal address of the office.")
@_effective_date_option
@recorded_by_option
@json_option
@click.pass_obj
def contact(
    session: CommandSession,
    code: str,
    email: str,
    phone: str,
    address: str,
    on_text: str | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Set the contact details of an office.

    \b
    Examples:
      axis office contact H49 --email vanthu@h49.example --phone "0203 000 000"
      axis office contact H49 --address "Hạ Long" --on 2026-09-01
    """
    from axis.services.offices.changes import set_office_contact

    start = parse_time_option(on_text)
    with report_import_problems(session, as_json=as_json):
        planned, version = set_office_contact(
            session.engine,
            code,
            email=email,
            phone=phone,
            address=address,
            start=start,
            by=recorded_by,
            now=datetime.now(UTC),
        )
    _print_change_result(planned, version, as_json=as_json)


def _set_office_state(
    session: CommandSession,
    code: str,
    state: OfficeState,
    on_text: str | None,
    basis: str,
    recorded_by: str,
    *,
    as_json: bool,
) -> None:
    from axis.services.offices.changes import set_office_state

    start, now = parse_time_option(on_text), datetime.now(UTC)
    with report_import_problems(session, as_json=as_json):
        planned, version = set_office_state(
            session.engine, code, state, start=start, basis=basis, by=recorded_by, now=now
        )
    _print_change_result(planned, version, as_json=as_json)


def _print_change_result(planned: OfficeUpdatePlan, version: int, *, as_json: bool) -> None:
    if as_json:
        print_json_object({"changed": bool(planned.change), "version": version})
    else:
        done = translate("recorded") if planned.change else translate("no change")
        print_message("{done}; directory version {version}", done=done, version=version)

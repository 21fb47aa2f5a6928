"""``axis office suspend|resume|contact``: record routine changes that need no legal basis."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.office.directory import by_option, instant_of
from axis.commands.support.import_problems import showing_problems
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, say, show_object
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from axis.directory.maintenance import UpkeepPlan
    from axis.directory.values import State

_on = click.option("--on", "on_text", metavar="DAY", help="From when on; default: now.")
_basis = click.option("--basis", default="", help="Why.")


@click.command
@click.argument("code")
@_on
@_basis
@by_option
@json_option
@click.pass_obj
def suspend(
    session: Session, code: str, on_text: str | None, basis: str, recorded_by: str, as_json: bool
) -> None:
    """Hold what is addressed to an office until it resumes.

    \b
    Examples:
      axis office suspend H49.12.1 --basis "di chuyển trụ sở"
      axis office suspend H49.12.1 --on 2026-02-16 --json
    """
    from axis.directory.values import State

    _set_state(session, code, State.SUSPENDED, on_text, basis, recorded_by, as_json=as_json)


@click.command
@click.argument("code")
@_on
@_basis
@by_option
@json_option
@click.pass_obj
def resume(
    session: Session, code: str, on_text: str | None, basis: str, recorded_by: str, as_json: bool
) -> None:
    """Let a suspended office work again, or a planned one begin.

    \b
    Examples:
      axis office resume H49.12.1
      axis office resume H49.12.1 --on 2026-02-23 --json
    """
    from axis.directory.values import State

    _set_state(session, code, State.ACTIVE, on_text, basis, recorded_by, as_json=as_json)


@click.command
@click.argument("code")
@click.option("--email", default="", help="E-mail address of the office.")
@click.option("--phone", default="", help="Telephone number of the office.")
@click.option("--address", default="", help="Where its letters go on paper.")
@_on
@by_option
@json_option
@click.pass_obj
def contact(
    session: Session,
    code: str,
    email: str,
    phone: str,
    address: str,
    on_text: str | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Say how the people of an office are reached.

    \b
    Examples:
      axis office contact H49 --email vanthu@h49.example --phone "0203 000 000"
      axis office contact H49 --address "Hạ Long" --on 2026-09-01
    """
    from axis.services.offices.changes import set_contact

    start = instant_of(on_text)
    with showing_problems(session, as_json=as_json):
        planned, version = set_contact(
            session.engine,
            code,
            email=email,
            phone=phone,
            address=address,
            start=start,
            by=recorded_by,
            now=datetime.now(UTC),
        )
    _show_change(planned, version, as_json=as_json)


def _set_state(
    session: Session,
    code: str,
    state: State,
    on_text: str | None,
    basis: str,
    recorded_by: str,
    *,
    as_json: bool,
) -> None:
    from axis.services.offices.changes import set_state

    start, now = instant_of(on_text), datetime.now(UTC)
    with showing_problems(session, as_json=as_json):
        planned, version = set_state(
            session.engine, code, state, start=start, basis=basis, by=recorded_by, now=now
        )
    _show_change(planned, version, as_json=as_json)


def _show_change(planned: UpkeepPlan, version: int, *, as_json: bool) -> None:
    if as_json:
        show_object({"changed": bool(planned.change), "version": version})
    else:
        done = translate("recorded") if planned.change else translate("no change")
        say("{done}; directory version {version}", done=done, version=version)

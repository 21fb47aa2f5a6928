"""``axis reach``: show which offices are currently reachable and which are not."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import rows_option, say, show_rows
from axis.commands.support.selection import known_system
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from axis.services.systems.reachability import Question

#: Time allowed for systems to respond to the checks of ``--now``, in addition to one mailbox poll.
_SPARE_S = 30.0


@click.command
@click.option("--province", help="List the offices of the province with this code.")
@click.option("--system", "system_id", callback=known_system, help="List the offices of a system.")
@click.option(
    "--state",
    type=click.Choice(["silent", "unknown", "no-system", "reached"]),
    help="List only the offices in this state, of all provinces.",
)
@click.option("--now", "check_now", is_flag=True, help="Check all systems now; takes a minute.")
@rows_option
@click.pass_obj
def reach(
    session: Session,
    *,
    province: str | None,
    system_id: str | None,
    state: str | None,
    check_now: bool,
    as_json: bool,
) -> None:
    """Tell which offices can be reached now: by province, or one by one.

    silent: the system did not answer the last connection check. unknown: it answers no such checks,
    and did not call within the last hour. no-system: no connected system acts for the office.

    \b
    Examples:
      axis reach
      axis reach --state silent --csv > silent.csv
      axis reach --province H41
      axis reach --now --json
    """
    from axis.services.systems.reachability import Question

    grace_period = _check(session) if check_now else None
    query = Question(clock=session.settings.clock, now=datetime.now(UTC), patience=grace_period)
    if province is None and system_id is None and state is None:
        _show_provinces(session, query, as_json=as_json)
        return
    from axis.delivery.reach import Reach
    from axis.services.systems.reachability import list_reach

    found = list_reach(
        session.engine,
        query,
        province=province,
        system_id=system_id,
        reach=Reach(state) if state else None,
    )
    rows = [
        {
            "office": seen.office.code,
            "name": seen.office.name,
            "province": seen.province.code if seen.province else None,
            "province_name": seen.province.name if seen.province else None,
            "state": seen.reach.value,
            "connection": translate(seen.reach.value.replace("-", " ")),
            "last_heard": seen.heard_at,
            "system": seen.system_id,
        }
        for seen in found
    ]
    columns = ("office", "name", "province_name", "connection", "last_heard", "system")
    show_rows(rows, as_json=as_json, columns=columns)


def _show_provinces(session: Session, query: Question, *, as_json: bool) -> None:
    from collections import Counter

    from axis.delivery.reach import Reach
    from axis.services.systems.reachability import count_reach

    provinces = count_reach(session.engine, query)
    all_ = Counter[Reach]()
    rows: list[dict[str, object]] = []
    for seen in provinces:
        all_.update(seen.offices)
        province = seen.province
        row: dict[str, object] = {
            "province": province.code if province else None,
            "name": province.name if province else translate("central offices"),
            "offices": seen.total,
        }
        row |= {key.value.replace("-", "_"): seen.offices.get(key, 0) for key in Reach}
        rows.append(row)
    columns = ("province", "name", "offices", "silent", "unknown", "no_system", "reached")
    show_rows(rows, as_json=as_json, columns=columns)
    if rows:
        say(
            "of {offices} offices {reached} can be reached; {silent} are silent"
            " (axis reach --state silent), {unknown} cannot be checked, {alone} have no system",
            offices=all_.total(),
            reached=all_[Reach.REACHED],
            silent=all_[Reach.SILENT],
            unknown=all_[Reach.UNKNOWN],
            alone=all_[Reach.NO_SYSTEM],
        )


def _check(session: Session) -> timedelta:
    """Run a connection check on all systems and wait for their responses.

    Return the remaining grace period for systems that have not responded, which is zero.
    """
    from axis.services.systems.connection_checks import await_answers, check_all

    count = check_all(session.engine, now=datetime.now(UTC))
    say("{count} systems are to answer a connection check", count=count)
    within_s = session.settings.gateway.poll_s + _SPARE_S
    for _ in await_answers(session.engine, within_s=within_s):
        pass
    return timedelta(0)

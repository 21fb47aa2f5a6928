"""``axis reach``: show which offices are currently reachable and which are not."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.support.filters import AliasedChoice, filter_option, resolve_offices
from axis.commands.support.language import translate
from axis.commands.support.output import add_output_format_options, print_message, print_rows
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.services.systems.reachability import ReachabilityQuery

#: Time allowed for systems to respond to the checks of ``--now``, in addition to one mailbox poll.
_RESPONSE_MARGIN_S = 30.0


@click.command
@filter_option("--province", metavar="OFFICE", help="List the offices in this province.")
@filter_option("--office", metavar="OFFICE", help="List this office.")
@filter_option(
    "--system", "system_id", metavar="SYSTEM", help="List the offices served by this system."
)
@filter_option(
    "--state",
    type=AliasedChoice(
        ["silent", "unknown", "no-system", "reached", "outside"],
        {
            "offline": "silent",
            "disconnected": "silent",
            "online": "reached",
            "connected": "reached",
        },
    ),
    help="List only offices in this connection state; offline and online also work.",
)
@click.option(
    "--now",
    "check_now",
    is_flag=True,
    help="Run a connection check on all systems first. This takes about a minute.",
)
@add_output_format_options
@click.pass_obj
def reach(
    session: CommandSession,
    *,
    province: tuple[str, ...],
    office: tuple[str, ...],
    system_id: tuple[str, ...],
    state: tuple[str, ...],
    check_now: bool,
    as_json: bool,
) -> None:
    """Show connection status by province, or by office with backlog and phone number.

    The state `silent` means that the office's system missed the last connection check, or that it
    has made no request in the last hour although a delivery has waited for two minutes. The state
    `unknown` means that the system is inactive, does not support connection checks and has no such
    delivery. The state `no-system` means that no connected system is assigned to the office, and
    `outside` that the national axis serves it.

    \b
    Examples:
      axis reach
      axis reach --state offline --csv > offline.csv
      axis reach --province H41
      axis reach --now --json
    """
    from axis.services.status.recipients import create_reporter
    from axis.services.systems.reachability import ReachabilityQuery

    if check_now:
        _check_all_connections(session)
    query = ReachabilityQuery(clock=session.settings.clock, now=datetime.now(UTC))
    if not (province or office or system_id or state):
        _print_province_summary(session, query, as_json=as_json)
        return
    from axis.directory.placement import find_province_id
    from axis.services.deliveries.backlog import list_largest_backlogs
    from axis.services.systems.reachability import load_connections

    resolver = session.resolver
    directory = resolver.load_directory()
    tops = resolve_offices(session, province, at=query.now, is_top=True)
    provinces = {find_province_id(directory, top.code, query.now) for top in tops}
    ids = frozenset(each.office_id for each in resolve_offices(session, office))
    systems = resolver.resolve(systems=system_id).system_ids
    found = load_connections(
        session.engine, replace(query, directory=directory, office_ids=ids or None)
    )
    groups = [
        group
        for group in found.groups
        if not provinces or group.province_id in provinces
        if not systems or group.system_id in systems
    ]
    offices = [seen for seen in found.list_offices(groups) if not state or seen.reach in state]
    waiting = dict(list_largest_backlogs(session.engine, within=None, limit=None))
    cards = create_reporter(resolver).look_up((s.office.office_id, "") for s in offices)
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
            "waiting": waiting.get(seen.office.office_id, 0),
            "phone": card.phone or None,
        }
        for seen, card in zip(offices, cards, strict=True)
    ]
    columns = (
        *("office", "name", "province_name", "connection", "last_heard", "waiting", "phone"),
        "system",
    )
    spare = ["system", "province_name", "connection" if len(set(state)) == 1 else "last_heard"]
    print_rows(rows, as_json=as_json, columns=columns, spare=spare)


def _print_province_summary(
    session: CommandSession, query: ReachabilityQuery, *, as_json: bool
) -> None:
    from collections import Counter

    from axis.directory.reach import SystemReachability
    from axis.services.systems.reachability import count_offices_by_reachability

    provinces = count_offices_by_reachability(session.engine, query)
    all_ = Counter[SystemReachability]()
    rows: list[dict[str, object]] = []
    for seen in provinces:
        all_.update(seen.offices)
        province = seen.province
        row: dict[str, object] = {
            "province": province.code if province else None,
            "name": province.name if province else translate("central offices"),
            "offices": seen.total,
        }
        row |= {key.value.replace("-", "_"): seen.offices.get(key, 0) for key in SystemReachability}
        rows.append(row)
    columns = ("province", "name", "offices", "silent", "unknown", "no_system", "reached")
    outside = all_.pop(SystemReachability.OUTSIDE, 0)
    print_rows(rows, as_json=as_json, columns=(*columns, "outside") if outside else columns)
    if rows:
        print_message(
            "{reached} of {offices} offices are connected; {silent} are disconnected (axis "
            "reach --state silent), {unknown} cannot be checked and {alone} have no system",
            offices=all_.total(),
            reached=all_[SystemReachability.REACHED],
            silent=all_[SystemReachability.SILENT],
            unknown=all_[SystemReachability.UNKNOWN],
            alone=all_[SystemReachability.NO_SYSTEM],
        )


def _check_all_connections(session: CommandSession) -> None:
    """Run a connection check on all systems, and record which of them did not respond."""
    from axis.services.systems.connection_checks import (
        check_all_connections,
        record_missed_checks,
        wait_for_check_responses,
    )

    started = datetime.now(UTC)
    count = check_all_connections(session.engine, now=started)
    print_message("waiting for {count} systems to respond to the connection check", count=count)
    within_s = session.settings.gateway.poll_s + _RESPONSE_MARGIN_S
    for _ in wait_for_check_responses(session.engine, within_s=within_s):
        pass
    record_missed_checks(session.engine, sent_until=started, now=datetime.now(UTC))

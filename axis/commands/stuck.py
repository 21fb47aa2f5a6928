"""``axis stuck``: list the deliveries that have not arrived, with their causes and next steps."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING, Any, Final

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.dates import add_period_options
from axis.commands.support.filters import add_delivery_filter_options, build_delivery_filter
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    format_timedelta,
    is_table_on_terminal,
    is_table_output,
    iter_limited,
    print_at_end,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession
from axis.delivery.transport.causes import RESPONSIBLE_PARTY_NAMES, UnroutedCause

if TYPE_CHECKING:
    from axis.services.deliveries.stuck import DeliveryFilter, StuckDeliveryReport

#: Maximum number of deliveries listed individually on a terminal when no option is given.
_MAX_LISTED_DELIVERIES: Final = 20


@click.command
@click.option(
    "--by",
    type=click.Choice(["cause", "system", "office", "province"]),
    help="Show totals grouped by this field, largest first, instead of individual deliveries.",
)
@click.option(
    "--summary",
    is_flag=True,
    help="Show only the numbers of pending, held, parked, overdue and failed deliveries.",
)
@click.option(
    "--requests",
    is_flag=True,
    help="List the recalls, updates and replacements that offices have not answered.",
)
@add_delivery_filter_options
@add_period_options
@add_output_format_options
@click.pass_obj
def stuck(
    session: CommandSession,
    /,
    as_json: bool,
    limit: int | None,
    by: str | None,
    summary: bool,
    requests: bool = False,
    **words: Any,
) -> None:
    """List stuck deliveries with their cause, responsible party and next step.

    Without filters, the command lists deliveries that are held or parked, were rejected by a
    system's queue, or are overdue. An urgent delivery is overdue after late_express_minutes in the
    [clock] settings, and a normal one at noon on the next working day. With a filter, the command
    lists all matching unconfirmed deliveries. On a terminal, a long list is summarised by cause.

    Refused and expired deliveries are listed for 7 days, unless the sender resends or recalls the
    document. Cancelled deliveries are listed only with --cause given-up or --document.

    \b
    Examples:
      axis stuck --by cause
      axis stuck --by office --limit 500 --csv > call.csv  # offices to contact
      axis stuck --document 7816/VPCP-TTĐT
      axis stuck --requests --older 3d
      axis stuck --older 2h --system vpubnd-h49 --json
    """
    from axis.commands.support.stuck_rows import list_stuck_rows, print_rows_by_cause

    chosen, now = build_delivery_filter(session, words), session.resolver.now
    if requests:
        if by or summary or chosen.selection.states or chosen.causes or chosen.overdue:
            raise click.UsageError(
                translate("--requests can only be limited by document, office, system or age")
            )
        _print_requests(session, chosen, now=now, limit=limit, as_json=as_json)
        return
    if summary:
        if by or chosen.to_facts():
            raise click.UsageError(translate("--summary cannot be combined with --by or a filter"))
        _print_summary(session, now=now, as_json=as_json)
        return
    if by and chosen.selection.package_ids:  # the counts show who has been sent these documents
        list(
            log_rows(
                session, chosen.selection.package_ids, chosen.selection, get_id=lambda key: key
            )
        )
    if by and _print_totals(session, chosen, by, now=now, limit=limit, as_json=as_json):
        return
    prefers_summary = by is None and not chosen.to_facts() and is_table_on_terminal()
    if prefers_summary and _print_totals(
        session,
        chosen,
        "cause",
        now=now,
        limit=limit,
        as_json=as_json,
        more_than=_MAX_LISTED_DELIVERIES,
    ):
        print_message(
            "to list the deliveries for one cause, run `axis stuck --cause CAUSE`; to list "
            "the offices to contact, run `axis stuck --by office`"
        )
        return
    rows, found = list_stuck_rows(session, chosen, limit)
    if by:  # nothing was counted, and this form of the command may not identify documents
        rows = [row for row in rows if row["state"] == "refused" and not row["delivery_id"]]
    rows = list(log_rows(session, iter_limited(rows, limit), chosen.selection))
    if any(row["state"] == UnroutedCause.HELD for row in rows):
        print_at_end(translate("`axis peer held` lists the IDs of the packages that a link holds"))
    if not rows and chosen.is_default:
        _print_in_transit_summary(found, now)
    elif rows and is_table_output():
        print_rows_by_cause(rows)
    else:
        columns = ("to", "name", "sign", "why", "who_acts", "next", "waits")
        print_rows(rows, as_json=as_json, columns=columns)


def _print_requests(
    session: CommandSession,
    chosen: DeliveryFilter,
    *,
    now: datetime,
    limit: int | None,
    as_json: bool,
) -> None:
    from axis.services.deliveries.stuck import list_unanswered_requests
    from axis.services.status.timeline import REQUEST_KIND_LABELS

    found, names = list_unanswered_requests(
        session.engine, chosen, now=now, limit=limit and limit + 1
    )
    rows = [
        {
            "package_id": request.package_id,
            "kind": request.kind.value,
            "request": REQUEST_KIND_LABELS[request.kind.value].in_language(session.lang),
            "to": request.target.delivery.address,
            "name": names.get(request.target.delivery.address),
            "office_id": request.office_id,
            "sign": request.target.sign,
            "from": request.target.sender,
            "target_package_id": request.target.delivery.package_id,
            "state": request.state and request.state.value,
            "asked_at": request.asked_at,
            "waits": now - request.asked_at,
        }
        for request in iter_limited(found, limit)
    ]
    rows = list(log_rows(session, rows, chosen.selection))
    if rows or as_json:
        print_rows(
            rows,
            as_json=as_json,
            columns=("to", "name", "sign", "from", "request", "state", "waits"),
            spare=("from", "to"),
        )
    if not rows:
        print_message("no request is waiting for an answer")


def _print_summary(session: CommandSession, *, now: datetime, as_json: bool) -> None:
    from dataclasses import asdict

    from axis.services.deliveries.stuck import DeliveryFilter, select_unrouted
    from axis.services.deliveries.summary import summarize_all_deliveries

    row = asdict(summarize_all_deliveries(session.engine, session.settings, now=now))
    print_rows([row], as_json=as_json, columns=list(row))
    if count := len(select_unrouted(session.resolver.unrouted, DeliveryFilter())):
        print_message(
            "not counted: {count} packages without deliveries; see `axis stuck`", count=count
        )


def _print_totals(
    session: CommandSession,
    chosen: DeliveryFilter,
    by: str,
    *,
    now: datetime,
    limit: int | None,
    as_json: bool,
    more_than: int = 0,
) -> bool:
    """Print the number of stuck deliveries in each group.

    Return whether anything was printed.

    Nothing is printed unless there are more than ``more_than`` deliveries.
    """
    from axis.services.deliveries.totals import DeliveryGrouping, count_stuck_deliveries

    totals = count_stuck_deliveries(
        session.engine,
        chosen,
        session.settings,
        DeliveryGrouping(by),
        now=now,
        unrouted=session.resolver.unrouted,
        directory=session.resolver.directory,
    )
    if totals.all.deliveries <= more_than:
        return False
    rows: list[dict[str, object]] = []
    for group in iter_limited(totals.groups, limit):
        cause, name = group.cause, group.name
        if cause is not None and (by == DeliveryGrouping.CAUSE or group.code is None):
            name = cause.get_text(session.lang)
        elif group.code is None:
            name = translate("central offices")
        rows.append(
            {
                by: group.code,
                "name": name,
                "deliveries": group.count.deliveries,
                "documents": group.count.documents,
                "urgent": group.count.urgent,
                "new_in_24_h": group.count.new,
                "oldest": group.count.oldest,
                "waits": now - group.count.oldest if group.count.oldest else None,
                "owner": cause.owner.value if cause else None,
                "who_acts": RESPONSIBLE_PARTY_NAMES[cause.owner].in_language(session.lang)
                if cause
                else None,
                "next": cause.get_next_step(session.lang) if cause else None,
                "phone": group.contact.phone if group.contact else None,
                "email": group.contact.email if group.contact else None,
                "contact_of": group.contact_of or None,
            }
        )
    spare = {"cause": ["who_acts"], "office": ["email"]}.get(by, [])
    spare = ["documents", "new_in_24_h", *spare, *["urgent", "waits"] * (by in ("cause", "system"))]
    columns = (by, "name", "deliveries", "documents", "urgent", "new_in_24_h", "waits") + {
        "cause": ("who_acts", "next"),
        "system": ("next",),
        "office": ("phone", "email"),
        "province": (),
    }[by]
    print_rows(rows, as_json=as_json, columns=columns, spare=spare)
    print_message(
        "total: {deliveries} deliveries ({urgent} urgent) of {documents} documents",
        deliveries=totals.all.deliveries,
        documents=totals.all.documents,
        urgent=totals.all.urgent,
    )
    return True


def _print_in_transit_summary(found: StuckDeliveryReport, now: datetime) -> None:
    """Report that no deliveries are stuck, and print the number still in transit.

    The count prevents an empty list from being misread.
    """
    if found.oldest is None:
        print_message("no deliveries are stuck; all deliveries have been confirmed")
    else:
        print_message(
            "no deliveries are stuck; {count} are in transit, and the oldest has been "
            "waiting for {age} (list them with `axis stuck --older 0m`)",
            count=found.under_way,
            age=format_timedelta(now - found.oldest),
        )

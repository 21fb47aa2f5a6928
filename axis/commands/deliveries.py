"""``axis stuck|retry|release|park|redirect|give-up``: list stuck deliveries and act on them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final, cast
from uuid import UUID

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    format_timedelta,
    is_table_on_terminal,
    is_table_output,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_rows,
)
from axis.commands.support.selection import (
    DELIVERY_ID_TYPE,
    add_delivery_filter_options,
    build_delivery_filter,
    validate_office_option,
)
from axis.commands.support.session import CommandSession
from axis.delivery.causes import (
    DELIVERY_CAUSES,
    QUEUE_REJECTS_CAUSE,
    RESPONSIBLE_PARTY_NAMES,
    ResponsibleParty,
)
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.delivery.values import Package
    from axis.errors import Lang, Refusal
    from axis.services.deliveries.stuck import DeliveryFilter, DeliveryMatch, StuckDeliveryReport
    from axis.store.pending_packages import PendingPackage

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
@add_output_format_options
@click.pass_obj
def stuck(
    session: CommandSession,
    /,
    as_json: bool,
    limit: int,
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
    from axis.services.deliveries.stuck import list_stuck_deliveries

    now = datetime.now(UTC)
    lang: Lang = "vi" if session.lang == "vi" else "en"
    chosen = build_delivery_filter(session, words)
    if requests:
        if by or summary or chosen.states or chosen.cause or chosen.overdue:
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
    # packages without a verdict can only be grouped by cause
    for group in (by, "cause") if by else ():
        if _print_totals(session, chosen, group, now=now, limit=limit, as_json=as_json):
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
    found = list_stuck_deliveries(
        session.engine, chosen, session.settings, now=now, lang=lang, limit=limit
    )
    if found.held_by_links:
        print_message(
            "incoming packages that have not reached their offices: {count}; list them with "
            "`axis peer held`",
            count=found.held_by_links,
        )
    if not (found.deliveries or found.packages or found.refused_calls or chosen.to_facts()):
        _print_in_transit_summary(found, now)
        return
    rows = [_build_package_row(package, now, lang) for package in found.packages]
    rows += [_build_refused_call_row(call, now, lang) for call in found.refused_calls]
    rows += [_build_delivery_row(match, found, now, lang) for match in found.deliveries]
    if rows and is_table_output() and not as_json:
        _print_rows_by_cause(rows)
        return
    columns = ["to", "name", "sign", "why", "who_acts", "next", "waits"]
    print_rows(
        rows,
        as_json=as_json,
        columns=["package_id"] * bool(found.packages or found.refused_calls) + columns,
    )


def _print_requests(
    session: CommandSession, chosen: DeliveryFilter, *, now: datetime, limit: int, as_json: bool
) -> None:
    from axis.services.deliveries.stuck import list_unanswered_requests
    from axis.services.search.trace.timeline import REQUEST_KIND_LABELS

    found, names = list_unanswered_requests(session.engine, chosen, now=now, limit=limit)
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
        for request in found
    ]
    if rows or as_json:
        print_rows(
            rows,
            as_json=as_json,
            columns=("to", "name", "sign", "from", "request", "state", "waits"),
        )
    if not rows:
        print_message("no request is waiting for an answer")


def _print_summary(session: CommandSession, *, now: datetime, as_json: bool) -> None:
    from dataclasses import asdict

    from axis.services.deliveries.summary import summarize_all_deliveries

    row = asdict(summarize_all_deliveries(session.engine, session.settings, now=now))
    print_rows([row], as_json=as_json, columns=list(row))


def _build_package_row(package: PendingPackage, now: datetime, lang: Lang) -> dict[str, object]:
    refusal, notice = AxisError("intake.set-aside", cause=package.cause).refusal, package.notice
    return _build_undelivered_row(refusal, now - notice.received_at, lang) | {
        "state": "set-aside",
        "cause": package.cause,
        "system": notice.system_id,
        "tries": package.times_set_aside,
        "package_id": notice.package_id,
    }


def _build_refused_call_row(call: Package, now: datetime, lang: Lang) -> dict[str, object]:
    refusal = cast("Refusal", call.refusal)
    return _build_undelivered_row(refusal, now - call.received_at, lang) | {
        "sign": call.sign,
        "state": "refused",
        "cause": refusal.code,
        "system": call.system_id,
        "package_id": call.id,
    }


def _build_undelivered_row(refusal: Refusal, waits: timedelta, lang: Lang) -> dict[str, object]:
    """Return the columns that are the same for all packages without a delivery."""
    return dict.fromkeys(("delivery_id", "to", "name", "sign", "state", "cause")) | {
        "why": refusal.text(lang),
        "owner": ResponsibleParty.OPERATOR.value,
        "who_acts": RESPONSIBLE_PARTY_NAMES[ResponsibleParty.OPERATOR].in_language(lang),
        "next": refusal.hint(lang),
        "next_try_at": None,
        "waits": waits,
        "system": None,
        "tries": None,
    }


def _build_delivery_row(
    match: DeliveryMatch, found: StuckDeliveryReport, now: datetime, lang: Lang
) -> dict[str, object]:
    delivery, reason = match.delivery, found.why.get(match.delivery.id)
    health = found.health.get(delivery.system_id or "")
    return {
        "delivery_id": delivery.id,
        "to": delivery.address,
        "name": found.names.get(delivery.address),
        "sign": match.sign,
        "state": delivery.state.value,
        "cause": delivery.held_reason or (QUEUE_REJECTS_CAUSE if health else None),
        "why": reason.text if reason else None,
        "owner": reason.owner.value if reason else None,
        "who_acts": RESPONSIBLE_PARTY_NAMES[reason.owner].in_language(lang) if reason else None,
        "next": reason.next if reason else None,
        "next_try_at": health.next_try_at if health else None,
        "waits": now - delivery.routed_at,
        "system": delivery.system_id,
        "tries": delivery.tries,
        "package_id": delivery.package_id,
    }


def _print_rows_by_cause(rows: list[dict[str, object]]) -> None:
    """Print one table for each cause, so that the cause and its next step appear only once."""
    groups: dict[tuple[object, ...], list[dict[str, object]]] = {}
    for row in rows:
        groups.setdefault((row["why"], row["who_acts"], row["next"]), []).append(row)
    for number, ((why, party, next_step), group) in enumerate(groups.items()):
        if number:
            click.echo()
        print_line(f"{why} ({len(group)})")
        print_line(f"→ {party}: {next_step}")
        names = ("to", "name", "sign") if group[0]["delivery_id"] else ("package_id", "system")
        print_rows(group, as_json=False, columns=(*names, "waits"))


def _print_totals(
    session: CommandSession,
    chosen: DeliveryFilter,
    by: str,
    *,
    now: datetime,
    limit: int,
    as_json: bool,
    more_than: int = 0,
) -> bool:
    """Print the number of stuck deliveries in each group.

    Return whether anything was printed.

    Nothing is printed unless there are more than ``more_than`` deliveries.
    """
    from axis.services.deliveries.totals import DeliveryGrouping, count_stuck_deliveries

    totals = count_stuck_deliveries(
        session.engine, chosen, session.settings, DeliveryGrouping(by), now=now
    )
    if totals.all.deliveries <= more_than:
        return False
    vi = session.lang == "vi"
    rows: list[dict[str, object]] = []
    for group in totals.groups[:limit]:
        cause, name = group.cause, group.name
        if cause is not None and (by == DeliveryGrouping.CAUSE or group.code is None):
            name = cause.vi if vi else cause.en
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
                "next": (cause.next_vi if vi else cause.next_en) if cause else None,
                "phone": group.contact.phone if group.contact else None,
                "email": group.contact.email if group.contact else None,
                "contact_of": group.contact_of or None,
            }
        )
    spare = ["documents", "new_in_24_h", *["who_acts"] * (by == "cause")]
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


def _build_action_command(act: str, line: str, examples: str) -> click.Command:
    """Build the click command for an operator action on deliveries.

    The command has the options that all such actions share.
    """

    @click.argument("delivery_ids", metavar="[DELIVERY]…", type=DELIVERY_ID_TYPE, nargs=-1)
    @add_delivery_filter_options
    @click.option("--why", required=True, help="Reason for the action, recorded in the ledger.")
    @click.option(
        "--by",
        "who",
        help="Name of the person who ordered the action. Default: the current account.",
    )
    @click.option(
        "--yes",
        is_flag=True,
        help="Perform the action. Without this option, the command only shows a preview.",
    )
    @json_option
    @click.pass_context
    def command(context: click.Context, /, **options: Any) -> None:
        _run_operator_action(context, act, **options)

    command.__doc__ = f"{line}\n\n    \b\n    Examples:\n{examples}"
    if act == "redirect":
        command = click.option(
            "--to",
            required=True,
            callback=validate_office_option,
            help="Code of the office to redirect the deliveries to.",
        )(command)
    return click.command(act)(command)


def _run_operator_action(
    context: click.Context,
    act: str,
    /,
    *,
    delivery_ids: tuple[UUID, ...],
    why: str,
    who: str | None,
    yes: bool,
    as_json: bool,
    limit: int,
    to: str | None = None,
    **filter_values: Any,
) -> None:
    from uuid import uuid4

    from axis.delivery.operator_actions import ActionRequest, OperatorAction
    from axis.services.accounts.os_account import get_os_account
    from axis.services.deliveries.actions import apply_operator_action
    from axis.services.deliveries.stuck import find_deliveries, require_deliveries
    from axis.services.installation.resources import open_sealer

    session: CommandSession = context.obj
    chosen = build_delivery_filter(session, filter_values, delivery_ids)
    if not chosen.to_facts():
        raise click.UsageError(translate("specify delivery IDs or at least one filter option"))
    if delivery_ids:
        require_deliveries(session.engine, delivery_ids)
    matches = find_deliveries(session.engine, chosen, limit=limit)
    if not yes:
        _print_action_preview(session, matches, act, as_json=as_json)
        return
    settings = session.settings
    result = apply_operator_action(
        session.engine,
        open_sealer(settings),
        ActionRequest(act=OperatorAction(act), who=who or get_os_account(), why=why, to=to),
        [match.delivery.id for match in matches],
        chosen=chosen.to_facts(),
        act_id=uuid4(),
        now=datetime.now(UTC),
    )
    if as_json:
        print_json_object(
            {
                "act": act,
                "moved": result.moved,
                "unchanged": result.unchanged,
                "refused": [
                    {"delivery_id": key, "code": refusal.code} for key, refusal in result.refused
                ],
            }
        )
    else:
        print_message(
            "{act}: {moved} deliveries updated, {unchanged} needed no change",
            act=act,
            moved=len(result.moved),
            unchanged=len(result.unchanged),
        )
        for key, refusal in result.refused:
            print_message(f"{key}: {refusal.code}: {refusal.text(session.lang)}")
    if result.refused:
        context.exit(1)


def _print_action_preview(
    session: CommandSession, matches: list[DeliveryMatch], act: str, *, as_json: bool
) -> None:
    lang: Lang = "vi" if session.lang == "vi" else "en"
    print_rows(
        [
            {
                "delivery_id": match.delivery.id,
                "to": match.delivery.address,
                "sign": match.sign,
                "state": match.delivery.state.value,
                "cause": match.delivery.held_reason,
                "why": cause.get_text(lang)
                if (cause := DELIVERY_CAUSES.get(str(reason)))
                else None,
            }
            for match in matches
            for reason in [match.delivery.held_reason]
        ],
        as_json=as_json,
        columns=("to", "sign", "state", "why"),
    )
    print_message(
        "{act} would affect {found} deliveries; run the command again with --yes to proceed",
        act=act,
        found=len(matches),
    )
    if act != "retry":
        return
    from axis.services.deliveries.stuck import filter_polling_systems

    systems = {match.delivery.system_id for match in matches if match.delivery.system_id}
    if polling := filter_polling_systems(session.engine, systems):
        print_message(
            "these systems poll for deliveries and do not receive notifications: "
            "{systems}; contact their administrators",
            systems=", ".join(polling),
        )


retry = _build_action_command(
    "retry",
    "Resend notifications for deliveries that have not been fetched.",
    "      axis retry --system vpubnd-h49 --why 'queue was wiped' --yes\n"
    "      axis retry 0d4e2c5a-1c1e-5d7e-9a53-2b9f2f1c0a11 --why 'asked by phone'  # only shows",
)
release = _build_action_command(
    "release",
    "Release deliveries that are held or parked.",
    "      axis release --cause no-system --office H49.12 --why 'system is up' --yes\n"
    "      axis release 0d4e2c5a-1c1e-5d7e-9a53-2b9f2f1c0a11 --why 'checked' --yes",
)
park = _build_action_command(
    "park",
    "Park deliveries so that they are not delivered until released.",
    "      axis park --document 7816/VPCP-TTĐT --why 'wrong attachment' --yes\n"
    "      axis park --system vpubnd-h49 --state offered --why 'system under repair'",
)
redirect = _build_action_command(
    "redirect",
    "Redirect deliveries from the original recipient to another office.",
    "      axis redirect --office H14.3 --cause divided --to H14.9 --why 'QĐ 12/2026' --yes\n"
    "      axis redirect 0d4e2c5a-1c1e-5d7e-9a53-2b9f2f1c0a11 --to H14.9 --why 'closed'",
)
give_up = _build_action_command(
    "give-up",
    "Abandon undeliverable deliveries and give their senders evidence of non-delivery.",
    "      axis give-up --cause no-successor --older 30d --why 'office was closed' --yes\n"
    "      axis give-up 0d4e2c5a-1c1e-5d7e-9a53-2b9f2f1c0a11 --why 'sent by post'",
)

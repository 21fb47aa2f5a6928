"""``axis retry|release|park|redirect|give-up``: act on selected deliveries."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.filters import (
    add_delivery_filter_options,
    build_delivery_filter,
    pin_action_filter,
    validate_office_option,
)
from axis.commands.support.language import translate
from axis.commands.support.output import (
    json_option,
    print_at_end,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.selection import DELIVERY_ID_TYPE
from axis.commands.support.session import CommandSession
from axis.delivery.transport.causes import (
    DELIVERY_CAUSES,
)

if TYPE_CHECKING:
    from axis.services.deliveries.stuck import DeliveryFilter, DeliveryMatch

_SELECTED_KEY = "axis.deliveries"


class _ActionCommand(click.Command):
    """A command whose filter is resolved before it is authorised and recorded."""

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command."""
        pin_action_filter(ctx)
        return super().invoke(ctx)

    @staticmethod
    def select_deliveries(context: click.Context) -> tuple[DeliveryFilter, list[DeliveryMatch]]:
        """Return the filter and its deliveries, which the record and the action share."""
        from axis.services.deliveries.stuck import find_deliveries, require_deliveries

        session, ids, limit = context.obj, context.params["delivery_ids"], context.params["limit"]
        if _SELECTED_KEY not in context.meta:
            chosen = build_delivery_filter(session, context.params, ids, is_for_action=True)
            if not chosen.to_facts():
                raise click.UsageError(
                    translate("specify delivery IDs or at least one filter option")
                )
            if ids:
                require_deliveries(session.engine, ids)
            matches = find_deliveries(session.engine, chosen, limit=limit and limit + 1)
            if limit and matches[limit:]:
                text = translate(
                    "more than {limit} deliveries match; use --limit 0 to include the others"
                )
                print_at_end(text.format(limit=limit))
            context.meta[_SELECTED_KEY] = chosen, matches[: limit or None]
        chosen, matches = context.meta[_SELECTED_KEY]
        return chosen, matches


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
            metavar="OFFICE",
            help="Code or name of the office to redirect the deliveries to.",
        )(command)
    return click.command(act, cls=_ActionCommand)(command)


def _run_operator_action(
    context: click.Context,
    act: str,
    /,
    *,
    why: str,
    who: str | None,
    yes: bool,
    as_json: bool,
    to: str | None = None,
    **_filter_values: Any,
) -> None:
    from uuid import uuid4

    from axis.delivery.transport.operator_actions import ActionRequest
    from axis.delivery.transport.states import OperatorAction
    from axis.services.accounts.admin_actions import note_partial_result
    from axis.services.accounts.os_account import get_os_account
    from axis.services.deliveries.actions import apply_operator_action
    from axis.services.deliveries.stuck import select_unrouted
    from axis.services.installation.resources import open_sealer

    session: CommandSession = context.obj
    chosen, matches = _ActionCommand.select_deliveries(context)
    if held := select_unrouted(session.resolver.unrouted, chosen):
        text = translate("not included: {count} packages without deliveries; see `axis stuck`")
        print_at_end(text.format(count=len(held)))
    if not yes:
        shown = log_rows(session, matches, chosen.selection, get_id=lambda m: m.delivery.package_id)
        _print_action_preview(session, list(shown), act, as_json=as_json)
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
    if result.refused or not result.moved:
        note_partial_result(session.engine, len(result.moved), len(matches))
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
    lang = session.lang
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

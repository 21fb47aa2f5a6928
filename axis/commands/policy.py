"""``axis policy``: manage the sending rules and the exemptions for weak signatures."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import click

from axis.commands.office.directory import as_of_time_option, parse_time_option, parse_until_option
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import print_fields
from axis.commands.support.output import (
    add_output_format_options,
    format_utc_timestamp,
    format_vietnam_time,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.renamed_options import legacy_reason_option
from axis.commands.support.session import CommandSession

_MESSAGE_TYPE_CHOICES = click.Choice(["new", "recall", "update", "replace", "status"])
_SIGNATURE_POLICY_CHOICES = click.Choice(["strict", "legacy-sha1", "legacy-unsigned"])


@click.command
@click.argument("sender", metavar="FROM")
@click.argument("recipient", metavar="TO")
@click.argument("message", metavar="TYPE", type=_MESSAGE_TYPE_CHOICES)
@as_of_time_option
@json_option
@click.pass_obj
@click.pass_context
def check(
    context: click.Context,
    session: CommandSession,
    sender: str,
    recipient: str,
    message: str,
    at_text: str | None,
    as_json: bool,
) -> None:
    """Check whether one office may send a message to another.

    TYPE is new, recall, update, replace or status. The output shows the rule that applies. Exits
    with 0 if sending is allowed and with 1 if it is not.

    \b
    Examples:
      axis policy check G22 H49 new
      axis policy check H49.12 G22 replace --at 2026-07-01 --json
    """
    from axis.delivery.admission.policy import PolicyAction
    from axis.services.systems.policies import check_sending_policy

    at = parse_time_option(at_text)
    rules = session.settings.policy.rules
    checked = check_sending_policy(
        session.engine, rules, sender, recipient, PolicyAction(message), at=at
    )
    rule = checked.decision.rule
    reason = (
        rule.reason or None
        if rule
        else "no rule matches; by default, any office may send to any other office"
    )
    if rule is None and not as_json:
        reason = translate("no rule matches; by default, any office may send to any other office")
    print_fields(
        {
            "allowed": checked.decision.is_allowed,
            "sender": checked.sender,
            "recipient": checked.recipient,
            "type": message,
            "at": format_utc_timestamp(at),
            "rule": rule.text if rule else None,
            "reason": reason,
        },
        as_json=as_json,
    )
    if not checked.decision.is_allowed:
        context.exit(1)


@click.command
@click.argument("system_id")
@click.argument("policy", type=_SIGNATURE_POLICY_CHOICES)
@click.option(
    "--until",
    metavar="DAY",
    help="Last day on which the policy applies. Required for legacy policies.",
)
@click.option("--why", help="Reason for the exemption. Required for legacy policies.")
@legacy_reason_option
@json_option
@click.pass_obj
def signing(
    session: CommandSession,
    system_id: str,
    policy: str,
    until: str | None,
    why: str | None,
    reason: str | None,
    as_json: bool,
) -> None:
    """Set the signature policy of a system.

    A legacy policy allows the system to send weakly signed packages until a given date, and the
    strict policy ends this exemption. Each weakly signed package is marked as weak in the ledger
    and in its receipt.

    \b
    Examples:
      axis policy signing old-eoffice legacy-sha1 --until 2026-12-31 --why "thay phần mềm"
      axis policy signing old-eoffice strict
    """
    from axis.services.systems.policies import set_signature_policy
    from axis.trust.registry import SignaturePolicy

    now = datetime.now(UTC)
    chosen = SignaturePolicy(policy)
    justification = reason or why or ""
    if chosen is not SignaturePolicy.STRICT and not (until and justification):
        raise click.UsageError(translate("a legacy policy requires --until and --why"))
    end = parse_until_option(until) if until else now
    set_signature_policy(
        session.engine, system_id, chosen, until=end, reason=justification, now=now
    )
    if as_json:
        print_json_object(
            {"system_id": system_id, "policy": policy, "until": format_utc_timestamp(end)}
        )
    else:
        ends = "" if chosen is SignaturePolicy.STRICT else f" until {format_vietnam_time(end)}"
        print_message(f"{system_id}: {policy}{ends}")


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the sending rules and weak-signature exemptions.

    \b
    Examples:
      axis policy list
      axis policy list --json
    """
    from axis.delivery.admission.policy import parse_policy
    from axis.services.systems.policies import list_signature_policies

    now = datetime.now(UTC)
    rows: list[dict[str, Any]] = [
        {"kind": "rule", "what": rule.text, "until": None, "state": "active"}
        for rule in parse_policy(session.settings.policy.rules).rules
    ]
    rows += [
        {
            "kind": "signing",
            "what": f"{waiver.system_id} {waiver.policy} ({waiver.reason})",
            "until": format_utc_timestamp(waiver.until),
            "state": "active" if now < waiver.until else "over",
        }
        for waiver in list_signature_policies(session.engine)
    ]
    print_rows(rows, as_json=as_json, columns=("kind", "what", "until", "state"))

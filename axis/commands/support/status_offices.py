"""Print the answer of ``axis status`` about offices."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.language import translate
from axis.commands.support.output import print_json_object, print_line, print_paragraph
from axis.commands.support.session import CommandSession
from axis.commands.support.status_documents import (
    describe_contact,
    print_indented_table,
    quote_argument,
)
from axis.commands.support.stuck_rows import list_stuck_rows, print_rows_by_cause
from axis.delivery.selection import Selection, SelectionTerm
from axis.directory.reach import SystemReachability
from axis.directory.values import OfficeState
from axis.formats.spelling import capitalize_first
from axis.services.status.offices import OfficeStatus
from axis.services.status.recipients import RecipientReporter

#: Maximum number of deliveries that are listed without ``--all``.
_MAX_LISTED: Final = 10
#: More offices than this get one line each.
_MAX_DETAILED: Final = 3


def print_office_statuses(
    session: CommandSession,
    reporter: RecipientReporter,
    statuses: Sequence[OfficeStatus],
    options: Mapping[str, Any],
) -> None:
    """Print each office's connection, backlog and contact."""
    if options["as_json"]:
        for status in statuses:
            print_json_object(_serialize_status(reporter, status))
    elif len(statuses) > _MAX_DETAILED and not options["every"]:
        print_indented_table(
            [
                [s.card.code, s.card.name, _format_verdict(reporter, s), describe_contact(s.card)]
                for s in sorted(statuses, key=lambda status: status.is_well)
            ]
        )
    else:
        for number, status in enumerate(statuses):
            if number:
                click.echo()
            _print_status(session, reporter, status, every=options["every"])


def _print_status(
    session: CommandSession, reporter: RecipientReporter, status: OfficeStatus, *, every: bool
) -> None:
    card, code = status.card, quote_argument(status.card.code)
    print_paragraph(f"{card.name} ({card.code})")
    contact = ", ".join(dict.fromkeys(filter(None, (describe_contact(card), card.email))))
    print_paragraph(contact or translate("no contact is recorded (`axis office contact`)"))
    click.echo()
    print_paragraph(_format_verdict(reporter, status))
    limit = None if every else _MAX_LISTED
    shown = list_stuck_rows(session, status.incoming, limit)[0][:limit]
    selection = Selection(terms=(SelectionTerm("office", (card.code,), ""),))
    if rows := list(log_rows(session, shown, selection)):
        click.echo()
        print_rows_by_cause(rows, with_recipients=False)
    click.echo()
    if len(rows) < status.waiting.deliveries:
        text = translate("All {count} deliveries: axis stuck --office {code}")
        print_line(text.format(count=status.waiting.deliveries, code=code))
    if status.cancelled:
        text = translate(
            "Cancelled in 7 days ({count}): axis stuck --office {code} --cause given-up"
        )
        print_line(text.format(count=status.cancelled, code=code))
    if status.outgoing:
        text = translate("Problems with what it has sent ({count}): axis stuck --sender {code}")
        print_line(text.format(count=status.outgoing, code=code))
    print_line(translate("Its documents: axis search --office {code}").format(code=code))


def _format_verdict(reporter: RecipientReporter, status: OfficeStatus) -> str:
    count = status.waiting.deliveries
    backlog = translate("Nothing is waiting for it.")
    if count:
        text = translate("{count} deliveries have not reached it; overdue, held or failed: {late}.")
        backlog = text.format(count=count, late=status.needing)
    mark = ("…" if count else "✓") if status.is_well else "✗"
    return f"{mark} {capitalize_first(_describe_connection(reporter, status))}. {backlog}"


def _describe_connection(reporter: RecipientReporter, status: OfficeStatus) -> str:
    if status.successors:
        text = translate("the office is closed; its successors: {codes}")
        return text.format(codes=", ".join(status.successors))
    if status.office.state != OfficeState.ACTIVE:
        return translate("the office is {state}").format(state=translate(status.office.state))
    if status.reach is SystemReachability.OUTSIDE:
        return translate("the national axis serves this office")
    if status.reach is SystemReachability.NO_SYSTEM or status.system_id is None:
        return translate("the office has no connected system")
    text = reporter.describe_connection(status.system_id)
    if status.reach is SystemReachability.REACHED:
        text = translate("connected, {seen}").format(seen=text)
    return translate("{state} (system {system})").format(state=text, system=status.system_id)


def _serialize_status(reporter: RecipientReporter, status: OfficeStatus) -> dict[str, object]:
    card = status.card
    return {
        "office": card.code,
        "name": card.name,
        "well": status.is_well,
        "verdict": _format_verdict(reporter, status)[2:],
        "office_state": status.office.state,
        "successors": status.successors,
        "system": status.system_id,
        "state": status.reach,
        "last_heard": status.heard_at,
        "waiting": status.waiting.deliveries,
        "urgent": status.waiting.urgent,
        "oldest": status.waiting.oldest,
        "stuck": status.needing,
        "cancelled": status.cancelled,
        "sent_and_stuck": status.outgoing,
        "phone": card.phone or None,
        "email": card.email or None,
        "contact_of": card.contact_of or None,
    }

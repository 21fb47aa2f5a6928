"""Build and print the rows of the deliveries and packages that have not arrived."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final, cast

import click

from axis.commands.support.output import print_paragraph, print_rows
from axis.commands.support.session import CommandSession
from axis.delivery.model.values import Package
from axis.delivery.transport.causes import (
    QUEUE_REJECTS_CAUSE,
    RESPONSIBLE_PARTY_NAMES,
    DeliveryExplanation,
    ResponsibleParty,
    UnroutedCause,
)
from axis.errors import Lang, Refusal
from axis.services.deliveries.stuck import (
    DeliveryFilter,
    DeliveryMatch,
    StuckDeliveryReport,
    list_stuck_deliveries,
    select_unrouted,
)
from axis.services.search.unrouted import UnroutedPackage
from axis.services.status.recipients import RecipientReporter, create_reporter

StuckRow = dict[str, object]

_FIELDS: Final = (
    *("delivery_id", "to", "name", "sign", "state", "cause", "why", "owner", "who_acts", "next"),
    *("next_try_at", "waits", "system", "tries", "package_id", "phone", "sender", "subject"),
)


def list_stuck_rows(
    session: CommandSession, chosen: DeliveryFilter, limit: int | None
) -> tuple[list[StuckRow], StuckDeliveryReport]:
    """Return the rows that a filter selects, of which more than ``limit`` mean a cut list."""
    reporter = create_reporter(session.resolver)
    now, lang = reporter.now, reporter.lang
    found = list_stuck_deliveries(
        session.engine, chosen, session.settings, now=now, lang=lang, limit=limit and limit + 1
    )
    unrouted = select_unrouted(session.resolver.unrouted, chosen)
    rows = [row for each in unrouted for row in _iter_unrouted_rows(reporter, each)]
    rows += [_build_refused_call_row(call, now, lang) for call in found.refused_calls]
    cards = reporter.look_up((m.delivery.office_id, m.delivery.address) for m in found.deliveries)
    for match, card in zip(found.deliveries, cards, strict=True):
        rows.append(_build_delivery_row(match, found, now, lang) | {"phone": card.phone or None})
    return rows, found


def _build_row(why: DeliveryExplanation | None, lang: Lang, **fields: object) -> StuckRow:
    advice = why and {
        "why": why.text,
        "owner": why.owner.value,
        "who_acts": RESPONSIBLE_PARTY_NAMES[why.owner].in_language(lang),
        "next": why.next,
    }
    return dict.fromkeys(_FIELDS) | (advice or {}) | fields


def _iter_unrouted_rows(reporter: RecipientReporter, each: UnroutedPackage) -> Iterator[StuckRow]:
    package, pending = each.package, each.pending
    row = _build_row(
        each.explain(reporter.lang),
        reporter.lang,
        sign=package.sign,
        state=each.cause.value,
        cause=pending.cause if pending and each.cause is UnroutedCause.SET_ASIDE else each.cause,
        waits=reporter.now - each.since,
        system=package.system_id,
        tries=pending.times_set_aside if pending else None,
        package_id=package.id,
        sender=package.sender,
        subject=package.subject,
    )
    cards = reporter.look_up((None, code) for code in each.recipients)
    for code, card in zip(each.recipients, cards, strict=True):
        yield row | {"to": code, "name": card.name or None, "phone": card.phone or None}
    if not cards:
        yield row


def _build_refused_call_row(call: Package, now: datetime, lang: Lang) -> StuckRow:
    refusal = cast("Refusal", call.refusal)
    why = DeliveryExplanation(
        text=refusal.text(lang), owner=ResponsibleParty.OPERATOR, next=refusal.hint(lang)
    )
    return _build_row(
        why,
        lang,
        sign=call.sign,
        state="refused",
        cause=refusal.code,
        waits=now - call.received_at,
        system=call.system_id,
        package_id=call.id,
    )


def _build_delivery_row(
    match: DeliveryMatch, found: StuckDeliveryReport, now: datetime, lang: Lang
) -> StuckRow:
    delivery = match.delivery
    health = found.health.get(delivery.system_id or "")
    return _build_row(
        found.why.get(delivery.id),
        lang,
        delivery_id=delivery.id,
        to=delivery.address,
        name=found.names.get(delivery.address),
        sign=match.sign,
        state=delivery.state.value,
        cause=delivery.held_reason or (QUEUE_REJECTS_CAUSE if health else None),
        next_try_at=health.next_try_at if health else None,
        waits=now - delivery.routed_at,
        system=delivery.system_id,
        tries=delivery.tries,
        package_id=delivery.package_id,
        sender=match.sender,
        subject=match.subject,
    )


def print_rows_by_cause(rows: list[StuckRow], *, with_recipients: bool = True) -> None:
    """Print one table for each cause, so that the cause and its next step appear only once."""
    groups: dict[tuple[object, ...], list[StuckRow]] = {}
    for row in rows:
        groups.setdefault((row["why"], row["who_acts"], row["next"]), []).append(row)
    for number, ((why, party, next_step), group) in enumerate(groups.items()):
        if number:
            click.echo()
        print_paragraph(f"{why} ({len(group)})")
        print_paragraph(f"→ {party}: {next_step}")
        if not any(row["delivery_id"] or row["sign"] for row in group):
            print_rows(group, as_json=False, columns=("package_id", "system", "waits"))
        elif with_recipients:
            columns = ("to", "name", "sign", "waits", "phone")
            print_rows(group, as_json=False, columns=columns, spare=("to",))
        else:
            headings = ("sign", "document subject", "waits")
            print_rows(
                group, as_json=False, columns=("sign", "subject", "waits"), headings=headings
            )

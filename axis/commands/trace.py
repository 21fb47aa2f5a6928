"""``axis trace``: show the delivery status and history of a document."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, TextIO
from uuid import UUID

import click

from axis.commands.support.authorization import log_shown_documents
from axis.commands.support.documents import find_document, print_other_matches
from axis.commands.support.filters import filter_option
from axis.commands.support.language import translate
from axis.commands.support.output import (
    format_utc_timestamp,
    format_vietnam_time,
    json_option,
    pager_option,
    print_json_object,
    print_paragraph,
    use_pager,
)
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from sqlalchemy import Engine

    from axis.delivery.document_state import DocumentState
    from axis.delivery.model.values import Delivery
    from axis.delivery.transport.causes import DeliveryExplanation
    from axis.errors import Lang
    from axis.services.search.lookup import DocumentMatches
    from axis.services.status.documents import DocumentStatus
    from axis.services.status.recipients import RecipientReporter
    from axis.services.status.timeline import PackageTimeline


#: Maximum number of a circular's addressees that are named for each reason.
_MAX_NAMED_ADDRESSEES: Final = 5


@click.command
@click.argument("document")
@filter_option("--sender", metavar="OFFICE", help="Choose the document that this office sent.")
@click.option(
    "--all",
    "every",
    is_flag=True,
    help="Show the history for every recipient, even if the document has many recipients.",
)
@json_option
@pager_option
@click.pass_obj
def trace(
    session: CommandSession, document: str, sender: tuple[str, ...], every: bool, as_json: bool
) -> None:
    """Show the history of a document or case.

    DOCUMENT is a number, an ID, a case key or a file, as in `axis status`.

    The output starts with the verdict and one line for each recipient, followed by the events of
    each package.

    If several documents have the same number or DocumentId, they are listed so that you can choose
    one. For a document with many recipients, the output is a summary that lists the
    recipients that have not confirmed it.

    A case key is a dossier number, a report template and period, or a task code. All messages with
    the same key are shown as one case, including documents sent in response to a task.

    \b
    Examples:
      axis trace 7816/VPCP-TTĐT
      axis trace VPCP-2026-00127
      axis trace 000.00.00.G22,2015/09/30,7816/VPCP-TTĐT --json
    """
    from axis.services.documents.history import load_document_history
    from axis.services.status.outcome import serialize_document_state
    from axis.services.status.timeline import build_timelines

    selection = session.resolver.resolve(senders=sender)
    engine, matches = session.engine, find_document(session, document, selection)
    stored = [p for p in matches.packages if p.accepted] or list(matches.packages)
    shown = [*matches.mentioned, *(each.package for each in matches.unrouted)]
    log_shown_documents(session, shown, str(stored[0].id) if stored else "")
    if not stored:
        _print_unrouted(session, matches, as_json=as_json, every=every)
        return
    history = load_document_history(engine, matches.name, stories=True, named=matches.packages)
    codes = {delivery.address for delivery in history.deliveries}
    codes |= {package.sender for package in history.packages if package.sender}
    names: Callable[[str], str] = (
        (lambda code: code) if as_json else _make_office_name_lookup(engine, codes)
    )
    states = history.derive_states()
    timelines = build_timelines(history, lang=session.lang, name_of=names, states=states)
    lang = session.lang
    why = _explain_unconfirmed(engine, history.deliveries, lang=lang)
    if as_json:
        by_first_package = {state.packages[0].id: state for state in states}
        for chapter in timelines:
            state = by_first_package.get(chapter.package.id)
            summary = {"document": serialize_document_state(state)} if state else {}
            print_json_object(_serialize_timeline(chapter, why) | summary)
        print_other_matches(session, matches)
        return
    verdict = _list_problems(session, matches, every=every) if why or matches.unrouted else []
    with use_pager() as out:
        for state in states:
            if state is states[0] or state.version.business_type is not None:
                lines = verdict if state is states[0] else []
                _print_state(state, lines, out, lang=lang, name_of=names, every=every)
        for line in () if states else verdict:
            print_paragraph(line, out=out)
        for chapter in timelines:
            _print_timeline(chapter, out, lang=lang, name_of=names, every=every)
            _print_unconfirmed_reasons(session, chapter, why, out, name_of=names, every=every)
            print_paragraph("", out=out)
    print_other_matches(session, matches)


def _load_statuses(
    session: CommandSession, matches: DocumentMatches
) -> tuple[RecipientReporter, list[DocumentStatus]]:
    from axis.services.status.documents import load_document_statuses
    from axis.services.status.recipients import create_reporter

    reporter = create_reporter(session.resolver)
    return reporter, load_document_statuses(reporter, matches)


def _print_unrouted(
    session: CommandSession, matches: DocumentMatches, *, as_json: bool, every: bool
) -> None:
    """Print the status of a package that has no history yet."""
    from axis.commands.support.status_documents import print_document_status, serialize_status

    reporter, statuses = _load_statuses(session, matches)
    for status in statuses:
        if as_json:
            print_json_object(
                serialize_status(reporter, status) | {"deliveries": [], "timeline": []}
            )
        else:
            print_document_status(reporter, status, every=every)
    print_other_matches(session, matches)


def _list_problems(session: CommandSession, matches: DocumentMatches, *, every: bool) -> list[str]:
    """Return the lines in which ``axis status`` says who is overdue or needs help."""
    from axis.commands.support.status_documents import iter_verdict_lines

    reporter, statuses = _load_statuses(session, matches)
    troubled = (status for status in statuses if status.has_problem or status.result.unrouted)
    return [line for s in troubled for line in iter_verdict_lines(reporter, s, every=every) if line]


def _explain_unconfirmed(
    engine: Engine, deliveries: Sequence[Delivery], *, lang: Lang
) -> Mapping[UUID, DeliveryExplanation]:
    from axis.delivery.transport.states import DeliveryState

    if all(delivery.state is DeliveryState.CONFIRMED for delivery in deliveries):
        return {}  # skips importing the code that explains delays
    from axis.services.deliveries.unconfirmed import explain_unconfirmed_deliveries

    return explain_unconfirmed_deliveries(engine, deliveries, now=datetime.now(UTC), lang=lang)


def _print_state(
    state: DocumentState,
    verdict: Sequence[str],
    out: TextIO,
    *,
    lang: Lang,
    name_of: Callable[[str], str],
    every: bool,
) -> None:
    """Print a document's outcome and recipients. Many recipients in one state are only counted."""
    from axis.services.status.outcome import describe_outcome, group_recipients
    from axis.services.status.summary import MAX_DETAILED_RECEIVERS

    first = state.packages[0]
    print_paragraph(f"{first.sign or first.id}  {' '.join(describe_outcome(state, lang))}", out=out)
    for line in verdict:
        print_paragraph(line, out=out)
    for text, codes in group_recipients(state, lang):
        is_named = every or len(codes) <= MAX_DETAILED_RECEIVERS
        for label in map(name_of, codes) if is_named else [str(len(codes))]:
            print_paragraph(f"  {label}: {text}", out=out)
    print_paragraph("", out=out)


def _print_timeline(
    chapter: PackageTimeline, out: TextIO, *, lang: Lang, name_of: Callable[[str], str], every: bool
) -> None:
    from axis.services.status.summary import has_many_receivers, summarize_deliveries
    from axis.trust.attachments import describe_report
    from axis.trust.weaknesses import explain_weakness, mark_sender

    package = chapter.package
    sender = name_of(package.sender) if package.sender else package.system_id
    sender = mark_sender(sender, package.weak, lang)
    print_paragraph(f"{package.sign or package.id}  {chapter.title}  ({sender})", out=out)
    if package.subject:
        print_paragraph(f"  {package.subject}", out=out)
    if not package.status_code and (explanation := explain_weakness(package.weak, lang)):
        print_paragraph(f"  {explanation}", out=out)
    for kind, key in chapter.stories:
        print_paragraph(f"  {translate('case: {type} {key}').format(type=kind, key=key)}", out=out)
    for part in chapter.parts:
        name = part.name or f"cid:{part.content_id}"
        digest = part.digest.hex()[:12]
        print_paragraph(f"  + {name}  {part.size_bytes} B  sha256 {digest}", out=out)
    for attachment in chapter.attachments:
        if attachment.size_bytes is not None and not chapter.parts:
            print_paragraph(f"  + {attachment.label}  {attachment.size_bytes} B", out=out)
        for text in describe_report(attachment, lang):
            print_paragraph(f"  {text}", out=out)
    short = has_many_receivers(chapter) and not every
    if short:  # the unconfirmed addressees are printed later, with the reasons
        print_paragraph(
            f"  {next(summarize_deliveries(chapter, lang=lang, name_of=name_of))}", out=out
        )
    for line in chapter.lines:
        if short and line.delivery_id is not None:
            continue
        place = f"#{line.index}" if line.index is not None else "#…"
        print_paragraph(f"  {format_vietnam_time(line.at)}  {line.text}  {place}", out=out)


def _print_unconfirmed_reasons(
    session: CommandSession,
    chapter: PackageTimeline,
    why: Mapping[UUID, DeliveryExplanation],
    out: TextIO,
    *,
    name_of: Callable[[str], str],
    every: bool,
) -> None:
    """Print the reason and next step for each unconfirmed delivery of a package.

    The addressees of a circular are grouped by reason.
    """
    from axis.delivery.transport.states import DeliveryState
    from axis.services.deliveries.unconfirmed import compute_lateness
    from axis.services.status.summary import has_many_receivers

    unconfirmed = [
        delivery
        for delivery in chapter.deliveries
        if delivery.id in why and delivery.state is not DeliveryState.REDIRECTED
    ]
    if not unconfirmed:
        return
    template = translate("{count} of {all} recipients have not confirmed receipt:")
    print_paragraph(
        f"  {template.format(count=len(unconfirmed), all=chapter.recipient_count)}", out=out
    )
    due = compute_lateness(chapter.deliveries, session.settings, now=datetime.now(UTC))
    if due is not None:
        template = translate("{count} overdue; confirmation was due at {at}")
        if not due.late:
            template = translate("not yet overdue; confirmation is due at {at}")
        print_paragraph(
            f"    {template.format(count=due.late, at=format_vietnam_time(due.due_at))}", out=out
        )
    if every or not has_many_receivers(chapter):
        for delivery in unconfirmed:
            reason = why[delivery.id]
            print_paragraph(f"    {name_of(delivery.address)}: {reason.text}", out=out)
            print_paragraph(f"      → {reason.next}", out=out)
        return
    by_reason: dict[tuple[str, str], list[str]] = {}
    for delivery in unconfirmed:
        reason = why[delivery.id]
        by_reason.setdefault((reason.text, reason.next), []).append(delivery.address)
    for (text, next_step), codes in sorted(by_reason.items(), key=lambda item: -len(item[1])):
        print_paragraph(f"    {len(codes)}: {text}", out=out)
        print_paragraph(f"      → {next_step}", out=out)
        for code in codes[:_MAX_NAMED_ADDRESSEES]:
            print_paragraph(f"      {name_of(code)}", out=out)
        if len(codes) > _MAX_NAMED_ADDRESSEES:
            template = translate("… and {count} more; use --all to show every recipient")
            print_paragraph(
                f"      {template.format(count=len(codes) - _MAX_NAMED_ADDRESSEES)}", out=out
            )


def _serialize_timeline(
    chapter: PackageTimeline, why: Mapping[UUID, DeliveryExplanation]
) -> dict[str, object]:
    package = chapter.package
    return {
        "package_id": package.id,
        "kind": package.kind,
        "title": chapter.title,
        "sign": package.sign,
        "document_id": package.document_id,
        "subject": package.subject,
        "sender": package.sender,
        "weak": package.weak,
        "system_id": package.system_id,
        "sha256": package.digest,
        "size_bytes": package.size_bytes,
        "accepted": package.accepted,
        "refusal": package.refusal.code if package.refusal else None,
        "stories": [{"type": kind, "key": key} for kind, key in chapter.stories],
        **_serialize_message_fields(chapter),
        "parts": [
            {
                "content_id": part.content_id,
                "name": part.name,
                "content_type": part.content_type,
                "size_bytes": part.size_bytes,
                "sha256": part.digest.hex(),
            }
            for part in chapter.parts
        ],
        "attachments": chapter.attachments,
        "sum": chapter.progress.value,
        "deliveries": [
            {
                "delivery_id": delivery.id,
                "address": delivery.address,
                "state": delivery.state.value,
                "lane": delivery.lane.value,
                "cause": delivery.held_reason,
                "doubt": delivery.doubt,
                "status_code": delivery.status_code,
                "redirect_of": delivery.redirect_of,
                "why": _serialize_reason(why.get(delivery.id)),
            }
            for delivery in chapter.deliveries
        ],
        "timeline": [
            {
                "at": format_utc_timestamp(line.at),
                "event": line.event,
                "text": line.text,
                "index": line.index,
                "entry_id": line.entry_id,
            }
            for line in chapter.lines
        ],
    }


def _serialize_reason(why: DeliveryExplanation | None) -> dict[str, str] | None:
    if why is None:
        return None
    return {"text": why.text, "owner": why.owner.value, "next": why.next}


def _serialize_message_fields(chapter: PackageTimeline) -> dict[str, object]:
    message = chapter.message
    if message is None:
        return {}
    return {
        "version": message.version,
        "step": message.step,
        "revision": message.revision,
        "due_at": format_utc_timestamp(message.due_at) if message.due_at else None,
        "facts": dict(message.facts),
        "fields": {field.key: field.value for field in chapter.fields},
    }


def _make_office_name_lookup(engine: Engine, codes: set[str]) -> Callable[[str], str]:
    from axis.services.documents.history import load_office_names

    names = load_office_names(engine, codes, at=datetime.now(UTC))
    return lambda code: f"{code} {names[code]}" if code in names else code

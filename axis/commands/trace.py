"""``axis trace``: show the delivery status and history of a document."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, NoReturn, TextIO
from uuid import UUID

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    instant,
    json_option,
    paged,
    pager_option,
    say,
    show_line,
    show_object,
    vietnam_time,
)
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from sqlalchemy import Engine

    from axis.delivery.values import Delivery, Package
    from axis.errors import Lang
    from axis.services.search.trace.timeline import Chapter
    from axis.services.search.trace.waiting import Why


#: Maximum number of a circular's addressees that are named for each reason.
_NAMED: Final = 5


@click.command
@click.argument("document")
@click.option("--all", "every", is_flag=True, help="Tell every addressee's story, however many.")
@json_option
@pager_option
@click.pass_obj
def trace(session: Session, document: str, every: bool, as_json: bool) -> None:
    """Tell the story of DOCUMENT: a DocumentId, a number/notation, an id, or the key of a story.

    Where several documents have the number they are listed, to ask again by DocumentId. A circular
    to many offices is summed up, with those who have not confirmed it. The number of a dossier, the
    template and period of a report, and the code of a task are keys: all that belongs to one of
    them is one story, documents that answer a task too.

    \b
    Examples:
      axis trace 7816/VPCP-TTĐT
      axis trace VPCP-2026-00127
      axis trace 000.00.00.G22,2015/09/30,7816/VPCP-TTĐT --json
    """
    from axis.services.search.trace.history import candidates, gather
    from axis.services.search.trace.timeline import tell

    engine = session.engine
    if len(among := candidates(engine, document, stories=True)) > 1:
        _refuse(engine, document, among)
    history = gather(engine, document, stories=True)
    codes = {delivery.address for delivery in history.deliveries}
    codes |= {package.sender for package in history.packages if package.sender}
    names: Callable[[str], str] = (lambda code: code) if as_json else _names(engine, codes)
    timelines = tell(history, lang=session.lang, name_of=names)
    lang: Lang = "vi" if session.lang == "vi" else "en"
    why = _reasons(engine, history.deliveries, lang=lang)
    if as_json:
        for chapter in timelines:
            show_object(_as_object(chapter, why))
        return
    with paged() as out:
        for chapter in timelines:
            _tell(chapter, out, lang=lang, name_of=names, every=every)
            _tell_why(session, chapter, why, out, name_of=names, every=every)
            show_line("", out=out)


def _reasons(engine: Engine, deliveries: Sequence[Delivery], *, lang: Lang) -> Mapping[UUID, Why]:
    from axis.delivery.states import State

    if all(delivery.state is State.CONFIRMED for delivery in deliveries):
        return {}  # skips importing the code that explains delays
    from axis.services.search.trace.unconfirmed import reasons

    return reasons(engine, deliveries, now=datetime.now(UTC), lang=lang)


def _tell(
    chapter: Chapter, out: TextIO, *, lang: Lang, name_of: Callable[[str], str], every: bool
) -> None:
    from axis.services.search.trace.summary import is_summed_up, sum_up
    from axis.trust.attachments import describe_report

    package = chapter.package
    sender = name_of(package.sender) if package.sender else package.system_id
    show_line(f"{package.sign or package.id}  {chapter.title}  ({sender})", out=out)
    if package.subject:
        show_line(f"  {package.subject}", out=out)
    for kind, key in chapter.stories:
        show_line(f"  → {kind} {key}", out=out)
    for part in chapter.parts:
        name = part.name or f"cid:{part.content_id}"
        digest = part.digest.hex()[:12]
        show_line(f"  + {name}  {part.size_bytes} B  sha256 {digest}", out=out)
    for attachment in chapter.attachments:
        for text in describe_report(attachment, lang):
            show_line(f"  {text}", out=out)
    short = is_summed_up(chapter) and not every
    if short:  # the unconfirmed addressees are printed later, with the reasons
        show_line(f"  {next(sum_up(chapter, lang=lang, name_of=name_of))}", out=out)
    for line in chapter.lines:
        if short and line.delivery_id is not None:
            continue
        place = f"#{line.index}" if line.index is not None else "#…"
        show_line(f"  {vietnam_time(line.at)}  {line.text}  {place}", out=out)


def _tell_why(
    session: Session,
    chapter: Chapter,
    why: Mapping[UUID, Why],
    out: TextIO,
    *,
    name_of: Callable[[str], str],
    every: bool,
) -> None:
    """Print why addressees have not confirmed a package, and the next step for each.

    The addressees of a circular are grouped by reason.
    """
    from axis.services.search.trace.summary import is_summed_up
    from axis.services.search.trace.unconfirmed import lateness

    unconfirmed = [delivery for delivery in chapter.deliveries if delivery.id in why]
    if not unconfirmed:
        return
    template = translate("not confirmed by {count} of {all}:")
    show_line(f"  {template.format(count=len(unconfirmed), all=len(chapter.deliveries))}", out=out)
    due = lateness(chapter.deliveries, session.settings, now=datetime.now(UTC))
    if due is not None:
        template = translate("late: {count}; due at {at}")
        if not due.late:
            template = translate("not late yet; due at {at}")
        show_line(f"    {template.format(count=due.late, at=vietnam_time(due.due_at))}", out=out)
    if every or not is_summed_up(chapter):
        for delivery in unconfirmed:
            reason = why[delivery.id]
            show_line(f"    {name_of(delivery.address)}: {reason.text}", out=out)
            show_line(f"      → {reason.next}", out=out)
        return
    by_reason: dict[tuple[str, str], list[str]] = {}
    for delivery in unconfirmed:
        reason = why[delivery.id]
        by_reason.setdefault((reason.text, reason.next), []).append(delivery.address)
    for (text, next_step), codes in sorted(by_reason.items(), key=lambda item: -len(item[1])):
        show_line(f"    {len(codes)}: {text}", out=out)
        show_line(f"      → {next_step}", out=out)
        for code in codes[:_NAMED]:
            show_line(f"      {name_of(code)}", out=out)
        if len(codes) > _NAMED:
            template = translate("… and {count} more: --all tells of each")
            show_line(f"      {template.format(count=len(codes) - _NAMED)}", out=out)


def _as_object(chapter: Chapter, why: Mapping[UUID, Why]) -> dict[str, object]:
    from axis.delivery.progress import sum_up as sum_of_states

    package = chapter.package
    return {
        "package_id": package.id,
        "kind": package.kind,
        "title": chapter.title,
        "sign": package.sign,
        "document_id": package.document_id,
        "subject": package.subject,
        "sender": package.sender,
        "system_id": package.system_id,
        "sha256": package.digest,
        "size_bytes": package.size_bytes,
        "accepted": package.accepted,
        "refusal": package.refusal.code if package.refusal else None,
        "stories": [{"type": kind, "key": key} for kind, key in chapter.stories],
        **_of_message(chapter),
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
        "sum": sum_of_states(delivery.state for delivery in chapter.deliveries).value,
        "deliveries": [
            {
                "delivery_id": delivery.id,
                "address": delivery.address,
                "state": delivery.state.value,
                "lane": delivery.lane.value,
                "cause": delivery.held_reason,
                "status_code": delivery.status_code,
                "redirect_of": delivery.redirect_of,
                "why": _reason(why.get(delivery.id)),
            }
            for delivery in chapter.deliveries
        ],
        "timeline": [
            {
                "at": instant(line.at),
                "event": line.event,
                "text": line.text,
                "index": line.index,
                "entry_id": line.entry_id,
            }
            for line in chapter.lines
        ],
    }


def _reason(why: Why | None) -> dict[str, str] | None:
    if why is None:
        return None
    return {"text": why.text, "owner": why.owner.value, "next": why.next}


def _of_message(chapter: Chapter) -> dict[str, object]:
    message = chapter.message
    if message is None:
        return {}
    return {
        "version": message.version,
        "step": message.step,
        "revision": message.revision,
        "due_at": instant(message.due_at) if message.due_at else None,
        "facts": dict(message.facts),
        "fields": {field.key: field.value for field in chapter.fields},
    }


def _refuse(engine: Engine, name: str, candidates: list[Package]) -> NoReturn:
    """List the documents that share a number, newest last, and raise an ambiguity error."""
    from axis.services.search.trace.history import MOST_NAMED, ambiguous

    newest = candidates[-MOST_NAMED:]
    names = _names(engine, {package.sender for package in newest if package.sender})
    for package in newest:
        sender = names(package.sender) if package.sender else package.system_id
        say(f"{package.document_id}  {sender}  {package.subject or ''}")
    raise ambiguous(name, candidates)


def _names(engine: Engine, codes: set[str]) -> Callable[[str], str]:
    from axis.services.search.trace.history import office_names

    names = office_names(engine, codes, at=datetime.now(UTC))
    return lambda code: f"{code} {names[code]}" if code in names else code

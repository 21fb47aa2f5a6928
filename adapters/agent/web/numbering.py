"""Incoming numbers, corrections, and the entries for documents on paper."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from msgspec.structs import replace
from starlette.responses import Response

from adapters.agent.register import RegisterEntry
from adapters.agent.summary import DocumentSummary, NamedOffice
from adapters.agent.web.doubts import find_doubts
from adapters.agent.web.drafts import Draft, DraftFields
from adapters.agent.web.request import MailboxRequest, redirect
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError

_MAX_NUMBER: Final = 9_999_999
_MAX_TEXT_LENGTH: Final = 200


def read_number(request: MailboxRequest, entry: RegisterEntry) -> int | None:
    """Return the typed incoming number, if there is one.

    Raises:
        AxisError: it is no number, is taken, or is out of sequence and has not been confirmed.
    """
    text, register = request.text("number"), request.register
    if not text or text == str(entry.number):
        return entry.number
    register.check_number_is_free(entry, number := parse_number(text))
    expected = register.get_next_number(entry)
    is_first_or_correction = not register.has_numbers() or (entry.number and number <= expected)
    # After a restore, a number that the register lacks may belong to a lost entry.
    is_usual = is_first_or_correction and entry.year > register.get_restore_year()
    if not (is_usual or number == expected or request.text("confirmed_number") == text):
        raise AxisError("agent.number-unexpected", got=text, expected=expected, year=entry.year)
    return number


def parse_number(text: str) -> int:
    """Return a typed number, or raise ``agent.number-invalid``."""
    if not (text.isdecimal() and len(text) < 20 and 0 < int(text) <= _MAX_NUMBER):
        raise AxisError("agent.number-invalid", expected=_MAX_NUMBER)
    return int(text)


def read_short_text(request: MailboxRequest, name: str) -> str:
    """Return a field that is printed in a column of the register.

    Raises:
        AxisError: ``agent.text-too-long``.
    """
    if len(text := request.text(name)) > _MAX_TEXT_LENGTH:
        raise AxisError("agent.text-too-long", got=len(text), expected=_MAX_TEXT_LENGTH)
    return text


def correct_entry(request: MailboxRequest, entry: RegisterEntry) -> None:
    """Apply the correction form to an entry.

    Raises:
        AxisError: a value is refused, or another tab has corrected the entry meanwhile.
    """
    changed = replace(
        entry,
        handler=read_short_text(request, "handler"),
        remark=read_short_text(request, "remark"),
    )
    if entry.direction == "in" and entry.is_document:
        changed = replace(changed, number=read_number(request, entry) or entry.number)
    if entry.is_paper and request.text("paper_state") in ("03", "06", "cancelled"):
        changed = replace(changed, paper_state=request.text("paper_state"))
    if changed != entry and request.text("seen") != str(len(entry.corrections)):
        raise AxisError("agent.entry-changed")
    request.register.correct(changed)


def save_paper_entry(request: MailboxRequest, draft: Draft, fields: DraftFields) -> Response:
    """Add a document on paper to its register, or correct its details.

    Raises:
        AxisError: the form is incomplete, its number is refused, or a doubt is not confirmed.
    """
    now, is_incoming = datetime.now(VIETNAM_TIMEZONE), fields.action == "paper-in"
    if (
        not (fields.subject and fields.offices and fields.booked_on)
        or fields.booked_on > now.date()
    ):
        raise AxisError("agent.paper-incomplete")
    if fields.due_on and fields.issued_on and fields.due_on < fields.issued_on:
        raise AxisError("agent.due-date")
    if find_doubts(request, draft.id, fields).key not in ("", request.text("confirmed_doubts")):
        raise AxisError("agent.paper-doubtful")
    office = NamedOffice("", fields.offices)
    names = ("sign", "issued_on", "place", "subject", "signer", "position", "due_on")
    summary = DocumentSummary(
        sender=office if is_incoming else NamedOffice(request.agent.settings.office),
        recipients=() if is_incoming else (office,),
        priority=fields.priority,
        type_name=fields.document_type,
        **{name: getattr(fields, name) for name in names},
    )
    register, at = request.register, datetime.combine(fields.booked_on, now.timetz())
    with request.spool.transaction():
        if known := register.find(draft.id):
            is_same_day = known.at.astimezone(VIETNAM_TIMEZONE).date() == fields.booked_on
            changed = replace(known, summary=summary, at=known.at if is_same_day else at)
            if is_incoming and changed.year != known.year:
                changed = replace(changed, number=register.get_next_number(changed))
            register.correct(changed)
        else:
            entry = RegisterEntry(
                id=draft.id,
                direction="in" if is_incoming else "out",
                at=at,
                summary=summary,
                is_read=True,
                paper_state="03",
            )
            number, handler = read_number(request, entry), read_short_text(request, "handler")
            register.add(entry)
            if is_incoming:
                register.assign_number(entry.id, number=number, handler=handler)
    draft.keep_for_paper()
    return redirect(f"/{'incoming' if is_incoming else 'outgoing'}/{draft.id}")

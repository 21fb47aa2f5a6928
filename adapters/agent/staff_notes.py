"""Render the text files that inform staff about sent, refused and received documents."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from adapters.agent.register import RegisterEntry
from adapters.agent.spool import SendJob, StaffNote
from adapters.client.redirection import ProvenRedirection
from adapters.client.values import RecipientStatus, Submission
from axis.bilingual import BilingualText, VietnameseFirstText, localize, untranslated
from axis.delivery.labels import DELIVERY_STATE_LABELS
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import DELIVERY_CAUSES, OUTCOME_CAUSES
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.envelope.values import (
    PRIORITY_LABELS,
    BusinessInfo,
    BusinessType,
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    StatusEnvelope,
)
from axis.errors import Lang, format_vietnam_time
from axis.formats.sanitizing import to_single_line
from axis.ledger.events import RECEIVER_ADDED, RECEIVER_HOLDER
from axis.services.status.outcome import describe_serialized_state
from axis.trust.values import VerifiedSignature
from axis.trust.weaknesses import explain_weakness, mark_sender

_LABELS: Final = {
    "sent": localize("The axis has accepted the document."),
    "refused": localize("The document was NOT sent."),
    "undelivered": localize(
        "The axis accepted the document but did NOT deliver it to the recipients below."
    ),
    "lost": localize("The axis accepted this package but has LOST it since."),
    "unreported": localize("This status report was NOT sent."),
    "waiting": localize(
        "The document has NOT been sent yet. This file is deleted automatically once the document "
        "is sent."
    ),
    "suspect": localize(
        "Do NOT use this document. Its origin or its recipient could not be verified."
    ),
    "reason": localize("Reason"),
    "next": localize("Next step"),
    "more": localize("Additional error"),
    "code": localize("Code", context="error code"),
    "package": localize("Package"),
    "job": localize("Submission", context="read back from existing notes"),
    "at": localize("Time"),
    "sha256": untranslated("SHA-256"),
    "to": localize("To", context="recipient"),
    "outcome": localize("State of the document"),
    "recipient": localize("At the recipient"),
    "from": localize("From", context="sender"),
    "sign": localize("Document number"),
    "number": localize("Incoming number"),
    "date": localize("Date", context="note for staff"),
    "subject": localize("Subject"),
    "due": localize("Due"),
    "priority": localize("Priority"),
    "files": localize("Attachments"),
    "signed": localize("Signing certificate"),
    "weak": localize("Weak or missing signature", context="read back from existing notes"),
    "note": localize("NOTE"),
    "reopened": localize(
        "This document has been delivered again. Continue your work in this folder. If the office "
        "had returned it or agreed to its recall, it must be registered again."
    ),
    "delivery": localize("Delivery", context="read back from existing notes"),
    "status": localize("Status"),
    "said": localize("Text"),
    "receipt": localize(
        "The receipts are in the .tlog-proof files. To verify them, run: axis receipt verify"
    ),
    "report": localize(
        "To report a status, create a file in this folder named after the status code, such as "
        "03.txt."
    ),
}

#: A form for staff to fill in. Lines that start with # are comments.
_FORM_TEMPLATE: Final = localize("""\
# NOT SENT YET: {reason}.
# To send the document, fill in all 5 fields below between the quotes and save this file (Ctrl+S).

# Office codes of the recipients, such as ["H41.12"] or ["H41.12", "H41.13"]
# (to find a code, see the "From" line in thong-tin.txt of a document received from that office)
recipients = [""]
# Number and notation of the document, such as "15" and "BC-UBND"
number = ""
notation = ""
# Subject of the document
subject = ""
# Full name of the signer
signer = ""
""")

#: The verb for each kind of change to an earlier document.
_CHANGE_VERBS: Final = {
    BusinessType.RECALL: localize("recalls"),
    BusinessType.UPDATE: localize("changes"),
    BusinessType.REPLACE: localize("replaces"),
}

#: The names of the packages that can overtake an earlier one, by their action.
_LATER_PACKAGES: Final = {
    "recall": localize("a RECALL"),
    "update": localize("an UPDATE"),
    "replace": localize("a REPLACEMENT"),
    "new": localize("a NEW COPY"),
}

#: The status codes of QCVN 102 in words.
STATUS_DESCRIPTIONS: Final[Mapping[str, BilingualText]] = {
    "01": VietnameseFirstText.from_text(localize("arrived")),
    "02": VietnameseFirstText.from_text(localize("refused", context="business status")),
    "03": VietnameseFirstText.from_text(localize("registered", context="note for staff")),
    "04": VietnameseFirstText.from_text(localize("assigned")),
    "05": VietnameseFirstText.from_text(localize("in progress")),
    "06": VietnameseFirstText.from_text(localize("completed")),
    "13": VietnameseFirstText.from_text(localize("recall requested")),
    "15": VietnameseFirstText.from_text(localize("update or recall accepted")),
    "16": VietnameseFirstText.from_text(localize("update or recall refused")),
}


def render_accepted_note(
    job: SendJob,
    sent: Submission,
    names: Mapping[str, str],
    lang: Lang,
    *,
    problem: StaffNote | None = None,
) -> bytes:
    """Render the text that tells staff that the server accepted a document.

    Args:
        job: the document's job.
        sent: its current state at the axis.
        names: the names of offices, by code.
        lang: the language of the text.
        problem: the reason why some recipients have not received the document.
    """
    lines = [
        ("note", problem.text if problem else None),
        ("next", problem.hint if problem else None),
        *(("note", text) for text in job.repairs),
        ("sign", sent.sign),
        ("package", str(sent.package_id)),
        ("sha256", job.sha256),
        ("at", str(format_vietnam_time(str(sent.decided_at), lang)) if sent.decided_at else None),
        ("to", format_recipients(sent.recipients, names, lang)),
        *(_describe_document(sent.document, names, lang) if sent.document else ()),
    ]
    return _render_note("sent", lines, lang, end="receipt")


def _describe_document(
    document: Mapping[str, Any], names: Mapping[str, str], lang: Lang
) -> Iterator[tuple[str, str | None]]:
    """Yield the lines about a document's withdrawal, and about statuses and answers."""
    outcome, recipients = describe_serialized_state(document, lang)
    yield "outcome", outcome
    for code, text in recipients.items():
        yield "recipient", f"{_format_office(code, names.get(code))}: {text}"


def render_refusal_note(
    told: StaffNote, lang: Lang, *, head: str = "refused", job_id: str | None = None
) -> bytes:
    """Render the text that tells staff why a document was not sent or must not be used."""
    lines: list[tuple[str, str | None]] = [
        ("reason", told.text),
        ("next", told.hint),
        ("code", told.code),
    ]
    lines += [("more", text) for text in told.more]
    return _render_note(head, [*lines, ("job", job_id)], lang)


def render_blank_form(told: StaffNote, lang: Lang) -> bytes:
    """Render a blank form that asks staff for the missing document details."""
    text = _FORM_TEMPLATE.in_language(lang).format(reason=to_single_line(told.text))
    return f"\ufeff{text}".replace("\n", "\r\n").encode()


def render_received_note(
    envelope: Envelope,
    facts: Mapping[str, Any],
    signature: VerifiedSignature,
    files: Sequence[str],
    lang: Lang,
    instead: ProvenRedirection | None = None,
    *,
    is_reopened: bool = False,
    warning: str = "",
    names: Mapping[str, str] | None = None,
) -> bytes:
    """Render the text that describes a received document to staff.

    ``instead`` is given if the document was addressed to another office. ``names`` are the
    directory's, because a package can state any name.
    """
    names = names or {}
    lines: list[tuple[str, str | None]] = [
        ("from", mark_sender(_format_sender(envelope, names), signature.weak, lang)),
        ("note", explain_weakness(signature.weak, lang)),
    ]
    end = None
    if isinstance(envelope, DocumentEnvelope):
        date, due = envelope.promulgation_info.promulgation_date, envelope.due_date
        lines += [
            ("sign", envelope.code.sign),
            ("date", date.raw if date else None),
            ("subject", envelope.subject),
            ("due", due.raw if due and envelope.due_on else None),
            ("priority", _format_priority(envelope.priority, lang)),
            ("to", ", ".join(names.get(r.organ_id) or r.organ_id for r in envelope.recipients)),
            *(("files", name) for name in files),
        ]
        if envelope.business and envelope.business.doc_type is not BusinessType.NEW:
            lines.insert(0, ("note", _describe_change_request(envelope.business, lang)))
        end = "report"
    elif isinstance(envelope, CustomMessage):
        lines += [
            ("sign", envelope.sign),
            ("subject", envelope.title),
            (
                "due",
                str(format_vietnam_time(envelope.due_at.isoformat(), lang))
                if envelope.due_at
                else None,
            ),
            ("priority", _format_priority(envelope.priority, lang)),
            ("to", ", ".join(envelope.addresses)),
            *(("files", name) for name in files),
        ]
    else:
        lines += [
            ("status", format_status_code(envelope.status_code, lang)),
            ("sign", envelope.response_for.code),
            ("said", envelope.description),
        ]
    lines += [
        ("delivery", str(facts.get("delivery_id"))),
        ("signed", signature.certificate_sha256.hex()[:12] or None),
        ("weak", str(signature.weak) if signature.weak else None),
    ]
    if is_reopened:
        lines.insert(0, ("note", _LABELS["reopened"].in_language(lang)))
    if instead is not None:
        lines.insert(0, ("note", describe_redirection(instead, lang)))
    return _render_note(None, [("note", warning), *lines], lang, end=end)


def describe_late_arrival(overtaking: Sequence[RegisterEntry], lang: Lang) -> str:
    """Name the later packages that have arrived first, or return an empty text."""
    names = ", ".join(
        _LATER_PACKAGES["recall" if each.is_withdrawal else each.summary.action].in_language(lang)
        + (f" ({each.summary.sign}, " if each.summary.sign else " (")
        + f"{format_vietnam_time(each.at.isoformat(), lang)})"
        for each in overtaking
    )
    warning = localize(
        "This document arrived late and may NO LONGER be current. The sender followed it with "
        "{names}. Read the later items before you act on it.",
        names=names,
    )
    return warning.in_language(lang) if names else ""


def render_warning_note(warning: str, lang: Lang) -> bytes:
    """Render a text that contains only a warning."""
    return _render_note(None, [("note", warning)], lang)


def read_noted_weakness(note: bytes) -> str:
    """Return the weakness that a text of :func:`render_received_note` states, or an empty text."""
    labels = _LABELS["weak"].en, _LABELS["weak"].vi
    lines = (line.partition(": ") for line in note.decode(errors="replace").splitlines())
    return next((value for label, _, value in lines if label in labels), "")


def _describe_change_request(business: BusinessInfo, lang: Lang) -> str:
    """Explain to staff how to handle a sender's request to change an earlier document."""
    named = business.document_id, *(each.document_id for each in business.replacements)
    documents = ", ".join(str(each) for each in named if each) or "–"
    verb = _CHANGE_VERBS[business.doc_type].in_language(lang)
    return localize(
        "The sender {verb} document {documents} (reason: {reason}). To respond, create a file "
        "named 15.txt (accept) or 16.txt (refuse) in this folder.",
        verb=verb,
        documents=documents,
        reason=business.reason or "–",
    ).in_language(lang)


def _format_priority(priority: int, lang: Lang) -> str | None:
    """Return the priority label as printed on documents, or None for normal priority."""
    words = dict(enumerate(PRIORITY_LABELS)).get(priority, untranslated(str(priority)))
    return words.in_language(lang) if priority else None


def describe_redirection(instead: ProvenRedirection, lang: Lang) -> str:
    """Explain why this office has received a package that names another recipient."""
    if instead.receiver == RECEIVER_ADDED and not instead.is_redirected:
        return localize(
            "The sender added {written} as a recipient in an update. The axis recorded this in "
            "its ledger at {at}.",
            written=instead.written,
            at=instead.at,
        ).in_language(lang)
    if instead.receiver == RECEIVER_HOLDER and not instead.is_redirected:
        return localize(
            "This package refers to a document that {written} has already received. The axis "
            "recorded this in its ledger at {at}.",
            written=instead.written,
            at=instead.at,
        ).in_language(lang)
    if not instead.is_redirected:
        return localize(
            "The document is addressed to {written}. According to the directory, {served} now "
            "receives that office's documents. The axis recorded this in its ledger at {at}.",
            written=instead.written,
            served=instead.served,
            at=instead.at,
        ).in_language(lang)
    why = localize("; reason: {why}", why=instead.why) if instead.why else ""
    return localize(
        "The document is addressed to {written}. The axis operator redirected it to {served} at "
        "{at}{why}. The redirection is recorded in the ledger.",
        written=instead.written,
        served=instead.served,
        at=instead.at,
        why=why,
    ).in_language(lang)


def format_status_code(code: str, lang: Lang) -> str:
    """Return a status code followed by its description."""
    return f"{code} {STATUS_DESCRIPTIONS.get(code, untranslated('')).in_language(lang)}".strip()


def render_reported_note(code: str, number: int | None, lang: Lang) -> bytes:
    """Render the text that confirms a sent status, with the document's incoming number if any."""
    line = f"\r\n{_LABELS['number'].in_language(lang)}: {number}" if number else ""
    return f"\ufeff{format_status_code(code, lang)}{line}".encode()


def render_status_note(
    envelope: StatusEnvelope,
    lang: Lang,
    names: Mapping[str, str] | None = None,
    *,
    weak: str | None = None,
) -> bytes:
    """Render the text that describes a recipient's status report to staff."""
    lines = [
        ("status", format_status_code(envelope.status_code, lang)),
        ("from", mark_sender(_format_sender(envelope, names or {}), weak, lang)),
        ("at", envelope.timestamp.raw),
        ("said", envelope.description),
    ]
    return _render_note(None, lines, lang)


def format_recipients(
    recipients: Iterable[RecipientStatus], names: Mapping[str, str], lang: Lang
) -> str:
    """Format the recipients and their delivery states as one line of text.

    The cause of any delay or failure is included.
    """
    return ", ".join(_format_recipient(recipient, names, lang) for recipient in recipients)


def _format_recipient(recipient: RecipientStatus, names: Mapping[str, str], lang: Lang) -> str:
    words = (
        DELIVERY_STATE_LABELS[DeliveryState(recipient.state)]
        if recipient.state in set(DeliveryState)
        else None
    )
    state = words.in_language(lang) if words else recipient.state  # unknown state from a newer axis
    cause = DELIVERY_CAUSES.get(recipient.held_reason or "")
    details = [cause.get_text(lang) if cause else None, recipient.why]
    if cause and recipient.held_reason in OUTCOME_CAUSES:
        state, details = cause.get_text(lang), [recipient.why]
    if any(details) and recipient.state not in OPEN_STATES | {DeliveryState.CONFIRMED}:
        state += f" ({': '.join(filter(None, details))})"
    if doubt := DELIVERY_DOUBTS.get(recipient.doubt or ""):
        state += f" ({doubt.in_language(lang)})"
    return f"{_format_office(recipient.address, names.get(recipient.address))}: {state}"


def _format_sender(envelope: Envelope, names: Mapping[str, str]) -> str:
    return _format_office(envelope.sender.organ_id, names.get(envelope.sender.organ_id))


def _format_office(code: str, name: str | None) -> str:
    return f"{name} ({code})" if name and name != code else str(code)


def _render_note(
    head: str | None,
    lines: Iterable[tuple[str, str | None]],
    lang: Lang,
    *,
    end: str | None = None,
) -> bytes:
    parts = [_LABELS[head].in_language(lang)] if head else []
    parts += [
        f"{_LABELS[key].in_language(lang)}: {to_single_line(value)}"
        for key, value in lines
        if value
    ]
    if end:
        parts.append(_LABELS[end].in_language(lang))
    # Notepad needs the byte order mark and CRLF.
    return ("\ufeff" + "\r\n".join(parts) + "\r\n").encode()

"""Print the answer of ``axis status`` about documents."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import click

from axis.commands.support.documents import print_other_matches
from axis.commands.support.filters import echo_selection
from axis.commands.support.language import translate
from axis.commands.support.output import print_json_object, print_line, print_paragraph
from axis.commands.support.session import CommandSession
from axis.commands.support.tables import get_output_width, lay_out_table
from axis.commands.support.violations import print_violations, serialize_violation
from axis.delivery.selection import Selection
from axis.delivery.transport.causes import (
    RESPONSIBLE_PARTY_NAMES,
    DeliveryExplanation,
    ResponsibleParty,
)
from axis.directory.codes import list_code_spellings
from axis.errors import Lang
from axis.formats.periods import describe_time
from axis.formats.sanitizing import to_single_line
from axis.formats.spelling import capitalize_first, get_number_key
from axis.services.search.lookup import DocumentMatches, describe_issue
from axis.services.status.documents import DocumentStatus, group_by_advice
from axis.services.status.recipients import OfficeCard, RecipientReport, RecipientReporter
from axis.services.status.rows import build_document_row, build_recipient_fields
from axis.trust.weaknesses import mark_sender

#: Maximum number of recipients that are named for one cause without ``--all``.
_MAX_LISTED: Final = 10
#: A document with up to this many recipients names all of them.
_MAX_NAMED: Final = 3


def print_document_statuses(
    session: CommandSession,
    reporter: RecipientReporter,
    statuses: Sequence[DocumentStatus],
    matches: Sequence[DocumentMatches],
    selection: Selection,
    options: Mapping[str, Any],
) -> None:
    """Print the verdict on each document, its exceptions, and the next command."""
    echo_selection(selection)
    numbers = {  # those that have just been found to name one document
        sign
        for each in matches
        if (sign := each.documents[0].sign) and not selection.terms
        if get_number_key(sign) == get_number_key(each.name)
    }
    for number, status in enumerate(statuses):
        if options["as_json"]:
            own = [each for each in matches if status.result.package.id in each.package_ids]
            ids = [refusal.package.id for each in own for refusal in each.refusals]
            print_json_object(serialize_status(reporter, status) | {"undelivered_packages": ids})
            continue
        if number:
            click.echo()
        package = status.result.package
        print_document_status(reporter, status, every=options["every"])
        is_unique = (
            package.sign in numbers
            or len(session.resolver.lookup.find(package.sign or "", limit=50).documents) == 1
        )
        name = package.sign if package.sign and is_unique else str(package.id)
        if status.result.unrouted is None or status.result.unrouted.is_stored:
            click.echo()
            print_line(translate("History: axis trace {name}").format(name=quote_argument(name)))
    for each in matches:
        print_other_matches(session, each)


def print_document_status(
    reporter: RecipientReporter, status: DocumentStatus, *, every: bool
) -> None:
    """Print a document's heading and verdict, and the recipients that need attention."""
    package, lang = status.result.package, reporter.lang
    is_listed = every or len(status.recipients) <= _MAX_NAMED
    first = [r for _, same in group_by_advice(status.recipients) for r in same[:_MAX_LISTED]]
    reporter.preload([package], status.recipients if is_listed else first)
    row = build_document_row(reporter, status.result, ())
    print_paragraph(f"{package.sign or package.id}  {(package.subject or '')[:300]}".rstrip())
    sender = mark_sender(
        str(row["sender_name"] or package.sender or package.system_id), package.weak, lang
    )
    sent = translate("sent {when}").format(
        when=describe_time(package.decided_at, reporter.now, lang)
    )
    urgency = str(row["urgency"]).lower() if package.priority and row["urgency"] else ""
    print_paragraph(", ".join(filter(None, (sender, urgency, describe_issue(package, lang), sent))))
    click.echo()
    for line in iter_verdict_lines(reporter, status, every=every):
        print_paragraph(line)
    others = [report for report in status.recipients if not report.why]
    _print_other_recipients(reporter, others, every=is_listed)
    print_violations(status.violations, lang)


def iter_verdict_lines(
    reporter: RecipientReporter, status: DocumentStatus, *, every: bool
) -> Iterator[str]:
    """Yield the verdict, and each cause with its recipients and next step."""
    package, lang = status.result.package, reporter.lang
    is_fine = status.is_pending and not status.has_problem
    mark = "✓" if status.is_delivered else "…" if is_fine else "✗"
    yield f"{mark} {' '.join(status.describe(reporter.now, lang))}"
    groups, limit = group_by_advice(status.recipients), None if every else _MAX_LISTED
    reporter.preload([package], (report for _, same in groups for report in same[:limit]))
    (sender,) = reporter.look_up([(package.sender_office, package.sender)])
    if why := status.explain_package(lang):
        yield f"  {capitalize_first(why.text)}."
        yield from _iter_advice(why, sender, lang)
    for why, reports in groups:
        yield from ("", f"{capitalize_first(why.text)}:")
        shown = reports[:limit]
        pairs = zip(shown, reporter.list_cards(shown), strict=True)
        yield from _format_rows(
            [[_name_recipient(r, c), r.detail, describe_contact(c)] for r, c in pairs]
        )
        if rest := len(reports) - len(shown):
            text = translate("… and {count} more; use --all to show every recipient")
            yield f"  {text.format(count=rest)}"
        yield from _iter_advice(why, sender, lang)


def _print_other_recipients(
    reporter: RecipientReporter, reports: Sequence[RecipientReport], *, every: bool
) -> None:
    """Print the recipients that need no attention. Many with the same answer are only counted."""
    if not (every or any(";" in report.text or not report.is_wanted for report in reports)):
        return
    counts = Counter(report.text for report in reports)
    named = [report for report in reports if every or counts[report.text] <= _MAX_LISTED]
    pairs = zip(named, reporter.list_cards(named), strict=True)
    rows = [[_name_recipient(report, card), report.text] for report, card in pairs]
    for text, count in () if every else counts.most_common():
        if count > _MAX_LISTED:
            rows.append([translate("each of {count} offices").format(count=count), text])
    if rows:
        click.echo()
        print_indented_table(rows)


def _iter_advice(why: DeliveryExplanation, sender: OfficeCard, lang: Lang) -> Iterator[str]:
    """Yield the next step. It names the operator, or the sender's contact, if they must act."""
    owner = RESPONSIBLE_PARTY_NAMES[why.owner].in_language(lang)
    step = f"{owner}: {why.next}" if why.owner is ResponsibleParty.OPERATOR else why.next
    yield f"→ {capitalize_first(step)}."
    if why.owner is ResponsibleParty.SENDER and (contact := describe_contact(sender)):
        yield "  " + translate("Sender: {name}, {contact}").format(
            name=_name(sender), contact=contact
        )


def print_indented_table(rows: Sequence[Sequence[str]]) -> None:
    """Print rows without headings or empty columns."""
    for line in _format_rows(rows):
        print_line(line)


def _format_rows(rows: Sequence[Sequence[str]]) -> list[str]:
    columns = [list(map(to_single_line, cells)) for cells in zip(*rows, strict=True) if any(cells)]
    width, cells = get_output_width(), list(zip(*columns, strict=True))
    table = lay_out_table([""] * len(columns), cells, width and width - 2)
    return [f"  {line}" for line in table.body]


def describe_contact(card: OfficeCard) -> str:
    """Return an office's telephone number or else its email address, and whose it is."""
    contact = card.phone or card.email
    return f"{contact} ({card.contact_of})" if contact and card.contact_of else contact


def quote_argument(text: str) -> str:
    """Quote a text for the shell, unless only its Vietnamese letters would require that."""
    is_plain = all(letter.isalnum() or letter in "/-_.,:" for letter in text)
    return text if is_plain and not text.startswith("-") else shlex.quote(text)


def _name_recipient(report: RecipientReport, card: OfficeCard) -> str:
    """Name an office, with the address for which it receives if that is another one."""
    if card.code in list_code_spellings(report.address.upper()):
        return _name(card)
    return translate("{name} (for {code})").format(name=_name(card), code=report.address)


def _name(card: OfficeCard) -> str:
    return card.name or card.code


def serialize_status(reporter: RecipientReporter, status: DocumentStatus) -> dict[str, object]:
    """Return a document's row, with the verdict and its recipients."""
    reporter.preload([status.result.package], status.recipients)
    cards = reporter.list_cards(status.recipients)
    return build_document_row(reporter, status.result, status.recipients) | {
        "delivered": status.is_delivered,
        "pending": status.is_pending,
        "verdict": " ".join(status.describe(reporter.now, reporter.lang)),
        "due_at": status.due_at,
        "issued_on": status.result.package.issued_on,
        "not_recipients": [card.code for card, _ in status.absent],
        "violations": [serialize_violation(each, reporter.lang) for each in status.violations],
        "by_recipient": [
            build_recipient_fields(report, card) | {"lacks_it": report.is_lacking}
            for report, card in zip(status.recipients, cards, strict=True)
        ],
    }

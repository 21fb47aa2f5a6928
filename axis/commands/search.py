"""``axis search``: list documents by words, offices, system, state, urgency and time."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from axis import VIETNAM_TIMEZONE
from axis.commands.support.authorization import log_rows
from axis.commands.support.dates import add_period_options
from axis.commands.support.documents import print_unread_count, split_document_names
from axis.commands.support.file_formats import (
    ROW_FILE_FORMATS,
    choose_file_format,
    row_file_option,
    row_format_option,
)
from axis.commands.support.filters import (
    add_urgency_options,
    echo_selection,
    filter_option,
    get_state_choice,
    get_urgency,
)
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    format_sender_cell,
    is_table_output,
    print_line,
    print_message,
    print_paragraph,
    print_rows,
    print_table,
)
from axis.commands.support.selection import replace_file_by_digest
from axis.commands.support.tables import get_output_width
from axis.errors import AxisError, FaultCategory

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.services.search.queries import DocumentSearchResult, SearchQuery
    from axis.services.status.rows import ResultRow

_HEADINGS: Final = {
    "received_at": "received",
    "sign": "sign",
    "from": "from",
    "to": "to",
    "state_text": "state",
    "why": "reason",
    "phone": "phone",
    "about": "document subject",
    "package_id": "package",
}
#: From this width, a table has room for both the sender and the subject.
_WIDE_TERMINAL: Final = 100
_FOLLOW_INTERVAL_S: Final = 2.0
#: Larger pages are read as a stream.
_MAX_PAGE: Final = 1000


@click.command
@click.argument("words", nargs=-1)
@filter_option(
    "--office",
    metavar="OFFICE",
    help="Find documents sent by or addressed to this office. Give a present or former code, or "
    "words of its name.",
)
@filter_option("--document", metavar="DOCUMENT", help="Find the document with this number or ID.")
@filter_option("--sender", metavar="OFFICE", help="Select only what this office sent.")
@filter_option("--recipient", metavar="OFFICE", help="Find documents addressed to this office.")
@filter_option(
    "--branch",
    "--province",
    metavar="OFFICE",
    help="Like --office, for an office or province with its subordinates.",
)
@filter_option(
    "--system", metavar="SYSTEM", help="Find documents that this system sent or receives."
)
@add_period_options
@filter_option(
    "--state",
    "standing",
    type=get_state_choice(is_for_deliveries=False),
    metavar="STATE",
    help="Find documents in this state: pending (a recipient still lacks it), under-way, stuck "
    "(held or parked), overdue, failed, refused (by the axis, the national axis, a system or a "
    "recipient), returned (by a recipient), unregistered (received, but no clerk has accepted it), "
    "recalled, delivered, held, parked, routed, offered or fetched.",
)
@add_urgency_options
@click.option(
    "--by",
    type=click.Choice(["document", "recipient"]),
    default="document",
    help="Show a row for each document, which is the default, or for each of its recipients.",
)
@add_limit_option(20, "Maximum number of documents, or 0 for all. CSV and files have all of them.")
@row_file_option
@row_format_option
@click.option(
    "--follow",
    "-f",
    is_flag=True,
    help="Keep running, and print each new or changed document until Ctrl+C.",
)
@add_output_format_options
@click.pass_context
def search(
    context: click.Context,
    /,
    words: tuple[str, ...],
    limit: int | None,
    output: Path | None,
    follow: bool,
    **options: Any,
) -> None:
    """List documents by number, subject, sender, recipient, state or time.

    The newest come first, including those that are refused or held. Words can be typed with or
    without diacritics. The command exits with 1 if it finds nothing. Use `axis status` for the
    details of one document. Signers and attachments are not searched.

    \b
    Examples:
      axis search lien thong van ban
      axis search --state refused --from today
      axis search --sender "so y te" --from 7d -o week.xlsx
      axis search --state overdue --urgent --by recipient  # whom to call
      axis search --recipient H49.12 --follow
    """
    from axis.services.search.queries import SearchQuery

    session: CommandSession = context.obj
    if output and follow:
        message = translate("--{one} and --{other} are mutually exclusive")
        raise click.UsageError(message.format(one="output", other="follow"))
    if output is None and options["form"]:
        message = translate("--format {form} requires an output file; add --output FILE")
        raise click.UsageError(message.format(form=options["form"]))
    given = options["form"] or ("json" if options["as_json"] else None)
    form = output and choose_file_format(output, ROW_FILE_FORMATS, given=given, default="csv")
    names = split_document_names(words)  # several whole numbers are alternatives
    documents, text = (names, "") if names[1:] else ([], names[0])
    selection = session.resolver.resolve(
        documents=list(map(replace_file_by_digest, [*options["document"], *documents])),
        offices=options["office"],
        senders=options["sender"],
        recipients=options["recipient"],
        branch=options["branch"],
        systems=options["system"],
        states=options["standing"],
        urgency=get_urgency(options),
        since=options["since"],
        until=options["until"],
    )
    query = SearchQuery(text=replace_file_by_digest(text), selection=selection)
    if query.is_empty and not follow:
        raise AxisError("search.nothing-wanted")
    echo_selection(selection)
    if follow:
        _print_results(session, _follow(session, query, limit), query, options, is_live=True)
        return
    query = _resolve_citation(session, query)
    batches, count = _find_results(session, query, limit)
    if output and form:
        _write_file(session, batches, query, output, form=form, by=options["by"])
    else:
        _print_results(session, batches, query, options)
    shown, total = count()
    _print_total(shown, total, is_cut=shown == limit and total > shown, is_file=bool(output))
    if query.text or selection.senders or selection.recipients or selection.offices:
        print_unread_count(session)
    if not shown:
        print_message("no documents found; try fewer words or a different date range")
        context.exit(1)


def _resolve_citation(session: CommandSession, query: SearchQuery) -> SearchQuery:
    """Select the documents that a text cites by number and date, if none has its words."""
    from axis.formats.citations import parse_citation
    from axis.services.search.queries import SearchQuery, search_documents

    unrouted, citation = session.resolver.unrouted, parse_citation(query.text)
    if citation is None or citation.number == query.text:
        return query
    if search_documents(session.engine, query, limit=1, unrouted=unrouted, is_timed=False).total:
        return query
    cited = session.resolver.lookup.find_quoted(query.text, query.selection).documents
    ids = frozenset(package.id for package in cited)
    return SearchQuery(selection=replace(query.selection, package_ids=ids)) if ids else query


def _find_results(
    session: CommandSession, query: SearchQuery, limit: int | None
) -> tuple[Iterator[Sequence[DocumentSearchResult]], Callable[[], tuple[int, int]]]:
    """Return batches of results, and a function that then counts them and all matches."""
    from axis.services.search.queries import iter_search_results, search_documents

    unrouted, shown, total = session.resolver.unrouted, 0, 0

    def iter_batches() -> Iterator[Sequence[DocumentSearchResult]]:
        nonlocal shown, total
        if limit is not None:
            size = min(limit, _MAX_PAGE)
            page = search_documents(
                session.engine, query, limit=size, unrouted=unrouted, is_timed=False
            )
            total = page.total
        is_page = limit is not None and limit <= _MAX_PAGE
        for batch in (
            [page.results] if is_page else iter_search_results(session.engine, query, unrouted)
        ):
            kept = batch if limit is None else batch[: limit - shown]
            shown, total = shown + len(kept), max(total, shown + len(batch))
            yield kept
            if len(kept) < len(batch):
                return

    return iter_batches(), lambda: (shown, total)


def _print_total(shown: int, total: int, *, is_cut: bool, is_file: bool) -> None:
    from axis.services.search.queries import MAX_COUNTED_MATCHES

    if is_cut:
        most = max(shown, MAX_COUNTED_MATCHES)
        more = translate("more than {count}").format(count=most) if total > most else total
        print_message(
            "showing the newest {count} of {total} documents; for all, use --limit 0 or "
            "-o FILE.xlsx",
            count=shown,
            total=more,
        )
    elif shown and (is_file or is_table_output()):
        print_message("total: {count} documents", count=shown)


def _follow(
    session: CommandSession, query: SearchQuery, limit: int | None
) -> Iterator[Sequence[DocumentSearchResult]]:
    """Yield the latest results, oldest first, and then the changes without end."""
    from axis.services.deliveries.stuck import compute_late_thresholds
    from axis.services.search.following import SearchFollower

    follower, resolver = SearchFollower(session.engine), session.resolver
    follower.find_changes(query, resolver.unrouted, resolver.now)
    if not query.is_empty:
        batches, _ = _find_results(session, query, limit or 20)
        yield list(chain.from_iterable(batches))[::-1]
    print_message("waiting for new and changed documents; press Ctrl+C to stop")
    is_failing = False
    while True:
        sys.stdout.flush()
        time.sleep(_FOLLOW_INTERVAL_S)
        resolver = session.renew_resolver()
        late = query.selection.late and compute_late_thresholds(session.settings, resolver.now)
        query = replace(query, selection=replace(query.selection, late=late))
        try:
            changes = follower.find_changes(query, resolver.unrouted, resolver.now)
        except AxisError as error:
            if error.fault is not FaultCategory.OUTAGE:
                raise
            if not is_failing:
                print_line(error.refusal.text(session.lang), err=True)
            is_failing = True
        else:
            is_failing = False
            yield changes


def _iter_rows(
    session: CommandSession,
    batches: Iterable[Sequence[DocumentSearchResult]],
    query: SearchQuery,
    by: str,
) -> Iterator[ResultRow]:
    from axis.services.status.recipients import create_reporter
    from axis.services.status.rows import iter_result_rows

    resolver, reporter = session.resolver, create_reporter(session.resolver)
    for batch in batches:
        if session.resolver is not resolver:
            resolver, reporter = session.resolver, create_reporter(session.resolver)
        yield from iter_result_rows(reporter, [batch], query, by_recipient=by == "recipient")


def _write_file(
    session: CommandSession,
    batches: Iterable[Sequence[DocumentSearchResult]],
    query: SearchQuery,
    output: Path,
    *,
    form: str,
    by: str,
) -> None:
    from axis.durable import open_durably
    from axis.services.status.rows import write_result_file

    with open_durably(output) as file:
        rows = log_rows(
            session, _iter_rows(session, batches, query, by), query.selection, form=form
        )
        write_result_file(
            file, rows, query, form=form, by_recipient=by == "recipient", lang=session.lang
        )
    print_line(str(output))


def _print_results(
    session: CommandSession,
    batches: Iterable[Sequence[DocumentSearchResult]],
    query: SearchQuery,
    options: Mapping[str, Any],
    *,
    is_live: bool = False,
) -> None:
    from axis.services.status.rows import DOCUMENT_FIELDS, RECIPIENT_FIELDS

    is_by_recipient = options["by"] == "recipient"
    parts = ([batch] for batch in batches if batch) if is_live else iter([batches])
    rows = chain.from_iterable(
        log_rows(session, _iter_rows(session, part, query, options["by"]), query.selection)
        for part in parts
    )
    if not is_table_output():
        fields = RECIPIENT_FIELDS if is_by_recipient else DOCUMENT_FIELDS
        print_rows(rows, as_json=options["as_json"], columns=fields)
    elif is_live:
        for row in (_shorten_row(session, row) for row in rows):
            clock = f"{session.resolver.now.astimezone(VIETNAM_TIMEZONE):%H:%M:%S}"
            cells = (row.get(key) for key in ("sign", "from", "to", "result", "about"))
            print_paragraph("  ".join([clock, *(str(cell) for cell in cells if cell)]))
    elif cells_of_rows := [_shorten_row(session, row) for row in rows]:
        _print_table(cells_of_rows, query, is_by_recipient=is_by_recipient)


def _shorten_row(session: CommandSession, row: ResultRow) -> ResultRow:
    """Add the cells of a table to a row."""
    sender = str(row["sender_name"] or row["sender"] or row["system_id"])
    weak = str(row["weak"]) if row["weak"] else None
    state = str(row["progress"] or "")
    if row["overdue"]:
        state = translate("overdue")
    if row["cause"] == "national-refused":
        state = translate("refused")
    if isinstance(total := row.get("recipients"), int) and total > 1:
        state += f" ({row['received']}/{total})"
    recipient = row.get("recipient_name") or row.get("recipient")
    if row.get("office") not in (None, row.get("recipient")):
        recipient = translate("{name}, as {code}").format(name=recipient, code=row["recipient"])
    return row | {
        "sign": row["sign"] or str(row["package_id"])[:8],
        "received_at": str(row["local_time"])[:-3],
        "from": format_sender_cell(sender, weak, session.lang, as_json=False),
        "to": recipient,
        "phone": f"{row['phone']} ({row['contact_of']})"
        if row.get("contact_of")
        else row.get("phone"),
        "about": ": ".join(str(row[key])[:200] for key in ("change", "subject") if row[key]),
        "state_text": state,
        "result": f"{state}: {row['reason']}" if row["reason"] else state,
        "why": row["reason"],
    }


def _print_table(rows: Sequence[ResultRow], query: SearchQuery, *, is_by_recipient: bool) -> None:
    """Print the columns that answer the question. Reasons matter most if a state was asked for."""
    is_about_problems = bool(query.selection.states - {"delivered", "unregistered", "recalled"})
    if is_by_recipient:
        names = ["received_at", "sign", "from", "to", "state_text", "why", "phone"]
        spare = ["from", "received_at"] if is_about_problems else ["phone", "why", "from"]
    else:
        names = ["received_at", "sign", "from", "state_text", "why", "about", "package_id"]
        spare = ["package_id", *(["about", "received_at"] if is_about_problems else ["why"])]
        spare += ["from"] * (not is_about_problems and (get_output_width() or 0) < _WIDE_TERMINAL)
    names = [name for name in names if name != "why" or any(row["why"] for row in rows)]
    print_table(
        [_HEADINGS[name] for name in names],
        [[str(row[name] or "") for name in names] for row in rows],
        spare=[names.index(name) for name in spare if name in names],
    )

"""``axis search``: find documents by words, office and date."""

from __future__ import annotations

import time
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.dates import DATE_PARAM_TYPE
from axis.commands.support.output import (
    add_output_format_options,
    format_sender_cell,
    format_utc_timestamp,
    format_vietnam_time,
    print_message,
    print_rows,
)
from axis.commands.support.renamed_options import RenamedOption

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.errors import Lang
    from axis.services.search.queries import DocumentSearchResult

#: Maximum time that the scheduler takes to index new documents.
_MAX_INDEXING_DELAY_S: Final = 2.0
_POLL_INTERVAL_S: Final = 0.5


@click.command
@click.argument("words", nargs=-1)
@click.option(
    "--office",
    help="Find only documents sent by or addressed to this office. Give its code or words from its "
    "name.",
)
@click.option(
    "--from", "since", type=DATE_PARAM_TYPE, help="Start of the date range, such as 2026-11-01."
)
@click.option(
    "--until",
    cls=RenamedOption,
    formerly=["--to"],
    type=DATE_PARAM_TYPE,
    help="End of the date range (inclusive).",
)
@click.option(
    "--state",
    "standing",
    type=click.Choice(["under-way", "stuck", "delivered", "refused"]),
    help="Find only documents in this delivery state.",
)
@click.option(
    "--limit",
    default=20,
    show_default=True,
    help="Maximum number of documents to show, newest first.",
)
@add_output_format_options
@click.pass_context
def search(
    context: click.Context,
    words: tuple[str, ...],
    office: str | None,
    since: datetime | None,
    until: datetime | None,
    standing: str | None,
    limit: int,
    as_json: bool,
) -> None:
    """Search for documents by number, subject, office or date.

    Words from the subject can be typed with or without diacritics. Exits with 1 if no document is
    found. Use `axis trace` to see the history of a document.

    \b
    Examples:
      axis search lien thong van ban
      axis search 7816 --office "nghe an" --from 2026-11-01 --json
    """
    from datetime import UTC

    from axis import VIETNAM_TIMEZONE
    from axis.directory.errors import OfficeUnknownError
    from axis.services.search.indexing import has_new_documents
    from axis.services.search.queries import (
        DocumentStatusFilter,
        SearchQuery,
        search_documents,
        search_office_ids,
    )

    session: CommandSession = context.obj
    office_ids: tuple[str, ...] = ()
    if office is not None:
        now = datetime.now(UTC)
        office_ids = search_office_ids(session.engine, office, now)
        if not office_ids:
            raise OfficeUnknownError(code=office, at=format_utc_timestamp(now))
    query = SearchQuery(
        text=" ".join(words),
        office_ids=office_ids,
        since=since.replace(tzinfo=VIETNAM_TIMEZONE) if since else None,
        until=until.replace(tzinfo=VIETNAM_TIMEZONE) + timedelta(days=1) if until else None,
        standing=DocumentStatusFilter(standing) if standing else None,
    )
    index_s = session.settings.clock.interval_s + _MAX_INDEXING_DELAY_S
    newest, deadline = datetime.now(UTC) - timedelta(seconds=index_s), time.monotonic() + index_s
    while True:
        is_behind = has_new_documents(session.engine, since=newest)
        matches = search_documents(session.engine, query, limit=limit)
        is_found = bool(matches.named or matches.fitting)
        if is_found or not is_behind or time.monotonic() > deadline:
            break
        time.sleep(_POLL_INTERVAL_S)  # a document that was just sent is indexed shortly
    lang: Lang = "vi" if session.lang == "vi" else "en"
    rows = [
        _build_result_row(document, lang, as_json=as_json)
        for document in (*matches.named, *matches.fitting)
    ]
    if rows or as_json:
        print_rows(
            rows,
            as_json=as_json,
            columns=("decided_at", "sign", "sender", "progress", "subject", "package_id"),
            headings=("received", "sign", "sender", "progress", "document subject", "package"),
            spare=("package_id",),
        )
    if matches.looked_back_to is not None:
        print_message(
            "the search stopped at {instant}; to search older documents, set --until to an "
            "earlier date",
            instant=format_vietnam_time(matches.looked_back_to),
        )
    if not rows:
        print_message("no documents found; try fewer words or a different date range")
        context.exit(1)


def _describe_progress(document: DocumentSearchResult, lang: Lang) -> str:
    from axis.services.search.trace.outcome import summarize_withdrawal
    from axis.services.search.trace.summary import PROGRESS_LABELS

    withdrawal = summarize_withdrawal(document.document, lang)
    return withdrawal or PROGRESS_LABELS[document.sum].in_language(lang)


def _build_result_row(
    document: DocumentSearchResult, lang: Lang, *, as_json: bool
) -> dict[str, object]:
    package = document.package
    return {
        "package_id": package.id,
        "document_id": package.document_id,
        "sign": package.sign,
        "subject": package.subject,
        "sender": format_sender_cell(package.sender, package.weak, lang, as_json=as_json),
        "decided_at": package.decided_at,
        "accepted": package.accepted,
        "sum": document.sum.value,
        "outcome": document.outcome.value,
        "deliveries": sum(document.states.values()),
        "progress": _describe_progress(document, lang),
        "weak": package.weak,
    }

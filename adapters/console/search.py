"""The search page for documents."""

from __future__ import annotations

import base64
import binascii
import json
from datetime import UTC, datetime
from uuid import UUID

from adapters.console.naming import (
    get_current_directory,
    make_office_lookup_by_code,
    make_system_name_lookup,
)
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import build_document_scope
from adapters.web.response import ConsoleResponse, redirect
from axis.errors import AxisError
from axis.services.search.queries import (
    DocumentStatusFilter,
    SearchCursor,
    SearchQuery,
    SearchResultPage,
    match_office_ids,
    search_documents,
)

RESULTS_PER_PAGE = 20


def show_search_page(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the search form and the documents that match, or else the most recent ones."""
    text, office = visit.text("q"), visit.text("office")
    status = visit.get_choice("state", [state.value for state in DocumentStatusFilter])
    scope = build_document_scope(visit)
    snapshot = visit.installation.offices.current()
    office_ids = match_office_ids(snapshot.names, office, visit.now) if office else ()
    query = SearchQuery(
        text=text,
        office_ids=office_ids,
        since=visit.get_day_boundary("from"),
        until=visit.get_day_boundary("to", after=True),
        standing=DocumentStatusFilter(status) if status else None,
        only_of=scope,
    )
    has_criteria = not query.is_empty or bool(office)
    found: SearchResultPage | None = None
    # Without this check, an unknown office name would match the documents of all offices.
    if office_ids or not office:
        visit.log_access(text=text)
        found = search_documents(
            visit.installation.engine,
            query if has_criteria or scope else SearchQuery(since=datetime.fromtimestamp(0, UTC)),
            after=_decode_cursor(visit.text("after")),
            limit=RESULTS_PER_PAGE,
            also_words=visit.text("all") == "1",
        )
    only_match = found.only if found else None
    if only_match is not None and text and not visit.text("all"):
        return redirect(visit.link(f"/document/{only_match}"))
    return render_page(
        visit,
        "search.html",
        asked=has_criteria,
        found=found,
        office_count=len(office_ids),
        standings=list(DocumentStatusFilter),
        system_name=make_system_name_lookup(get_current_directory(visit)),
        name_of=make_office_lookup_by_code(get_current_directory(visit), visit.now),
        next_page=visit.here(after=_encode_cursor(found.after)) if found and found.after else None,
    )


def _encode_cursor(cursor: SearchCursor) -> str:
    text = json.dumps([cursor[0].isoformat(), str(cursor[1])])
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _decode_cursor(text: str) -> SearchCursor | None:
    if not text:
        return None
    try:
        at, package_id = json.loads(base64.urlsafe_b64decode(text + "=" * (-len(text) % 4)))
        cursor = (datetime.fromisoformat(at), UUID(package_id))
    except (ValueError, TypeError, binascii.Error) as error:
        raise AxisError(
            "http.parameter", name="after", reason="the pagination cursor is malformed"
        ) from error
    if cursor[0].tzinfo is None:
        raise AxisError("http.parameter", name="after", reason="the pagination cursor is malformed")
    return cursor

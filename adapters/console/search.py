"""The search page for documents, and the download of all its results."""

from __future__ import annotations

import base64
import json
import shlex
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final
from uuid import UUID

from adapters.console.downloads.page import MEDIA_TYPES
from adapters.console.naming import (
    get_current_directory,
    make_office_lookup_by_code,
    make_office_lookup_by_id,
    make_system_name_lookup,
)
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.selection import (
    FILTER_FIELDS,
    Suggestion,
    get_resolver,
    list_suggestions,
    resolve_fields,
)
from adapters.gateway.refusals import get_http_status
from adapters.web.response import ConsoleResponse, DownloadJob, FileDownload, redirect
from axis import VIETNAM_TIMEZONE
from axis.delivery.selection import STATE_ALIASES, STATE_NAMES, SelectedState
from axis.errors import AxisError, FaultCategory
from axis.formats.lists import split_document_names
from axis.services.accounts.access_lists import ListRecorder, get_row_id
from axis.services.search.queries import (
    MAX_COUNTED_MATCHES,
    SearchCursor,
    SearchQuery,
    count_result_rows,
    iter_search_results,
    search_documents,
)
from axis.services.status.recipients import create_reporter
from axis.services.status.rows import iter_result_rows, write_result_file

RESULTS_PER_PAGE = 20
_NAMED_RECIPIENTS: Final = 3  #: of a circular, in each state
#: The fields that select documents.
_FIELDS: Final = (*FILTER_FIELDS, "q", "to", "all")


def show_search_page(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the search form and the documents that match, or else the most recent ones."""
    resolver, text = get_resolver(visit), visit.text("q")
    try:
        query = _parse_query(visit)
    except AxisError as error:
        if error.fault is not FaultCategory.INPUT or error.code == "http.parameter":
            raise
        return _render_form(
            visit,
            status=get_http_status(error.refusal),
            problem=error.refusal,
            found=None,
            asked=False,
            suggestions=list_suggestions(visit, error.refusal),
        )
    reporter = create_reporter(resolver)
    sampler = reporter.create_sampler(_NAMED_RECIPIENTS, resolver.scope)
    sampler = replace(sampler, selection=query.selection)
    found = search_documents(
        visit.installation.engine,
        _widen_empty_query(query),
        after=_decode_cursor(visit.text("after")),
        limit=RESULTS_PER_PAGE,
        also_words=visit.text("all") == "1",
        unrouted=resolver.unrouted,
        sampler=sampler,
    )
    visit.log_list((each.package.id for each in found.results), text=text)
    text = query.text
    if found.only is not None and text and not visit.text("all"):
        return redirect(visit.link(f"/document/{found.only}"))
    near = []
    if text and not found.total:
        cited = resolver.lookup.find_quoted(text, query.selection).documents
        if len(cited) == 1:
            return redirect(visit.link(f"/document/{cited[0].id}"))
        if any(map(str.isdigit, text)):
            near = resolver.lookup.suggest(text, lambda ids: visit.log_list(ids).result())
    rows = iter_result_rows(reporter, [found.results], query, sampler=sampler)
    return _render_form(
        visit,
        problem=None,
        asked=not query.is_empty,
        understood=query.selection.describe(),
        found=found,
        rows={row["package_id"]: row for row in rows},
        is_limited=resolver.scope is not None,
        most=MAX_COUNTED_MATCHES,
        fields={name: visit.texts(name) for name in _FIELDS},
        suggestions=[Suggestion(key, label, visit.here(q=key)) for key, label in near],
        unread=sum(each.is_unread and each.is_open for each in resolver.unrouted),
        system_name=make_system_name_lookup(get_current_directory(visit)),
        name_of=make_office_lookup_by_code(get_current_directory(visit), visit.now),
        next_page=visit.here(after=_encode_cursor(found.after)) if found.after else None,
    )


def _render_form(visit: ConsoleRequest, **values: Any) -> ConsoleResponse:
    states = {
        state.value: visit.say(name).replace("-", " ")
        for state, name in STATE_NAMES.items()
        if state not in (SelectedState.ROUTED, SelectedState.OFFERED, SelectedState.FETCHED)
    }
    return render_page(visit, "search.html", states=states, **values)


def download_results(visit: ConsoleRequest) -> FileDownload:
    """Return all results of a search as the file that ``axis search --output`` writes."""
    form = visit.get_choice("format", ("csv", "xlsx")) or "csv"
    by_recipient = visit.get_choice("by", ("document", "recipient")) == "recipient"
    resolver, query = get_resolver(visit), _widen_empty_query(_parse_query(visit))
    also_words = visit.text("all") == "1"
    access = visit.describe_access(text=query.text, form=form)
    recorder = ListRecorder(access, lambda entry: visit.write_access(entry).result())
    stem = visit.say("documents", context="file name")
    name = f"{stem}-{visit.now.astimezone(VIETNAM_TIMEZONE):%Y-%m-%d}"

    def prepare(job: DownloadJob) -> Path:
        search = (resolver.engine, query, resolver.unrouted)
        job.check_rows(
            count_result_rows(
                *search, also_words=also_words, by_recipient=by_recipient, most=job.max_rows
            )
        )
        reporter, path = create_reporter(resolver), job.folder / f"{name}.{form}"
        batches = iter_search_results(*search, also_words=also_words)
        rows = job.iter_rows(iter_result_rows(reporter, batches, query, by_recipient=by_recipient))
        rows = job.iter_rows(recorder.iter_rows(rows, get_row_id))
        with path.open("wb") as file:
            write_result_file(
                file, rows, query, form=form, by_recipient=by_recipient, lang=visit.lang
            )
        return path

    words = ["--by", "recipient"] * by_recipient + ["--output", f"{name}.{form}"]
    command = _build_command(visit, query, words)
    return FileDownload(prepare=prepare, media=MEDIA_TYPES[form], command=command)


def _build_command(visit: ConsoleRequest, query: SearchQuery, words: list[str]) -> str:
    """Return the command that selects the same documents, within what the account may read."""
    options = {name: visit.texts(name, most=255) for name in FILTER_FIELDS}
    options["recipient"] += options.pop("receiver")
    options["until"] = options["until"] or visit.texts("to")
    options["urgency"] += ["urgent"] * len(options.pop("urgent"))
    options["document"] += [] if query.text else visit.texts("q")
    if query.only_of is not None:
        part, chosen = "office", query.selection.offices
        if visit.scope:
            part, chosen = "branch", query.selection.branch
        if chosen is None:
            own = visit.scope.province.office_id if visit.scope else visit.person.office_id
            name = make_office_lookup_by_id(get_current_directory(visit), visit.now)
            options[part].append(name(own or "").code)
        elif not chosen.ids <= query.only_of.office_ids:
            return ""  # a second value of the option would widen the selection
    if not (query.text or any(options.values())):
        options["from"] = ["1970-01-01"]
    given = [f"--{name}={value}" for name, values in options.items() for value in values]
    return shlex.join(["axis", "search", *given, *words, *["--", query.text] * bool(query.text)])


def _parse_query(visit: ConsoleRequest) -> SearchQuery:
    resolver, known = get_resolver(visit), [*SelectedState, *STATE_ALIASES]
    if not set(visit.texts("state")).issubset(known):
        raise AxisError("http.parameter", name="state", reason=", ".join(known))
    # A province exchanges documents with other provinces, so it may search by their offices.
    names = split_document_names([visit.text("q")])  # several whole numbers are alternatives
    selection = resolve_fields(
        visit,
        replace(resolver, province=None),
        until=visit.text("to", most=40),
        documents=names if names[1:] else (),
    )
    if selection.causes:
        raise AxisError("http.parameter", name="cause", reason="/stuck")
    sets = {
        "office": selection.offices,
        "sender": selection.senders,
        "address": selection.recipients,
        "branch": selection.branch,
    }
    if visit.scope:  # but it is not told their names
        own = visit.scope.office_ids
        foreign = {name for name, each in sets.items() if each and not each.ids <= own}
        terms = tuple(term for term in selection.terms if term.name not in foreign)
        selection = replace(selection, terms=terms)
    return SearchQuery(
        text="" if names[1:] else names[0], selection=selection, only_of=resolver.scope
    )


def _widen_empty_query(query: SearchQuery) -> SearchQuery:
    is_refused = query.is_empty and query.only_of is None
    return SearchQuery(since=datetime.fromtimestamp(0, UTC)) if is_refused else query


def _encode_cursor(cursor: SearchCursor) -> str:
    text = json.dumps([cursor[0].isoformat(), str(cursor[1])])
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _decode_cursor(text: str) -> SearchCursor | None:
    if not text:
        return None
    try:
        at, package_id = json.loads(base64.urlsafe_b64decode(text + "=" * (-len(text) % 4)))
        cursor = (datetime.fromisoformat(at), UUID(str(package_id)))
        cursor[0].astimezone(UTC)  # the database could not compare a time beyond the calendar
    except (ValueError, TypeError, OverflowError, RecursionError) as error:
        raise AxisError(
            "http.parameter", name="after", reason="the pagination cursor is malformed"
        ) from error
    if cursor[0].tzinfo is None:
        raise AxisError("http.parameter", name="after", reason="the pagination cursor is malformed")
    return cursor

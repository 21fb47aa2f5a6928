"""Resolve the names in a request's filters, within what the user may read."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import chain
from typing import Final, NamedTuple

from adapters.console.request import ConsoleRequest
from adapters.console.visibility import build_document_scope
from axis.delivery.selection import Selection
from axis.errors import AxisError, Refusal
from axis.services.search.selection import SelectionResolver

#: The query fields of each part of a selection.
SELECTION_FIELDS: Final = {
    "documents": ("document",),
    "offices": ("office",),
    "senders": ("sender",),
    "recipients": ("recipient", "receiver"),
    "branch": ("province", "branch"),
    "systems": ("system",),
    "states": ("state",),
    "causes": ("cause",),
    "urgency": ("urgency",),
}
FILTER_FIELDS: Final = (*chain(*SELECTION_FIELDS.values()), "urgent", "from", "until")


class Suggestion(NamedTuple):
    """A value that resembles an unknown one, and the same page with that value."""

    value: str
    label: str
    link: str


def get_resolver(request: ConsoleRequest) -> SelectionResolver:
    """Return the request's resolver. For a province's account, it names only that province."""
    if request.resolver is None:
        offices = request.installation.offices.current()
        request.resolver = SelectionResolver(
            engine=request.installation.engine,
            settings=request.installation.settings,
            now=request.now,
            lang=request.lang,
            scope=build_document_scope(request),
            province=request.scope,
            directory=offices.directory,
            get_names=lambda: offices.names,
        )
    return request.resolver


def get_action_resolver(request: ConsoleRequest) -> SelectionResolver:
    """Return a resolver for which a name that fits several things is an error."""
    return replace(get_resolver(request), is_for_action=True)


def resolve_fields(
    request: ConsoleRequest,
    resolver: SelectionResolver,
    *,
    until: str = "",
    documents: Sequence[str] = (),
) -> Selection:
    """Return the selection of a request. Its fields have the names of the command line's options.

    Raises:
        AxisError: a value names nothing that the user may see, or is ambiguous for an action.
    """
    typed = {
        part: [text for name in names for text in request.texts(name, most=255)]
        for part, names in SELECTION_FIELDS.items()
    }
    typed["documents"] += documents
    typed["urgency"] += ["urgent"] * bool(request.get_choice("urgent", ("yes",)))
    since, until = request.text("from", most=40), request.text("until", most=40) or until
    try:
        request.selection = resolver.resolve(since=since, until=until, **typed)
    except AxisError as error:
        if error.code.startswith("document."):  # the error page names similar documents
            request.log_access().result()
        raise
    return request.selection


def list_suggestions(request: ConsoleRequest, error: Refusal) -> list[Suggestion]:
    """Return what the user may have meant by an unknown value in the query string."""
    facts = {str(value) for value in error.facts.values()}
    typed = [name for name, values in request.query.items() if facts & {v.strip() for v in values}]
    if request.resolver is None or not typed:
        return []
    values = request.query[typed[0]]
    return [
        Suggestion(
            key,
            label,
            request.here(**{typed[0]: [key if v.strip() in facts else v for v in values]}),
        )
        for key, label in request.resolver.suggest(
            error, lambda ids: request.log_list(ids).result()
        )
    ]

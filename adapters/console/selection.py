"""Resolve the names in a request's filters, within what the user may read."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from adapters.console.request import ConsoleRequest
from adapters.console.visibility import build_document_scope
from axis.errors import Refusal
from axis.services.search.selection import SelectionResolver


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
        for key, label in request.resolver.suggest(error)
    ]

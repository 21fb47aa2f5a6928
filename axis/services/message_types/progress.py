"""Report the open messages of a message type, and rank offices by their replies."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.envelope.errors import TypeUnknownError
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.types.rules import Rules
from axis.services.reports.messages import Standing, league
from axis.store.assignments import Assignment, assignments, stories_open
from axis.store.directory import names_of
from axis.store.engine import transaction
from axis.store.messages import Open, unsynced
from axis.store.types import load_types

#: The maximum number of requests that are ranked if none is named.
_MOST_STORIES: Final = 20


def open_messages(
    engine: sa.Engine, name: str, *, refused_since: datetime, now: datetime
) -> tuple[Sequence[Open], Mapping[str, str]]:
    """Return the messages of a type that are unfinished, or were refused and not resent.

    The names of their senders and recipients are returned too, by code. Messages that were refused
    before ``refused_since`` are omitted.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        messages = list(unsynced(connection, name, refused_since=refused_since))
        codes = {code for message in messages for code in (message.sender, message.recipient)}
        return messages, names_of(connection, {code for code in codes if code}, at=now)


def rank_offices(
    engine: sa.Engine, name: str, story: str | None, *, now: datetime
) -> tuple[Sequence[tuple[int | None, Assignment, Standing]], Mapping[str, str]]:
    """Return the rank, request and status of each office that got a request of a type.

    The names of the offices are returned too, by code. ``story`` is the key of one case. Without
    it, the newest cases are ranked one after another.

    Raises:
        TypeUnknownError: no type with this name has rules for requests and answers.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        rules = _ranking_rules(load_types(connection), name)
        cases = [story] if story else stories_open(connection, rules, most=_MOST_STORIES)
        requests = assignments(connection, rules, cases)
        names = names_of(connection, {request.address for request in requests}, at=now)
    ranked = [
        row
        for key in cases
        for row in league((request for request in requests if request.story == key), now=now)
    ]
    return ranked, names


def _ranking_rules(registry: TypeRegistry, name: str) -> Rules:
    for rules in registry.named(name):
        if rules.league:
            return rules
    ranked = sorted({known for known, _ in registry.entries() if registry.named(known)[0].league})
    raise TypeUnknownError(expected=", ".join(ranked) or "–", got=name)

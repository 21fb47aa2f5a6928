"""Report the open messages of a message type, and rank offices by their replies."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.envelope.errors import TypeUnknownError
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.types.rules import MessageTypeRules
from axis.services.reports.messages import AnswerStatus, rank_offices_by_answer
from axis.store.assignments import OfficeAssignment, find_recent_cases, select_assignments
from axis.store.directory import find_office_names
from axis.store.engine import transaction
from axis.store.messages import UndeliveredMessage, list_undelivered_messages
from axis.store.types import load_type_registry

#: The maximum number of requests that are ranked if none is named.
_MAX_CASES: Final = 20


def list_open_messages(
    engine: sa.Engine, name: str, *, refused_since: datetime, now: datetime
) -> tuple[Sequence[UndeliveredMessage], Mapping[str, str]]:
    """Return messages of a given type that are undelivered, or rejected and not resent.

    The names of their senders and recipients are returned too, by code. Messages that were refused
    before ``refused_since`` are omitted.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        messages = list(list_undelivered_messages(connection, name, refused_since=refused_since))
        codes = {code for message in messages for code in (message.sender, message.recipient)}
        return messages, find_office_names(connection, {code for code in codes if code}, at=now)


def rank_offices(
    engine: sa.Engine, name: str, story: str | None, *, now: datetime
) -> tuple[Sequence[tuple[int | None, OfficeAssignment, AnswerStatus]], Mapping[str, str]]:
    """Rank the offices that received a request of the given message type.

    The names of the offices are returned too, by code. ``story`` is the key of one case. Without
    it, the newest cases are ranked one after another.

    Raises:
        TypeUnknownError: no type with this name has rules for requests and answers.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        rules = _find_ranking_rules(load_type_registry(connection), name)
        cases = [story] if story else find_recent_cases(connection, rules, most=_MAX_CASES)
        requests = select_assignments(connection, rules, cases)
        names = find_office_names(connection, {request.address for request in requests}, at=now)
    ranked = [
        row
        for key in cases
        for row in rank_offices_by_answer(
            (request for request in requests if request.story == key), now=now
        )
    ]
    return ranked, names


def _find_ranking_rules(registry: TypeRegistry, name: str) -> MessageTypeRules:
    for rules in registry.named(name):
        if rules.league:
            return rules
    ranked = sorted({known for known, _ in registry.entries() if registry.named(known)[0].league})
    raise TypeUnknownError(expected=", ".join(ranked) or "–", got=name)

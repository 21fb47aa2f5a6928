"""Add to an action's arguments the documents, offices and systems that its IDs stand for."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.addresses import redact_values
from axis.store import action_objects
from axis.store.administrators import AdminAction, ApprovalRequest, find_approval_request
from axis.store.directory import load_directory_part
from axis.store.engine import open_read_connection
from axis.trust.actions.values import MAX_VALUES


def add_objects(
    connection: sa.Connection, arguments: Mapping[str, Any], delivery_ids: Collection[UUID] = ()
) -> dict[str, Any]:
    """Return the arguments and the objects. ``delivery_ids`` are what a filter has selected."""

    def iter_ids(*names: str) -> Iterator[UUID]:
        for value in filter(None, map(arguments.get, names)):
            for text in value if isinstance(value, list) else [value]:
                with suppress(ValueError):
                    yield UUID(str(text))

    found: dict[str, Any] = action_objects.find_credential_owner(connection, arguments)
    if deliveries := {*delivery_ids, *iter_ids("delivery_id", "delivery_ids", "ids")}:
        found |= action_objects.name_deliveries(connection, deliveries, MAX_VALUES)
        found["count"] = len(deliveries) if len(deliveries) > 1 and found["documents"] else 0
    elif packages := set(iter_ids("document", "subject")):
        found |= action_objects.name_packages(connection, packages, MAX_VALUES)
    for request_id in iter_ids("request"):
        if request := find_approval_request(connection, request_id):
            found = add_objects(connection, redact_values(request.arguments))
            found |= {"requester": request.who, "requested": request.command}
            found["certificate"] = found.pop("digest", found.get("certificate"))
            found.pop("recorded_by", None)
    if (digest := arguments.get("digest")) and "request" not in arguments:
        ids = action_objects.list_certificate_offices(connection, str(digest), MAX_VALUES)
        directory = load_directory_part(connection, ids, is_brief=True)
        offices = (directory.get_office(key, datetime.now(UTC)) for key in ids)
        found["office"] = sorted(office.code for office in offices if office)
    return {name: value for name, value in found.items() if value} | dict(arguments)


def list_planned_actions(
    engine: sa.Engine, requests: Sequence[ApprovalRequest]
) -> list[AdminAction]:
    """Return the actions that some requests would become, without their reasons."""
    fields = ("id", "at", "who", "role", "command", "arguments")
    planned = [
        AdminAction(**{name: getattr(each, name) for name in fields}, why=None, approved_by=None)
        for each in requests
    ]
    return add_missing_objects(engine, planned)


def add_missing_objects(engine: sa.Engine, actions: Sequence[AdminAction]) -> list[AdminAction]:
    """Return actions for display. Releases up to 1.2.0 have recorded them without objects."""
    with open_read_connection(engine) as connection:
        return [replace(a, arguments=add_objects(connection, a.arguments)) for a in actions]

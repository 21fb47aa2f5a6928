"""Select administrative actions by account, command, period and document."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from datetime import datetime, timedelta
from functools import cache
from itertools import islice
from typing import Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.selection import Selection
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.services.accounts.access_log import build_related_filter
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.search.selection import SelectionResolver
from axis.store.administrators import AdminAction, select_admin_actions
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import open_read_connection
from axis.store.ledger import list_package_entries
from axis.store.packages import find_packages, select_packages
from axis.trust.actions import list_actions

#: The commands whose account and reason appear in the ledger entries of what they change.
_CHANGING_COMMANDS: Final = list_actions(lambda action: action.marks_entries)
_ID_OR_DIGEST: Final = re.compile(r"[0-9a-f]{64}|[0-9a-f]{8}-[0-9a-f-]{27}")


def find_admin_actions(
    resolver: SelectionResolver,
    selection: Selection,
    *,
    who: Collection[str],
    command: Collection[str] = (),
    limit: int | None,
    is_visible: Callable[[AdminAction], bool] | None = None,
) -> list[AdminAction]:
    """Return the actions in a selection's period that concern its documents, newest first."""
    tests = [is_visible] if is_visible else []
    if selection.package_ids is not None:
        tests.append(_build_document_test(resolver, selection.package_ids))
    actions = list_admin_actions(
        resolver.engine,
        who=who,
        command=command,
        since=selection.since,
        until=selection.until,
        limit=None if tests else limit,
    )
    return list(islice((each for each in actions if all(test(each) for test in tests)), limit))


def _build_document_test(
    resolver: SelectionResolver, package_ids: Collection[UUID]
) -> Callable[[AdminAction], bool]:
    """Return a test of whether an action names or changed the documents of some packages."""
    scope = resolver.scope
    with open_read_connection(resolver.engine) as connection:
        related = build_related_filter(connection, find_packages(connection, package_ids).values())
        packages = select_packages(connection, related, scope=scope, limit=None)
        packages += [each.package for each in resolver.unrouted if each.package.id in package_ids]
        ids = {package.id for package in packages}
        deliveries = list_package_deliveries(connection, ids)
        entries = list_package_entries(connection, ids)
        entries = scope.filter_entries(entries, packages, deliveries) if scope else entries
        causes = {*_find_causes(connection, entries), *_find_purges(connection, entries)}
    keys = {str(key) for key in (*ids, *(delivery.id for delivery in deliveries))}
    keys |= {package.digest.hex() for package in packages}

    @cache
    def find_arrival(name: str) -> datetime | None:
        named = resolver.lookup.find(name, limit=None).package_ids
        return min((each.received_at for each in packages if each.id in named), default=None)

    def concerns(action: AdminAction) -> bool:
        if action.id in causes or keys & {*_ID_OR_DIGEST.findall(str(action.arguments).lower())}:
            return True
        typed = filter(None, map(action.arguments.get, ("document", "doc_id", "package")))
        names = (name for each in typed for name in (each if isinstance(each, list) else [each]))
        # Before the document arrived, its number meant another document.
        return any((at := find_arrival(str(name))) and at <= action.at for name in names)

    return concerns


def _find_causes(connection: sa.Connection, entries: Sequence[StoredLedgerEntry]) -> Iterator[UUID]:
    """Yield for each entry that a person caused the last action with its account and reason."""
    opened = [(msgspec.json.decode(entry.opening), entry) for entry in entries]
    manual = [(values, entry) for values, entry in opened if "who" in values and "why" in values]
    reasons = {values["why"] for values, _ in manual}
    actions = select_admin_actions(connection, command=_CHANGING_COMMANDS, why=reasons, limit=None)
    for values, entry in manual:
        # The ledger has no microseconds, and has the person that --by names instead of the account.
        end = datetime.fromisoformat(parse_leaf(entry.leaf).time) + timedelta(milliseconds=1)
        for action in actions:
            who = action.arguments.get("who", action.who)
            if (who, action.why) == (values["who"], values["why"]) and action.at < end:
                yield action.id
                break


def _find_purges(connection: sa.Connection, entries: Sequence[StoredLedgerEntry]) -> Iterator[UUID]:
    """Yield for each deletion of content the last ``axis purge`` that was recorded before it."""
    leaves = (parse_leaf(entry.leaf) for entry in entries)
    # These entries name no account. Only that command writes them, with the time of its start.
    for time in {leaf.time for leaf in leaves if leaf.event == LedgerEvent.BODY_PURGE}:
        end = datetime.fromisoformat(time) + timedelta(milliseconds=1)
        for action in select_admin_actions(connection, command="purge", until=end, limit=1):
            yield action.id

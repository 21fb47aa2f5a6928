"""Let auditors query the access log by document, user, search words or sign-in event."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import islice
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.selection import Selection
from axis.delivery.visibility import DocumentAccess
from axis.formats.spelling import extract_search_words
from axis.ledger.entry import EntrySealer
from axis.services.accounts.access_lists import format_criteria, list_criteria
from axis.services.accounts.access_log import (
    build_document_filter,
    build_related_filter,
    has_searched,
    record_access,
)
from axis.services.accounts.action_objects import add_missing_objects
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.audit.access import authorize_auditor
from axis.services.search.selection import SelectionResolver
from axis.settings import AuditSettings
from axis.store.access_log import AccessLogEntry, SigninEvent, list_access_log_entries
from axis.store.administrators import AdminAction
from axis.store.engine import transaction
from axis.store.packages import find_packages


@dataclass(frozen=True, slots=True, kw_only=True)
class AccessLogQuery:
    """A filter for access log entries.

    A field that is not set matches every entry.
    """

    document: str | Sequence[str] | None = None  #: DocumentIds, numbers or package ids
    who: str | Sequence[str] | None = None
    searched: str = ""  #: words that must all occur in one search
    since: datetime | None = None
    until: datetime | None = None
    events: Sequence[SigninEvent] = ()  #: selects their entries instead of those about documents
    is_timeline: bool = False  #: selects the entries of all events too


def query_access_log(
    engine: sa.Engine,
    settings: AuditSettings,
    asked: AccessLogQuery,
    *,
    why: str,
    sealer: Callable[[], EntrySealer],
    limit: int | None,
    now: datetime,
    resolver: SelectionResolver | None = None,
) -> list[tuple[AccessLogEntry, str | None]]:
    """Return matching access log entries, newest first, each with its document number.

    The query itself is recorded in the access log.

    Args:
        engine: the database, with an auditor's rights.
        settings: the accounts and the database role that may query the log.
        asked: the filter.
        why: the reason for the query.
        sealer: returns the sealer whose key identifies search words.
        limit: the maximum number of entries.
        now: the current time.
        resolver: checks the accounts, and finds the documents unless the audit role is used.

    Raises:
        AxisError: ``audit.not-an-auditor``: the account or the database user is not authorised.
        AxisError: ``audit.no-reason``: no reason is given.
        AxisError: ``document.unknown``: no document or package has this name.
        AxisError: the key cannot be read.
    """
    words = extract_search_words(asked.searched)
    with transaction(engine) as connection:
        auditor = authorize_auditor(connection, settings, why)
    accounts = asked.who if isinstance(asked.who, str) else ",".join(asked.who or ())
    criteria = format_criteria({"account": accounts, "document": bool(asked.document)})
    criteria += list_criteria(Selection(since=asked.since, until=asked.until), text=asked.searched)
    action = "audit signins" if asked.events else "audit readings"
    access = DocumentAccess(who=auditor.who, action=action, criteria=criteria, why=why)
    record_access(engine, None, access, now=now)
    who = asked.who
    if resolver is not None and who:
        names = [who] if isinstance(who, str) else who
        who = resolver.find_accounts(names, only_readers=bool(settings.role))
    typed = [asked.document] if isinstance(asked.document, str) else asked.document or ()
    documents, known, ids = list(filter(None, typed)), {}, set[UUID]()
    if resolver is not None and not settings.role:  # the role cannot read these packages
        known = {each.package.id: each.package for each in resolver.unrouted}
        ids = set(resolver.resolve(documents=documents).package_ids or ())
    with transaction(engine) as connection:
        if ids:
            filters = [build_related_filter(connection, find_packages(connection, ids).values())]
        else:
            filters = [build_document_filter(connection, name) for name in documents]
        found = list_access_log_entries(
            connection,
            package=sa.or_(*filters) if filters else None,
            also=ids & known.keys(),
            who=who,
            since=asked.since,
            until=asked.until,
            only_searches=bool(words),
            events=None if asked.is_timeline else asked.events,
            limit=None if words else limit,
        )
        if words:
            key = sealer()
            found = (record for record in found if has_searched(key, record, words))
        records = list(islice(found, limit))
        ids = {record.package_id for record in records if record.package_id}
        packages = known | find_packages(connection, ids)
    return [(record, _get_document_number(packages, record.package_id)) for record in records]


def list_account_actions(
    resolver: SelectionResolver, asked: AccessLogQuery, limit: int | None
) -> list[AdminAction]:
    """Return the actions for a timeline that :func:`query_access_log` has allowed."""
    is_role = bool(resolver.settings.audit.role)  # it cannot read requests and credentials
    who = resolver.find_accounts(list(asked.who or ()), only_readers=is_role)
    actions = list_admin_actions(
        resolver.engine, who=who, command=None, since=asked.since, until=asked.until, limit=limit
    )
    return list(actions) if is_role else add_missing_objects(resolver.engine, actions)


def _get_document_number(packages: Mapping[UUID, Package], package_id: UUID | None) -> str | None:
    package = packages.get(package_id) if package_id else None
    return (package.sign or package.document_id) if package else None

"""Resolve what an auditor has typed into the filter of an export, and describe such a filter."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import date, datetime, time, timedelta
from typing import Final
from uuid import UUID

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize, translated, untranslated
from axis.delivery.selection import STATE_ALIASES, SelectedState, Selection
from axis.delivery.transport.states import DeliveryState
from axis.directory.scope import build_province_scope, require_province
from axis.directory.selection import expand_with_subordinates
from axis.directory.snapshot import Directory
from axis.formats.periods import parse_period
from axis.ledger.events import LedgerEvent
from axis.services.accounts.access_log import build_related_filter
from axis.services.accounts.action_search import find_admin_actions
from axis.services.audit.access import authorize_auditor
from axis.services.audit.branch import (
    DirectoryBranch,
    build_directory_branch,
    build_province_branch,
)
from axis.services.audit.labels import identify_office
from axis.services.audit.rows import ExportFilter, get_event_name, list_values
from axis.services.search.selection import SelectionResolver, require_known_value
from axis.store.engine import transaction
from axis.store.packages import find_packages, select_package_kinds, select_packages

#: The parts of a filter, by their keys in a manifest.
FILTER_LABELS: Final = {
    "offices": localize("office"),
    "branch": localize("office with its subordinates"),
    "sender": localize("sender"),
    "address": localize("recipient"),
    "document": localize("document"),
    "system_id": localize("system"),
    "urgency": localize("urgency"),
    "kind": localize("message type"),
    "event": localize("event"),
    "state": localize("state"),
    "log": localize("log", context="audit"),
}
_TERM_KEYS: Final = {"office": "offices", "states": "state"}
_SHARED_STATES: Final = (*SelectedState, *STATE_ALIASES)


def resolve_export_filter(
    resolver: SelectionResolver,
    *,
    why: str,
    who: str | None = None,
    since: str = "",
    until: str = "",
    branch_at: tuple[datetime, str] | None = None,
    **typed: Sequence[str],
) -> ExportFilter:
    """Authorise the auditor, and return the filter for what was typed.

    Args:
        resolver: resolves the names, within what the account may read.
        why: the reason for the export.
        who: the auditor's console account; default: the operating system account.
        since: the start of the period.
        until: its end.
        branch_at: the time of the hierarchy for ``branch``, also as it was typed.
        typed: the parts of a selection, and ``provinces``, ``kinds`` and ``events``.

    Raises:
        AxisError: the account is not authorised, or a value names nothing.
    """

    def choose(key: str, texts: Sequence[str], known: Sequence[str]) -> list[str]:
        return sorted({require_known_value(FILTER_LABELS[key], text, known) for text in texts})

    with transaction(resolver.engine) as connection:
        if authorize_auditor(connection, resolver.settings.audit, why, who=who).user:
            resolver.unrouted = []  # they have no entries, and the role cannot read them
        kinds = sorted(select_package_kinds(connection)) if typed.get("kinds") else []
    kinds = choose("kind", typed.pop("kinds", ()), kinds)
    events = choose("event", typed.pop("events", ()), list(map(get_event_name, LedgerEvent)))
    states = choose("state", typed.pop("states", ()), [*_SHARED_STATES, *DeliveryState])
    branch = _resolve_branch(
        resolver, typed.pop("branch", ()), typed.pop("provinces", ()), branch_at
    )
    shared = [state for state in states if state in _SHARED_STATES]
    selection = resolver.resolve(since="", until="", states=shared, **typed)
    if selection.package_ids is not None:
        selection = replace(selection, package_ids=_expand_documents(resolver, selection))
    begin, end = parse_period(since, until, resolver.now)
    return ExportFilter(
        selection=selection,
        branch=branch,
        begin=begin and _simplify_bound(begin, days=0),
        end=end and _simplify_bound(end, days=1),
        kind=kinds or None,
        event=events or None,
        state=[state for state in states if state not in shared] or None,
        scope=resolver.scope,
    )


def _expand_documents(resolver: SelectionResolver, selection: Selection) -> frozenset[UUID]:
    """Return what the entries of some documents name: their packages, and the actions on them."""
    ids = set(selection.package_ids or ())
    with transaction(resolver.engine) as connection:
        related = build_related_filter(connection, find_packages(connection, ids).values())
        packages = select_packages(connection, related, scope=resolver.scope, limit=None)
    actions = [] if resolver.scope else find_admin_actions(resolver, selection, who=(), limit=None)
    return frozenset({*ids, *(each.id for each in packages), *(each.id for each in actions)})


def _resolve_branch(
    resolver: SelectionResolver,
    branches: Sequence[str],
    provinces: Sequence[str],
    as_of: tuple[datetime, str] | None,
) -> DirectoryBranch | None:
    """Return the offices under some others. Without a time, former subordinates count too."""
    if not branches and not provinces:
        return None
    directory, now, ids = resolver.load_directory(), resolver.now, set[str]()
    tops = resolver.find_offices(branches, at=as_of[0] if as_of else None, is_top=True)
    for top in tops if as_of else ():
        ids |= build_directory_branch(directory, top.code, as_of[0] if as_of else now).office_ids
    ids.update(() if as_of else expand_with_subordinates(directory, [t.office_id for t in tops]))
    for top in resolver.find_offices(provinces, at=now, is_top=True):
        tops.append(require_province(directory, top.code, now))
        scope = build_province_scope(directory, tops[-1].office_id, now)
        ids |= build_province_branch(directory, scope).office_ids
    return DirectoryBranch(
        code=",".join(top.code for top in tops),
        name=", ".join(top.name for top in tops),
        as_of=as_of[1] if as_of else "",
        office_ids=frozenset(ids),
        directory=directory,
    )


def _simplify_bound(at: datetime, *, days: int) -> date:
    """Return a bound as a day if it is at midnight, as manifests have always stated it."""
    local = at.astimezone(VIETNAM_TIMEZONE)
    return local.date() - timedelta(days=days) if local.time() == time() else local


def record_filter(choice: ExportFilter) -> dict[str, str]:
    """Return the parts of a filter that are set, with values that select the same again."""
    criteria = {
        "offices": ",".join(sorted(choice.offices)),
        "branch": str(choice.branch or ""),
        "begin": str(choice.begin or ""),
        "end": str(choice.end or ""),
        "time_zone": "UTC+7" if choice.begin or choice.end else "",
        "document": choice.document or "",
        **{
            name: ",".join(list_values(getattr(choice, name)))
            for name in ("kind", "event", "state")
        },
    }
    for name, values, _, _ in choice.selection.terms:
        key = _TERM_KEYS.get(name, name)
        criteria[key] = ",".join(filter(None, (criteria.get(key), *sorted(values))))
    return {name: value for name, value in criteria.items() if value}


def name_filter(choice: ExportFilter, directory: Directory, now: datetime) -> dict[str, str]:
    """Return the parts of a filter for readers, without its period."""
    named = {
        k: v.replace(",", ", ") for k, v in record_filter(choice).items() if k in FILTER_LABELS
    }
    for key in named.keys() & {"offices", "sender", "address"}:
        codes = named[key].split(", ")
        names = (identify_office(directory, code, now)[1] or "–" for code in codes)
        named[key] = ", ".join(map("{} ({})".format, names, codes))
    if "document" in named:
        named["document"] = record_filter(choice)["document"]
    if branch := choice.branch:
        named["branch"] = f"{branch.name} ({branch.code}) {branch.as_of}".strip()
    return named


def describe_filter(parts: Mapping[str, str]) -> BilingualText:
    """Return the parts of a filter as one line in each language."""
    labels = [(FILTER_LABELS.get(key, untranslated(key)), v) for key, v in parts.items()]
    return translated(
        lambda lang: "; ".join(f"{label.in_language(lang)}: {value}" for label, value in labels)
    )

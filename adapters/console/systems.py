"""The console pages of eOffice systems, with their status, backlog and credentials."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from adapters.console.admin.credentials import SCOPE_LABELS
from adapters.console.admin.links import list_links
from adapters.console.admin.system_access import (
    list_managed_systems,
    list_visible_systems,
    require_visible_system,
)
from adapters.console.admin.systems import SERVER_STEPS
from adapters.console.connections import load_visible_connections
from adapters.console.labels import get_label
from adapters.console.naming import OfficeLabel, get_current_directory, make_system_name_lookup
from adapters.console.paging import read_search, select_page, sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse, redirect
from axis.bilingual import BilingualText, localize
from axis.directory.reach import SystemReachability
from axis.services.systems import credentials
from axis.services.systems.registry import SystemStatus, list_failing_systems, list_systems
from axis.trust.access.values import DEFAULT_SCOPES, AccessScope, CredentialValidity

#: Maximum number of expired and revoked credentials on a system's page. The newest are shown.
_MAX_ENDED_CREDENTIALS: Final = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class CredentialRow:
    """A token, shared secret or client certificate, as a system's page shows it."""

    kind: BilingualText
    id: str
    scopes: frozenset[AccessScope]
    term: CredentialValidity
    note: str = ""
    revoke_url: str


def show_systems(visit: ConsoleRequest) -> ConsoleResponse:
    """List the eOffice systems, with failing and disconnected systems first."""
    found, failing = (
        load_visible_connections(visit),
        list_failing_systems(visit.installation.engine),
    )
    reach = {system_id: state.reach for system_id, state in found.systems.items()}
    system_ids = list(list_visible_systems(visit))
    if matches := read_search(visit):
        name_of = make_system_name_lookup(found.directory)
        system_ids = [key for key in system_ids if matches(key, name_of(key))]
    system_ids.sort(
        key=lambda key: (
            key not in failing,
            reach.get(key) is not SystemReachability.SILENT,
            -found.backlog[key].deliveries if key in found.backlog else 0,
            key,
        )
    )
    if visit.text("sort"):  # otherwise only one page's statuses are loaded
        statuses = sort_rows(
            visit,
            _list_statuses(visit, system_ids),
            lambda row: (
                row.system.name or row.system.system_id,
                f"{row.system.state} {row.system.connected} {reach.get(row.system.system_id)}",
                get_label(row.system.receives_by, visit.lang),
                *(row.offices, row.waiting, row.oldest and visit.now - row.oldest),
                row.called and row.called.at,
            ),
        )
        system_ids = [row.system.system_id for row in statuses]
    page = select_page(visit, system_ids)
    return render_page(
        visit,
        "systems.html",
        page=page,
        rows=_list_statuses(visit, page.rows),
        reach=reach,
        managed=list_managed_systems(visit),
    )


def show_system(visit: ConsoleRequest) -> ConsoleResponse:
    """Show a system. A province sees only its own part of a system that it shares."""
    system_id = require_visible_system(visit, visit.names["system_id"]).system_id
    if visit.may_open("/link") and system_id in (p.system_id for p in list_links(visit)):
        return redirect(visit.link("/link", system=system_id))
    (status,) = _list_statuses(visit, [system_id])
    connection = load_visible_connections(visit).systems.get(system_id)
    is_managed = system_id in list_managed_systems(visit)
    offices = sorted(
        OfficeLabel(office.code, office.name)
        for office in get_current_directory(visit).list_system_offices(system_id, visit.now)
        if visit.scope is None or office.office_id in visit.scope
    )
    return render_page(
        visit,
        "system.html",
        row=status,
        reach=connection.reach if connection else None,
        is_managed=is_managed,
        offices=select_page(visit, offices),
        credentials=_list_credentials(visit, system_id) if is_managed else [],
        used_at=credentials.list_credential_uses(visit.installation.engine, system_id),
        scope_labels=SCOPE_LABELS,
        server_steps=SERVER_STEPS,
    )


def _list_statuses(visit: ConsoleRequest, system_ids: Sequence[str]) -> list[SystemStatus]:
    return list_systems(
        visit.installation.engine,
        visit.now,
        directory=get_current_directory(visit),
        system_ids=system_ids,
        office_ids=visit.scope.office_ids if visit.scope else None,
    )


def _list_credentials(visit: ConsoleRequest, system_id: str) -> list[CredentialRow]:
    """Return the valid credentials and the latest ended ones, each newest first."""
    engine = visit.installation.engine
    rows = [
        CredentialRow(
            kind=localize("Access token"),
            id=token.id,
            scopes=token.scopes,
            term=token.term,
            note=token.note,
            revoke_url=visit.link("/admin/token/revoke", system_id=system_id, token_id=token.id),
        )
        for token in credentials.list_tokens(engine, system_id)
    ]
    rows += [
        CredentialRow(
            kind=localize("Shared secret"),
            id=secret.id,
            scopes=DEFAULT_SCOPES,
            term=secret.term,
            note=secret.note,
            revoke_url=visit.link("/admin/secret/revoke", system_id=system_id, secret_id=secret.id),
        )
        for secret in credentials.list_secrets(engine, system_id)
    ]
    rows += [
        CredentialRow(
            kind=localize("Client certificate"),
            id=client.sha256.hex()[:12],
            scopes=client.scopes,
            term=client.term,
            revoke_url=visit.link(
                "/admin/client-certificate/release", system_id=system_id, digest=client.sha256.hex()
            ),
        )
        for client in credentials.list_client_certificates(engine, system_id)
    ]
    rows.sort(key=lambda row: row.term.created_at, reverse=True)
    ended = [row for row in rows if not row.term.holds(visit.now)]
    return [row for row in rows if row.term.holds(visit.now)] + ended[:_MAX_ENDED_CREDENTIALS]

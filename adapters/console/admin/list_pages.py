"""Show the lists of accounts, groups, enrollments and blocked files."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from adapters.console.admin.accounts import ROLE_LABELS, list_visible_accounts
from adapters.console.admin.agents import load_agent_statuses
from adapters.console.admin.directory.groups import find_visible_groups
from adapters.console.admin.enrollments import ENROLLMENT_STATES
from adapters.console.admin.quarantine import BLOCKING_KINDS
from adapters.console.admin.system_access import list_visible_enrollments
from adapters.console.installer import find_installer
from adapters.console.labels import get_label
from adapters.console.naming import (
    get_current_directory,
    make_office_lookup_by_code,
    make_office_lookup_by_id,
)
from adapters.console.paging import read_search, select_page, sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.delivery.transport.causes import QUARANTINED_CAUSE
from axis.directory.values import from_micros
from axis.services.accounts.admin_actions import list_roles
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.accounts.signin_policy import get_lockout_end
from axis.services.attachments.inspection.quarantine import list_blocked_files
from axis.services.systems.enrollment import steps
from axis.services.systems.enrollment.request import compute_key_fingerprint
from axis.trust.roles import list_console_roles

if TYPE_CHECKING:
    from axis.store.console import AccountRecord
    from axis.store.enrollment import EnrollmentRecord


def show_accounts(request: ConsoleRequest) -> ConsoleResponse:
    """List the console accounts with their roles."""
    office_of = make_office_lookup_by_id(get_current_directory(request), request.now)

    def list_values(each: AccountRecord) -> tuple[object, ...]:
        kind = get_label(ConsoleAccountKind(each.kind), request.lang)
        return each.name, kind, each.office_id and office_of(each.office_id).name, each.created_at

    return render_page(
        request,
        "admin/accounts.html",
        accounts=sort_rows(request, list_visible_accounts(request), list_values),
        roles=list_roles(request.installation.engine),
        roles_of=list_console_roles,
        kinds=ConsoleAccountKind,
        lockout_end=get_lockout_end,
        role_labels=ROLE_LABELS,
        office_of=office_of,
    )


def show_groups(request: ConsoleRequest) -> ConsoleResponse:
    """List the latest definition of each group that the user may see."""
    rows = [
        (group, sum(m.included for m in members), sum(not m.included for m in members))
        for group, members in find_visible_groups(request).values()
    ]
    rows = sort_rows(
        request,
        rows,
        lambda r: (r[0].name or r[0].group_id, r[0].group_id, r[0].rule, *r[1:], r[0].start),
    )
    return render_page(request, "admin/groups.html", groups=rows, to_time=from_micros)


def show_enrollments(request: ConsoleRequest) -> ConsoleResponse:
    """List the enrollments, starting with those that wait for approval, and their agents."""
    office_of = make_office_lookup_by_code(get_current_directory(request), request.now)
    rows = [
        (item, steps.get_display_state(item, request.now))
        for item in list_visible_enrollments(request)
    ]
    if matches := read_search(request):
        rows = [(e, state) for e, state in rows if matches(*office_of(e.office_code), e.system_id)]
    installer = find_installer(request)
    enrolled = [item for item, state in rows if state == "collected"]
    agents = load_agent_statuses(request, enrolled, installer)
    if show := request.get_choice("show", ("agents", "silent", "outdated", "backup")):
        rows = [(e, state) for e, state in rows if e.id in agents and show in agents[e.id].filters]
        rows.sort(key=lambda row: agents[row[0].id].contact_at or row[0].created_at)
    rows.sort(key=lambda row: row[1] != "requested")

    def list_values(row: tuple[EnrollmentRecord, str]) -> tuple[object, ...]:
        item, state, agent = (
            row[0],
            request.say(ENROLLMENT_STATES[row[1]][1]),
            agents.get(row[0].id),
        )
        seen = agent and (agent.report.version, agent.contact_at, agent.report.backup_at)
        name = office_of(item.office_code).name
        return name, item.system_id, state, *(seen or [None] * 3), item.created_at

    return render_page(
        request,
        "admin/enrollments.html",
        page=select_page(request, sort_rows(request, rows, list_values)),
        states=ENROLLMENT_STATES,
        office_of=office_of,
        fingerprint=compute_key_fingerprint,
        installer=installer,
        agents=agents,
        counts=Counter(name for agent in agents.values() for name in agent.filters),
    )


def show_quarantine(request: ConsoleRequest) -> ConsoleResponse:
    """List the blocked files."""
    newest_first = reversed(list_blocked_files(request.installation.engine))
    return render_page(
        request,
        "admin/quarantine.html",
        blocks=sort_rows(request, newest_first, lambda b: (b.sha256, (b.who, b.at), b.why)),
        cause=QUARANTINED_CAUSE,
        may_act=request.person.kind in BLOCKING_KINDS,
    )

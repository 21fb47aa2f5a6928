"""Show and decide requests for a second person's approval, and list past actions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from adapters.console.admin.accounts import list_visible_accounts
from adapters.console.admin.actions import build_command, carry_out_approved, plan_requested_action
from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.forms import AdminForm
from adapters.console.command_texts import describe_arguments, get_command_title
from adapters.console.paging import sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.selection import get_resolver, resolve_fields
from adapters.web.response import ConsoleResponse, redirect
from axis.errors import AxisError
from axis.services.accounts.action_objects import add_missing_objects
from axis.services.accounts.action_search import find_admin_actions
from axis.services.accounts.admin_actions import (
    authorize_approver,
    decide_approval_request,
    list_recent_approval_requests,
)
from axis.services.accounts.os_account import has_os_account

if TYPE_CHECKING:
    from axis.store.administrators import AdminAction, ApprovalRequest

_ACTIONS_SHOWN: Final = 200


def list_visible_requests(request: ConsoleRequest) -> list[ApprovalRequest]:
    """Return the unexpired approval requests that have not been carried out."""
    recent = list_recent_approval_requests(request.installation.engine, request.now)
    if request.scope is None:
        return list(recent)
    since = {account.name: account.created_at for account in list_visible_accounts(request)}
    own = (item for item in recent if item.form is not None)  # the others come from the server
    return [item for item in own if item.who in since and item.at >= since[item.who]]


def show_approvals(forms: Sequence[AdminForm], request: ConsoleRequest) -> ConsoleResponse:
    """List the pending requests, and the user's own requests that have been decided."""
    shown = [
        (
            item,
            next(
                (f for f in forms if f.command == item.command and f.accepts(item.arguments)), None
            ),
        )
        for item in list_visible_requests(request)
        if item.approved is None or item.who == request.person.name
    ]
    request.log_access()  # arguments and reasons can name documents and people
    return render_page(request, "admin/approvals.html", requests=shown, describe=describe_arguments)


def handle_approval_decision(request: ConsoleRequest) -> ConsoleResponse:
    """Refuse another user's request, or approve it and carry it out if its input is stored."""
    request_id, why = request.get_path_uuid("request_id"), request.text("why", most=500)
    pending = next((item for item in list_visible_requests(request) if item.id == request_id), None)
    if pending is None or pending.approved is not None:
        raise AxisError("admin.request-unknown", request=str(request_id))
    is_approved = request.get_choice("decision", ("approve", "refuse")) == "approve"
    if not is_approved and not why:
        raise AxisError("console.field-required", field=request.say("Reason"))
    path = (pending.form or {}).get("path") if is_approved else None
    form = next((form for form in ADMIN_FORMS if form.path == path), None)
    decision = build_command(request, pending.command, {})
    authorize_approver(request.installation.engine, pending, decision)
    action = plan_requested_action(request, form, pending) if form else None
    decide_approval_request(
        request.installation.engine,
        request.installation.sealer,
        request_id,
        approved=is_approved,
        who=request.person.name,
        why=why or None,
        now=request.now,
        is_console=True,
    )
    if action is not None:
        carry_out_approved(action)
    done = "carried-out" if action else "approved" if is_approved else "refused"
    return redirect(request.link("/admin/approvals", done=done))


def show_actions(forms: Sequence[AdminForm], request: ConsoleRequest) -> ConsoleResponse:
    """List the selected administrative actions. A province sees those of its own accounts."""
    own = {a.name: a.created_at for a in list_visible_accounts(request)} if request.scope else None

    def is_own(action: AdminAction) -> bool:
        if own is None or action.who not in own or action.at < own[action.who]:
            return False
        # An account on the server may have the same name.
        return not has_os_account(action.who) if action.is_console is None else action.is_console

    resolver = get_resolver(request)
    actions = find_admin_actions(
        resolver,
        resolve_fields(request, resolver),
        who=resolver.find_accounts(request.texts("by"), among=own) or list(own or ()),
        limit=_ACTIONS_SHOWN + 1,
        is_visible=is_own if request.scope else None,
    )
    shown = sort_rows(
        request,
        add_missing_objects(request.installation.engine, actions[:_ACTIONS_SHOWN]),
        lambda a: (a.at, a.who, get_command_title(a.command, request.lang, a.arguments)),
    )
    request.log_access()
    return render_page(
        request,
        "admin/actions.html",
        actions=shown,
        describe=describe_arguments,
        is_cut=len(actions) > _ACTIONS_SHOWN,
    )

"""The checklist of a new installation. Each step is derived from the installation's real state."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from adapters.console.connections import find_own_office_ids
from adapters.console.naming import get_current_directory
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.directory.placement import group_active_offices
from axis.operations.alerts.recipients import list_latest_notifications, load_mail_settings
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.installation.alarms import find_check_result
from axis.services.installation.resources import get_console_url
from axis.services.peers.link_status import LinkStatus, find_used_directions, list_link_statuses
from axis.services.systems.credentials import list_secrets, list_tokens
from axis.services.systems.registry import find_calling_system


class ChecklistStep(NamedTuple):
    """A step with its state, which selects its text and its form in the template."""

    name: str
    state: str  #: ``done``, or what is missing
    detail: object = None

    @property
    def is_done(self) -> bool:
        """Whether the step is ticked off."""
        return self.state == "done"


def show_checklist(request: ConsoleRequest) -> ConsoleResponse:
    """Show the checklist."""
    links = list_link_statuses(request.installation.engine, request.now)
    address = get_console_url(request.installation.settings).removesuffix("/console")
    steps = load_checklist(request, links)
    return render_page(request, "checklist.html", steps=steps, address=address)


def load_checklist(request: ConsoleRequest, links: Sequence[LinkStatus]) -> list[ChecklistStep]:
    """Return the steps in their order. Only a province's axis has the link's steps."""
    own = find_own_office_ids(request)
    steps = [_check_keys(request), _check_backup(request), _check_alerts(request)]
    if own is None:
        has_offices = group_active_offices(get_current_directory(request), request.now)
        steps.append(ChecklistStep("offices", "done" if has_offices else "import"))
        return [*steps, _check_system(request, has_link=False)]
    is_sent, is_received = find_used_directions(request.installation.engine)
    test = "send" if not is_sent else "done" if is_received else "receive"
    return [
        *steps,
        _check_link(links),
        ChecklistStep("offices", "done" if own else "sync" if links else "import", len(own)),
        _check_system(request, has_link=bool(links)),
        ChecklistStep("test", test),
    ]


def _check_keys(request: ConsoleRequest) -> ChecklistStep:
    engine = request.installation.engine
    confirmed, changed = (
        list_admin_actions(engine, who=None, command=command, since=None, limit=1)
        for command in ("keys confirm", "notary rotate")
    )
    if not confirmed:
        return ChecklistStep("keys", "missing")
    is_outdated = changed and changed[0].at > confirmed[0].at
    return ChecklistStep("keys", "changed" if is_outdated else "done", confirmed[0])


def _check_backup(request: ConsoleRequest) -> ChecklistStep:
    """Use the scheduler's result, because a backup server that hangs must not block a page."""
    installation = request.installation
    if not installation.settings.backup.path:
        return ChecklistStep("backup", "missing")
    result = find_check_result(installation.engine, "backup")
    if result is None or result.verdict == "unknown" or result.facts.get("path") == "none":
        return ChecklistStep("backup", "unknown")
    return ChecklistStep("backup", "failing" if result.troubles else "done", result.at)


def _check_alerts(request: ConsoleRequest) -> ChecklistStep:
    engine, settings = request.installation.engine, request.installation.settings
    latest = list_latest_notifications(engine, settings)
    if reached := [m.target for m in latest.values() if m and m.sent_at]:
        # A webhook's address may be a secret.
        return ChecklistStep("alerts", "done", [t for t in reached if "://" not in t])
    if not latest:
        return ChecklistStep("alerts", "missing")
    failure = next((m.answer for m in latest.values() if m), None)
    is_from_console = load_mail_settings(engine, settings).alerts != settings.alerts
    return ChecklistStep("alerts", "failing" if is_from_console else "untested", failure)


def _check_link(links: Sequence[LinkStatus]) -> ChecklistStep:
    if not links:
        return ChecklistStep("link", "missing")
    first = next((link for link in links if link.peer.answered_at), links[0])
    state = "unanswered" if not first.peer.answered_at else "done"
    return ChecklistStep("link", state, first.peer)


def _check_system(request: ConsoleRequest, *, has_link: bool) -> ChecklistStep:
    """Return the next step for the local system that is closest to being connected."""
    engine, now = request.installation.engine, request.now
    directory = get_current_directory(request)
    local = [key for key in directory.get_systems() if not directory.is_peer(key)]
    serving = {group.system_id for group in group_active_offices(directory, now)}
    ready = [key for key in local if key in serving]
    if not ready:
        state = "missing" if not local else "move" if has_link else "assign"
        return ChecklistStep("system", state, local and local[0])
    if called := find_calling_system(engine, ready):
        return ChecklistStep("system", "done", called)
    holders = {each.system_id for each in list_tokens(engine, None) if each.term.holds(now)}
    holders |= {each.system_id for each in list_secrets(engine, None) if each.term.holds(now)}
    holder = next((key for key in ready if key in holders), "")
    return ChecklistStep("system", "waiting" if holder else "credential", holder or ready[0])

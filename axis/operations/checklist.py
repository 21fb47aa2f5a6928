"""The checklist of a new installation. Each step is derived from the installation's real state."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple

import sqlalchemy as sa

from axis.directory.placement import group_active_offices
from axis.directory.snapshot import Directory
from axis.operations.alerts.recipients import list_latest_notifications, load_mail_settings
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.installation.alarms import find_check_result
from axis.services.peers.link_status import LinkStatus, find_used_directions
from axis.settings import Settings
from axis.store.access import select_secrets, select_tokens
from axis.store.engine import read_transaction
from axis.store.systems import list_last_requests


class ChecklistStep(NamedTuple):
    """A step with its state, which selects its text and its form in the template."""

    name: str
    state: str  #: ``done``, or what is missing
    detail: object = None

    @property
    def is_done(self) -> bool:
        """Whether the step is ticked off."""
        return self.state == "done"


def load_checklist(
    engine: sa.Engine,
    settings: Settings,
    directory: Directory,
    own: frozenset[str] | None,
    links: Sequence[LinkStatus],
    *,
    now: datetime,
) -> list[ChecklistStep]:
    """Return the steps in their order. Only a province's axis, with ``own`` offices, has a link."""
    steps = [_check_keys(engine), _check_backup(engine, settings), _check_alerts(engine, settings)]
    system = _check_system(engine, directory, now, has_link=bool(links))
    if own is None:
        has_offices = group_active_offices(directory, now)
        return [*steps, ChecklistStep("offices", "done" if has_offices else "import"), system]
    is_sent, is_received = find_used_directions(engine)
    test = "send" if not is_sent else "done" if is_received else "receive"
    return [
        *steps,
        _check_link(links),
        ChecklistStep("offices", "done" if own else "sync" if links else "import", len(own)),
        system,
        ChecklistStep("test", test),
    ]


def _check_keys(engine: sa.Engine) -> ChecklistStep:
    confirmed, changed = (
        list_admin_actions(engine, who=None, command=command, since=None, limit=1)
        for command in ("keys confirm", "notary rotate")
    )
    if not confirmed:
        return ChecklistStep("keys", "missing")
    is_outdated = changed and changed[0].at > confirmed[0].at
    return ChecklistStep("keys", "changed" if is_outdated else "done", confirmed[0])


def _check_backup(engine: sa.Engine, settings: Settings) -> ChecklistStep:
    """Use the scheduler's result, because a backup server that hangs must not block a page."""
    if not settings.backup.path:
        return ChecklistStep("backup", "missing")
    result = find_check_result(engine, "backup")
    if result is None or result.verdict == "unknown" or result.facts.get("path") == "none":
        return ChecklistStep("backup", "unknown")
    return ChecklistStep("backup", "failing" if result.troubles else "done", result.at)


def _check_alerts(engine: sa.Engine, settings: Settings) -> ChecklistStep:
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


def _check_system(
    engine: sa.Engine, directory: Directory, now: datetime, *, has_link: bool
) -> ChecklistStep:
    """Return the next step for the local system that is closest to being connected."""
    local = [key for key in directory.get_systems() if not directory.is_peer(key)]
    serving = {group.system_id for group in group_active_offices(directory, now)}
    ready = [key for key in local if key in serving]
    if not ready:
        state = "missing" if not local else "move" if has_link else "assign"
        return ChecklistStep("system", state, local and local[0])
    with read_transaction(engine) as connection:
        calls = list_last_requests(connection)
        if called := next((key for key in ready if key in calls), None):
            return ChecklistStep("system", "done", called)
        holders = {each.system_id for each in select_tokens(connection) if each.term.holds(now)}
        holders |= {each.system_id for each in select_secrets(connection) if each.term.holds(now)}
    holder = next((key for key in ready if key in holders), "")
    return ChecklistStep("system", "waiting" if holder else "credential", holder or ready[0])

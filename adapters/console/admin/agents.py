"""Match enrollments with the latest reports of their agents."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from typing import TYPE_CHECKING, NamedTuple

from adapters.console.installer import AgentInstaller
from adapters.console.request import ConsoleRequest
from axis import __version__
from axis.directory.agents import AGENT_VERSION_PATTERN, AgentReport, list_agent_problems
from axis.services.systems.calls import list_agent_reports

if TYPE_CHECKING:
    from axis.store.enrollment import EnrollmentRecord


class AgentStatus(NamedTuple):
    """An agent's last contact and report, and the names of the list filters that include it."""

    contact_at: datetime | None
    report: AgentReport
    filters: list[str]


def load_agent_statuses(
    request: ConsoleRequest, enrolled: Iterable[EnrollmentRecord], installer: AgentInstaller | None
) -> dict[str, AgentStatus]:
    """Return the status of each system's agent, keyed by the ID of its enrollment.

    After a change of key or computer, only the enrollment with the latest contact is in use.
    """
    reports = list_agent_reports(request.installation.engine)
    named = AGENT_VERSION_PATTERN.search(installer.path.name) if installer else None
    latest = named[0] if named else __version__

    def get_contact(item: EnrollmentRecord) -> tuple[datetime | None, AgentReport]:
        # After a renewal, the former token is the last one that was used.
        keys = [(item.system_id, token or "") for token in (item.token_id, item.former_token_id)]
        return next((reports[key] for key in keys if key in reports), (None, AgentReport()))

    oldest_first = sorted(enrolled, key=lambda item: get_contact(item)[0] or item.created_at)
    statuses = {}
    for item in {item.system_id: item for item in oldest_first}.values():
        at, report = get_contact(item)
        problems = list_agent_problems(at, report, latest=latest, now=request.now)
        statuses[item.id] = AgentStatus(at, report, ["agents", *problems])
    return statuses

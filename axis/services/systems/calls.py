"""Record the time and API of each system's last request, to detect silent systems.

The APIs buffer a few seconds of requests and record them together, so that a request itself writes
nothing.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

import sqlalchemy as sa

from axis.directory.agents import AgentReport
from axis.directory.reach import LastSystemActivity
from axis.store.access import save_credential_uses, select_agent_reports
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.systems import save_last_requests

__all__ = ["DatabaseUnavailableError", "list_agent_reports", "record_last_requests"]


def record_last_requests(
    engine: sa.Engine,
    calls: Mapping[str, LastSystemActivity],
    credential_uses: Mapping[tuple[str, str], datetime] | None = None,
    reports: Mapping[tuple[str, str], AgentReport] | None = None,
) -> None:
    """Record each system's latest API request, unless a newer one is already stored.

    Args:
        engine: the database.
        calls: the last request of each system, by system id.
        credential_uses: the last use of each credential, by system id and credential id.
        reports: what agents have reported with those credentials.

    Raises:
        DatabaseUnavailableError: the outcome is unknown; the call is safe to repeat.
    """
    with transaction(engine) as connection:
        save_last_requests(connection, calls)
        save_credential_uses(connection, credential_uses or {}, reports)


def list_agent_reports(engine: sa.Engine) -> Mapping[tuple[str, str], tuple[datetime, AgentReport]]:
    """Return the last use and report of all credentials, by system id and credential id."""
    with transaction(engine) as connection:
        return select_agent_reports(connection)

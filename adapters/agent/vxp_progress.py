"""Fetch and cache the recipient states of sent packages for the agent's VXP API.

While the axis is unreachable, the last known states are used.
"""

from __future__ import annotations

import time
from typing import Final

from msgspec.structs import replace

from adapters.agent.context import AgentContext
from adapters.agent.spool import SendJob
from adapters.agent.tracking import find_accepted_package, list_recipient_states
from axis.delivery.transport.states import FINAL_STATES
from axis.errors import AxisError, FaultCategory

#: Maximum number of packages queried for one list, and the pause (s) after an outage.
MAX_QUERIES_PER_LIST: Final = 20
OUTAGE_PAUSE_S: Final = 30.0
#: Factor by which packages with only final states are queried less often.
FINAL_STATE_POLL_FACTOR: Final = 60


class RecipientStateCache:
    """A cache of the delivery states that the server reports for each recipient.

    The cache is stored in the spool.
    """

    def __init__(self, agent: AgentContext, *, ask_s: float) -> None:
        self._agent = agent
        self._ask_s = ask_s
        self._away_until = float("-inf")

    def refresh_jobs(self, jobs: list[SendJob]) -> list[SendJob]:
        """Return the send jobs with their recipient states refreshed where possible."""
        now = time.time()
        old = [job for job in jobs if self._is_stale(job, now)][:MAX_QUERIES_PER_LIST]
        if not old or time.monotonic() < self._away_until:
            return jobs
        fresh: dict[str, SendJob] = {}
        try:
            with (
                self._agent.open_spool() as spool,
                self._agent.create_client(spool, patience_s=2.0) as client,
            ):
                for job in old:
                    if (sent := find_accepted_package(client, job)) is None:
                        continue
                    recipients = list_recipient_states(sent)
                    with spool.transaction():  # the sending thread may have changed the job
                        found = spool.find(SendJob, job.id) or job
                        fresh[job.id] = replace(found, recipients=recipients, asked_at=now)
                        spool.put(fresh[job.id])
        except AxisError as error:
            if error.fault is FaultCategory.OUTAGE:
                self._away_until = time.monotonic() + OUTAGE_PAUSE_S
        return [fresh.get(job.id, job) for job in jobs]

    def _is_stale(self, job: SendJob, now: float) -> bool:
        if job.package_id is None or job.state != "done" or job.is_lost:
            return False
        ended = bool(job.recipients) and all(
            recipient["state"] in FINAL_STATES for recipient in job.recipients
        )
        return now - job.asked_at > self._ask_s * (FINAL_STATE_POLL_FACTOR if ended else 1)

"""A report scheduler with a settable clock."""

from __future__ import annotations

import sqlalchemy as sa

from axis.settings import Settings
from axis.workers.scheduler.reports import ReportScheduler
from tests.support.report_rows import at


class Working:
    """A clerk whose clock the test turns."""

    def __init__(self, engine: sa.Engine, configured: Settings) -> None:
        self.now = at("10 08:00")
        self.clerk = ReportScheduler(engine=engine, settings=configured, clock=lambda: self.now)

    def until_nothing_is_due(self, text: str) -> int:
        self.now = at(text)
        rounds = 0
        while self.clerk.run_round():
            rounds += 1
            assert rounds < 100
        return rounds

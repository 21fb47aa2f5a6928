"""Define the sizes and durations of the long-running scenarios."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioSizes:
    """The size parameters for the long-running test scenarios.

    The defaults are suitable for an ordinary run.
    """

    part_bytes: int = 16 * 1024 * 1024  #: size of a detached attachment
    recipients: int = 91  #: number of recipients of one document
    rush: int = 40  #: documents at once, while the system works
    backlog: int = 110  #: pending documents; the HTTP API lists 100 at a time
    away_s: float = 5.0  #: how long the axis cannot be reached


DEFAULT_SIZES: Final = ScenarioSizes()
LARGE_SIZES: Final = ScenarioSizes(
    part_bytes=300_000_000, recipients=5000, rush=300, backlog=500, away_s=30.0
)

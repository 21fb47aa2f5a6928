"""Summarise the health of the axis's own components, quickly enough for every page view.

The scheduler and the notary are looked up by their locks. The state of RabbitMQ and the relay
comes from the checks that the scheduler stores, because a page must not wait for the broker.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.settings import Settings
from axis.store.alarms import list_check_results
from axis.store.checks import select_notary_backlog
from axis.store.engine import transaction
from axis.store.lock import is_role_lock_held

#: A stored result is outdated after this many intervals between the scheduler's checks.
_MAX_MISSED_ROUNDS: Final = 3


class ComponentState(StrEnum):
    """The state of a component, from best to worst. The values are those of ``axis doctor``."""

    GOOD = "good"
    UNKNOWN = "unknown"
    WARNING = "warning"
    WRONG = "wrong"


@dataclass(frozen=True, slots=True, kw_only=True)
class AxisHealth:
    """The state of the relay, notary, scheduler, database, broker and ledger."""

    components: Mapping[str, ComponentState]
    signed_at: datetime | None  #: when the latest checkpoint was signed

    @property
    def is_relay_observed(self) -> bool:
        """Whether a running scheduler has recently checked the relay and the broker."""
        states = self.components
        is_known = ComponentState.UNKNOWN not in (states["relay"], states["broker"])
        return is_known and states["scheduler"] is ComponentState.GOOD


def load_axis_health(engine: sa.Engine, settings: Settings, *, now: datetime) -> AxisHealth:
    """Return the state of each component.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    oldest = now - timedelta(seconds=_MAX_MISSED_ROUNDS * settings.alerts.every_s)
    with transaction(engine) as connection:
        unsigned = select_notary_backlog(connection)
        verdicts = {
            result.name: ComponentState("good" if result.verdict == "remark" else result.verdict)
            for result in list_check_results(connection)
            if result.at >= oldest
        }

    def combine(*checks: str, absent: ComponentState = ComponentState.UNKNOWN) -> ComponentState:
        states = (verdicts.get(check, absent) for check in checks)
        return max(states, key=list(ComponentState).index)

    def probe(role: str) -> ComponentState:
        return ComponentState.GOOD if is_role_lock_held(engine, role) else ComponentState.WRONG

    good, longest = ComponentState.GOOD, timedelta(seconds=settings.doctor.notary_s)
    is_late = unsigned.oldest is not None and now - unsigned.oldest > longest
    components = {
        "relay": combine("consumers", "packages"),
        "notary": probe("notary"),
        "scheduler": probe("clock"),
        "database": combine("database", absent=good),  # it has just answered
        "broker": combine("broker", "broker-alarms", "queues"),
        "ledger": ComponentState.WRONG if is_late else combine("witnesses", absent=good),
    }
    for name in ("relay", "broker"):  # they may have stopped together with their observer
        if components["scheduler"] is not good and components[name] is good:
            components[name] = ComponentState.UNKNOWN
    return AxisHealth(components=components, signed_at=unsigned.signed_at)

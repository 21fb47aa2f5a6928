"""Check that a benchmark lost nothing, kept the machine busy and committed durably."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from axis.store.engine import (
    UNSAFE_SETTING_VALUES,
    open_engine,
    select_durability_settings,
    transaction,
)

#: A machine with a larger idle share was not under load.
MAX_IDLE_SHARE: Final = 0.25
#: The load of shorter runs is not checked, since processes are still starting.
MIN_DURATION_S: Final = 2.0
_FAILURE_COUNTERS: Final = ("lost", "duplicated", "refused")


def find_result_problems(results: Mapping[str, Any], *, demands_load: bool) -> list[str]:
    """Return the reasons why benchmark results are invalid, or an empty list.

    Args:
        results: results of a run.
        demands_load: whether the run was meant to keep all cores busy.
    """
    wrong = [f"{name}: {results[name]}" for name in _FAILURE_COUNTERS if results.get(name)]
    busy, seconds = results.get("busy_share"), results.get("seconds", 0.0)
    if (
        demands_load
        and busy is not None
        and seconds >= MIN_DURATION_S
        and busy < 1 - MAX_IDLE_SHARE
    ):
        idle = round(100 * (1 - busy))
        wrong.append(f"the machine was not under full load; it was idle {idle}% of the time")
    return wrong


def find_unsafe_settings(database_url: str) -> list[str]:
    """Return the PostgreSQL settings that could cause a committed transaction to be lost.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    engine = open_engine(database_url)
    try:
        with transaction(engine) as connection:
            return [
                f"unsafe PostgreSQL setting: {name} = {value} can lose committed transactions"
                for name, value in select_durability_settings(connection).items()
                if value in UNSAFE_SETTING_VALUES.get(name, ())
            ]
    finally:
        engine.dispose()

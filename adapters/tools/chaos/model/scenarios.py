"""Load the scenarios of ``scenarios.toml``, whose events the model tries in every order."""

from __future__ import annotations

import tomllib
from collections.abc import Iterable
from importlib.resources import files
from typing import Final

from adapters.tools.chaos.model.permutations import ModelScenario


def _build_scenario(
    name: str, *, events: Iterable[str], start: Iterable[str] = (), has_clock_fault: bool = False
) -> ModelScenario:
    return ModelScenario(
        name=name, events=tuple(events), start=tuple(start), has_clock_fault=has_clock_fault
    )


_TABLES: Final = tomllib.loads((files(__package__) / "scenarios.toml").read_text(encoding="utf-8"))

SCENARIOS: Final = {name: _build_scenario(name, **table) for name, table in _TABLES.items()}

"""The type of the model's events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from adapters.tools.chaos.model.world import ModelSimulation


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelEvent:
    """A simulated event, with its precondition and its effect."""

    name: str
    do: Callable[[ModelSimulation], object]
    is_possible: Callable[[ModelSimulation], bool] = lambda _world: True
    can_fail: bool = True  #: whether faults may be injected
    notifies_webhooks: bool = False  #: afterwards, the endpoint knows of every pending delivery

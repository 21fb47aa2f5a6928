"""The types for events of the model and their effects."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from uuid import UUID

from adapters.tools.chaos.model.world import ModelSimulation


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedSystemRequest:
    """A system's request that the simulated installation refused."""

    axis: str
    delivery_id: UUID
    step: str
    code: str


@dataclass(frozen=True, slots=True, kw_only=True)
class EventEffects:
    """The effects of a simulated event that are not recorded in the database."""

    judged: tuple[UUID, ...] = ()  #: packages that the relay of the ministry's axis processed
    sent_again: UUID | None = None  #: the package that its sender submitted once more
    refused: tuple[RefusedSystemRequest, ...] = ()
    by_system: bool = False  #: a receiving system refused a delivery
    by_operator: bool = False  #: an operator acted on deliveries
    clock_worked: bool = False  #: the scheduler did everything that was due
    pushed: bool = False  #: the webhook endpoints accepted all notices that were due
    link_worked: bool = False  #: the link ran, and the other axis answered


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelEvent:
    """A simulated event, defined by a precondition and an action."""

    name: str
    do: Callable[[ModelSimulation], EventEffects]
    is_possible: Callable[[ModelSimulation], bool] = lambda _world: True
    cut_short: EventEffects = (
        EventEffects()
    )  #: effects that are assumed even if a fault interrupted it
    can_fail: bool = True  #: whether faults may be injected

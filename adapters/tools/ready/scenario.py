"""Define a scenario as a sequence of steps that are run against the vendor's system."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.practice import Api
from adapters.tools.ready.steps import Step
from adapters.tools.ready.words import Words

#: The APIs whose requests can be interrupted individually.
BY_HTTP: Final = frozenset({Api.HTTP, Api.VXP, Api.WEBHOOK})


@dataclass(frozen=True, slots=True, kw_only=True)
class Situation:
    """A test scenario that models an everyday exchange with the vendor's system."""

    name: str
    title: Words
    steps: Sequence[Step]
    hint: Words  #: a common pitfall, shown when the scenario fails
    apis: Collection[Api] = frozenset(Api)  #: the APIs to which the scenario applies

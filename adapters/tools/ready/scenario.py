"""What a situation is: steps that are played with the vendor's system."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.practice import Api
from adapters.tools.ready.steps import Step
from adapters.tools.ready.words import Words

#: The APIs whose calls can be interrupted one by one.
BY_HTTP: Final = frozenset({Api.HTTP, Api.VXP, Api.WEBHOOK})


@dataclass(frozen=True, slots=True, kw_only=True)
class Situation:
    """Something that happens on an ordinary day."""

    name: str
    title: Words
    steps: Sequence[Step]
    hint: Words  #: what is easily missed, shown with a fault
    apis: Collection[Api] = frozenset(Api)  #: by which it can happen

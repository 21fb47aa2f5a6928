"""Run random long histories, and reduce each one that breaks an invariant to a minimal one."""

from __future__ import annotations

import random
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.search.explore import Counterexample, replay_history
from adapters.tools.chaos.search.histories import History
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.oracle import BrokenInvariantError
from adapters.tools.chaos.search.scene import ImpossibleEventError
from axis.errors import AxisError

#: Most events of an office need a package that it has taken, so taking is more likely.
_FREQUENT_EVENTS: Final = ("A takes",) * 4


def walk_history(events: Sequence[str], length: int, seed: int) -> Counterexample | None:
    """Run one random history, and return a minimal part of it that breaks the same invariant."""
    chosen, history = _walk(events, length, seed)
    found = replay_history(chosen) if history is None or replay_history([], history) else None
    if found is None:
        return None

    def fails_alike(history: Sequence[str]) -> bool:
        other = replay_history(history)
        return other is not None and other[:2] == found[:2]

    return replay_history(shrink_sequence(found.history, fails_alike))


def choose_history(events: Sequence[str], length: int, seed: int) -> list[str]:
    """Return random events, each of which is possible after the previous ones.

    The history ends early if an event breaks an invariant, or if no event is possible.
    """
    return _walk(events, length, seed)[0]


def _walk(events: Sequence[str], length: int, seed: int) -> tuple[list[str], History | None]:
    """Return random events, and their result unless the last one breaks an invariant."""
    chance = random.Random(seed)  # noqa: S311  the seed must reproduce the history
    history, chosen, choices = History(MemoryAxis()), list[str](), [*events, *_FREQUENT_EVENTS]
    for _ in range(length):
        chance.shuffle(choices)
        for event in choices:
            following = history.fork()
            try:
                with suppress(ImpossibleEventError):
                    if following.apply(event):
                        break
            except (BrokenInvariantError, AxisError):
                return [*chosen, event], None
        else:
            break
        history = following
        chosen.append(event)
    return chosen, history

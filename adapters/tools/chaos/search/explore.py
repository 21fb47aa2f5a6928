"""Try every history up to a depth, and collect the shortest ones that break an invariant."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Final, NamedTuple

from adapters.tools.chaos.search.histories import EVENTS, History
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.oracle import BrokenInvariantError
from adapters.tools.chaos.search.papers import LETTER, PAPERS
from adapters.tools.chaos.search.scene import ImpossibleEventError
from axis.delivery.invariant_names import DeliveryInvariant
from axis.errors import AxisError

#: The events that only systems with one DocumentId for a letter and its changes cause.
_NAMESAKE_EVENTS: Final = (
    *(name for name, paper in PAPERS.items() if paper.to),
    *("group letter", "A gives it back", "A keeps it", "delay take back A", "delay correct for A"),
)

#: The sets of events that can be searched. The smaller ones allow a greater depth.
EVENT_SETS: Final[Mapping[str, Sequence[str]]] = {
    "all": [n for n in EVENTS if n.removeprefix("resend ") not in _NAMESAKE_EVENTS and n != LETTER],
    "traffic": (
        *_NAMESAKE_EVENTS,
        *("take back A", "replace", "resend letter", "resend take back A", "resend correct for A"),
        *("A takes", "B takes", "C takes", "A fetches", "A refuses"),
        *("A returns", "A registers", "A finishes", "A agrees"),
        *("park", "expire", "new vendor", "merge A into C", "revoke"),
    ),
    "recalls": (
        *("recall A", "take back A", "remove A", "add A", "resend letter", "resend recall A"),
        *("A takes", "B takes", "A agrees", "A declines"),
    ),
    "versions": (
        *("revise", "extend", "recall revision", "regenerate", "resend letter", "resend revise"),
        *("A takes", "A refuses", "A agrees", "recall A", "purge revise"),
    ),
    "routes": (
        *("merge A into B", "revoke", "new vendor", "park", "release", "extend", "recall A"),
        *("A takes", "A fetches", "A agrees", "add A"),
    ),
}

_Node = tuple[tuple[str, ...], History]


class Counterexample(NamedTuple):
    """A history that breaks an invariant."""

    promise: str
    what: str
    history: tuple[str, ...]


@dataclass
class SearchResult:
    """The number of distinct states, and the counterexamples that contain no shorter one."""

    states: int = 0
    counterexamples: list[Counterexample] = field(default_factory=list)

    def add(self, found: Counterexample) -> None:
        """Keep a counterexample, unless a known one has the same symptom and only its events."""
        if not any(
            known[:2] == found[:2] and not Counter(known.history) - Counter(found.history)
            for known in self.counterexamples
        ):
            self.counterexamples.append(found)


def explore_histories(
    events: Sequence[str],
    depth: int,
    *,
    observe: Callable[[History], None] = lambda _history: None,
    report: Callable[[int, SearchResult], None] = lambda _depth, _result: None,
) -> SearchResult:
    """Search breadth first. Each new state is also run to its end, and judged there.

    Args:
        events: names in :data:`EVENTS`.
        depth: the number of events after the letter.
        observe: called with each new state, and again when it has come to rest.
        report: called after each level.
    """
    result, seen = SearchResult(), set[bytes]()
    frontier: list[_Node] = [((), History(MemoryAxis()))]
    for level in range(1, depth + 1):
        following = _expand(frontier, events, seen, result, observe)
        frontier = [node for node in following if level < depth]
        result.states = len(seen)
        report(level, result)
    return result


def _expand(
    frontier: Iterable[_Node],
    events: Sequence[str],
    seen: set[bytes],
    result: SearchResult,
    observe: Callable[[History], None],
) -> Iterator[_Node]:
    """Yield the new states that follow from one more event, and that break no invariant."""
    for (past, before), event in product(frontier, events):
        history, after = (*past, event), before.fork()
        try:
            if not after.apply(event) or (key := after.compute_key()) in seen:
                continue
            seen.add(key)
            observe(after)
            (ended := after.fork()).finish()
            observe(ended)
        except ImpossibleEventError:
            continue
        except (BrokenInvariantError, AxisError) as error:
            result.add(_describe(error, history))
        else:
            yield history, after


def replay_history(events: Iterable[str], history: History | None = None) -> Counterexample | None:
    """Run one history to its end, and return how it breaks an invariant, if it does.

    Events that are impossible at their place are skipped.
    """
    history, done = history or History(MemoryAxis()), list[str]()
    try:
        for event in events:
            done.append(event)
            if not history.apply(event):
                done.pop()
        history.finish()
    except ImpossibleEventError:
        return None
    except (BrokenInvariantError, AxisError) as error:
        return _describe(error, tuple(done))
    return None


def _describe(error: BrokenInvariantError | AxisError, history: tuple[str, ...]) -> Counterexample:
    if isinstance(error, AxisError):
        return Counterexample(DeliveryInvariant.REST, f"an event fails with {error.code}", history)
    return Counterexample(error.invariant, error.what, history)

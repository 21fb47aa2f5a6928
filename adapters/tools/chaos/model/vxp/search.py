"""Try every short history of one letter to two offices across the VXP link.

The link's own code runs in each step, under each behaviour of the simulated national axis.
"""

from __future__ import annotations

import logging
import multiprocessing
from collections.abc import Collection, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from copy import copy
from functools import partial
from itertools import islice, product
from typing import Final

from adapters.tools.chaos.model.vxp.cache import CachingProvince
from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.national import BEHAVIOURS
from adapters.tools.chaos.model.vxp.province import (
    AGENCY,
    COMMUNE,
    DEPARTMENT,
    MINISTRY,
    OFFICE_LABELS,
    WARD,
    open_province,
)
from adapters.tools.chaos.model.vxp.walks import (
    FORGET_AGENCY,
    LinkStep,
    apply_steps,
    build_fetch_step,
    build_letter_step,
    build_link_step,
    build_move_step,
    build_scheduler_step,
    build_switch_step,
    finish_history,
)
from adapters.tools.chaos.search.explore import Counterexample, SearchResult

_LETTER: Final = "letter 2"
_RECALL: Final = "recall 4"


def _build_moves(code: str) -> tuple[LinkStep, LinkStep]:
    """Return both halves of a move. The scheduler follows an assignment at once."""
    assign, schedule = build_move_step(code, is_registration=False), build_scheduler_step()
    return (
        LinkStep(assign.text, lambda history: (assign.do(history), schedule.do(history))),
        build_move_step(code, is_registration=True),
    )


def _may_change(history: OfficeHistory, name: str) -> bool:
    """Return whether a change can be sent. The national axis's clock stands still in the search."""
    is_outside = history.packages[_LETTER].sender not in history.province.assigned
    is_misdated = is_outside and bool(history.local)
    return history.packages.keys().isdisjoint({name, _RECALL}) and not is_misdated


def _build_recall(*codes: str) -> LinkStep:
    return LinkStep(
        f"the letter is recalled from {' and '.join(map(OFFICE_LABELS.__getitem__, codes))}",
        lambda h: h.recall(_RECALL, _LETTER, codes) if _may_change(h, _RECALL) else None,
    )


def _build_update(name: str, *added: str) -> LinkStep:
    def do(history: OfficeHistory) -> None:
        if _may_change(history, name):
            history.update(name, _LETTER, added)

    return LinkStep(f"{name} follows{' and adds an office' * len(added)}", do)


def _join_steps(*steps: LinkStep) -> LinkStep:
    return LinkStep("; ".join(map(str, steps)), lambda history: [s.do(history) for s in steps])


_UPLOADS: Final = (
    *(build_link_step("sends", ("sendEdoc", is_executed)) for is_executed in (False, True)),
    build_link_step("polls"),
)
_MOVES_AND_DOWNLOADS: Final = (
    *map(build_link_step, ("sends", "receives")),
    *(build_link_step("receives", ("updateStatus", is_executed)) for is_executed in (False, True)),
    *_build_moves(WARD),
    *_build_moves(COMMUNE),
    *map(build_fetch_step, (WARD, COMMUNE)),
)

#: Each scene has a letter, and the events that can follow it.
LINK_SCENES: Final[Mapping[str, Sequence[LinkStep]]] = {
    "incoming": (
        build_letter_step(_LETTER, MINISTRY, [WARD, COMMUNE]),
        *_MOVES_AND_DOWNLOADS,
        _build_recall(WARD, COMMUNE),
        build_link_step("receives", ("downloadEdoc getEdoc", False)),
        build_link_step("receives", is_lost=True),
        LinkStep("the ward's system refuses", lambda history: history.decline(WARD)),
        LinkStep("the operator retries", lambda h: h.province.perform(h.province.retry_held)),
        LinkStep("the operator reports a failure", OfficeHistory.refuse_held),
    ),
    "outgoing": (
        build_letter_step(_LETTER, DEPARTMENT, [WARD, COMMUNE]),
        *_MOVES_AND_DOWNLOADS,
        *_UPLOADS,
        _build_recall(WARD, COMMUNE),
    ),
    "updated": (
        build_letter_step(_LETTER, DEPARTMENT, [MINISTRY]),
        build_link_step("sends"),
        *_UPLOADS,
        _build_update("update 6", AGENCY),
        _build_recall(MINISTRY),
        build_fetch_step(MINISTRY),
        LinkStep(
            "the ministry answers",
            lambda h: None if h.reported else h.report("status 8", MINISTRY, _LETTER),
        ),
        build_link_step("receives"),
    ),
    "added": (
        build_letter_step(_LETTER, MINISTRY, [WARD]),
        *map(build_link_step, ("sends", "receives")),
        *_build_moves(WARD),
        *_build_moves(COMMUNE),
        _build_update("update 6"),
        _build_update("update 8", COMMUNE),
        build_fetch_step(WARD),
    ),
    "moving sender": (
        build_letter_step(_LETTER, COMMUNE, [DEPARTMENT, WARD]),
        build_link_step("receives"),
        *_build_moves(COMMUNE),
        *map(_build_update, ("update 6", "update 8")),
        _build_recall(DEPARTMENT, WARD),
        build_fetch_step(WARD),
    ),
    "recalled": (
        _join_steps(
            build_letter_step(_LETTER, DEPARTMENT, [WARD, COMMUNE]),
            build_link_step("sends", ("sendEdoc", True)),
            build_fetch_step(COMMUNE),
            _build_recall(WARD, COMMUNE),
        ),
        *(build_move_step(COMMUNE, is_registration=half) for half in (False, True)),
        LinkStep(
            "update 6 follows",
            lambda h: None if "update 6" in h.packages else h.update("update 6", _LETTER, ()),
        ),
        build_link_step("sends"),
        build_scheduler_step(),
        build_fetch_step(COMMUNE),
    ),
    "refused": (
        build_letter_step(_LETTER, WARD, [MINISTRY, AGENCY]),
        build_link_step("sends"),
        *_UPLOADS,
        *_build_moves(WARD),
        _build_recall(AGENCY),
        FORGET_AGENCY,
        LinkStep("the agency is dissolved", lambda h: None if h.dissolved else h.dissolve(AGENCY)),
    ),
}


class _Snapshot:
    """The province, the national axis and the offices' records after some events."""

    def __init__(
        self, province: CachingProvince, history: OfficeHistory, past: tuple[str, ...]
    ) -> None:
        self.past, self._province, self._history = past, province, history
        self._state, self._assigned, self._nation = (
            province.state,
            province.assigned,
            province.nation,
        )

    def restore(self, *, is_settling: bool = False) -> OfficeHistory:
        """Return a history that continues from here, and leaves this snapshot as it is."""
        province = self._province
        province.state, province.assigned = self._state, self._assigned
        province.nation, province.is_settling = copy(self._nation), is_settling
        province.nation.copies = {key: copy(each) for key, each in self._nation.copies.items()}
        records = {k: v.copy() for k, v in vars(self._history).items() if k != "province"}
        return OfficeHistory(province, **records)


def _compute_key(province: CachingProvince, history: OfficeHistory) -> object:
    nation, sets = province.nation, (v for v in vars(history).values() if isinstance(v, set))
    return (
        province.state,
        nation.behaviour,
        tuple(history.packages),
        tuple(
            (each.sent_id, each.subject, each.to, each.status, each.is_reported)
            for each in nation.copies.values()
        ),
        repr(
            [
                sorted(s)
                for s in (nation.client_offices, nation.unknown, history.received.items(), *sets)
            ]
        ),
    )


def explore_link(depth: int) -> SearchResult:
    """Search all scenes, each in a process of its own."""
    context, quiet = multiprocessing.get_context("spawn"), logging.disable
    with ProcessPoolExecutor(len(LINK_SCENES), context, initializer=quiet) as pool:
        results = list(pool.map(partial(_explore_named_scene, depth), LINK_SCENES))
    found = [each for result in results for each in result.counterexamples]
    return SearchResult(sum(result.states for result in results), found)


def _explore_named_scene(depth: int, name: str) -> SearchResult:
    return explore_scene(LINK_SCENES[name], depth)


def explore_scene(
    scene: Sequence[LinkStep], depth: int, behaviours: Collection[str] = BEHAVIOURS
) -> SearchResult:
    """Search breadth first. Each new state is also run to its end, and judged there."""
    result = SearchResult()
    with open_province(CachingProvince) as province, province.begin_history():
        assert isinstance(province, CachingProvince)  # noqa: S101
        *_, result.states = islice(_search_scene(province, scene, behaviours, result), depth + 1)
    return result


def _search_scene(
    province: CachingProvince,
    scene: Sequence[LinkStep],
    behaviours: Collection[str],
    result: SearchResult,
) -> Iterator[int]:
    """Yield the number of states after each level, beginning with the letter."""
    seen, judged = set[object](), set[object]()

    def visit(before: _Snapshot, *steps: LinkStep) -> _Snapshot | None:
        """Return the state after some events, if it is new and keeps the invariants."""
        broken = apply_steps(history := before.restore(), steps)
        if not broken and (key := _compute_key(province, history)) in seen:
            return None
        after = _Snapshot(province, history, (*before.past, *map(str, steps)))
        ending, passed = after.restore(is_settling=True), []

        def is_judged(quiet: int) -> bool:
            passed.append((_compute_key(province, ending), quiet))
            return passed[-1] in judged

        if not broken:
            seen.add(key)
            broken = finish_history(ending, is_judged)
        for violation in broken[:1]:
            result.add(Counterexample(violation.promise, violation.what, after.past))
            return None
        judged.update(passed)
        return after

    start, (letter, *events) = _Snapshot(province, OfficeHistory(province), ()), scene
    found = [visit(start, build_switch_step(name), letter) for name in behaviours]
    while True:
        yield len(seen)
        found = [visit(before, step) for before, step in product(filter(None, found), events)]

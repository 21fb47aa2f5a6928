"""Run random sequences of letters, moves and faults over the VXP link."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from typing import Final

from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.invariants import NO_CRASH_INVARIANT, ModelViolation
from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.national import BEHAVIOURS
from adapters.tools.chaos.model.vxp.oracle import check_link_promises
from adapters.tools.chaos.model.vxp.province import (
    AGENCY,
    COMMUNE,
    LOCAL_SYSTEMS,
    OFFICE_LABELS,
    WARD,
    LinkFault,
    SimulatedProvince,
)

#: The behaviours that a sequence combines. The others are variants of these, or have no effect.
_RANDOM_BEHAVIOURS: Final = (
    *("keeps-bytes", "obeys-to", "shares-ids", "skips-unknown", "lists-confirmed"),
    *("no-sent-list", "no-reopening", "checks-owner", "refuses-400"),
)
_OPERATIONS: Final = {
    "sends": ("sendEdoc", "sendEdoc", "getSentEdocList"),
    "receives": ("updateStatus", "updateStatus", "downloadEdoc"),
    "polls": ("getSentEdocList",),
}
_PROCESS_FAULTS: Final = (ModelFaultKind.DIES, ModelFaultKind.AWAY, ModelFaultKind.UNANSWERED)
_MAX_FAULT_STEP: Final = 30
_MAX_SETTLING_ROUNDS: Final = 20
_QUIET_ROUNDS: Final = 2


@dataclass(frozen=True, slots=True)
class LinkStep:
    """One event. It does nothing if the events that it depends on have been left out."""

    text: str
    do: Callable[[OfficeHistory], object]

    def __str__(self) -> str:
        return self.text


def build_switch_step(name: str) -> LinkStep:
    """Return an event that gives the national axis one of its ``BEHAVIOURS``."""

    def do(history: OfficeHistory) -> None:
        nation = history.province.nation
        nation.behaviour = replace(nation.behaviour, **BEHAVIOURS[name])

    return LinkStep(f"the national axis has the behaviour {name}", do)


def _forget_agency(history: OfficeHistory) -> None:
    history.province.nation.unknown = history.province.nation.unknown ^ {AGENCY}
    history.forgotten.add(AGENCY)


def _cut_link(history: OfficeHistory) -> None:
    history.province.is_link_down ^= True


FORGET_AGENCY: Final = LinkStep("the national axis forgets or remembers the agency", _forget_agency)
CUT_LINK: Final = LinkStep("the national axis goes down or comes back", _cut_link)


def build_move_step(code: str, *, is_registration: bool) -> LinkStep:
    """Return one half of a move, which reverses an office's registration or its assignment."""
    do = OfficeHistory.change_registration if is_registration else OfficeHistory.change_assignment
    half = "registration at the national axis" if is_registration else "assignment here"
    return LinkStep(f"the {half} of {OFFICE_LABELS[code]} changes", partial(do, office=code))


def build_link_step(direction: str, fault: LinkFault = None, *, is_lost: bool = False) -> LinkStep:
    """Return a round of the link, as :meth:`SimulatedProvince.run_link` runs it."""

    def do(history: OfficeHistory) -> None:
        history.province.perform(history.province.run_link, direction, fault, is_lost)

    text = "the queued packages are lost" if is_lost else str(fault or "")
    if isinstance(fault, tuple):
        text = f"the {'responses' if fault[1] else 'requests'} of {fault[0]} are lost"
    return LinkStep(f"the link {direction}{text and f' — {text}'}", do)


def build_letter_step(name: str, sender: str, to: Sequence[str]) -> LinkStep:
    """Return an event that sends a new letter."""
    text = f"{OFFICE_LABELS[sender]} sends {name} to {_name_offices(to)}"
    return LinkStep(text, lambda history: history.write_letter(name, sender, to))


def build_fetch_step(code: str) -> LinkStep:
    """Return an event that empties an office's mailboxes."""
    return LinkStep(f"{OFFICE_LABELS[code]} fetches", lambda history: history.fetch(code))


def _name_offices(codes: Sequence[str]) -> str:
    return ", ".join(OFFICE_LABELS[code] for code in codes) or "nobody"


def build_scheduler_step(hours: int = 0) -> LinkStep:
    """Return an event that lets time pass and runs the scheduler."""
    return LinkStep(
        f"the scheduler runs{f' {hours} hours later' if hours else ''}",
        lambda h: h.province.perform(h.province.run_scheduler, timedelta(hours=hours)),
    )


def _choose_package_step(rng: random.Random, history: OfficeHistory, number: int) -> LinkStep:
    codes = list(OFFICE_LABELS)
    action = rng.choice(["letter", "status", "status", "recall", "update"])
    name, letters = f"{action} {number}", [key for key in history.documents if "letter" in key]
    if action == "status" and (seen := [p for p in history.seen if p[0] in history.documents]):
        about, code = rng.choice(seen)
        text = f"{OFFICE_LABELS[code]} answers {about} with {name}"
        return LinkStep(text, lambda history: history.report(name, code, about))
    if action in {"letter", "status"} or not letters:
        sender = rng.choice([*codes, *LOCAL_SYSTEMS])
        to = rng.sample([code for code in codes if code != sender], rng.randint(1, 4))
        return build_letter_step(f"letter {number}", sender, to)
    letter = rng.choice(letters)
    document = history.documents[letter]
    if action == "recall":
        to = rng.sample(document.addresses, rng.randint(1, len(document.addresses)))
        text = f"{name} recalls {letter} from {_name_offices(to)}"
        return LinkStep(text, lambda history: history.recall(name, letter, to))
    others = [c for c in codes if c not in {document.sender.organ_id, *document.addresses}]
    added = rng.sample(others, min(len(others), rng.randint(0, 1)))
    text = f"{name} updates {letter} and adds {_name_offices(added)}"
    return LinkStep(text, lambda history: history.update(name, letter, added))


def _choose_link_step(rng: random.Random) -> LinkStep:
    direction = rng.choice(["sends", "sends", "receives", "receives", "polls"])
    faults: list[LinkFault] = [
        (rng.choice(_OPERATIONS[direction]), rng.random() < 0.5),
        InjectedFault(rng.choice(_PROCESS_FAULTS), rng.randint(1, _MAX_FAULT_STEP)),
    ]
    fault = rng.choice(faults) if rng.random() < 0.3 else None
    is_lost = direction == "receives" and fault is None and rng.random() < 0.15
    return build_link_step(direction, fault, is_lost=is_lost)


def _choose_step(rng: random.Random, history: OfficeHistory, number: int) -> LinkStep:
    mover, hours = rng.choice([WARD, COMMUNE]), rng.choice([0, 0, 2])
    weights = {
        _choose_package_step(rng, history, number): 8,
        _choose_link_step(rng): 9,
        build_fetch_step(rng.choice([*OFFICE_LABELS, WARD, COMMUNE])): 5,
        build_move_step(mover, is_registration=rng.random() < 0.5): 4,
        build_scheduler_step(hours): 3,
        rng.choice([FORGET_AGENCY, CUT_LINK]): 1,
    }
    return rng.choices(list(weights), list(weights.values()))[0]


def run_link_walk(
    province: SimulatedProvince, seed: int, *, length: int
) -> tuple[list[LinkStep], Sequence[ModelViolation]]:
    """Run the sequence of a seed, and return its events and the promises that it breaks."""
    rng = random.Random(f"link {seed}")  # noqa: S311  must be repeatable
    steps = [build_switch_step(name) for name in _RANDOM_BEHAVIOURS if rng.random() < 0.25]

    def choose(history: OfficeHistory) -> Iterator[LinkStep]:
        yield from list(steps)
        for number in range(1, length + 1):
            steps.append(_choose_step(rng, history, number))
            yield steps[-1]

    return steps, _run_steps(province, choose)


def replay_link_walk(
    province: SimulatedProvince, steps: Sequence[LinkStep]
) -> Sequence[ModelViolation]:
    """Run the given events, and return the promises that they break."""
    return _run_steps(province, lambda _history: steps)


def shrink_link_walk(
    province: SimulatedProvince, steps: Sequence[LinkStep], promise: str
) -> list[LinkStep]:
    """Reduce a sequence to a minimal one that still breaks a promise."""
    return shrink_sequence(
        steps, lambda left: any(b.promise == promise for b in replay_link_walk(province, left))
    )


def _run_steps(
    province: SimulatedProvince, choose: Callable[[OfficeHistory], Iterable[LinkStep]]
) -> Sequence[ModelViolation]:
    with province.begin_history():
        history = OfficeHistory(province)
        return apply_steps(history, choose(history)) or finish_history(history)


def apply_steps(history: OfficeHistory, steps: Iterable[LinkStep]) -> list[ModelViolation]:
    """Run events one minute apart, and return the crash that ends them, if any."""
    for step in steps:
        history.province.now += timedelta(minutes=1)
        try:
            step.do(history)
        except Exception as error:  # it would crash a process, or fail an office's request
            what = f"{step}: {type(error).__name__}: {str(error).partition(chr(10))[0]}"
            return [ModelViolation(promise=NO_CRASH_INVARIANT, what=what)]
    return []


_SETTLING_ROUND: Final = (
    build_scheduler_step(2),
    *map(build_link_step, ("drains", "receives", "polls")),
    *map(build_fetch_step, OFFICE_LABELS),
)


def finish_history(
    history: OfficeHistory, is_judged: Callable[[int], bool] = lambda _quiet: False
) -> list[ModelViolation]:
    """End the outages, complete the moves, let everybody work until nothing happens, and judge.

    ``is_judged`` gets the number of quiet rounds, and says whether the outcome is known already.
    """
    province, nation, quiet = history.province, history.province.nation, 0
    province.is_link_down, nation.unknown = False, set()
    moving = sorted(province.assigned ^ nation.client_offices)
    broken = apply_steps(history, (build_move_step(c, is_registration=c == WARD) for c in moving))

    def observe() -> object:
        return dict(history.received), [copy.status for copy in nation.copies.values()]

    for _ in range(_MAX_SETTLING_ROUNDS):
        if broken or is_judged(quiet):
            return broken
        before, broken = observe(), apply_steps(history, _SETTLING_ROUND)
        if (quiet := quiet + 1 if before == observe() else 0) == _QUIET_ROUNDS:
            return broken or list(check_link_promises(history))
    return [ModelViolation(promise=NO_CRASH_INVARIANT, what="the link does not come to rest")]

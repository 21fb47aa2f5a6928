"""Run random sequences of letters, moves and faults over the VXP link."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from itertools import chain
from typing import Final

from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind, SimulatedCrash
from adapters.tools.chaos.model.invariants import NO_CRASH_INVARIANT, ModelViolation
from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.national import NationalSwitch
from adapters.tools.chaos.model.vxp.oracle import check_link_promises
from adapters.tools.chaos.model.vxp.province import (
    COMMUNE,
    LOCAL_SYSTEMS,
    OFFICE_LABELS,
    WARD,
    SimulatedProvince,
)
from axis.errors import AxisError, FaultCategory

#: The switches that change during a sequence. They are turned off before it settles.
_TEMPORARY_SWITCHES: Final = (NationalSwitch.FORGETS_OFFICE, NationalSwitch.IS_DOWN)
_OPERATIONS: Final = {
    "sends": ("sendEdoc", "sendEdoc", "getSentEdocList"),
    "receives": ("updateStatus", "updateStatus", "downloadEdoc"),
    "polls": ("getSentEdocList",),
}
_PROCESS_FAULTS: Final = (ModelFaultKind.DIES, ModelFaultKind.AWAY, ModelFaultKind.UNANSWERED)
_MAX_FAULT_STEP: Final = 30
_MAX_SETTLING_ROUNDS: Final = 10


@dataclass(frozen=True, slots=True)
class LinkStep:
    """One event. It does nothing if the events that it depends on have been left out."""

    text: str
    do: Callable[[OfficeHistory], object]

    def __str__(self) -> str:
        return self.text


def build_switch_step(switch: NationalSwitch) -> LinkStep:
    """Return an event that turns a switch of the national axis on, or off again."""
    return LinkStep(
        f"switch: the national axis {switch.value}",
        lambda history: history.province.nation.switches.symmetric_difference_update({switch}),
    )


def build_move_step(code: str, *, is_registration: bool) -> LinkStep:
    """Return one half of a move, which reverses an office's registration or its assignment."""
    do = OfficeHistory.change_registration if is_registration else OfficeHistory.change_assignment
    half = "registration at the national axis" if is_registration else "assignment here"
    return LinkStep(f"the {half} of {OFFICE_LABELS[code]} changes", partial(do, office=code))


def build_link_step(
    direction: str, fault: InjectedFault | tuple[str, bool] | None = None, *, is_lost: bool = False
) -> LinkStep:
    """Return a round of the link.

    ``fault`` may name a failing operation, and whether the national axis executes it first. With
    ``is_lost``, the relay stands still during the round, and RabbitMQ then loses its data.
    """

    def do(history: OfficeHistory) -> None:
        province, injected = history.province, fault if isinstance(fault, InjectedFault) else None
        province.nation.failure = fault if isinstance(fault, tuple) else None
        province.is_relay_running = not is_lost
        with province.injector.plan_fault(injected), suppress(SimulatedCrash):
            try:
                province.run_link(direction)
            except AxisError as error:
                is_down = NationalSwitch.IS_DOWN in province.nation.switches
                if error.fault is FaultCategory.AXIS or not (fault or is_down):
                    raise
        province.axis.database.rollback_open_transaction()
        if is_lost:
            province.broker.drop_all_messages()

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


def _run_scheduler(history: OfficeHistory, delay: timedelta = timedelta(0)) -> None:
    history.province.now += delay
    history.province.run_relay()
    history.province.scheduler.run_round()


def _choose_package_step(rng: random.Random, history: OfficeHistory, number: int) -> LinkStep:
    codes = list(OFFICE_LABELS)
    action = rng.choice(["letter", "status", "status", "recall", "update"])
    name, letters = f"{action} {number}", [key for key in history.documents if "letter" in key]
    if action == "status" and (seen := [p for p in history.received if p[0] in history.documents]):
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
    faults: list[InjectedFault | tuple[str, bool] | None] = [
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
        LinkStep(
            f"the scheduler runs{' two hours later' if hours else ''}",
            lambda history: _run_scheduler(history, timedelta(hours=hours)),
        ): 3,
        build_switch_step(rng.choice(_TEMPORARY_SWITCHES)): 1,
    }
    return rng.choices(list(weights), list(weights.values()))[0]


def run_link_walk(
    province: SimulatedProvince, seed: int, *, length: int
) -> tuple[list[LinkStep], Sequence[ModelViolation]]:
    """Run the sequence of a seed, and return its events and the promises that it breaks."""
    rng = random.Random(f"link {seed}")  # noqa: S311  must be repeatable
    switches = [s for s in NationalSwitch if s not in _TEMPORARY_SWITCHES and rng.random() < 0.25]
    steps = list(map(build_switch_step, switches))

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
        for step in chain(choose(history), _iter_settling_steps(history)):
            province.now += timedelta(minutes=1)
            try:
                step.do(history)
            except Exception as error:  # it would crash a process, or fail an office's request
                what = f"{step}: {type(error).__name__}: {str(error).partition(chr(10))[0]}"
                return [ModelViolation(promise=NO_CRASH_INVARIANT, what=what)]
        return list(check_link_promises(history))


def _iter_settling_steps(history: OfficeHistory) -> Iterator[LinkStep]:
    """End the outages, complete the moves, and let everybody work until nothing happens."""
    province, nation = history.province, history.province.nation
    nation.switches.difference_update(_TEMPORARY_SWITCHES)
    for code in sorted(province.assigned ^ nation.registered):
        yield build_move_step(code, is_registration=code == WARD)
    quiet = 0
    for _ in range(_MAX_SETTLING_ROUNDS):
        before = history.received.total(), [copy.status for copy in nation.copies]
        yield LinkStep("the scheduler runs", partial(_run_scheduler, delay=timedelta(hours=2)))
        yield from map(build_link_step, _OPERATIONS)
        yield from map(build_fetch_step, OFFICE_LABELS)
        after = history.received.total(), [copy.status for copy in nation.copies]
        if (quiet := quiet + 1 if before == after else 0) == 2:
            return

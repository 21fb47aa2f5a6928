"""Execute one event of the model and check the invariants afterwards."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import NATION
from adapters.tools.chaos.model.event import Effects, Event
from adapters.tools.chaos.model.events import EVENTS
from adapters.tools.chaos.model.fault_injection import InjectedFault, ProcessDied
from adapters.tools.chaos.model.invariants import PROMISES
from adapters.tools.chaos.model.moment import UNFINISHED, Moment
from adapters.tools.chaos.model.records import Records
from adapters.tools.chaos.model.world import World
from axis.delivery.states import OPEN
from axis.errors import AxisError, Fault

#: Events at the end of each history, after which every delivery must have ended.
LAST: Final = ("the link works", "1 day passes", "61 days pass", "61 days pass", "the link works")

NO_OUTAGE: Final = "no event stops a process"
ALL_ENDS: Final = "nothing waits for ever"
NO_CONTRADICTION: Final = "the records agree with each other"


@dataclass(frozen=True, slots=True, kw_only=True)
class Broken:
    """A violation of an invariant."""

    promise: str
    what: str


def happen(world: World, event: Event, injected: InjectedFault | None = None) -> Sequence[Broken]:
    """Execute a model event and return the invariant violations that it causes.

    Args:
        world: the model.
        event: the event.
        injected: a fault to inject during the event.
    """
    world.pass_time()
    if world.skew:
        world.change(is_clock_right=False)
    before = {name: world.records(name) for name in world.axes}
    fault_count = world.injector.fault_count
    try:
        with world.injector.during(injected):
            effects = event.do(world)
    except ProcessDied:
        for axis in world.axes.values():
            axis.database.forget_open()
        effects = event.cut_short
    except AxisError as error:
        if error.fault is Fault.AXIS:
            return [Broken(promise=NO_OUTAGE, what=f"{event.name}: {error.code}")]
        effects = event.cut_short
    except Exception as error:  # it would crash a process, so it is a violation
        what = f"{event.name}: {type(error).__name__}: {str(error).partition(chr(10))[0]}"
        return [Broken(promise=NO_OUTAGE, what=what)]
    if world.injector.fault_count > fault_count or world.skew:  # its work may be incomplete
        effects = replace(effects, clock_worked=False, pushed=False, link_worked=False)
    moment = _moment(world, before, effects)
    due_again = moment.due_again()
    kept = frozenset(given for given in world.situation.given if given[:2] not in due_again)
    world.change(available=moment.available, given=kept)
    return [
        Broken(promise=name, what=what)
        for name, invariant in PROMISES.items()
        for what in invariant(moment)
    ]


def _moment(world: World, before: dict[str, Records], effects: Effects) -> Moment:
    after = {name: world.records(name) for name in world.axes}
    now = world.situation.now
    available = dict(world.situation.available)
    for name, records in after.items():
        for key, delivery in records.deliveries.items():
            known = before[name].deliveries.get(key)
            if known is None or (delivery.state in OPEN and known.state not in OPEN):
                available[key] = now
    return Moment(
        before=before,
        after=after,
        effects=effects,
        now=now,
        packages=world.packages.by_digest,
        successors=world.situation.successors,
        divided=world.situation.divided,
        offices={key: code for axis in world.axes.values() for key, code in axis.offices.items()},
        available=available,
        directory=world.reference().directory,
        package_bytes=world.situation.package_bytes,
        is_clock_right=world.situation.is_clock_right,
    )


def end(world: World) -> Sequence[Broken]:
    """Advance time until every delivery must have ended, and return any violations."""
    for name in LAST:
        event = EVENTS[name]
        if not any(
            delivery.state in UNFINISHED
            for axis in world.axes
            for delivery in world.records(axis).deliveries.values()
        ):
            break
        broken = happen(world, event) if event.is_possible(world) else ()
        if broken:
            return broken
    return [
        Broken(promise=ALL_ENDS, what=f"{delivery.address} is {delivery.state.value} for ever")
        for delivery in world.records(NATION).deliveries.values()
        if delivery.state in UNFINISHED
    ]


def audit(world: World) -> Sequence[Broken]:
    """Return the findings of the product's own consistency check."""
    return [
        Broken(promise=NO_CONTRADICTION, what=what)
        for axis in world.axes.values()
        for what in product.contradictions(axis)
    ]

"""Define all events of the model under the names that reports use."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import timedelta
from functools import partial
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.country import (
    CITY,
    FAR,
    HOME,
    NATION,
    PROVINCE,
    TOWN,
    WARD,
    YOUNG,
    Axis,
)
from adapters.tools.chaos.model.event import Effects, Event, Refused
from adapters.tools.chaos.model.packages import ENVELOPES, GROUP
from adapters.tools.chaos.model.world import World
from axis.delivery.states import UNDELIVERED, State
from axis.delivery.values import Delivery
from axis.errors import AxisError, Fault

CITY_SYSTEM: Final = HOME[CITY][1]
TOWN_SYSTEM: Final = HOME[TOWN][1]
FAR_SYSTEM: Final = HOME[FAR][1]
NEW_SYSTEM: Final = "eoffice-moi"

#: Names of the systems in reports.
_NAMES: Final = {
    CITY_SYSTEM: "the city's system",
    TOWN_SYSTEM: "the town's system",
    FAR_SYSTEM: "the far office's system",
    NEW_SYSTEM: "the new eOffice",
}
_ACTS: Final = {
    "park": "sets aside",
    "release": "releases",
    "retry": "lets the axis repeat",
    "give-up": "gives up",
    "redirect": "redirects to another office",
}

#: Error of a clock that was wrong at boot.
AHEAD: Final = timedelta(days=365)


# --- packages ---


def send(name: str) -> Event:
    """Return an event that submits a package, which the relay validates at once."""

    def do(world: World) -> Effects:
        world.submit(world.packages[name])
        return Effects(judged=tuple(world.relay()))

    return Event(name=f"send {name}", do=do, is_possible=lambda world: not _is_sent(world, name))


def send_again(name: str) -> Event:
    """Return an event that resubmits an identical package."""

    def do(world: World) -> Effects:
        world.submit(world.packages[name])
        return Effects(judged=tuple(world.relay()), sent_again=world.packages[name].id)

    return Event(
        name=f"send {name} again",
        do=do,
        is_possible=lambda world: _is_judged(world, name),
    )


def hand_over(name: str) -> Event:
    """Return an event that submits a package and leaves it in the intake queue."""

    def do(world: World) -> Effects:
        world.submit(world.packages[name])
        return Effects()

    return Event(
        name=f"hand over {name}", do=do, is_possible=lambda world: not _is_sent(world, name)
    )


def _is_judged(world: World, name: str) -> bool:
    package = world.packages[name]
    return package.id in world.records(package.axis).packages


def _is_sent(world: World, name: str) -> bool:
    waits = any(name == waiting for waiting, _ in world.situation.intake)
    return waits or _is_judged(world, name)


def _relay(world: World) -> Effects:
    return Effects(judged=tuple(world.relay()))


# --- receivers ---


def _mine(world: World, axis: str, system: str, states: Iterable[State]) -> list[Delivery]:
    chosen = set(states)
    return [
        delivery
        for delivery in world.records(axis).deliveries.values()
        if delivery.system_id == system and delivery.state in chosen
    ]


def fetch(system: str, axis: str = NATION) -> Event:
    """Return an event in which a system fetches the pending deliveries that it lacks."""

    def missing(world: World) -> list[Delivery]:
        states = (State.ROUTED, State.OFFERED, State.FETCHED)
        given = world.situation.given
        return [
            delivery
            for delivery in _mine(world, axis, system, states)
            if delivery.fetched_at is None or (axis, delivery.id, system) not in given
        ]

    def do(world: World) -> Effects:
        refused: list[Refused] = []
        for delivery in missing(world):
            try:
                product.fetch(world.axes[axis], delivery.id, system, world.now)
            except AxisError as error:
                refused += _refused(axis, delivery.id, "fetch", error)
                continue
            world.change(given=world.situation.given | {(axis, delivery.id, system)})
        return Effects(refused=tuple(refused))

    return Event(
        name=f"{_NAMES[system]} fetches",
        do=do,
        is_possible=lambda world: bool(missing(world)),
    )


def confirm(system: str, axis: str = NATION) -> Event:
    """Return an event in which a system confirms its fetched deliveries, however late."""

    def unconfirmed(world: World) -> list[UUID]:
        records = world.records(axis)
        return sorted(
            delivery_id
            for where, delivery_id, holder in world.situation.given
            if (where, holder) == (axis, system)
            and records.deliveries[delivery_id].confirmed_at is None
            and records.deliveries[delivery_id].state is not State.REFUSED
        )

    def do(world: World) -> Effects:
        refused: list[Refused] = []
        for delivery_id in unconfirmed(world):
            try:
                product.confirm(world.axes[axis], delivery_id, system, world.now)
            except AxisError as error:
                refused += _refused(axis, delivery_id, "confirm", error)
        return Effects(refused=tuple(refused))

    return Event(
        name=f"{_NAMES[system]} confirms", do=do, is_possible=lambda world: bool(unconfirmed(world))
    )


def refuse(system: str, axis: str = NATION) -> Event:
    """Return an event in which a system refuses all its pending deliveries."""
    states = (State.ROUTED, State.OFFERED, State.FETCHED)

    def do(world: World) -> Effects:
        refused: list[Refused] = []
        for delivery in _mine(world, axis, system, states):
            try:
                product.refuse(world.axes[axis], delivery.id, system, world.now)
            except AxisError as error:
                refused += _refused(axis, delivery.id, "refuse", error)
        return Effects(refused=tuple(refused), by_system=True)

    return Event(
        name=f"{_NAMES[system]} refuses",
        do=do,
        cut_short=Effects(by_system=True),
        is_possible=lambda world: bool(_mine(world, axis, system, states)),
    )


def _refused(axis: str, delivery_id: UUID, step: str, error: AxisError) -> list[Refused]:
    if error.fault is Fault.OUTAGE:
        return []  # the system retries
    return [Refused(axis=axis, delivery_id=delivery_id, step=step, code=error.code)]


# --- the operator ---


def operate(act: str, system: str, to: str | None = None) -> Event:
    """Return an event that applies an operator action to a system's open deliveries."""
    states = frozenset({State.PARKED}) if act == "release" else UNDELIVERED - {State.HELD}

    def do(world: World) -> Effects:
        chosen = [delivery.id for delivery in _mine(world, NATION, system, states)]
        product.order(world.home, act, chosen, now=world.now, to=to)
        return Effects(by_operator=True)

    return Event(
        name=f"the operator {_ACTS[act]} what {_NAMES[system]} has not taken",
        do=do,
        cut_short=Effects(by_operator=True),
        is_possible=lambda world: bool(_mine(world, NATION, system, states)),
    )


def _purge(world: World) -> Effects:
    world.pass_time(timedelta(days=31))
    product.note_scheduler(world.home, now=world.now)
    product.forget_bodies(world.home, days=30, now=world.now)
    return Effects()


# --- changes of the directory ---


def _act(name: str, act: Callable[[World, Axis], None]) -> Event:
    def do(world: World) -> Effects:
        world.enact(name, partial(act, world))
        return Effects()

    return Event(
        name=name,
        do=do,
        is_possible=lambda world: all(
            name != done for done, _ in world.situation.directory_changes
        ),
        can_fail=False,
    )


def _merge(world: World, axis: Axis) -> None:
    offices.merge(axis, TOWN, CITY, now=world.now)
    world.change(successors={**world.situation.successors, TOWN: CITY})


def _divide(world: World, axis: Axis) -> None:
    offices.divide(axis, TOWN, (YOUNG, CITY), document_types={"Công văn": CITY}, now=world.now)
    world.change(divided=frozenset({TOWN}))


def _new_system(world: World, axis: Axis) -> None:
    offices.assign(axis, NEW_SYSTEM, TOWN, now=world.now)


def _connect(world: World, axis: Axis) -> None:
    offices.assign(axis, NEW_SYSTEM, WARD, now=world.now)


def _leave(world: World, axis: Axis) -> None:
    offices.set_members(axis, GROUP, [CITY], now=world.now)


# --- the scheduler ---


def after(days: int) -> Event:
    """Return an event that advances time by some days and runs the scheduler."""

    def do(world: World) -> Effects:
        world.pass_time(timedelta(days=days))
        product.note_scheduler(world.home, now=world.now)
        return _round(world)

    return Event(name=f"{days} day{'s' if days > 1 else ''} pass{'' if days > 1 else 'es'}", do=do)


def _round(world: World) -> Effects:
    product.schedule(world.home, world.reference().directory, now=world.now)
    return Effects(clock_worked=True)


def _clock_ahead(world: World) -> Effects:
    directory = world.reference().directory
    product.schedule(world.home, directory, now=world.now + AHEAD)
    product.schedule(world.home, directory, now=world.now)  # NTP has corrected the clock
    return Effects()


def _tell(world: World) -> Effects:
    for _ in range(3):
        world.pass_time(timedelta(hours=7))
        world.tell()
    with world.injector.paused():
        product.note_scheduler(world.home, now=world.now)  # it was running, so this is no gap
    return Effects()


def push(*, answers: bool) -> Event:
    """Return an event that sends webhook notifications, which succeed or fail."""

    def do(world: World) -> Effects:
        world.pass_time(timedelta(hours=2))
        world.tell()
        notified = world.told_endpoint()
        product.note_told(world.home, TOWN_SYSTEM, notified, now=world.now)
        product.push(world.home, world.run, answers=answers, now=world.now)
        return Effects(pushed=answers)

    return Event(name=f"endpoints {'take' if answers else 'refuse'} notices", do=do)


# --- the link ---


def _link(world: World) -> Effects:
    world.link()
    world.pass_time(timedelta(hours=2))  # by then all retries are due
    world.link()
    return Effects(link_worked=not world.situation.is_lost)


def _is_linked(world: World) -> bool:
    states = (State.ROUTED, State.OFFERED, State.FETCHED)
    return any(_mine(world, *way, states) for way in ((NATION, PROVINCE), (PROVINCE, NATION)))


def _lose(world: World) -> Effects:
    world.change(is_lost=not world.situation.is_lost)
    return Effects()


def _shrink(world: World) -> Effects:
    world.change(package_bytes=40_000)
    return Effects()


def _universe() -> Mapping[str, Event]:
    documents = [name for name in ENVELOPES if not name.startswith("status")]
    events = [
        *(send(name) for name in ENVELOPES),
        *(send_again(name) for name in documents),
        *(hand_over(name) for name in documents),
        Event(
            name="the relay judges what waits",
            do=_relay,
            is_possible=lambda world: bool(world.situation.intake),
        ),
        *(
            make(system)
            for make in (fetch, confirm, refuse)
            for system in (CITY_SYSTEM, TOWN_SYSTEM, NEW_SYSTEM)
        ),
        *(make(FAR_SYSTEM, PROVINCE) for make in (fetch, confirm, refuse)),
        *(
            operate(act, system)
            for act in ("park", "release", "give-up", "retry")
            for system in (CITY_SYSTEM, TOWN_SYSTEM)
        ),
        operate("redirect", TOWN_SYSTEM, to=YOUNG),
        Event(name="31 days pass, and bodies that are over are purged", do=_purge),
        _act("the town is merged into the city", _merge),
        _act("the town is divided, and its Công văn go to the city", _divide),
        _act("the town gets a new eOffice", _new_system),
        _act("the ward is connected", _connect),
        _act("the town leaves the group", _leave),
        after(1),
        after(59),
        after(61),
        Event(name="the clock does what is due", do=_round),
        Event(
            name="the machine's clock is a year ahead for one round",
            do=_clock_ahead,
            can_fail=False,  # the wrong clock is the fault
        ),
        Event(name="notices are repeated for a day", do=_tell),
        push(answers=True),
        push(answers=False),
        Event(name="the link works", do=_link, is_possible=_is_linked),
        Event(name="a proxy answers for the other axis, or stops to", do=_lose),
        Event(name="the other axis takes small packages only", do=_shrink),
    ]
    return {event.name: event for event in events}


#: All events by name.
EVENTS: Final = _universe()

"""Define all events of the model under the names that reports use."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import timedelta
from functools import partial
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.country import (
    CITY_CODE,
    NATIONAL_AXIS,
    NEW_OFFICE,
    PROVINCIAL_AXIS,
    REMOTE_OFFICE,
    SYSTEM_BY_OFFICE,
    TOWN_CODE,
    WARD_CODE,
    SimulatedAxis,
)
from adapters.tools.chaos.model.event import EventEffects, ModelEvent, RefusedSystemRequest
from adapters.tools.chaos.model.packages import ENVELOPES, GROUP_ADDRESS
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.states import UNDELIVERED_STATES, DeliveryState
from axis.delivery.values import Delivery
from axis.errors import AxisError, FaultCategory

CITY_SYSTEM: Final = SYSTEM_BY_OFFICE[CITY_CODE][1]
TOWN_SYSTEM: Final = SYSTEM_BY_OFFICE[TOWN_CODE][1]
REMOTE_SYSTEM: Final = SYSTEM_BY_OFFICE[REMOTE_OFFICE][1]
NEW_SYSTEM: Final = "eoffice-moi"

#: Names of the systems in reports.
_SYSTEM_LABELS: Final = {
    CITY_SYSTEM: "the city's system",
    TOWN_SYSTEM: "the town's system",
    REMOTE_SYSTEM: "the far office's system",
    NEW_SYSTEM: "the new eOffice",
}
_ACTION_LABELS: Final = {
    "park": "sets aside",
    "release": "releases",
    "retry": "lets the axis repeat",
    "give-up": "gives up",
    "redirect": "redirects to another office",
}

#: Error of a clock that was wrong at boot.
BOOT_CLOCK_SKEW: Final = timedelta(days=365)


# --- packages ---


def make_send_event(name: str) -> ModelEvent:
    """Return an event that submits a package and runs the relay immediately."""

    def do(world: ModelSimulation) -> EventEffects:
        world.submit(world.packages[name])
        return EventEffects(judged=tuple(world.run_relay()))

    return ModelEvent(
        name=f"send {name}", do=do, is_possible=lambda world: not _is_sent(world, name)
    )


def make_resend_event(name: str) -> ModelEvent:
    """Return an event that resubmits an identical package."""

    def do(world: ModelSimulation) -> EventEffects:
        world.submit(world.packages[name])
        return EventEffects(judged=tuple(world.run_relay()), sent_again=world.packages[name].id)

    return ModelEvent(
        name=f"send {name} again",
        do=do,
        is_possible=lambda world: _has_verdict(world, name),
    )


def make_enqueue_event(name: str) -> ModelEvent:
    """Return an event that submits a package and leaves it in the intake queue."""

    def do(world: ModelSimulation) -> EventEffects:
        world.submit(world.packages[name])
        return EventEffects()

    return ModelEvent(
        name=f"hand over {name}", do=do, is_possible=lambda world: not _is_sent(world, name)
    )


def _has_verdict(world: ModelSimulation, name: str) -> bool:
    package = world.packages[name]
    return package.id in world.get_records(package.axis).packages


def _is_sent(world: ModelSimulation, name: str) -> bool:
    waits = any(name == waiting for waiting, _ in world.situation.intake)
    return waits or _has_verdict(world, name)


def _run_relay(world: ModelSimulation) -> EventEffects:
    return EventEffects(judged=tuple(world.run_relay()))


# --- receivers ---


def _list_system_deliveries(
    world: ModelSimulation, axis: str, system: str, states: Iterable[DeliveryState]
) -> list[Delivery]:
    chosen = set(states)
    return [
        delivery
        for delivery in world.get_records(axis).deliveries.values()
        if delivery.system_id == system and delivery.state in chosen
    ]


def make_fetch_event(system: str, axis: str = NATIONAL_AXIS) -> ModelEvent:
    """Return an event in which a system fetches the deliveries it has not yet received."""

    def missing(world: ModelSimulation) -> list[Delivery]:
        states = (DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED)
        given = world.situation.given
        return [
            delivery
            for delivery in _list_system_deliveries(world, axis, system, states)
            if delivery.fetched_at is None or (axis, delivery.id, system) not in given
        ]

    def do(world: ModelSimulation) -> EventEffects:
        refused: list[RefusedSystemRequest] = []
        for delivery in missing(world):
            try:
                product.fetch_delivery(world.axes[axis], delivery.id, system, world.now)
            except AxisError as error:
                refused += _list_refusals(axis, delivery.id, "fetch", error)
                continue
            world.update_state(given=world.situation.given | {(axis, delivery.id, system)})
        return EventEffects(refused=tuple(refused))

    return ModelEvent(
        name=f"{_SYSTEM_LABELS[system]} fetches",
        do=do,
        is_possible=lambda world: bool(missing(world)),
    )


def make_confirm_event(system: str, axis: str = NATIONAL_AXIS) -> ModelEvent:
    """Return an event in which a system confirms the deliveries it has fetched.

    The system confirms them no matter how much time has passed.
    """

    def unconfirmed(world: ModelSimulation) -> list[UUID]:
        records = world.get_records(axis)
        return sorted(
            delivery_id
            for where, delivery_id, holder in world.situation.given
            if (where, holder) == (axis, system)
            and records.deliveries[delivery_id].confirmed_at is None
            and records.deliveries[delivery_id].state is not DeliveryState.REFUSED
        )

    def do(world: ModelSimulation) -> EventEffects:
        refused: list[RefusedSystemRequest] = []
        for delivery_id in unconfirmed(world):
            try:
                product.confirm_delivery(world.axes[axis], delivery_id, system, world.now)
            except AxisError as error:
                refused += _list_refusals(axis, delivery_id, "confirm", error)
        return EventEffects(refused=tuple(refused))

    return ModelEvent(
        name=f"{_SYSTEM_LABELS[system]} confirms",
        do=do,
        is_possible=lambda world: bool(unconfirmed(world)),
    )


def make_refuse_event(system: str, axis: str = NATIONAL_AXIS) -> ModelEvent:
    """Return an event in which a system refuses all its pending deliveries."""
    states = (DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED)

    def do(world: ModelSimulation) -> EventEffects:
        refused: list[RefusedSystemRequest] = []
        for delivery in _list_system_deliveries(world, axis, system, states):
            try:
                product.refuse_delivery(world.axes[axis], delivery.id, system, world.now)
            except AxisError as error:
                refused += _list_refusals(axis, delivery.id, "refuse", error)
        return EventEffects(refused=tuple(refused), by_system=True)

    return ModelEvent(
        name=f"{_SYSTEM_LABELS[system]} refuses",
        do=do,
        cut_short=EventEffects(by_system=True),
        is_possible=lambda world: bool(_list_system_deliveries(world, axis, system, states)),
    )


def _list_refusals(
    axis: str, delivery_id: UUID, step: str, error: AxisError
) -> list[RefusedSystemRequest]:
    if error.fault is FaultCategory.OUTAGE:
        return []  # the system retries
    return [RefusedSystemRequest(axis=axis, delivery_id=delivery_id, step=step, code=error.code)]


# --- the operator ---


def make_operator_event(act: str, system: str, to: str | None = None) -> ModelEvent:
    """Return an event that applies an operator action to a system's open deliveries."""
    states = (
        frozenset({DeliveryState.PARKED})
        if act == "release"
        else UNDELIVERED_STATES - {DeliveryState.HELD}
    )

    def do(world: ModelSimulation) -> EventEffects:
        chosen = [
            delivery.id
            for delivery in _list_system_deliveries(world, NATIONAL_AXIS, system, states)
        ]
        product.run_operator_action(world.home, act, chosen, now=world.now, to=to)
        return EventEffects(by_operator=True)

    return ModelEvent(
        name=f"the operator {_ACTION_LABELS[act]} what {_SYSTEM_LABELS[system]} has not taken",
        do=do,
        cut_short=EventEffects(by_operator=True),
        is_possible=lambda world: bool(
            _list_system_deliveries(world, NATIONAL_AXIS, system, states)
        ),
    )


def _purge_bodies(world: ModelSimulation) -> EventEffects:
    world.advance_time(timedelta(days=31))
    product.record_scheduler_round(world.home, now=world.now)
    product.purge_old_bodies(world.home, days=30, now=world.now)
    return EventEffects()


# --- changes of the directory ---


def _make_directory_event(
    name: str, act: Callable[[ModelSimulation, SimulatedAxis], None]
) -> ModelEvent:
    def do(world: ModelSimulation) -> EventEffects:
        world.apply_directory_change(name, partial(act, world))
        return EventEffects()

    return ModelEvent(
        name=name,
        do=do,
        is_possible=lambda world: all(
            name != done for done, _ in world.situation.directory_changes
        ),
        can_fail=False,
    )


def _merge_town(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.merge_offices(axis, TOWN_CODE, CITY_CODE, now=world.now)
    world.update_state(successors={**world.situation.successors, TOWN_CODE: CITY_CODE})


def _split_town(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.split_office(
        axis,
        TOWN_CODE,
        (NEW_OFFICE, CITY_CODE),
        document_types={"Công văn": CITY_CODE},
        now=world.now,
    )
    world.update_state(divided=frozenset({TOWN_CODE}))


def _assign_new_system(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.assign_system(axis, NEW_SYSTEM, TOWN_CODE, now=world.now)


def _connect_ward(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.assign_system(axis, NEW_SYSTEM, WARD_CODE, now=world.now)


def _remove_town_from_group(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.set_group_members(axis, GROUP_ADDRESS, [CITY_CODE], now=world.now)


# --- the scheduler ---


def make_time_event(days: int) -> ModelEvent:
    """Return an event that advances the clock by ``days`` days and runs the scheduler."""

    def do(world: ModelSimulation) -> EventEffects:
        world.advance_time(timedelta(days=days))
        product.record_scheduler_round(world.home, now=world.now)
        return _run_scheduler_round(world)

    return ModelEvent(
        name=f"{days} day{'s' if days > 1 else ''} pass{'' if days > 1 else 'es'}", do=do
    )


def _run_scheduler_round(world: ModelSimulation) -> EventEffects:
    product.run_scheduler_round(world.home, world.get_reference_data().directory, now=world.now)
    return EventEffects(clock_worked=True)


def _run_with_skewed_clock(world: ModelSimulation) -> EventEffects:
    directory = world.get_reference_data().directory
    product.run_scheduler_round(world.home, directory, now=world.now + BOOT_CLOCK_SKEW)
    product.run_scheduler_round(world.home, directory, now=world.now)  # NTP has corrected the clock
    return EventEffects()


def _repeat_notices(world: ModelSimulation) -> EventEffects:
    for _ in range(3):
        world.advance_time(timedelta(hours=7))
        world.republish_notices()
    with world.injector.pause_injection():
        product.record_scheduler_round(
            world.home, now=world.now
        )  # it was running, so this is no gap
    return EventEffects()


def make_webhook_event(*, answers: bool) -> ModelEvent:
    """Return an event that sends webhook notifications to a working or failing endpoint."""

    def do(world: ModelSimulation) -> EventEffects:
        world.advance_time(timedelta(hours=2))
        world.republish_notices()
        notified = world.consume_webhook_notices()
        product.record_pending_webhooks(world.home, TOWN_SYSTEM, notified, now=world.now)
        product.send_webhooks(world.home, world.run, answers=answers, now=world.now)
        return EventEffects(pushed=answers)

    return ModelEvent(name=f"endpoints {'take' if answers else 'refuse'} notices", do=do)


# --- the link ---


def _run_peer_link(world: ModelSimulation) -> EventEffects:
    world.run_peer_links()
    world.advance_time(timedelta(hours=2))  # by then all retries are due
    world.run_peer_links()
    return EventEffects(link_worked=not world.situation.is_lost)


def _has_peer_deliveries(world: ModelSimulation) -> bool:
    states = (DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED)
    return any(
        _list_system_deliveries(world, *way, states)
        for way in ((NATIONAL_AXIS, PROVINCIAL_AXIS), (PROVINCIAL_AXIS, NATIONAL_AXIS))
    )


def _toggle_proxy_failure(world: ModelSimulation) -> EventEffects:
    world.update_state(is_lost=not world.situation.is_lost)
    return EventEffects()


def _lower_peer_size_limit(world: ModelSimulation) -> EventEffects:
    world.update_state(package_bytes=40_000)
    return EventEffects()


def _build_events() -> Mapping[str, ModelEvent]:
    documents = [name for name in ENVELOPES if not name.startswith("status")]
    events = [
        *(make_send_event(name) for name in ENVELOPES),
        *(make_resend_event(name) for name in documents),
        *(make_enqueue_event(name) for name in documents),
        ModelEvent(
            name="the relay judges what waits",
            do=_run_relay,
            is_possible=lambda world: bool(world.situation.intake),
        ),
        *(
            make(system)
            for make in (make_fetch_event, make_confirm_event, make_refuse_event)
            for system in (CITY_SYSTEM, TOWN_SYSTEM, NEW_SYSTEM)
        ),
        *(
            make(REMOTE_SYSTEM, PROVINCIAL_AXIS)
            for make in (make_fetch_event, make_confirm_event, make_refuse_event)
        ),
        *(
            make_operator_event(act, system)
            for act in ("park", "release", "give-up", "retry")
            for system in (CITY_SYSTEM, TOWN_SYSTEM)
        ),
        make_operator_event("redirect", TOWN_SYSTEM, to=NEW_OFFICE),
        ModelEvent(name="31 days pass, and bodies that are over are purged", do=_purge_bodies),
        _make_directory_event("the town is merged into the city", _merge_town),
        _make_directory_event("the town is divided, and its Công văn go to the city", _split_town),
        _make_directory_event("the town gets a new eOffice", _assign_new_system),
        _make_directory_event("the ward is connected", _connect_ward),
        _make_directory_event("the town leaves the group", _remove_town_from_group),
        make_time_event(1),
        make_time_event(59),
        make_time_event(61),
        ModelEvent(name="the clock does what is due", do=_run_scheduler_round),
        ModelEvent(
            name="the machine's clock is a year ahead for one round",
            do=_run_with_skewed_clock,
            can_fail=False,  # the wrong clock is the fault
        ),
        ModelEvent(name="notices are repeated for a day", do=_repeat_notices),
        make_webhook_event(answers=True),
        make_webhook_event(answers=False),
        ModelEvent(name="the link works", do=_run_peer_link, is_possible=_has_peer_deliveries),
        ModelEvent(
            name="a proxy answers for the other axis, or stops to", do=_toggle_proxy_failure
        ),
        ModelEvent(name="the other axis takes small packages only", do=_lower_peer_size_limit),
    ]
    return {event.name: event for event in events}


#: All events by name.
EVENTS_BY_NAME: Final = _build_events()

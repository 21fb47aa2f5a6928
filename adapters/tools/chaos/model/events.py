"""Define all events of the model under the names that reports use."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from functools import partial
from typing import Final

from adapters.tools.chaos.model import offices, product
from adapters.tools.chaos.model.country import (
    CITY_CODE,
    MINISTRY_CODE,
    NATIONAL_AXIS,
    NEW_OFFICE,
    PROVINCIAL_AXIS,
    REMOTE_BRANCH,
    REMOTE_OFFICE,
    SYSTEM_BY_OFFICE,
    TOWN_CODE,
    WARD_CODE,
    SimulatedAxis,
)
from adapters.tools.chaos.model.diary import DiaryAct
from adapters.tools.chaos.model.event import ModelEvent
from adapters.tools.chaos.model.packages import (
    DETACHED_CONTENT,
    GROUP_ADDRESS,
    MESSAGES,
    REVISION,
    build_attachment,
)
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import QUARANTINED_CAUSE
from axis.delivery.transport.states import OPEN_STATES, DeliveryState

CITY_SYSTEM: Final = SYSTEM_BY_OFFICE[CITY_CODE][1]
TOWN_SYSTEM: Final = SYSTEM_BY_OFFICE[TOWN_CODE][1]
REMOTE_SYSTEM: Final = SYSTEM_BY_OFFICE[REMOTE_OFFICE][1]
NEW_SYSTEM: Final = "eoffice-moi"
#: The axis and name of each system that serves an office.
RECEIVING_SYSTEMS: Final = (*dict.fromkeys(SYSTEM_BY_OFFICE.values()), (NATIONAL_AXIS, NEW_SYSTEM))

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

_DIVISION_EVENT: Final = "the town is divided, and its Công văn go to the city"

_MAX_LINK_ROUNDS: Final = 6

#: Error of a clock that was wrong at boot.
BOOT_CLOCK_SKEW: Final = timedelta(days=365)


# --- packages ---


def make_send_event(name: str, *, is_repeated: bool = False) -> ModelEvent:
    """Return an event that submits or resubmits a package and runs the relay immediately."""

    def do(world: ModelSimulation) -> None:
        world.submit(world.packages[name])
        world.run_relay()

    return ModelEvent(
        name=f"send {name} again" if is_repeated else f"send {name}",
        do=do,
        is_possible=lambda world: (
            _has_verdict(world, name) if is_repeated else not _is_sent(world, name)
        ),
    )


def make_enqueue_event(name: str) -> ModelEvent:
    """Return an event that submits a package and leaves it in the intake queue."""
    return ModelEvent(
        name=f"hand over {name}",
        do=lambda world: world.submit(world.packages[name]),
        is_possible=lambda world: not _is_sent(world, name),
    )


def _has_verdict(world: ModelSimulation, name: str) -> bool:
    package = world.packages[name]
    return package.id in world.get_records(package.axis).packages


def _is_sent(world: ModelSimulation, name: str) -> bool:
    waits = any(name == waiting for waiting, _ in world.situation.intake)
    return waits or _has_verdict(world, name)


def _upload_attachment(world: ModelSimulation) -> None:
    _, system = SYSTEM_BY_OFFICE[MINISTRY_CODE]
    product.upload_attachment(world.home, DETACHED_CONTENT, system, now=world.now)
    world.update_state(has_upload=True)


# --- receivers ---


def make_system_events(system: str, axis: str = NATIONAL_AXIS) -> list[ModelEvent]:
    """Return the events in which a system fetches, confirms and refuses its deliveries."""
    label = _SYSTEM_LABELS[system]
    return [
        ModelEvent(
            name=f"{label} fetches",
            do=lambda world: world.fetch_all(axis, system),
            is_possible=lambda world: world.can_download(axis, system),
        ),
        ModelEvent(
            name=f"{label} confirms",
            do=lambda world: world.confirm_all(axis, system),
            is_possible=lambda world: bool(world.list_unconfirmed(axis, system)),
        ),
        ModelEvent(
            name=f"{label} refuses",
            do=lambda world: world.refuse_all(axis, system),
            is_possible=lambda world: bool(world.list_deliveries(axis, system, OPEN_STATES)),
        ),
    ]


# --- the operator ---


def _run_operator_action(
    world: ModelSimulation,
    axis: str,
    act: str,
    chosen: Sequence[Delivery],
    *,
    to: str | None = None,
    cause: str | None = None,
) -> None:
    kind = {"give-up": DiaryAct.CANCELLED, "redirect": DiaryAct.REDIRECTED}.get(
        act, DiaryAct.PAUSED
    )
    for delivery in chosen:
        world.note_delivery(kind, axis, delivery, to=(to,) if to else ())
    ids = [delivery.id for delivery in chosen]
    product.run_operator_action(world.axes[axis], act, ids, now=world.now, to=to, cause=cause)


def make_operator_event(
    act: str, system: str, to: str | None = None, axis: str = NATIONAL_AXIS
) -> ModelEvent:
    """Return an event that applies an operator action to a system's unfinished deliveries."""
    parked = frozenset({DeliveryState.PARKED})
    states = {"release": parked, "retry": OPEN_STATES}.get(act, OPEN_STATES | parked)

    def do(world: ModelSimulation) -> None:
        _run_operator_action(world, axis, act, world.list_deliveries(axis, system, states), to=to)

    return ModelEvent(
        name=f"the operator {_ACTION_LABELS[act]} what {_SYSTEM_LABELS[system]} has not taken",
        do=do,
        is_possible=lambda world: bool(world.list_deliveries(axis, system, states)),
    )


def make_block_event(package: str) -> ModelEvent:
    """Return an event that blocks the attachment of a package on the national axis."""

    def do(world: ModelSimulation) -> None:
        world.update_state(blocked=world.situation.blocked | {package})
        world.note(DiaryAct.PAUSED, package=package)
        product.block_attachment(world.home, build_attachment(package), now=world.now)

    return ModelEvent(
        name=f"the operator blocks the attachment of {package}",
        do=do,
        is_possible=lambda world: package not in world.situation.blocked,
    )


def make_quarantine_event(act: str) -> ModelEvent:
    """Return an event that releases or cancels all quarantined deliveries."""

    def list_quarantined(world: ModelSimulation) -> list[Delivery]:
        deliveries = world.get_records().deliveries.values()
        return [d for d in deliveries if d.held_reason == QUARANTINED_CAUSE]

    return ModelEvent(
        name=f"the operator {_ACTION_LABELS[act]} the quarantined deliveries",
        do=lambda world: _run_operator_action(
            world, NATIONAL_AXIS, act, list_quarantined(world), cause=QUARANTINED_CAUSE
        ),
        is_possible=lambda world: bool(list_quarantined(world)),
    )


def _purge_bodies(world: ModelSimulation) -> None:
    _let_days_pass(world, 31)
    world.note(DiaryAct.PURGED)
    world.update_state(has_upload=False)
    product.purge_old_bodies(world.home, days=30, now=world.now)


# --- changes of the directory ---


def _make_directory_event(
    name: str,
    act: Callable[[ModelSimulation, SimulatedAxis], None],
    requires: Callable[[ModelSimulation], bool] = lambda _world: True,
) -> ModelEvent:
    return ModelEvent(
        name=name,
        do=lambda world: world.apply_directory_change(name, partial(act, world)),
        is_possible=lambda world: requires(world) and not _has_happened(world, name),
        can_fail=False,
    )


def _has_happened(world: ModelSimulation, name: str) -> bool:
    return any(name == done for done, _ in world.situation.directory_changes)


def _is_town_open(world: ModelSimulation) -> bool:
    return world.situation.merger_version is None and not _has_happened(world, _DIVISION_EVENT)


def _merge_town(world: ModelSimulation, axis: SimulatedAxis) -> None:
    version = offices.merge_offices(axis, TOWN_CODE, CITY_CODE, now=world.now)
    world.update_state(merger_version=version)
    world.note(DiaryAct.REORGANISED, office=TOWN_CODE, to=(CITY_CODE,))


def _revoke_merger(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.revoke_merger(axis, world.situation.merger_version or 0, now=world.now)
    world.update_state(merger_version=None)
    world.note(DiaryAct.REORGANISED, office=TOWN_CODE)


def _split_town(world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.split_office(
        axis,
        TOWN_CODE,
        (NEW_OFFICE, CITY_CODE),
        document_types={"Công văn": CITY_CODE},
        now=world.now,
    )
    world.note(DiaryAct.REORGANISED, office=TOWN_CODE, to=(CITY_CODE,), is_by_rule=True)


def _assign_new_system(code: str, world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.assign_system(axis, NEW_SYSTEM, code, now=world.now)
    world.note(DiaryAct.ASSIGNED, office=code, system=NEW_SYSTEM)


def _set_group(members: tuple[str, ...], world: ModelSimulation, axis: SimulatedAxis) -> None:
    offices.set_group_members(axis, GROUP_ADDRESS, members, now=world.now)
    world.note(DiaryAct.REGROUPED, to=members)


def _build_directory_events() -> list[ModelEvent]:
    return [
        _make_directory_event(
            "the town is merged into the city",
            _merge_town,
            _is_town_open,
        ),
        _make_directory_event(
            "the merger is revoked",
            _revoke_merger,
            lambda world: world.situation.merger_version is not None,
        ),
        _make_directory_event(
            _DIVISION_EVENT,
            _split_town,
            _is_town_open,
        ),
        _make_directory_event(
            "the town gets a new eOffice",
            partial(_assign_new_system, TOWN_CODE),
            _is_town_open,
        ),
        _make_directory_event(
            "the ward is connected",
            partial(_assign_new_system, WARD_CODE),
        ),
        *(
            _make_directory_event(name, partial(_set_group, members), _is_town_open)
            for name, members in (
                ("the town leaves the group", (CITY_CODE,)),
                ("the ward joins the group", (CITY_CODE, TOWN_CODE, WARD_CODE)),
            )
        ),
    ]


# --- the scheduler ---


def _let_days_pass(world: ModelSimulation, days: int) -> None:
    if world.situation.directory_changes:
        world.run_schedulers()  # a running scheduler follows the directory within a minute
    world.advance_time(timedelta(days=days))


def make_time_event(days: int) -> ModelEvent:
    """Return an event that advances the clock by ``days`` days and runs the schedulers."""

    def do(world: ModelSimulation) -> None:
        _let_days_pass(world, days)
        world.run_schedulers()

    return ModelEvent(
        name=f"{days} day{'s' if days > 1 else ''} pass{'' if days > 1 else 'es'}",
        do=do,
    )


def _run_with_skewed_clock(world: ModelSimulation) -> None:
    product.record_scheduler_round(world.home, now=world.now)
    world.run_scheduler(NATIONAL_AXIS, now=world.now + BOOT_CLOCK_SKEW)
    world.run_scheduler(NATIONAL_AXIS, now=world.now)  # NTP has corrected the clock


def _repeat_notices(world: ModelSimulation) -> None:
    for _ in range(3):
        world.advance_time(timedelta(hours=7))
        world.republish_notices()


def make_webhook_event(*, answers: bool) -> ModelEvent:
    """Return an event that sends webhook notifications to a working or failing endpoint."""

    def do(world: ModelSimulation) -> None:
        world.advance_time(timedelta(hours=2))
        world.republish_notices()
        notified = world.consume_webhook_notices()
        product.record_pending_webhooks(world.home, TOWN_SYSTEM, notified, now=world.now)
        product.send_webhooks(world.home, world.run, answers=answers, now=world.now)

    return ModelEvent(
        name=f"endpoints {'take' if answers else 'refuse'} notices",
        do=do,
        notifies_webhooks=answers,
    )


# --- the link ---


def _run_peer_link(world: ModelSimulation) -> None:
    """Run the link twice, and again while changes wait for the packages before them."""
    world.note(DiaryAct.FORWARDED)
    world.run_peer_links()
    for _ in range(_MAX_LINK_ROUNDS):
        world.advance_time(timedelta(hours=2))  # by then all retries are due
        is_last = world.situation.is_lost or not world.list_unfetched(
            NATIONAL_AXIS, PROVINCIAL_AXIS
        )
        world.run_peer_links()
        if is_last:
            break


def _has_peer_deliveries(world: ModelSimulation) -> bool:
    return any(
        world.list_deliveries(*way, OPEN_STATES)
        for way in ((NATIONAL_AXIS, PROVINCIAL_AXIS), (PROVINCIAL_AXIS, NATIONAL_AXIS))
    )


def _limit_package_size(world: ModelSimulation) -> None:
    world.update_state(package_bytes=40_000)
    world.note(DiaryAct.LIMITED)


def _empty_mailboxes(world: ModelSimulation) -> None:
    for axis, system in RECEIVING_SYSTEMS:
        if world.list_deliveries(axis, system, OPEN_STATES):
            world.fetch_all(axis, system)
        world.confirm_all(axis, system)


def _build_events() -> Mapping[str, ModelEvent]:
    documents = [name for name in MESSAGES if not name.startswith("status")]
    events = [
        *(make_send_event(name) for name in MESSAGES),
        *(
            make_send_event(name, is_repeated=True)
            for name in (*documents, "status 05 of the town")
        ),
        *(make_enqueue_event(name) for name in documents),
        ModelEvent(
            name="the relay judges what waits",
            do=lambda world: world.run_relay(),
            is_possible=lambda world: world.is_relay_busy(),
        ),
        ModelEvent(name="upload the attachment", do=_upload_attachment),
        ModelEvent(name="all systems empty their mailboxes", do=_empty_mailboxes),
        *make_system_events(CITY_SYSTEM),
        *make_system_events(TOWN_SYSTEM),
        *make_system_events(NEW_SYSTEM),
        *make_system_events(REMOTE_SYSTEM, PROVINCIAL_AXIS),
        *(
            make_operator_event(act, system)
            for act in ("park", "release", "give-up", "retry")
            for system in (CITY_SYSTEM, TOWN_SYSTEM)
        ),
        make_operator_event("redirect", TOWN_SYSTEM, to=NEW_OFFICE),
        make_operator_event("redirect", REMOTE_SYSTEM, to=REMOTE_BRANCH, axis=PROVINCIAL_AXIS),
        make_operator_event("give-up", REMOTE_SYSTEM, axis=PROVINCIAL_AXIS),
        *map(make_block_event, ("the circular", REVISION)),
        *map(make_quarantine_event, ("release", "give-up")),
        ModelEvent(
            name="31 days pass, and bodies that are over are purged",
            do=_purge_bodies,
        ),
        *_build_directory_events(),
        *map(make_time_event, (1, 59, 61)),
        ModelEvent(
            name="the clock does what is due",
            do=ModelSimulation.run_schedulers,
        ),
        ModelEvent(
            name="the machine's clock is a year ahead for one round",
            do=_run_with_skewed_clock,
            can_fail=False,  # the wrong clock is the fault
        ),
        ModelEvent(name="notices are repeated for a day", do=_repeat_notices),
        make_webhook_event(answers=True),
        make_webhook_event(answers=False),
        ModelEvent(
            name="the link works",
            do=_run_peer_link,
            is_possible=_has_peer_deliveries,
        ),
        ModelEvent(
            name="a proxy answers for the other axis, or stops to",
            do=lambda world: world.update_state(is_lost=not world.situation.is_lost),
        ),
        ModelEvent(
            name="the other axis takes small packages only",
            do=_limit_package_size,
        ),
    ]
    return {event.name: event for event in events}


#: All events by name.
EVENTS_BY_NAME: Final = _build_events()

"""Held deliveries are released when a system can receive them; old ones expire, with evidence."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, date, datetime, timedelta
from uuid import uuid4

import pytest
import sqlalchemy as sa

from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryState, OperatorAction
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_office_assignment
from axis.directory.values import SuccessionKind, to_micros
from axis.errors import FaultCategory, Refusal
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.sections import WorkdaySettings
from axis.services.deliveries.actions import apply_operator_action
from axis.services.deliveries.due import DeliveryScheduler
from axis.settings import SchedulerSettings, Settings
from axis.store.alarms import select_alarms
from axis.store.deliveries import list_package_deliveries, save_deliveries
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from axis.workers.scheduler.process import SchedulerProcess
from tests.support.bulk_deliveries import put
from tests.support.documents import H14
from tests.support.installation import Installation, _change
from tests.support.scheduler import Time

AWAY = "000.09.09.H41"


def due_of(axis: Installation, time: Time) -> DeliveryScheduler:
    return DeliveryScheduler(
        engine=axis.engine, settings=SchedulerSettings(), sealer=axis.sealer, clock=time
    )


def one(axis: Installation, delivery):
    with transaction(axis.engine) as connection:
        return list_package_deliveries(connection, [delivery.package_id])[0]


def test_a_held_delivery_goes_by_itself_when_its_office_connects(axis: Installation) -> None:
    start = datetime.now(UTC)
    (held,) = put(
        axis,
        1,
        at=start,
        system=None,
        state=DeliveryState.HELD,
        address=AWAY,
        held_reason="no-system",
    )
    due = due_of(axis, Time(start + timedelta(minutes=1)))
    due.run_round()
    assert one(axis, held).state is DeliveryState.HELD
    _change(
        axis.engine,
        start,
        lambda d: plan_office_assignment(d, "khac", [AWAY], start=None, now=start),
        kind="system",
    )
    due.run_round()
    released = one(axis, held)
    assert (released.state, released.system_id, released.held_reason) == (
        DeliveryState.ROUTED,
        "khac",
        None,
    )
    with transaction(axis.engine) as connection:
        (entry,) = list_package_entries(connection, [held.package_id])
    assert LedgerEvent.CONSIGNMENT_RELEASED in entry.leaf.decode()
    assert released.last_entry == entry.entry_id


@pytest.mark.parametrize("by_hand", [False, True])
def test_what_is_released_to_an_heir_names_the_office_that_is_served(
    axis_on_postgresql: Installation, by_hand: bool
) -> None:
    axis, start = axis_on_postgresql, datetime.now(UTC)
    (held,) = put(
        axis,
        1,
        at=start,
        system=None,
        state=DeliveryState.HELD,
        address=AWAY,
        held_reason="no-system",
    )
    act = OfficeReorganisation(
        kind=SuccessionKind.MERGE,
        old=(AWAY,),
        new=(SuccessorOffice(code=H14),),
        at=to_micros(start - timedelta(days=1)),
        legal_basis="NQ 1/2026",
    )
    _change(axis.engine, start, lambda d: plan_reorganisation(d, [act], source="test"), kind="act")
    if by_hand:
        order = ActionRequest(act=OperatorAction.RELEASE, who="Lan", why="thử", to=None)
        now = start + timedelta(minutes=1)
        apply_operator_action(
            axis.engine, axis.sealer, order, [held.id], chosen={}, act_id=uuid4(), now=now
        )
    else:
        due_of(axis, Time(start + timedelta(minutes=1))).release_deliveries()
    assert one(axis, held).system_id == "khac"
    with transaction(axis.engine) as connection:
        (entry,) = list_package_entries(connection, [held.package_id])
    opened = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    assert (opened["to"], opened["served"]) == (AWAY, H14)


def test_urgent_deliveries_expire_sooner_and_each_has_its_evidence(axis: Installation) -> None:
    start = datetime.now(UTC)
    (urgent,) = put(axis, 1, at=start, lane=PriorityLane.EXPRESS, system="khac", address=H14)
    (normal,) = put(axis, 1, at=start, system="khac", address=H14, first=1)
    time = Time(start + timedelta(days=14, hours=23))
    due = due_of(axis, time)
    due.expire_deliveries()
    assert one(axis, urgent).state is DeliveryState.ROUTED
    time.at = start + timedelta(days=15, minutes=2)
    for _ in range(2):
        due.expire_deliveries()
    ended = one(axis, urgent)
    assert (ended.state, ended.ended_at, ended.held_reason) == (
        DeliveryState.EXPIRED,
        time.at,
        "expired",
    )
    assert one(axis, normal).state is DeliveryState.ROUTED
    with transaction(axis.engine) as connection:
        (entry,) = list_package_entries(connection, [urgent.package_id])
    assert LedgerEvent.CONTENT_CONSIGNMENT_FAILURE in entry.leaf.decode()
    assert '"reason":"expired"' in entry.leaf.decode()


def test_what_is_late_is_told_of_once_and_escalated_once(axis: Installation) -> None:
    start = datetime(2026, 11, 20, 8, tzinfo=UTC)  # a Friday afternoon in Vietnam
    (urgent,) = put(axis, 1, at=start, lane=PriorityLane.EXPRESS, system="khac", address=H14)
    (normal,) = put(axis, 1, at=start, system="khac", address=H14, first=1)
    settings = SchedulerSettings(contact="truc-ban@axis.example")
    time = Time(start + timedelta(minutes=59))
    due = DeliveryScheduler(engine=axis.engine, settings=settings, sealer=axis.sealer, clock=time)

    def told() -> list[tuple[str, str]]:
        due.run_round()
        due.run_round()
        with transaction(axis.engine) as connection:
            rows = connection.execute(
                sa.text(
                    "select d.lane, r.kind from reminder r join delivery d on d.id = r.delivery_id"
                )
            )
            return sorted((row.lane, row.kind) for row in rows)

    assert told() == []
    time.at = start + timedelta(minutes=61)
    assert told() == [("express", "remind")]
    time.at = start + timedelta(hours=26)  # Saturday: only what is urgent is late
    assert told() == [("express", "escalate"), ("express", "remind")]
    time.at = start + timedelta(days=3, hours=-2)  # Monday, one in the afternoon
    assert told()[-1] == ("normal", "remind")
    time.at = start + timedelta(days=4)
    assert told()[-2:] == [("normal", "escalate"), ("normal", "remind")]
    with transaction(axis.engine) as connection:
        entries = list_package_entries(connection, [urgent.package_id, normal.package_id])
    assert sum("DeadlineReminder" in entry.leaf.decode() for entry in entries) == 4
    assert one(axis, normal).last_entry in {entry.entry_id for entry in entries}


def test_a_clock_that_runs_ahead_ends_nothing(axis: Installation) -> None:
    start = datetime.now(UTC)
    (delivery,) = put(axis, 1, at=start, system="khac", address=H14)
    time = Time(start + timedelta(days=365))
    due = due_of(axis, time)
    for _ in range(3):
        due.run_round()
        time.at += timedelta(seconds=5)
    assert one(axis, delivery).state is DeliveryState.ROUTED
    with transaction(axis.engine) as connection:
        (alarm,) = select_alarms(connection)
    assert (alarm.code, alarm.times, alarm.ended_at) == ("clock.gap", 1, None)
    assert (
        "+00:00"
        not in Refusal(code=alarm.code, fault=FaultCategory.OUTAGE, facts=alarm.facts).text()
    )  # all three instants are Vietnam's
    time.at = start + timedelta(minutes=1)
    due.run_round()
    with transaction(axis.engine) as connection:
        (alarm,) = select_alarms(connection, over=True)
    assert alarm.ended_at is not None


def test_after_weeks_without_the_axis_offices_have_a_day_before_anything_expires(
    axis: Installation,
) -> None:
    start = datetime.now(UTC)
    (delivery,) = put(axis, 1, at=start, system="khac", address=H14)
    time = Time(start + timedelta(days=70))
    due = due_of(axis, time)
    due.run_round()
    time.at += timedelta(hours=23)
    due.run_round()
    assert one(axis, delivery).state is DeliveryState.ROUTED
    time.at += timedelta(hours=2)
    due.run_round()
    assert one(axis, delivery).state is DeliveryState.EXPIRED


def test_what_a_system_fetched_and_did_not_confirm_expires_with_a_reason_of_its_own(
    axis: Installation,
) -> None:
    start = datetime.now(UTC)
    (delivery,) = put(axis, 1, at=start, system="khac", address=H14)
    with transaction(axis.engine) as connection:
        fetched = replace(delivery, state=DeliveryState.FETCHED, fetched_at=start)
        save_deliveries(connection, [fetched])
    due_of(axis, Time(start + timedelta(days=61))).expire_deliveries()
    ended = one(axis, delivery)
    assert (ended.state, ended.held_reason) == (DeliveryState.EXPIRED, "unconfirmed")


def test_a_saturday_that_the_settings_say_is_worked_counts(axis: Installation) -> None:
    start = datetime(2026, 11, 20, 8, tzinfo=UTC)  # a Friday
    put(axis, 1, at=start, system="khac", address=H14)
    saturday = Time(start + timedelta(hours=22))  # one in the afternoon
    for worked, told in (((), 0), ((date(2026, 11, 21),), 1)):
        settings = Settings(workdays=WorkdaySettings(worked=worked))
        SchedulerProcess(axis.engine, settings, axis.sealer, clock=saturday)._due.send_reminders()
        with transaction(axis.engine) as connection:
            assert connection.scalar(sa.text("select count(*) from reminder")) == told


def test_a_clock_that_jumps_back_ends_nothing(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    start = datetime.now(UTC)
    (delivery,) = put(axis, 1, at=start, system="khac", address=H14)
    due_of(axis, Time(start - timedelta(days=400))).run_round()
    assert one(axis, delivery).state is DeliveryState.ROUTED

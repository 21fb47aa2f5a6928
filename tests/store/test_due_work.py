"""The scheduler's probes find exactly the work that its tasks would find."""

from datetime import UTC, datetime, timedelta
from itertools import product
from uuid import uuid4

import pytest
import sqlalchemy as sa

from axis.delivery.transport.causes import QUEUE_CAUSES
from axis.delivery.transport.states import DeliveryState
from axis.services.accounts.action_log import log_admin_actions
from axis.services.attachments.inspection.quarantine import RELAY_DELAY, block_file
from axis.services.deliveries.notification import list_systems_to_notify
from axis.settings import SchedulerSettings
from axis.store.attachments import find_due_signature_check
from axis.store.due_work import select_action_work, select_attachment_work, select_delivery_work
from axis.store.engine import transaction
from axis.store.systems import list_queued_systems, mark_connection_checks_sent
from axis.store.tables.access import SYSTEM_CALL
from axis.store.tables.administrators import ADMIN_ACT
from axis.store.tables.delivery import DELIVERY
from tests.support.batch_axis import World
from tests.support.bulk_deliveries import put
from tests.support.documents import document
from tests.support.installation import build

SETTINGS = SchedulerSettings()


@pytest.fixture
def axis(tmp_path, engine):
    return build(tmp_path, engine, "amqp://unused", now=datetime.now(UTC).replace(microsecond=0))


def test_the_probe_finds_the_due_notifications(axis, now):
    put(axis, 1, at=now)
    times = [now + timedelta(seconds=s) for s in (-21601, -21600, -61, -60, 600, 601)]
    columns = {
        "system_id": ["nghean", "vpcp"],
        "state": [DeliveryState.ROUTED.value, DeliveryState.FETCHED.value, "confirmed"],
        "routed_at": times[2:],
        "offered_at": [None, *times],
    }
    rows = [dict(zip(columns, values, strict=True)) for values in product(*columns.values())]
    rows += [
        {"system_id": "nghean", "state": "parked", "held_reason": reason}
        for reason in (*QUEUE_CAUSES, "operator")
    ]
    with transaction(axis.engine) as connection:
        systems, results = list_queued_systems(connection), set()
        for row in rows:
            connection.execute(sa.update(DELIVERY), row)
            is_due = bool(list_systems_to_notify(connection, systems, settings=SETTINGS, now=now))
            assert select_delivery_work(connection, SETTINGS, now).is_due == is_due, row
            results.add(is_due)
    assert results == {False, True}


def test_the_probe_finds_the_due_connection_checks(engine, now):
    quiet = now - timedelta(seconds=SETTINGS.check_every_s)
    times = [None, quiet - timedelta(hours=1), quiet - timedelta(seconds=1), quiet]
    names = ("checked_at", "fetched_at", "confirmed_at", "answered_at")
    rows = [dict(zip(names, values, strict=True)) for values in product(times, repeat=4)]
    with transaction(engine) as connection:
        call = {"system_id": "a", "at": now, "door": "test", "answers_checks": True}
        connection.execute(sa.insert(SYSTEM_CALL), call)
        assert not select_delivery_work(connection, SchedulerSettings(check_every_s=0), now).is_due
        for row in [*rows, rows[0] | {"answers_checks": None}]:
            connection.execute(sa.update(SYSTEM_CALL), row)
            is_due = select_delivery_work(connection, SETTINGS, now).is_due
            sent = mark_connection_checks_sent(connection, quiet_since=quiet, limit=1, at=now)
            assert is_due == bool(sent), row


def test_the_probe_finds_due_signature_checks_and_recent_blocks(axis):
    def is_due(at):
        with transaction(axis.engine) as connection:
            is_due = select_attachment_work(connection, at, at - RELAY_DELAY).is_due
            return is_due, find_due_signature_check(connection, now=at) is not None

    world = World.open(axis)
    before = world.now - timedelta(days=1)
    assert is_due(before) == (False, False)
    world.send(document())
    assert is_due(world.now) == (True, True)
    assert is_due(before) == (False, False)
    block_file(axis.engine, axis.sealer, b"x" * 32, who="Lan", why="mã độc", now=before)
    assert is_due(before + RELAY_DELAY) == (True, False)
    assert is_due(before + 2 * RELAY_DELAY) == (False, False)


def test_the_probe_finds_an_action_until_it_is_logged(engine, now):
    action = {"id": uuid4(), "at": now, "who": "Lan", "role": "operator", "command": "purge"}
    with transaction(engine) as connection:
        connection.execute(sa.insert(ADMIN_ACT), action | {"arguments": {}})
        assert select_action_work(connection).is_due
    log_admin_actions(engine)
    with transaction(engine) as connection:
        assert not select_action_work(connection).is_due

"""Work is not postponed by a time that a wrong clock recorded far in the future."""

from datetime import timedelta
from uuid import uuid4

import pytest

from axis.store.alarms import AlertMessage, claim_alert_messages, insert_alert_messages
from axis.store.engine import transaction
from axis.store.webhooks import claim_webhook_pushes, mark_pushes_delivered, save_webhook_pushes
from tests.support.bulk_deliveries import put

MINUTE = timedelta(minutes=1)
CASES = pytest.mark.parametrize(("ahead", "count"), [(MINUTE, 0), (timedelta(days=365), 1)])


@CASES
def test_an_alert_message_is_claimed(engine, now, ahead, count):
    message = AlertMessage(
        id=uuid4(),
        channel="mail",
        target="operator@example.org",
        kind="raised",
        alarms=[],
        made_at=now,
        due_at=now + ahead,
    )
    with transaction(engine) as connection:
        insert_alert_messages(connection, [message])
        assert len(claim_alert_messages(connection, now=now, until=now + MINUTE, limit=5)) == count


@CASES
def test_a_webhook_notification_is_repeated(axis_on_postgresql, now, ahead, count):
    ids = [delivery.id for delivery in put(axis_on_postgresql, 1, at=now)]
    until = now + MINUTE
    with transaction(axis_on_postgresql.engine) as connection:
        save_webhook_pushes(connection, "nghean", ids, at=now)
        assert claim_webhook_pushes(connection, "nghean", now=now, until=until, limit=5)
        mark_pushes_delivered(connection, ids, until=until, at=now + ahead, answer="204")
        save_webhook_pushes(connection, "nghean", ids, at=now)
        repeated = claim_webhook_pushes(connection, "nghean", now=now, until=until, limit=5)
        assert len(repeated) == count

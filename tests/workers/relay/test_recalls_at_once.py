"""Two relays record a recall and its document at one moment, and neither misses the other."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from hashlib import sha256
from uuid import uuid4

import pytest
import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.envelope.values import BusinessType, DocumentEnvelope
from axis.services.packages.commit import commit_batch
from axis.services.packages.validation import validate_inspected_package
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import open_engine, transaction
from axis.trust.inspection.inspect import inspect_package
from tests.support.batch_axis import change_of
from tests.support.documents import G22, H41, document, package
from tests.support.installation import Installation

WAITING = "select count(*) from pg_locks where locktype = 'advisory' and not granted"


@pytest.fixture
def other_relay(axis_on_postgresql: Installation) -> Iterator[sa.Engine]:
    """Connections of a second relay."""
    engine = open_engine(axis_on_postgresql.settings.database_url)
    yield engine
    engine.dispose()


def judged(axis: Installation, envelope: DocumentEnvelope) -> ValidatedPackage:
    body, now = axis.sign(G22, package(envelope)), datetime.now(UTC)
    notice = IntakeNotice(
        package_id=uuid4(),
        system_id="vpcp",
        digest=sha256(body).hexdigest(),
        size_bytes=len(body),
        door="test",
        received_at=now,
    )
    reference = axis.make_worker().reference.get_current()
    read = inspect_package(body, limits=reference.limits, second_opinion=False)
    return validate_inspected_package(notice, read, reference, now=now)


@pytest.mark.parametrize("is_recall_first", [False, True])
def test_a_recall_stops_a_document_that_another_relay_records_meanwhile(
    axis_on_postgresql: Installation, other_relay: sa.Engine, *, is_recall_first: bool
) -> None:
    axis = axis_on_postgresql
    paper = judged(axis, document(1))
    recall = judged(axis, change_of(document(1), BusinessType.RECALL, to=[H41]))
    first, second = (recall, paper) if is_recall_first else (paper, recall)

    def record(engine: sa.Engine, one: ValidatedPackage) -> None:
        commit_batch(
            engine, [one], redelivered=(), sealer=axis.sealer, clock=lambda: datetime.now(UTC)
        )

    meanwhile = threading.Thread(target=record, args=(other_relay, second))

    @sa.event.listens_for(axis.engine, "commit", once=True)
    def begin_the_other(_: sa.Connection) -> None:
        meanwhile.start()
        watching = open_engine(axis.settings.database_url)
        with watching.connect() as connection:
            while meanwhile.is_alive() and not connection.scalar(sa.text(WAITING)):
                time.sleep(0.01)
        watching.dispose()

    record(axis.engine, first)
    meanwhile.join()
    with transaction(axis.engine) as connection:
        (delivery,) = list_package_deliveries(connection, [paper.notice.package_id])
    assert delivery.state.value == "recalled"

"""Earlier packages get their documents from the migration, or when an event needs them."""

from __future__ import annotations

import runpy
from datetime import timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from msgspec import structs
from msgspec.json import encode

from axis.envelope.values import BusinessType
from axis.services.documents import migration
from axis.store.directory_groups import save_office_group
from axis.store.documents import decode_addresses
from axis.store.engine import transaction
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.documents import DOCUMENT, DOCUMENT_LINK, DOCUMENT_MIGRATION, RECIPIENT
from axis.store.tables.ledger import LEDGER_INBOX
from tests.support.batch_axis import OTHER, PROVINCE, change_of
from tests.support.documents import document

RECALL, UPDATE = BusinessType.RECALL, BusinessType.UPDATE
GROUP = "nhom.cac-tinh"
ROOT = Path(__file__).parents[3]


def read(world, *tables):
    with transaction(world.engine) as connection:
        return [set(connection.execute(sa.select(table))) for table in tables]


def forget_documents(world):
    """Leave the database as an earlier release and the schema upgrade would."""
    with transaction(world.engine) as connection:
        for table in (DOCUMENT, DOCUMENT_LINK, RECIPIENT):
            connection.execute(sa.delete(table))
        connection.execute(sa.insert(DOCUMENT_MIGRATION).values(id=1))


def migrate(world):
    while migration.migrate_next_batch(world.engine) is not None:
        pass


@pytest.fixture
def history(world):
    facts = {"by": "test", "name": "Các tỉnh", "rule": "level=provincial", "at": world.now}
    save_office_group(world.engine, GROUP, start=world.now - timedelta(days=1), **facts)
    paper, recalled = document(1, to=(GROUP,)), document(2, to=(PROVINCE, OTHER))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.relay(world.sign(recalled), world.sign(recalled, b"%PDF-1.4 generated again"))
    world.send(change_of(paper, UPDATE, to=[PROVINCE], removed=[OTHER]))
    world.send(change_of(recalled, RECALL, to=[OTHER], number=100))
    world.report("03", paper, by=PROVINCE)
    return paper, data, first


@pytest.mark.parametrize("batch_size", [1, 1000])
def test_the_migration_builds_what_the_events_would_have_and_changes_nothing_else(
    world, history, monkeypatch, batch_size
):
    monkeypatch.setattr(migration, "BATCH_SIZE", batch_size)

    def describe():
        """Earlier releases kept only the result of the sender's decisions."""
        recipients = {
            (key, office_id, structs.replace(address, decisions=()))
            for key, office_id, addresses in read(world, RECIPIENT)[0]
            for address in decode_addresses(addresses)
        }
        tables = (DOCUMENT, DOCUMENT_LINK, DELIVERY, LEDGER_INBOX, DOCUMENT_MIGRATION)
        return recipients, read(world, *tables)

    before = describe()
    forget_documents(world)
    migrate(world)
    assert describe() == before


@pytest.mark.fresh_database
def test_recalls_of_version_1_1_continue_after_the_upgrade(world):
    """Its rows show only by their times which recalls a resubmission has cancelled."""
    paper = document(to=(PROVINCE, OTHER))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.take(world.deliveries(first)[PROVINCE])
    recall = world.send(change_of(paper, RECALL, to=[PROVINCE, OTHER], number=100))
    world.relay(data)
    before = read(world, CHANGE_REQUEST, DELIVERY, LEDGER_INBOX)
    with transaction(world.engine) as connection:
        for key, office_id, addresses in connection.execute(sa.select(RECIPIENT)).all():
            plain = [structs.replace(item, decisions=()) for item in decode_addresses(addresses)]
            row = (RECIPIENT.c.document_id == key, RECIPIENT.c.office_id == office_id)
            connection.execute(
                sa.update(RECIPIENT).where(*row).values(addresses=encode(plain).decode())
            )
        with Operations.context(MigrationContext.configure(connection)):
            upgrade = runpy.run_path(
                str(ROOT / "migrations/versions/0048_cancelled_withdrawals.py")
            )
            upgrade["downgrade"]()
            upgrade["upgrade"]()
    after = read(world, CHANGE_REQUEST, DELIVERY, LEDGER_INBOX)
    cancelled = [
        {(row.outcome, row.cancelled_at is not None) for row in rows[0]} for rows in (before, after)
    ]
    assert cancelled == [{("pending", False), ("stopped", True)}] * 2
    assert after[1:] == before[1:]

    world.send_bare(change_of(paper, UPDATE, to=[OTHER], added=[PROVINCE]))
    assert world.states(first) == {PROVINCE: "confirmed", OTHER: "routed"}
    assert world.states(recall) == {PROVINCE: "recalled", OTHER: "recalled"}


def test_events_need_not_wait_for_the_migration(world, history):
    paper, data, first = history
    forget_documents(world)
    world.relay(data)
    assert world.states(first) == {PROVINCE: "routed", OTHER: "recalled"}
    assert "pending" in world.outcomes(world.send(change_of(paper, RECALL, to=[GROUP], number=7)))
    migrate(world)
    assert len(read(world, DOCUMENT)[0]) == 4


def test_the_scheduler_completes_the_migration(world, history):
    forget_documents(world)
    scheduler = world.scheduler()
    scheduler.run_round()
    scheduler.run_round()
    assert [len(rows) for rows in read(world, DOCUMENT, DOCUMENT_MIGRATION)] == [3, 0]

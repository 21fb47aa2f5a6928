"""The scheduler's statements do not depend on the traffic, because connections cache each one."""

from datetime import UTC, datetime

import sqlalchemy as sa

from axis.services.deliveries.invariants import InvariantChecker
from axis.services.search.indexing import SearchIndexer
from axis.store.engine import transaction
from axis.store.ledger import claim_notary_role, sequence_entries
from tests.support.batch_axis import World
from tests.support.documents import document
from tests.support.installation import build


def test_more_letters_need_no_new_statements(tmp_path, engine):
    world = World.open(build(tmp_path, engine, "amqp://unused", now=datetime.now(UTC)))
    checker, indexer = (
        InvariantChecker(engine=engine, clock=lambda: world.now),
        SearchIndexer(engine),
    )

    def follow_letters(numbers):
        ids, statements = world.relay(*(world.sign(document(n)) for n in numbers)), set()
        with transaction(engine) as connection:
            epoch = claim_notary_role(connection, "test", world.now)
            sequence_entries(connection, log=2026, epoch=epoch, limit=1000)

        def record(*args):
            if not args[5]:  # the rows of a bulk insert are no part of its text
                statements.add(args[2])

        sa.event.listen(engine, "before_cursor_execute", record)
        checker.check_batch()
        assert indexer.run_round(world.now) == len(ids)
        sa.event.remove(engine, "before_cursor_execute", record)
        return statements

    known = follow_letters([1]) | follow_letters([2, 3])
    assert follow_letters([4, 5, 6]) <= known

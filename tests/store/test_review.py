"""A write that the guard has not allowed is an error, except in a rehearsal."""

from datetime import UTC, datetime

import pytest
import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.accounts.guard import EffectGuard
from axis.services.packages.sending import send_packages
from axis.store.bulk import insert_rows
from axis.store.engine import transaction
from axis.store.records import upsert_record
from axis.store.review import review_change
from axis.store.signature_policies import save_signature_policy
from axis.store.tables.base import METADATA
from axis.trust.registry import SignaturePolicy
from tests.support.installation_template import read_rows

RECORD = METADATA.tables["installation_record"]


def list_writes(row):
    return [
        lambda c: upsert_record(c, "first", {"n": 2}),
        lambda c: insert_rows(c, RECORD, [row | {"name": "copied"}]),
        lambda c: c.execute(sa.insert(RECORD).values(row | {"name": "b"}).returning(RECORD)).all(),
        lambda c: c.exec_driver_sql(
            "with x as (select 1)\nUPDATE installation_record set name = name || 'x'"
        ),
        lambda c: c.execute(sa.delete(RECORD)),
    ]


def test_a_write_is_either_reviewed_and_stored_or_an_error(engine):
    def run(*steps):
        with transaction(engine) as connection:
            for step in steps:
                step(connection)

    run(lambda c: upsert_record(c, "first", {"n": 1}))
    for write in list_writes(read_rows(engine)[RECORD.name][0]):
        before = read_rows(engine)[RECORD.name]
        assert EffectGuard().rehearse(lambda write=write: run(write)) is None
        with EffectGuard().activate():
            with pytest.raises(AxisError) as caught:
                run(write)
            assert caught.value.code == "admin.unreviewed"
            assert read_rows(engine)[RECORD.name] == before
            run(review_change, write)
        assert read_rows(engine).get(RECORD.name) != before


def test_locks_and_statements_that_change_no_row_need_no_review(engine):
    with EffectGuard().activate(), transaction(engine) as connection:
        connection.execute(sa.select(RECORD).with_for_update(skip_locked=True))
        connection.execute(sa.delete(RECORD).where(RECORD.c.name == "none"))


def test_an_undeclared_write_or_package_does_not_avoid_its_rule(engine):
    now, weak = datetime.now(UTC), SignaturePolicy.LEGACY_UNSIGNED

    def allow_unsigned():
        with transaction(engine) as connection:
            review_change(connection)
            save_signature_policy(connection, "a", weak, until=now, reason="-", at=now)

    def send():
        send_packages(engine, None, [], timeout_s=0, clock=lambda: now)

    for rule, action in (("policy", allow_unsigned), ("send", send)):
        with EffectGuard(rules=[rule]).activate(), pytest.raises(AxisError) as caught:
            action()
        assert caught.value.code == "admin.unreviewed"
    assert "signature_policy" not in read_rows(engine)

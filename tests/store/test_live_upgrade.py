"""A schema upgrade gives way to the transactions of running processes."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import sqlalchemy as sa

from axis.store.engine import get_head_revision, open_engine
from axis.store.migrate import downgrade_schema, upgrade_schema

WAITING = sa.text(
    "select count(*) from pg_locks l join pg_database d on d.oid = l.database"
    " where not l.granted and d.datname = current_database()"
)


@pytest.mark.parametrize("tables", [("delivery", "package"), ("package", "delivery")])
@pytest.mark.fresh_database
def test_an_upgrade_does_not_deadlock_with_a_request(postgresql_engine, tables) -> None:
    downgrade_schema(postgresql_engine, "0025_updates_without_original")
    url = postgresql_engine.url.render_as_string(hide_password=False)
    other = open_engine(url)
    with ThreadPoolExecutor(1) as pool, postgresql_engine.connect() as request:
        request.exec_driver_sql(f"lock table {tables[0]} in row exclusive mode")
        upgrade = pool.submit(upgrade_schema, other)
        while not (request.scalar(WAITING) or upgrade.done()):
            time.sleep(0.01)
        request.exec_driver_sql(f"lock table {tables[1]} in row exclusive mode")
        request.commit()
        assert upgrade.result(timeout=60) == get_head_revision()
    other.dispose()

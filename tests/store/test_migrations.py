"""The migrations build exactly the tables of the models, on both databases, and can be repeated."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.errors import AxisError
from axis.store.engine import get_head_revision, open_engine, require_durability
from axis.store.errors import DatabaseUnavailableError, SchemaOutdatedError
from axis.store.migrate import (
    check_schema_revision,
    downgrade_schema,
    find_schema_differences,
    upgrade_schema,
)
from tests.support.ports import REFUSING

LAST_RELEASE = "0053_hide_passwords"


@pytest.fixture(params=["sqlite", "postgresql"])
def empty(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[sa.Engine]:
    """Each database in turn, without a table."""
    if request.param == "sqlite":
        url = f"sqlite:///{tmp_path / 'empty.db'}"
    else:
        url = request.getfixturevalue("postgresql_url")
    engine = open_engine(url)
    yield engine
    engine.dispose()


def test_migrated_tables_are_those_of_the_models(empty: sa.Engine) -> None:
    assert upgrade_schema(empty) == get_head_revision()
    assert find_schema_differences(empty) == []


def test_every_revision_can_be_taken_back_and_done_again(empty: sa.Engine) -> None:
    upgrade_schema(empty)
    downgrade_schema(empty, "base")
    assert sa.inspect(empty).get_table_names() == ["alembic_version"]
    upgrade_schema(empty)
    assert find_schema_differences(empty) == []


def read_columns(engine):
    return {
        (table, column["name"]): column
        for (_, table), columns in sa.inspect(engine).get_multi_columns().items()
        for column in columns
    }


def test_processes_of_the_last_release_can_use_the_upgraded_schema(empty):
    upgrade_schema(empty, LAST_RELEASE)
    before = read_columns(empty)
    upgrade_schema(empty)
    after = read_columns(empty)

    assert before.keys() - after.keys() == set()
    tables = {table for table, _ in before}
    for key, column in after.items():
        if key in before:
            assert str(column["type"]) == str(before[key]["type"]), key
            assert column["nullable"] or not before[key]["nullable"], key
        elif key[0] in tables:
            assert column["nullable"] or column["default"] is not None, key


def test_upgrading_again_changes_nothing(empty: sa.Engine) -> None:
    assert upgrade_schema(empty) == upgrade_schema(empty)
    check_schema_revision(empty)


def test_tables_of_another_revision_are_refused(empty: sa.Engine) -> None:
    with pytest.raises(SchemaOutdatedError) as caught:
        check_schema_revision(empty)
    assert caught.value.code == "store.schema-outdated"
    upgrade_schema(empty, "0001_directory")
    with pytest.raises(SchemaOutdatedError):
        check_schema_revision(empty)


def test_a_server_that_may_forget_a_commit_is_refused(postgresql_url: str) -> None:
    unsafe = open_engine(f"{postgresql_url}?options=-csynchronous_commit%3Doff")
    with pytest.raises(AxisError, match=r"^store\.unsafe:") as caught:
        require_durability(unsafe)
    assert caught.value.code == "store.unsafe"
    unsafe.dispose()
    safe = open_engine(postgresql_url)
    require_durability(safe)
    safe.dispose()


def test_a_database_that_is_not_there_is_an_outage() -> None:
    engine = open_engine(f"postgresql+psycopg://axis@127.0.0.1:{REFUSING}/axis")
    with pytest.raises(DatabaseUnavailableError) as caught:
        check_schema_revision(engine)
    assert caught.value.code == "store.unavailable"


def test_sqlite_keeps_what_it_committed(tmp_path: Path) -> None:
    engine = open_engine(f"sqlite:///{tmp_path / 'a.db'}")
    with engine.connect() as connection:
        assert connection.exec_driver_sql("pragma journal_mode").scalar() == "wal"
        assert connection.exec_driver_sql("pragma synchronous").scalar() == 2
        assert connection.exec_driver_sql("pragma foreign_keys").scalar() == 1
    engine.dispose()

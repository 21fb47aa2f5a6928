"""Fixtures: two linked axes, idle and running."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
import sqlalchemy as sa

from tests.adapters.peer.axes import NATION, PROVINCE, Axis, join, make_axis, some_time_ago
from tests.support.reuse import Lender


@pytest.fixture
def second_amqp_url(request: pytest.FixtureRequest, vhosts: Lender) -> Iterator[str]:
    with vhosts.lend(request.node) as url:
        yield url


@pytest.fixture
def axes(
    tmp_path: Path,
    sqlite_engine: sa.Engine,
    postgresql_engine: sa.Engine,
    amqp_url: str,
    second_amqp_url: str,
) -> tuple[Axis, Axis]:
    now = some_time_ago()
    nation = make_axis(
        NATION, tmp_path / "nation", postgresql_engine, amqp_url, now=now, origin="truc.gov.vn/log"
    )
    province = make_axis(
        PROVINCE,
        tmp_path / "province",
        sqlite_engine,
        second_amqp_url,
        now=now,
        origin="truc.tinh.vn/log",
    )
    join(nation, province, now=now)
    join(province, nation, now=now)
    return nation, province


@pytest.fixture
def pair(axes: tuple[Axis, Axis]) -> Iterator[tuple[Axis, Axis]]:
    """Both axes, running."""
    nation, province = axes
    with nation.at_work(), province.at_work():
        yield nation, province

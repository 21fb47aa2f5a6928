"""Fixtures: two linked axes, idle and running."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest
import sqlalchemy as sa

from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from tests.adapters.peer.axes import NATION, PROVINCE, Axis, join, make_axis, some_time_ago

VHOST = "second-axis"


@pytest.fixture
def axes(
    tmp_path: Path,
    sqlite_engine: sa.Engine,
    postgresql_engine: sa.Engine,
    amqp_url: str,
    rabbitmq: PrivateRabbitMQ,
) -> Iterator[tuple[Axis, Axis]]:
    now = some_time_ago()
    name = f"{VHOST}-{uuid4().hex}"
    nation = make_axis(
        NATION, tmp_path / "nation", postgresql_engine, amqp_url, now=now, origin="truc.gov.vn/log"
    )
    province = make_axis(
        PROVINCE,
        tmp_path / "province",
        sqlite_engine,
        rabbitmq.add_vhost(name),
        now=now,
        origin="truc.tinh.vn/log",
    )
    join(nation, province, now=now)
    join(province, nation, now=now)
    yield nation, province
    rabbitmq.delete_vhost(name)


@pytest.fixture
def pair(axes: tuple[Axis, Axis]) -> Iterator[tuple[Axis, Axis]]:
    """Both axes, running."""
    nation, province = axes
    with nation.at_work(), province.at_work():
        yield nation, province

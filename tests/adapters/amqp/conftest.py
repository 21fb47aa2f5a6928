"""Fixture: an axis whose systems all use AMQP, each with an account in a real RabbitMQ."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from uuid import uuid4

import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.amqp.management import RabbitManagementClient
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.settings import HubSettings
from tests.support.amqp import Door, add_account, remove_account
from tests.support.installation import SYSTEMS, build


@pytest.fixture
def door(
    tmp_path: Path, sqlite_engine: sa.Engine, rabbitmq: PrivateRabbitMQ, amqp_url: str
) -> Iterator[Door]:
    """The AMQP API, with an account for each system of the small axis."""
    axis = build(tmp_path, sqlite_engine, amqp_url, now=datetime.now(UTC).replace(microsecond=0))
    prefix = f"test-{uuid4().hex[:12]}."
    axis.settings = structs.replace(
        axis.settings,
        hub=HubSettings(
            management=rabbitmq.management_url,
            prefix=prefix,
            inline_bytes=200_000,
            piece_bytes=10_000,
            receipt_s=0.2,
            refresh_s=0.1,
        ),
    )
    with RabbitManagementClient(rabbitmq.management_url) as management:
        door = Door(axis=axis, management=management)
        for system_id in SYSTEMS:
            add_account(door, system_id)
        yield door
        for system_id in SYSTEMS:
            remove_account(door, system_id)

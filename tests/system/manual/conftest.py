"""A machine for the tests of the manual."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from tests.system.manual.machine import Machine


@pytest.fixture
def machine(
    postgresql: PrivatePostgreSQL, rabbitmq: PrivateRabbitMQ, amqp_url: str
) -> Iterator[Machine]:
    """A machine whose PostgreSQL keeps its data when it stops, as in production."""
    assert postgresql.is_running, "without PostgreSQL the test was skipped before it came here"
    if shutil.which("curl") is None:
        pytest.skip("the manual uses curl, which is not installed")
    # The account of PostgreSQL needs access, which it does not have in a test's folder.
    root = Path(tempfile.mkdtemp(prefix="axis-manual-"))
    root.chmod(0o711)
    server = PrivatePostgreSQL(root / "postgresql")
    try:
        server.start()
        server.create_database("axis")
        made = Machine(root, server, rabbitmq, amqp_url)
        yield made
        made.close()
    finally:
        server.remove()
        shutil.rmtree(root, ignore_errors=True)

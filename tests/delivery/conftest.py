"""Fixtures for the delivery rules. Mutation testing loads only these, and no servers."""

from __future__ import annotations

from datetime import datetime

import pytest

from tests.delivery.builders import NOW
from tests.delivery.exchange import Exchange


@pytest.fixture
def now() -> datetime:
    return NOW


@pytest.fixture
def exchange() -> Exchange:
    return Exchange()

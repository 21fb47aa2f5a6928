"""The model as package-wide fixtures; each test undoes its changes."""

import logging

import pytest

from adapters.tools.chaos.model.running import QueuedSimulation
from adapters.tools.chaos.model.vxp.province import open_province
from adapters.tools.chaos.model.world import ModelSimulation


@pytest.fixture(scope="package")
def world():
    with ModelSimulation() as built:
        yield built


@pytest.fixture(scope="package")
def running():
    with QueuedSimulation() as built:
        yield built


@pytest.fixture(scope="package")
def province():
    with open_province() as built:
        yield built


@pytest.fixture(autouse=True)
def _without_logs():
    """Disable logging: the model causes thousands of errors on purpose."""
    logging.disable(logging.CRITICAL)
    yield
    logging.disable(logging.NOTSET)

"""Fixture: the parsed source is kept only while the project's tests run."""

import gc

import pytest

from tests.support.project import list_nodes


@pytest.fixture(scope="package", autouse=True)
def _parsed_source():
    """Collect garbage rarely meanwhile, because each collection would visit a million nodes."""
    thresholds = gc.get_threshold()
    gc.set_threshold(2_000_000)
    yield
    list_nodes.cache_clear()
    gc.set_threshold(*thresholds)

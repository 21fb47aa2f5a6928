"""A running axis that looks for connection checks and writes answers at once."""

from __future__ import annotations

import pytest

from adapters.gateway import calls, connection_checks
from tests.support.running_axis import axis, world

__all__ = ["axis", "world"]


@pytest.fixture
def prompt(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the gateway read checks and write answers at once; ask for it before ``world``."""
    monkeypatch.setattr(calls, "FLUSH_INTERVAL_S", 0.02)
    monkeypatch.setattr(connection_checks, "POLL_INTERVAL_S", 0.02)

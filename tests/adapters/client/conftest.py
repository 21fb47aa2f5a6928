"""Fixtures: a running axis for client tests."""

from __future__ import annotations

from tests.support.running_axis import axis, world

__all__ = ["axis", "world"]

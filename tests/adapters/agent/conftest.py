"""Fixtures: two offices with agents, and the axis between them."""

from __future__ import annotations

from tests.adapters.agent.commands import config
from tests.support.agent import receiver, sender, world

__all__ = ["config", "receiver", "sender", "world"]

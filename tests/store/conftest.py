"""Fixtures of the store's tests."""

from __future__ import annotations

from tests.support.directory import after, before, country, reform
from tests.support.ledger import sealer

__all__ = ["after", "before", "country", "reform", "sealer"]

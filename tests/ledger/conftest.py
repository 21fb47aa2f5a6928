"""Fixtures of the ledger's tests."""

from __future__ import annotations

from tests.support.ledger import sealer

__all__ = ["sealer"]

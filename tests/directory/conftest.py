"""A small country: a central office, two provinces with a commune each, days around 1 July 2025."""

from __future__ import annotations

from tests.support.directory import after, before, country, reform

__all__ = ["after", "before", "country", "reform"]

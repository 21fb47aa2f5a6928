"""Fixtures of the tests of packages."""

from __future__ import annotations

from tests.support.directory import after, before, country, reform

__all__ = ["after", "before", "country", "reform"]

"""Fixtures of the tests of revocation data."""

from __future__ import annotations

from tests.support.crl_server import site

__all__ = ["site"]

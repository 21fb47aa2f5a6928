"""Fixtures: a gateway with the VXP API, and a system that acts for all offices of the samples."""

from __future__ import annotations

from tests.support.vxp_client import captures
from tests.support.vxp_fixtures import client, gateway, own, shared_client, shared_gateway

__all__ = ["captures", "client", "gateway", "own", "shared_client", "shared_gateway"]

"""Send packages with detached attachments."""

from __future__ import annotations

from datetime import UTC, datetime

from axis.delivery.model.values import Package
from axis.services.packages.waiting import wait_for_verdicts
from tests.support.documents import H14
from tests.support.installation import Installation

FILES = {"phụ lục 1.pdf": b"%PDF one" * 1000, "phụ lục 2.pdf": b"%PDF two" * 2000}

TO_KHAC = {"to": (H14,)}


def now() -> datetime:
    return datetime.now(UTC)


async def send(axis: Installation, package: bytes, system: str = "vpcp") -> Package:
    """Submit a package and wait for the verdict on this submission."""
    since = now()
    ticket = await axis.submit(package, system=system)
    for _ in range(300):
        found = wait_for_verdicts(axis.engine, [ticket.package_id], timeout_s=0, since=since)
        verdict = found.get(ticket.package_id)
        if verdict is not None and verdict.decided_at >= since:
            return verdict
        await _breathe()
    raise AssertionError("no verdict")


async def _breathe() -> None:
    import asyncio

    await asyncio.sleep(0.05)

"""A resubmission gets the stored verdict only after the relay has had time to answer."""

from __future__ import annotations

import asyncio
from datetime import timedelta
from uuid import uuid4

from adapters.gateway import verdicts
from axis.delivery.model.values import Package
from axis.services.packages.results import VerdictWithDeliveries


async def test_a_poll_just_after_a_resubmission_does_not_overtake_the_relay(now):
    package = Package(
        id=uuid4(),
        system_id="vpcp",
        digest=bytes(32),
        size_bytes=1,
        door="rest",
        received_at=now,
        decided_at=now,
        accepted=True,
    )
    stored, resubmissions = VerdictWithDeliveries(package=package, deliveries=()), []

    async def load(_ids):
        resubmissions.append(waiter.expect(package.id, since=now + timedelta(hours=1)))
        return {package.id: stored}

    waiter = verdicts.VerdictWaiter(load)
    polling = asyncio.create_task(waiter.run())
    try:
        assert await waiter.expect(package.id, since=now) is stored
        assert not resubmissions[0].done()
        assert await resubmissions[0] is stored  # the relay never answers
    finally:
        polling.cancel()

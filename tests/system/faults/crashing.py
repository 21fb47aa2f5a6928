"""Runs a step of the axis and kills it at a named point.

Usage: ``python -m tests.system.faults.crashing POINT [DELIVERY_ID]``. A gateway serves until a
request reaches its point; with ``-`` as the point it is never killed.

The relay's points are in tests/workers/relay/crashing.py, the purge's in
tests/services/retention/crashing.py.
"""

from __future__ import annotations

import asyncio
import importlib
import inspect
import os
import signal
import sys
from collections.abc import Awaitable
from datetime import UTC, datetime, timedelta
from uuid import UUID

from axis.ledger.entry import EntrySealer
from axis.services.installation.key_files import read_key_file
from axis.settings import Settings, load_settings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine

#: Point → (what runs, module and attribute of a function, killed before or after its call).
POINTS = {
    "fetch: bytes read": (
        "fetch",
        "axis.services.deliveries.mailbox_batch",
        "apply_event",
        "before",
    ),
    "fetch: written, not committed": (
        "fetch",
        "axis.services.deliveries.mailbox_batch",
        "save_changes",
        "after",
    ),
    "fetch: committed, not answered": (
        "fetch",
        "axis.services.deliveries.mailbox",
        "fetch_delivery",
        "after",
    ),
    "confirm: written, not committed": (
        "confirm",
        "axis.services.deliveries.mailbox_batch",
        "save_changes",
        "after",
    ),
    "confirm: committed, not answered": (
        "confirm",
        "axis.services.deliveries.mailbox",
        "confirm_delivery",
        "after",
    ),
    "clock: found, not told": (
        "tell",
        "axis.broker.publisher",
        "NoticePublisher.publish_all",
        "before",
    ),
    "clock: told, not recorded": (
        "tell",
        "axis.services.deliveries.notification",
        "DeliveryNotifier._record_results",
        "before",
    ),
    "clock: recorded, not committed": (
        "tell",
        "axis.services.deliveries.notification",
        "save_changes",
        "after",
    ),
    "expiry: written, not committed": (
        "expire",
        "axis.services.deliveries.due",
        "save_changes",
        "after",
    ),
    "expiry: committed": (
        "expire",
        "axis.services.deliveries.due",
        "DeliveryScheduler.expire_deliveries",
        "after",
    ),
    "notary: placed, not committed": (
        "notary",
        "axis.workers.notary.term",
        "sequence_entries",
        "after",
    ),
    "notary: committed, not signed": (
        "notary",
        "axis.workers.notary.publisher",
        "LogPublisher._sign",
        "before",
    ),
    "notary: signed, not recorded": (
        "notary",
        "axis.workers.notary.publisher",
        "LogPublisher._sign",
        "after",
    ),
    "notary: recorded, not shown": (
        "notary",
        "axis.services.ledger.tilefolder",
        "TileFolder.advance_checkpoint",
        "before",
    ),
    "notary: shown": (
        "notary",
        "axis.services.ledger.tilefolder",
        "TileFolder.advance_checkpoint",
        "after",
    ),
    "gateway: read, not stored": (
        "gateway",
        "axis.store.bodies.disk",
        "DiskBodyStore.put",
        "before",
    ),
    "gateway: stored, not announced": (
        "gateway",
        "axis.broker.publisher",
        "NoticePublisher.publish",
        "before",
    ),
    "gateway: announced, not answered": (
        "gateway",
        "axis.broker.publisher",
        "NoticePublisher.publish",
        "after",
    ),
    "gateway: judged, not answered": (
        "gateway",
        "adapters.rest.sending",
        "_make_verdict_response",
        "before",
    ),
    "gateway: step written, not committed": (
        "gateway",
        "axis.services.deliveries.mailbox_batch",
        "save_changes",
        "after",
    ),
    "gateway: step committed, not answered": (
        "gateway",
        "adapters.gateway.installation",
        "apply_step_requests",
        "after",
    ),
}


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def crash_at(module: str, attribute: str, when: str) -> None:
    """Replace a function so that the process dies before or after it ran once."""
    owner = importlib.import_module(module)
    *path, name = attribute.split(".")
    for part in path:
        owner = getattr(owner, part)
    real = getattr(owner, name)

    def dying(*args: object, **facts: object) -> object:
        if when == "before":
            die()
        result = real(*args, **facts)
        if inspect.isawaitable(result):
            return dying_after(result)
        die()
        return result

    async def dying_after(result: Awaitable[object]) -> object:
        await result
        die()
        return None

    setattr(owner, name, dying)


def main(point: str, delivery_id: str) -> None:
    settings = load_settings()
    if point == "-":
        serve(settings)
        return
    job, *place = POINTS[point]
    engine = open_engine(settings.database_url)
    sealer = EntrySealer(read_key_file(settings.path(settings.notary.salt_key)))
    crash_at(*place)
    if job == "gateway":
        serve(settings)
    elif job in {"fetch", "confirm"}:
        from axis.services.deliveries import mailbox

        facts = {"system_id": "khac", "now": datetime.now(UTC), "delivery_id": UUID(delivery_id)}
        if job == "fetch":
            bodies = DiskBodyStore(settings.path(settings.bodies.path))
            mailbox.fetch_delivery(engine, bodies, sealer, **facts)
        else:
            mailbox.confirm_delivery(engine, sealer, **facts)
    elif job == "tell":
        from axis.workers.scheduler.process import SchedulerProcess

        asyncio.run(SchedulerProcess(engine, settings, sealer, clock=later).notify())
    elif job == "expire":
        from axis.services.deliveries.due import DeliveryScheduler

        DeliveryScheduler(
            engine=engine, settings=settings.clock, sealer=sealer, clock=much_later
        ).expire_deliveries()
    else:
        from axis.workers.notary.process import sequence_pending_entries

        sequence_pending_entries(engine, settings)


def serve(settings: Settings) -> None:
    from adapters.apis import run_gateway

    run_gateway(settings)


def later() -> datetime:
    return datetime.now(UTC) + timedelta(hours=1)


def much_later() -> datetime:
    return datetime.now(UTC) + timedelta(days=100)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2] if len(sys.argv) > 2 else "")

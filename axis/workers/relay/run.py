"""Run a relay worker in its own process, with its own interpreter lock."""

from __future__ import annotations

import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Final

from axis.delivery.admission.policy import parse_policy
from axis.envelope.limits import PackageLimits
from axis.services.certificates.trust_source import open_trust_folder
from axis.services.installation.resources import check_database, open_body_store, open_sealer
from axis.services.packages.reference_data import ReferenceDataCache
from axis.services.recovery.revocations import open_watched_database
from axis.settings import Settings
from axis.workers.memory import keep_freed_buffers
from axis.workers.process import run_until_signal
from axis.workers.relay.batches import BatchOutcome
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.worker import RelayWorker

#: Python's thread switch interval. A worker's threads wait for servers far more often than they
#: compute, and the default of 5 ms would be added to each of these waits.
THREAD_SWITCH_INTERVAL_S: Final = 0.0005


def create_relay_worker(
    settings: Settings, *, told: Callable[[BatchOutcome], None] | None = None
) -> RelayWorker:
    """Create a relay worker from the given settings.

    Raises:
        SchemaOutdatedError: the database schema is not that of this version.
        AxisError: ``store.unsafe``: the database could lose a commit.
        AxisError: ``ledger.key-unreadable``: the salt key is missing.
    """
    engine = open_watched_database(settings)
    check_database(engine)
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    return RelayWorker(
        settings=settings,
        engine=engine,
        bodies=open_body_store(settings),
        reference=ReferenceDataCache(
            engine,
            limits=limits,
            trust=open_trust_folder(settings),
            policy=parse_policy(settings.policy.rules),
            grace=timedelta(days=settings.directory.grace_days),
            moved_on=settings.peer.move_date,
        ),
        examiners=PackageInspectors(
            processes=settings.relay.examiners,
            limits=limits,
            second_opinion=settings.trust.second_opinion,
            signxml=settings.trust.require_signxml,
        ),
        sealer=open_sealer(settings),
        clock=lambda: datetime.now(UTC),
        told=told or _ignore_outcome,
    )


def _ignore_outcome(_outcome: BatchOutcome) -> None:
    """Ignore the outcome of a batch.

    This is the default callback of a relay worker.
    """


def run_relay_worker(settings: Settings) -> None:
    """Run one relay worker in this process until SIGTERM or SIGINT."""
    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)
    keep_freed_buffers()
    worker = create_relay_worker(settings)

    with worker.examiners:
        run_until_signal(worker.run)

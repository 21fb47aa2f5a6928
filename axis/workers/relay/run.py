"""Run a relay worker in its own process, with its own interpreter lock."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from axis._moved import keep_former_names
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


@keep_former_names(told="report_outcome")
def create_relay_worker(
    settings: Settings, *, report_outcome: Callable[[BatchOutcome], None] | None = None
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
        inspectors=PackageInspectors(
            processes=settings.relay.examiners,
            limits=limits,
            second_opinion=settings.trust.second_opinion,
            signxml=settings.trust.require_signxml,
        ),
        sealer=open_sealer(settings),
        clock=lambda: datetime.now(UTC),
        report_outcome=report_outcome or (lambda _: None),
    )


def run_relay_worker(settings: Settings) -> None:
    """Run one relay worker in this process until SIGTERM or SIGINT."""
    keep_freed_buffers()
    worker = create_relay_worker(settings)

    with worker.inspectors:
        run_until_signal(worker.run)

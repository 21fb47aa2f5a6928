"""Wait for the verdicts on packages in order to respond to their senders."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.delivery.model.values import Package
from axis.store.engine import transaction
from axis.store.packages import find_package
from axis.store.pending_packages import insert_pending_packages

_POLL_INTERVAL_S: Final = 0.05


def wait_for_verdicts(
    engine: sa.Engine,
    package_ids: Collection[UUID],
    *,
    timeout_s: float,
    since: datetime | None = None,
) -> Mapping[UUID, Package]:
    """Wait up to ``timeout_s`` for the verdicts on the given packages.

    A refused package may pass when it is sent again. With ``since``, a time before it was
    submitted, the function waits for a new verdict instead of returning an older refusal at once.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    until = time.monotonic() + timeout_s
    packages: dict[UUID, Package] = {}
    while True:
        with transaction(engine) as connection:
            for package_id in package_ids:
                if package_id not in packages:
                    package = find_package(connection, package_id)
                    if package is not None and not is_stale_refusal(package, since):
                        packages[package_id] = package
        if len(packages) == len(set(package_ids)) or time.monotonic() >= until:
            break
        time.sleep(_POLL_INTERVAL_S)
    if len(packages) == len(set(package_ids)):
        return packages
    with transaction(engine) as connection:
        rest = (
            find_package(connection, package_id)
            for package_id in set(package_ids) - packages.keys()
        )
        return packages | {package.id: package for package in rest if package is not None}


def record_pending_packages(engine: sa.Engine, notices: Iterable[IntakeNotice]) -> None:
    """Record that the given packages are awaiting a verdict.

    The packages are then published to the relay again, even if RabbitMQ has lost its data.

    Raises:
        DatabaseUnavailableError: nothing was recorded; the senders must send again.
    """
    with transaction(engine) as connection:
        insert_pending_packages(connection, notices)


def is_stale_refusal(package: Package, since: datetime | None) -> bool:
    """Return whether a package's refusal predates its resubmission at ``since``.

    Such a refusal may still change.
    """
    return since is not None and package.refusal is not None and package.decided_at < since

"""Wait for the verdicts on packages in order to respond to their senders."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.delivery.values import Package
from axis.store.engine import transaction
from axis.store.packages import package_by_id
from axis.store.pending_packages import add_unjudged

_PAUSE_S: Final = 0.05


def wait_for_verdicts(
    engine: sa.Engine,
    package_ids: Collection[UUID],
    *,
    timeout_s: float,
    since: datetime | None = None,
) -> Mapping[UUID, Package]:
    """Return the verdicts on packages that become available within ``timeout_s``.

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
                    package = package_by_id(connection, package_id)
                    if package is not None and not may_change(package, since):
                        packages[package_id] = package
        if len(packages) == len(set(package_ids)) or time.monotonic() >= until:
            break
        time.sleep(_PAUSE_S)
    if len(packages) == len(set(package_ids)):
        return packages
    with transaction(engine) as connection:
        rest = (
            package_by_id(connection, package_id)
            for package_id in set(package_ids) - packages.keys()
        )
        return packages | {package.id: package for package in rest if package is not None}


def record_awaited(engine: sa.Engine, notices: Iterable[IntakeNotice]) -> None:
    """Record packages as pending, because their senders are waiting for verdicts.

    The packages are then published to the relay again, even if RabbitMQ has lost its data.

    Raises:
        DatabaseUnavailableError: nothing was recorded; the senders must send again.
    """
    with transaction(engine) as connection:
        add_unjudged(connection, notices)


def may_change(package: Package, since: datetime | None) -> bool:
    """Return whether a refusal predates the submission at ``since`` and may still change."""
    return since is not None and package.refusal is not None and package.decided_at < since

"""Predict how a planned directory change affects systems, pending deliveries and certificates."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta

import sqlalchemy as sa

from axis.directory.change import DirectoryChange
from axis.directory.dry_run import (
    ClosingOfficeCertificate,
    ReroutedDeliveries,
    preview_pending_deliveries,
    preview_reorganisation,
)
from axis.directory.snapshot import Directory
from axis.store.directory import count_unfinished_deliveries, list_bound_certificates
from axis.store.engine import transaction


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeEffects:
    """The consequences of a directory change outside the directory."""

    idle_systems: tuple[str, ...]  #: the systems that are left without an office
    deliveries: tuple[ReroutedDeliveries, ...]
    expiring: tuple[ClosingOfficeCertificate, ...]


def predict_change_effects(
    engine: sa.Engine,
    before: Directory,
    after: Directory,
    change: DirectoryChange,
    *,
    on: datetime,
    grace: timedelta,
) -> ChangeEffects:
    """Compare the directories before and after a change at the time ``on``.

    Only the offices that the change touches are examined. ``grace`` is how long the certificates of
    a closed office may still sign.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    office_ids = change.list_office_ids()
    with transaction(engine) as connection:
        pending = count_unfinished_deliveries(connection, office_ids)
        certificates = list_bound_certificates(connection, office_ids)
    preview = preview_reorganisation(
        before, after, on=on, grace=grace, certificates=certificates, office_ids=office_ids
    )
    return ChangeEffects(
        idle_systems=preview.idle_systems,
        deliveries=preview_pending_deliveries(before, after, pending, on),
        expiring=preview.expiring,
    )

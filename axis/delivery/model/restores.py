"""Define a repair, and what an axis cannot know after it was restored from a backup."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import UUID

from axis.delivery.model.values import Package

#: A submission that was routed before a failure is a retry, and does not reopen the delivery. A
#: repair states this routing time, which precedes every failure. Release 1.1.0 understands it too.
REPAIR_ROUTED_AT: Final = datetime(1970, 1, 1, tzinfo=UTC)
#: For this long after a gap, an accepted package may be a resubmission from its period.
REPAIR_PERIOD: Final = timedelta(days=30)
#: The fact with which the ledger marks the acceptance of a repair.
REPAIR_FACT: Final = "repair"


@dataclass(frozen=True, slots=True, kw_only=True)
class LostPeriod:
    """The period of the latest restore, from which packages and fetches may be missing."""

    since: datetime
    until: datetime
    repair_ends: Mapping[str, datetime]  #: by system, until when it may resubmit lost packages
    repairs: Collection[UUID]  #: those of the loaded packages that were accepted as repairs

    def is_repairing(self, system_id: str, at: datetime) -> bool:
        """Return whether a system had not finished its repair at a time."""
        return at <= self.repair_ends.get(system_id, self.until)

    def covers(self, package: Package) -> bool:
        """Return whether an office may have fetched a package before the restore."""
        return package.id in self.repairs or self.is_repairing(
            package.system_id, package.received_at
        )

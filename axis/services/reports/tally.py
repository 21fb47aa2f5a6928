"""The weekly or monthly counts of an office, which can be summed by level or province.

All values are as of the closing of the period. The following invariants hold for each tally and for
sums. ``documents`` equals the sum of the columns about sending, and also the sum of the columns
about signing. ``came`` and ``asked`` each equal the sum of their outcomes. Over all offices,
``sends`` equals ``came``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, Self

import msgspec

from axis.services.reports.receipts import compute_receipt_share
from axis.store.statistics import estimate_percentile

#: The reported percentiles of delivery times.
REPORTED_PERCENTILES: Final[Mapping[str, float]] = {"p50": 0.5, "p90": 0.9, "p99": 0.99}


class PeriodTally(msgspec.Struct, kw_only=True):
    """The weekly or monthly report counts of one or more offices.

    ``columns.py`` explains each field.
    """

    documents: int = 0
    changes: int = 0
    sent_in_time: int = 0
    sent_late: int = 0
    undated: int = 0
    strong: int = 0
    weak: int = 0
    unsigned: int = 0
    sends: int = 0
    came: int = 0
    express: int = 0
    in_time: int = 0
    late: int = 0
    not_taken: int = 0
    under_way: int = 0
    recalled: int = 0
    refused: int = 0
    lapsed: int = 0
    redirected: int = 0
    asked: int = 0
    answered_in_time: int = 0
    answered_late: int = 0
    declined: int = 0
    unanswered: int = 0
    awaited: int = 0
    pdf_valid: int = 0
    pdf_invalid: int = 0
    pdf_unsigned: int = 0
    pdf_indeterminate: int = 0
    receipt_due: int = 0
    receipt_same_day: int = 0
    #: lane → bucket of :mod:`axis.store.statistics` → confirmed deliveries
    times: dict[str, dict[int, int]] = msgspec.field(default_factory=dict)

    def add(self, other: PeriodTally) -> None:
        """Add the counts of another tally to this tally."""
        for name in TALLY_COUNT_FIELDS:
            setattr(self, name, getattr(self, name) + getattr(other, name))
        for lane, buckets in other.times.items():
            lane_times = self.times.setdefault(lane, {})
            for bucket, count in buckets.items():
                lane_times[bucket] = lane_times.get(bucket, 0) + count

    @property
    def receipt_share(self) -> int | None:
        """The percentage of receipts that were reported on the same day."""
        return compute_receipt_share(self.receipt_same_day, self.receipt_due)

    @classmethod
    def sum(cls, tallies: Iterable[PeriodTally]) -> Self:
        """Return the sum of several tallies."""
        total = cls()
        for tally in tallies:
            total.add(tally)
        return total

    def get_percentile(self, lane: str, share: str) -> float | None:
        """Return a delivery time percentile for a priority lane, in seconds.

        ``share`` is ``p50``, ``p90`` or ``p99``.
        """
        return estimate_percentile(self.times.get(lane, {}), REPORTED_PERCENTILES[share])


#: The numeric fields, in order.
TALLY_COUNT_FIELDS: Final = tuple(name for name in PeriodTally.__struct_fields__ if name != "times")

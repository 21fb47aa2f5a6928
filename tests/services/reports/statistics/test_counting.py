"""Deliveries are counted by hour, and recounted while they progress."""

from __future__ import annotations

from collections import Counter as Counts
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from statistics import median

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.states import DeliveryState
from axis.delivery.workdays import WorkdayCalendar
from axis.services.reports.statistics.counting import (
    HourlyAggregator,
    is_recount_due,
    truncate_to_hour,
)
from axis.services.reports.statistics.traffic import compare_hourly_traffic, sum_daily_periods
from axis.store.deliveries import list_package_deliveries, save_deliveries
from axis.store.engine import transaction
from axis.store.statistics import (
    ALL_OFFICES,
    BUCKET_BOUNDS_S,
    DOCUMENTS_BUCKET,
    ENDED_BUCKET,
    IN_PROGRESS_BUCKET,
    SLOWEST_BUCKET,
    BacklogSample,
    estimate_percentile,
    find_peak_backlog,
    list_backlog_samples,
    list_hourly_traffic,
)
from tests.support.search_documents import NOW, Shelf

HOUR = truncate_to_hour(NOW)


def _counted(engine: sa.Engine) -> dict[tuple[str, int], int]:
    with transaction(engine) as connection:
        rows = list_hourly_traffic(
            connection, since=HOUR - timedelta(days=9), until=HOUR + timedelta(days=9)
        )
    sums: Counts[tuple[str, int]] = Counts()
    for row in rows:
        sums[row.lane, row.bucket] += row.deliveries
    return dict(sums)


def test_a_percentile_lies_in_its_bucket() -> None:
    assert estimate_percentile({}, 0.5) is None
    assert (
        estimate_percentile({IN_PROGRESS_BUCKET: 5, ENDED_BUCKET: 5, DOCUMENTS_BUCKET: 9}, 0.5)
        is None
    )
    half = estimate_percentile({BUCKET_BOUNDS_S.index(5): 90, BUCKET_BOUNDS_S.index(60): 10}, 0.5)
    assert half is not None
    assert 2 < half <= 5
    most = estimate_percentile({BUCKET_BOUNDS_S.index(5): 90, BUCKET_BOUNDS_S.index(60): 10}, 0.99)
    assert most is not None
    assert 30 < most <= 60
    assert estimate_percentile({SLOWEST_BUCKET: 2}, 0.5) >= BUCKET_BOUNDS_S[-1]


def test_a_percentile_needs_as_many_values_as_it_distinguishes() -> None:
    for share, least in ((0.5, 2), (0.9, 10), (0.99, 100)):
        assert estimate_percentile({3: least}, share) is not None
        assert estimate_percentile({3: least - 1}, share) is None


def test_today_is_compared_with_days_of_the_same_kind() -> None:
    """A Tuesday, 09:30 in Vietnam, with the counts of the fourteen days before."""
    now = datetime(2026, 12, 22, 2, 30, tzinfo=UTC)
    nine = now.replace(minute=0)
    before = [nine - timedelta(days=back) for back in range(1, 15)]
    sums = [(at, 2 if at.weekday() > 4 else 10 + n, 1) for n, at in enumerate(before)]
    left = [BacklogSample(hour=at, office_id=ALL_OFFICES, waiting=7) for at in before]
    hours = compare_hourly_traffic([*sums, (nine, 30, 12)], left, now=now, days=WorkdayCalendar())
    assert [hour.hour for hour in hours] == [*range(10, 24), *range(10)]
    assert (hours[-1].came, hours[-1].confirmed) == (30, 12)
    assert hours[-1].usual == median(count for _, count, _ in sums if count > 2)
    assert hours[-1].usually_left == 7
    assert (hours[-2].came, hours[-2].usual, hours[-2].left) == (0, 0, None)
    few = compare_hourly_traffic(sums[:1], left[:1], now=now, days=WorkdayCalendar())
    assert (few[-1].usual, few[-1].usually_left) == (None, None)


def test_the_last_24_hours_are_compared_with_an_equally_long_period_a_week_ago() -> None:
    counts = {0: 5, 23: 7, 24: 1, 168: 40, 191: 3, 192: 100}
    buckets = [(HOUR - timedelta(hours=age), DOCUMENTS_BUCKET, n) for age, n in counts.items()]
    days, week_ago = sum_daily_periods(buckets, now=HOUR + timedelta(minutes=15))
    assert [day.documents for day in days] == [0, 0, 0, 0, 0, 100, 43, 0, 0, 0, 0, 0, 1, 12]
    assert week_ago.documents == 40 / 4 + 3


def test_an_hour_is_counted_at_growing_distances() -> None:
    soon = HOUR + timedelta(minutes=10)
    assert is_recount_due(HOUR, soon, soon + timedelta(minutes=1))
    assert not is_recount_due(HOUR, soon, soon + timedelta(seconds=59))
    later = HOUR + timedelta(hours=9)
    assert not is_recount_due(HOUR, later, later + timedelta(hours=1))
    assert is_recount_due(HOUR, later, later + timedelta(hours=2))
    assert not is_recount_due(HOUR, HOUR + timedelta(days=62), HOUR + timedelta(days=900))


def test_deliveries_move_between_buckets_as_they_go_on(engine: sa.Engine) -> None:
    shelf, counter = Shelf(engine), HourlyAggregator(engine)
    package = shelf.put("họp", "1/A", to=["o-1", "o-2", "o-3"], at=NOW)
    shelf.put("khẩn", "2/A", to=["o-1"], at=NOW, priority=2)
    shelf.put("không nhận", "3/A", to=[], at=NOW, accepted=False)
    assert counter.run_round(NOW) == 1
    assert _counted(engine) == {
        ("normal", IN_PROGRESS_BUCKET): 4,
        ("normal", DOCUMENTS_BUCKET): 1,
        ("express", DOCUMENTS_BUCKET): 1,
    }
    with transaction(engine) as connection:
        confirmed, refused, _ = list_package_deliveries(connection, [package.id])
        save_deliveries(
            connection,
            [
                replace(
                    confirmed,
                    state=DeliveryState.CONFIRMED,
                    confirmed_at=NOW + timedelta(seconds=4),
                ),
                replace(refused, state=DeliveryState.REFUSED, ended_at=NOW),
            ],
        )
    assert counter.run_round(NOW + timedelta(seconds=30)) == 0
    assert counter.run_round(NOW + timedelta(seconds=61)) == 1
    assert _counted(engine)["normal", BUCKET_BOUNDS_S.index(5)] == 1
    assert _counted(engine)["normal", ENDED_BUCKET] == 1
    assert _counted(engine)["normal", IN_PROGRESS_BUCKET] == 2


def test_hours_that_were_never_counted_are_and_empty_ones_are_left_out(engine: sa.Engine) -> None:
    shelf, counter = Shelf(engine), HourlyAggregator(engine)
    for hours in (0, 3, 100):
        shelf.put("họp", f"{hours}/A", at=NOW - timedelta(hours=hours))
    assert counter.run_round(NOW, most=2) == 2
    assert counter.run_round(NOW) == 1
    assert counter.run_round(NOW) == 0
    assert _counted(engine)["normal", DOCUMENTS_BUCKET] == 3


def test_the_backlog_of_an_hour_is_written_once(engine: sa.Engine) -> None:
    shelf, counter = Shelf(engine), HourlyAggregator(engine)
    shelf.put("họp", "1/A", to=["o-1", "o-2"])
    shelf.put("họp", "2/A", to=["o-1"], state=DeliveryState.HELD)
    shelf.put("họp", "3/A", to=["o-1"], state=DeliveryState.CONFIRMED)
    counter.run_round(NOW)
    shelf.put("họp", "4/A", to=["o-1"])
    counter.run_round(NOW + timedelta(minutes=5))
    with transaction(engine) as connection:
        span = {"since": HOUR, "until": HOUR + timedelta(hours=1)}
        offices = {
            office.office_id: office.waiting for office in list_backlog_samples(connection, **span)
        }
        (total,) = list_backlog_samples(connection, **span, total=True)
        highest = find_peak_backlog(connection, **span, limit=1)
    assert offices == {"o-1": 2, "o-2": 1}
    assert (total.office_id, total.waiting) == (ALL_OFFICES, 3)
    assert highest == {"o-1": {HOUR.astimezone(VIETNAM_TIMEZONE).hour: 2}}
